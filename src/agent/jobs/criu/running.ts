// A job that runs on this node: its streams, its signals, its end, and its departure to another node.

import { readlinkSync, statfsSync, writeFileSync } from 'node:fs';
import { readFile, readlink, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { finished } from 'node:stream/promises';
import { FarmError, ifGone, unlessGone } from '../../../base/errors.ts';
import { run } from '../../../base/processes.ts';
import type { Window } from '../../../cluster/messages/job-spec.ts';
import type { Obstacle } from '../../../cluster/messages/jobs.ts';
import type { Ended } from '../../../cluster/messages/streams.ts';
import { equal, last } from '../../machine/precedence.ts';
import { type JobNotes, jobNotes } from '../job/notes.ts';
import type { FrozenJob, Round, RunningJob, TakePages, Usage } from '../job/types.ts';
import { InputPipe, lyingIn, OutputPipe } from '../streams/pipes.ts';
import { endProcess, type Places, removePlace } from './body.ts';
import { Dumps } from './dumps.ts';
import type { Sides } from './holder.ts';
import { sharedMemory } from './init.ts';
import { instructionsOf } from './instructions.ts';
import { imagesIn, lineOf } from './job-directory.ts';
import type { Body } from './job-record.ts';
import { writeRecord } from './job-record.ts';
import { locksOf, lookAt } from './look.ts';
import { passLocks } from './passing-locks.ts';
import { codeOf, type ProcessStat, parseMemory, recipients, statOf, textNow } from './processes.ts';
import { letSleepOn, type Sleeper, sleepersOf, wouldBeWoken } from './sleepers.ts';
import { tracksWrites } from './soft-dirty.ts';
import { leadsSession } from './terminal.ts';

export const unreadName = 'unread';
/** File with input that a move had taken back, and that was not in the pipe again when the previous agent ended. */
const leftName = 'left';

type Images = Pick<FrozenJob, 'images' | 'large' | 'hasLocks'>;
const noImages: Images = { images: Buffer.alloc(0) };

export class Job implements RunningJob {
  readonly spec: RunningJob['spec'];
  readonly pid: number;
  readonly input: InputPipe;
  readonly output: OutputPipe;
  readonly errors: OutputPipe | undefined;
  readonly ended: Promise<Ended>;
  readonly notes: JobNotes;
  private readonly places: Places;
  private readonly body: Body;
  private readonly dumps: Dumps;
  /** The code that the job's processes had when they were restored here; none for a job that began here, or that another agent took in. */
  private restoredCode: ReadonlySet<string | undefined> = new Set();
  /** The threads that slept when the job was last frozen. */
  private sleepers: readonly Sleeper[] = [];
  private away = false;
  private isRemoved = false;

  constructor(places: Places, body: Body, sides: Sides) {
    this.places = places;
    this.body = body;
    this.dumps = new Dumps(body);
    this.spec = body.spec;
    this.pid = body.pid;
    this.notes = jobNotes(body.directory);
    this.input = new InputPipe(sides.input, () => this.letGo('SIGUSR1'));
    this.output = new OutputPipe(sides.output, () => this.letGo('SIGUSR2'));
    this.errors = body.spec.streams === 'separate' ? new OutputPipe(sides.errors, () => this.letGo('SIGHUP')) : undefined;
    this.ended = new Promise((resolve, reject) => {
      this.whenEnded().then((ended) => ended !== undefined && resolve(ended), reject);
    });
  }

  /** Tells the holder to close one of the pipes; holder.ts has the signal for each. */
  private letGo(signal: NodeJS.Signals): void {
    if (!this.isRemoved) endProcess(this.body.holder, signal);
  }

  /** Removes everything of the job here. After that, the holder's process id may belong to another process. */
  private async remove(): Promise<void> {
    this.isRemoved = true;
    await removePlace(this.places, this.spec.id, this.body.holder);
  }

  async signal(name: NodeJS.Signals): Promise<void> {
    if (name === 'SIGKILL') return this.body.cgroup.kill();
    const { streams, args } = this.spec;
    for (const pid of recipients(name, this.processes(), this.pid, streams === 'terminal', leadsSession(args))) endProcess(pid, name);
  }

  /** Sets the size of the job's terminal; the kernel tells the program in the foreground. */
  async resize({ columns, rows }: Window): Promise<void> {
    if (this.spec.streams !== 'terminal') return;
    await run('stty', ['-F', `/proc/${this.pid}/root/dev/pts/0`, 'rows', String(rows), 'columns', String(columns)]);
  }

  async usage(): Promise<Usage> {
    const { used, waited } = this.body.cgroup.share();
    const pids = this.body.cgroup.pids().filter((pid) => pid !== this.pid);
    const statuses = pids.map((pid) => textNow(`/proc/${pid}/status`));
    const sum = (which: 'all' | 'private'): number => statuses.reduce((bytes, status) => bytes + parseMemory(status, which), 0);
    // A file in /dev/shm that a process has mapped counts once.
    return { cpuTime: used, waited, memory: Math.max(sum('all'), sum('private') + sharedBytes(this.pid)), processes: pids.length };
  }

  /** Notes the code of a job that has been restored, before it runs. */
  noteCode(): void {
    this.restoredCode = new Set(this.body.cgroup.pids().map(codeOf));
  }

  hasNewCode(): boolean {
    return this.body.cgroup
      .pids()
      .map(codeOf)
      .some((code) => code !== undefined && !this.restoredCode.has(code));
  }

  async instructions(): Promise<readonly string[] | undefined> {
    // Without the tunable, only the scripts that start the program could be seen here.
    const mayHaveTunable = this.spec.adopted || this.spec.environment.some((entry) => entry.startsWith('GLIBC_TUNABLES='));
    return mayHaveTunable ? await instructionsOf(this.body.cgroup.pids()) : undefined;
  }

  giveWay(isOn: boolean): void {
    this.body.cgroup.precede(isOn ? last : equal);
  }

  async obstacles(): Promise<readonly Obstacle[]> {
    return lookAt(this.body, this.spec.home === this.places.self);
  }

  async hasKeptLocks(): Promise<boolean> {
    return (await locksOf(this.body.cgroup.pids(), false)).length > 0;
  }

  mayBeCopied(): boolean {
    return tracksWrites() && !wouldBeWoken(this.body.cgroup);
  }

  copy(pages: TakePages): Promise<Round> {
    return this.dumps.copy(pages);
  }

  freeze(pages: TakePages, begun: () => void): Promise<FrozenJob> {
    return this.dumps.last(pages, (dump, directory) => {
      begun();
      return this.freezeToSave(async () => {
        const { home } = this.spec;
        const locks = await locksOf(this.body.cgroup.pids(), home === this.places.self);
        const hasLocks = locks.length > 0;
        await dump(this.sleepers, { hasLocks, heir: await passLocks(locks, (passing) => this.places.passLocks(home, passing)) });
        return { ...(await imagesIn(directory)), hasLocks };
      });
    });
  }

  /** Freezes the job, and lets `save` make its images. The caller decides how the frozen job goes on. If this fails, the job runs on. */
  private async freezeToSave(save: () => Promise<Images>): Promise<FrozenJob> {
    const before = sleepersOf(this.body.cgroup.threads());
    await this.body.cgroup.freeze();
    let unread = Buffer.alloc(0);
    try {
      this.sleepers = sleepersOf(this.body.cgroup.threads(), before);
      this.output.drain();
      this.errors?.drain();
      unread = Buffer.concat([await this.input.take(), ...(await this.unreadAfterEnd())]);
      await writeFile(join(this.body.directory, unreadName), unread);
      writeRecord(this.body, 'frozen');
      return this.frozen(await save(), unread);
    } catch (error) {
      await this.unfreeze(unread);
      throw error;
    }
  }

  /** Returns the bytes that the job has not read of an input that has ended. criu does not carry bytes in a pipe that comes from outside of the job. */
  private async unreadAfterEnd(): Promise<readonly Buffer[]> {
    if (!this.input.isOver) return [];
    for (const pid of [this.pid, ...this.body.cgroup.pids()]) {
      const name = await readlink(`/proc/${pid}/fd/0`).catch(ifGone); // a process that has closed its input has nothing unread
      if (name === this.body.pipes.input) return [lyingIn(pid, 0)];
    }
    return [];
  }

  private frozen(images: Images, unread: Buffer): FrozenJob {
    return { ...images, unread, give: async (node) => writeRecord(this.body, 'given', node), thaw: () => this.unfreeze(unread), discard: () => this.leave() };
  }

  /** Takes over a job that the previous agent had frozen. The images are lost with the move for which they were made. */
  async takeOverFrozen(): Promise<FrozenJob> {
    this.output.drain();
    this.errors?.drain();
    await this.input.take();
    return this.frozen(noImages, await readFile(join(this.body.directory, unreadName)));
  }

  /** Lets a job run on that the previous agent was about to freeze, or that criu was saving when that agent was killed. */
  async ensureRunning(): Promise<void> {
    await this.dumps.forgetRounds();
    const left = join(this.body.directory, leftName);
    this.input.release((await readFile(left).catch(ifGone)) ?? Buffer.alloc(0));
    await rm(left, { force: true });
    await this.body.cgroup.thaw();
  }

  /** Lets the job run on as if it had never stood. If this agent has closed the job's streams, the job stays frozen for the next agent, as its record says. */
  private async unfreeze(unread: Buffer): Promise<void> {
    if (this.away) return;
    this.input.release(unread);
    writeRecord(this.body, 'running');
    await letSleepOn(this.sleepers).finally(() => this.body.cgroup.thaw());
    await this.dumps.forgetRounds();
  }

  private async leave(): Promise<void> {
    this.away = true;
    this.output.leave();
    this.errors?.leave();
    this.input.destroy();
    await this.remove();
  }

  letBe(): { readonly output: Buffer; readonly errors: Buffer } {
    this.away = true;
    const left = this.input.letBe();
    if (left.length > 0) writeFileSync(join(this.body.directory, leftName), left, { mode: 0o600 });
    return { output: this.output.letBe(), errors: this.errors?.letBe() ?? Buffer.alloc(0) };
  }

  async checkpoint(directory: string, onStanding: () => void = () => {}): Promise<void> {
    // Output that comes again is left out by its bytes, and the relay of an adopted program does not cut its frames in the same places twice.
    if (this.spec.adopted) throw new FarmError('job.immovable', 'an adopted program has no checkpoints', 'start it with mosrun -A MINUTES');
    const standing = await this.dumps.whole(join(directory, 'images'), (dump) => this.freezeToSave(() => dump(this.sleepers).then(() => noImages)));
    try {
      onStanding();
      await writeFile(join(directory, unreadName), standing.unread, { mode: 0o600 });
    } finally {
      await standing.thaw();
    }
  }

  private processes(): readonly ProcessStat[] {
    return this.body.cgroup.pids().flatMap((pid) => statOf(pid) ?? []);
  }

  /** Returns undefined if the job has moved to another node, or this agent has ended. */
  private async whenEnded(): Promise<Ended | undefined> {
    const status = await lineOf(this.body.directory, 'status', () => this.away);
    if (status === undefined) return undefined;
    await this.body.cgroup.whenEmpty();
    const cpuTime = this.body.cpuTime + this.body.cgroup.cpuTime();
    // The job is removed only when all its output has been read: until then, the next agent has to find it.
    await Promise.all([this.output, ...(this.errors === undefined ? [] : [this.errors])].map((stream) => finished(stream).catch(() => {})));
    await this.remove();
    return { status: Number(status), cpuTime };
  }
}

/** Returns the bytes of the files in a job's /dev/shm, which move with it; 0 if its first process has another working directory. */
function sharedBytes(first: number): number {
  const place = `/proc/${first}/cwd`;
  const used = unlessGone(() => (readlinkSync(place) === sharedMemory ? statfsSync(place) : undefined));
  return used === undefined ? 0 : (used.blocks - used.bfree) * used.bsize;
}
