// Holds the running exams: starts them, seats the pupils, and ends and collects them. README.md has the order of steps.
import { randomBytes } from 'node:crypto';
import { errorMessage, FarmError, hasCode } from '../../base/errors.ts';
import { KeyedQueue } from '../../base/serial-queue.ts';
import type { Node } from '../../config/farm.ts';
import { roomNamed } from '../../config/rooms.ts';
import { dayMs } from '../../config/users/account-status.ts';
import { runInWorker } from '../../host/workers/run-in-worker.ts';
import type { ServerContext } from '../../server/feature-server.ts';
import { NodeStates } from '../offline/node-states.ts';
import { classKey } from '../school/classes.ts';
import { classNamed, pupilsByClass } from '../school/teaching.ts';
import { examDirectory, lastSaves } from './homes.ts';
import type { ExamRequest } from './requests.ts';
import { choose, refuseSecondExam, runningIn, stateLines, writersOf } from './rules.ts';
import type { Exam, Pupil } from './schemas.ts';
import { ExamStore, readExams } from './store.ts';

type Request<Action> = Extract<ExamRequest, { action: Action }>;

/** How long a start or an end waits for the nodes, which must end the sessions. */
const nodesTimeoutMs = 20_000;
/** How long a login waits for the pupil's former seat, which may have lost its power. */
const formerSeatTimeoutMs = 5000;
/** How long the record of an exam is kept that is all collected. */
const recordMs = 7 * dayMs;

export class Invigilator {
  readonly states: NodeStates;
  /** The oldest first. */
  exams: readonly Exam[] = [];
  private readonly context: ServerContext;
  private readonly store: ExamStore;
  /** The copying for each room. */
  private readonly copies = new KeyedQueue();

  constructor(context: ServerContext) {
    const { live, clock } = context;
    this.context = context;
    this.store = new ExamStore(live.directory, () => this.exams);
    this.states = new NodeStates(live, clock, (node) => stateLines(live.published.farm, this.exams, node));
  }

  /** A damaged record ends the exams, and leaves their homes, which doctor then names. */
  load(): void {
    try {
      this.exams = readExams(this.context.live.directory);
    } catch (error) {
      if (!hasCode(error, ['exam.damaged'])) throw error;
      this.context.log('error', 'exam.failed', { reason: errorMessage(error) });
    }
  }

  async start(request: Request<'start'>): Promise<Exam> {
    const { live, clock, log } = this.context;
    const { farm } = live.published;
    const { teacher, folder, minutes, sites = [], spelling = false } = request;
    const room = roomNamed(farm, request.room).name;
    const className = classNamed(farm, request.class).name;
    const pupils = choose(pupilsByClass(farm.users).get(classKey(className)) ?? [], request.pupils, ({ name }) => name);
    if (pupils.length === 0) throw new FarmError('exam.pupil', `the class ${className} has no pupils`);
    const uids = pupils.map(({ uid }) => uid);
    refuseSecondExam(this.exams, room, uids);
    const id = `${new Date(clock.now()).toISOString().slice(0, 10)}-${randomBytes(6).toString('hex')}`;
    const name = await runInWorker('prepareExamHomes', { farm, id, teacher, className, folder, pupils });
    const startedAt = clock.now();
    const until = minutes && Math.round(startedAt + minutes * 60_000);
    const writers = pupils.map(({ name: login, uid }): Pupil => ({ login, uid, state: 'writing', until }));
    const exam: Exam = { id, room, teacher, class: className, name, startedAt, sites, spelling, pupils: writers };
    await this.add(exam);
    log('info', 'exam.started', { exam: id, room, teacher, class: className, pupils: pupils.length });
    this.states.refresh();
    await this.states.answered(farm.nodes, nodesTimeoutMs);
    return exam;
  }

  /** An exam that cannot be stored does not start, since it would not outlast a restart. */
  private async add(exam: Exam): Promise<void> {
    const uids = exam.pupils.map(({ uid }) => uid);
    try {
      // Another one may have started while the homes were made.
      refuseSecondExam(this.exams, exam.room, uids);
      this.exams = [...this.exams, exam];
      await this.store.save();
    } catch (error) {
      this.exams = this.exams.filter((each) => each !== exam);
      await runInWorker('removeExamHomes', { directory: this.context.live.directory, id: exam.id, uids });
      throw error;
    }
  }

  /** Makes the node the pupil's only seat. Resolves to false if she does not write an exam in its room. */
  async seat(uid: number, node: Node): Promise<boolean> {
    const { live, log } = this.context;
    const exam = runningIn(this.exams, node.room.name);
    const pupil = exam && writersOf(exam).find((each) => each.uid === uid);
    if (exam === undefined || pupil === undefined) return false;
    const former = live.published.byName.get(pupil.seat ?? '');
    pupil.seat = node.name;
    log('info', 'exam.seated', { exam: exam.id, user: pupil.login, node: node.name });
    this.states.refresh();
    await Promise.all([
      this.saveOrLog(),
      this.states.answered([node], nodesTimeoutMs),
      former && this.states.answered([former], formerSeatTimeoutMs),
    ]);
    return true;
  }

  async extend({ room, pupils, minutes }: Request<'extend'>): Promise<Exam> {
    const exam = this.running(room);
    for (const pupil of choose(writersOf(exam), pupils, ({ login }) => login))
      pupil.until = Math.round(Math.max(pupil.until ?? 0, this.context.clock.now()) + minutes * 60_000);
    this.states.refresh();
    await this.store.save();
    return exam;
  }

  async end({ room, pupils, by }: Request<'end'>): Promise<Exam> {
    const exam = this.running(room);
    const ending = choose(writersOf(exam), pupils, ({ login }) => login);
    for (const pupil of ending) pupil.state = 'ended';
    this.context.log('info', 'exam.ended', { exam: exam.id, by, users: ending.map(({ login }) => login) });
    this.states.refresh();
    await this.saveOrLog();
    await this.collect(exam);
    return exam;
  }

  /** Collects what a failure or a restart has left, and forgets old exams. */
  async catchUp(): Promise<void> {
    const idle = this.exams.filter(({ room }) => !this.copies.pending.has(room));
    await Promise.all(idle.map((exam) => this.collect(exam)));
    const isOld = ({ startedAt, pupils }: Exam): boolean =>
      this.context.clock.now() - startedAt > recordMs && pupils.every(({ state }) => state === 'collected');
    if (!this.exams.some(isOld)) return;
    this.exams = this.exams.filter((exam) => !isOld(exam));
    await this.saveOrLog();
  }

  /** Brings `savedAt` of the pupils up to date. One whose home cannot be searched keeps what was last known. */
  async noteSaves(exam: Exam, pupils: readonly Pupil[]): Promise<void> {
    const { live, log } = this.context;
    try {
      const saves = await lastSaves(
        live.directory,
        exam,
        pupils.map(({ uid }) => uid),
      );
      for (const pupil of pupils) pupil.savedAt = saves.get(pupil.uid);
    } catch (error) {
      log('warn', 'exam.failed', { exam: exam.id, reason: errorMessage(error) });
    }
  }

  async close(): Promise<void> {
    this.states.close();
    await Promise.all(this.copies.pending.values());
  }

  private running(name: string | undefined): Exam {
    // An exam can be ended even if its room has lost its PCs or its name.
    const exam =
      runningIn(this.exams, name ?? '') ??
      runningIn(this.exams, roomNamed(this.context.live.published.farm, name).name);
    if (exam === undefined) throw new FarmError('exam.none', 'this room has no exam', 'farm exam list shows the exams');
    return exam;
  }

  /** Collects the homes of the pupils for whom the exam has ended. Never rejects: a failure is noted at each pupil. */
  private collect(exam: Exam): Promise<void> {
    return this.copies.run(exam.room, async () => {
      const pupils = exam.pupils.filter(({ state }) => state === 'ended');
      if (pupils.length === 0) return;
      try {
        await this.copyHomes(exam, pupils);
      } catch (error) {
        const hint = error instanceof FarmError && error.hint !== undefined ? `; ${error.hint}` : '';
        const reason = `${errorMessage(error)}${hint}`;
        if (pupils.some(({ failure }) => failure !== reason))
          this.context.log('error', 'exam.failed', { exam: exam.id, reason });
        for (const pupil of pupils) if (pupil.state === 'ended') pupil.failure = reason;
      }
    });
  }

  private async copyHomes(exam: Exam, pupils: readonly Pupil[]): Promise<void> {
    const { live, nodeServices, log } = this.context;
    const { directory } = live;
    const seats = live.published.farm.nodes.filter(({ name }) => pupils.some(({ seat }) => seat === name));
    await this.states.answered(seats, nodesTimeoutMs);
    const quiet = this.quietNodes(seats);
    await this.noteSaves(exam, pupils);
    const { collection, outcomes, charge } = await runInWorker('collectExamHomes', {
      farm: live.published.farm,
      exam,
      pupils,
    });
    exam.collection = collection;
    for (const pupil of pupils) {
      const { work, failure } = outcomes.find(({ uid }) => uid === pupil.uid) ?? {};
      pupil.failure = failure;
      if (work === undefined) continue;
      const isWhole = work.leftOut.length === 0 && (pupil.seat === undefined || quiet.has(pupil.seat));
      pupil.state = 'collected';
      pupil.work = isWhole ? work : { ...work, keptIn: examDirectory(directory, exam.id, pupil.uid) };
      log('info', 'exam.collected', { exam: exam.id, user: pupil.login, files: work.fileCount, isWhole });
    }
    await this.store.save();
    const uids = pupils.flatMap(({ uid, work }) => (work !== undefined && work.keptIn === undefined ? uid : []));
    await Promise.all([
      nodeServices.charge([charge]),
      runInWorker('removeExamHomes', { directory, id: exam.id, uids }),
    ]);
  }

  /** Returns those of the nodes from which no write can follow: they have ended the sessions, or have shut down. */
  private quietNodes(nodes: readonly Node[]): ReadonlySet<string> {
    const down = this.context.status().nodes.flatMap(({ name, stage }) => (stage === 'leaving' ? name : []));
    return new Set([...down, ...nodes.filter((node) => this.states.hasConfirmed(node)).map(({ name }) => name)]);
  }

  /** A full disk must keep no pupil from her seat, and no exam from ending. */
  private async saveOrLog(): Promise<void> {
    await this.store.save().catch((error) => this.context.log('error', 'exam.failed', { reason: errorMessage(error) }));
  }
}
