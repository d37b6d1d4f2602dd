// Makes checkpoints of the jobs that run on this node: regularly (mosrun -A), or when somebody asks for one.
import { FarmError, sentence } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import type { JobId } from '../../cluster/job-id.ts';
import { nextDue } from '../job/due.ts';
import { type Hosted, type HostedJobs, lookAtObstacles, luggageOf } from '../job/hosted.ts';
import { ask, type Link } from '../link/link.ts';
import { keepCall, lockObstacle } from '../messages/jobs.ts';
import type { StreamPositions, Versions } from '../messages/luggage.ts';
import { type Checkpoint, keyOf } from './record.ts';
import type { Draft, Store } from './store.ts';

/** Pause between two looks for jobs here that another node has restored from a checkpoint, in milliseconds. */
const lookEvery = 10_000;

export interface MakingOptions {
  readonly self: number;
  readonly store: Store;
  readonly jobs: Pick<HostedJobs, 'get' | 'values'>;
  readonly link: Pick<Link, 'call'>;
  readonly versions: Versions;
  /** Returns the milliseconds of a clock that does not step. */
  readonly now: () => number;
  /** Returns the milliseconds since the epoch. */
  readonly wall: () => number;
  /** Called when the state of the job has changed, so that its home has to be told. */
  readonly changed: (id: JobId) => void;
  readonly log: Log;
}

export interface Making {
  /** Makes the checkpoint that is due, if there is one, and looks for jobs that other nodes have taken over. Called once a second. */
  round(): Promise<void>;
  /** Settles when no checkpoint is being made: until then a job may stand still. */
  idle(): Promise<void>;
  /** Makes a checkpoint now. Throws `FarmError` `job.elsewhere`, `job.moving`, `job.immovable`, `checkpoint.*`. */
  make(id: JobId): Promise<Checkpoint>;
}

export function checkpointMaker(options: MakingOptions): Making {
  const { self, store, jobs, link, now, wall, log } = options;
  let lookedAt = now();
  let making: Promise<void> = Promise.resolve();

  async function round(): Promise<void> {
    const candidates = [...jobs.values()].map((hosted) => ({
      id: hosted.job.spec.id,
      minutes: hosted.wishes.checkpoint,
      isMoving: hosted.goingTo !== undefined,
      state: hosted.checkpoint,
    }));
    const due = nextDue(candidates, now());
    if (due !== undefined) {
      await make(due).catch((error: unknown) => {
        const known = error instanceof FarmError ? error : undefined;
        log('warn', 'checkpoint.failed', { job: due, code: known?.code, reason: sentence(error), hint: known?.hint });
      });
    }
    if (now() - lookedAt < lookEvery) return;
    lookedAt = now();
    await killSuperseded();
  }

  /** Kills jobs here that another node has restored from a checkpoint: that node took this one for lost, because it was cut off from the others. */
  async function killSuperseded(): Promise<void> {
    for (const hosted of jobs.values()) {
      if (hosted.wishes.checkpoint === undefined && hosted.checkpoint.last === undefined) continue;
      const { spec } = hosted.job;
      try {
        if (await store.isSuperseded(spec)) {
          log('warn', 'job.superseded', { job: spec.id });
          await hosted.job.signal('SIGKILL');
        }
      } catch (error) {
        log('debug', 'checkpoint.unseen', { job: spec.id, reason: sentence(error) });
      }
    }
  }

  async function make(id: JobId): Promise<Checkpoint> {
    const hosted = jobs.get(id);
    if (hosted === undefined) throw new FarmError('job.elsewhere', `node ${self} does not run this job`, 'it is on its way; say it again in a second');
    if (hosted.goingTo !== undefined) throw new FarmError('job.moving', `it is on its way to node ${hosted.goingTo}`, 'say it again in a second');
    if ([...jobs.values()].some(({ checkpoint }) => checkpoint.isBusy)) {
      throw new FarmError('checkpoint.busy', `node ${self} is making a checkpoint already`, 'say it again when that is done');
    }
    const began = now();
    hosted.checkpoint = { ...hosted.checkpoint, triedAt: began, isBusy: true };
    const saving = save(hosted);
    making = saving.then(
      () => {},
      () => {},
    );
    try {
      const made = await saving;
      const { number, at, bytes } = made;
      hosted.checkpoint = { lastAt: began, triedAt: began, failure: undefined, isBusy: false, last: { number, at, bytes } };
      return made;
    } catch (error) {
      hosted.checkpoint = { ...hosted.checkpoint, failure: sentence(error), isBusy: false };
      throw error;
    } finally {
      options.changed(id);
    }
  }

  async function save(hosted: Hosted): Promise<Checkpoint> {
    const { job } = hosted;
    const { spec } = job;
    const { id, life = 0, home } = spec;
    const began = now();
    const obstacles = (await lookAtObstacles(hosted, now())).filter(({ code }) => code !== lockObstacle);
    const [first] = obstacles;
    if (first !== undefined) throw new FarmError('job.immovable', obstacles.map(({ message }) => message).join('; '), first.remedy);
    await ask(link, home, keepCall, { job: id, life });
    const draft = await store.begin(keyOf(spec), hosted.memory);
    try {
      const { positions, stood } = await saveImages(hosted, draft);
      // The home needs all output up to the checkpoint: a restored job does not write it again.
      await hosted.attached.delivered(positions);
      if (await store.isSuperseded(spec)) throw new FarmError('job.superseded', 'another node has made this job again');
      if (jobs.get(id) !== hosted) throw new FarmError('job.ended', 'it has ended meanwhile');
      // The features of the job's last offer say nothing of the code that it has now.
      const { node, features: _, ...luggage } = { ...luggageOf(hosted, self, now()), checkpointed: 0, node: self };
      const made = await draft.publish({ spec, positions, luggage, node, versions: options.versions, at: wall() });
      await tellHome(made);
      log('info', 'checkpoint.made', { job: id, number: made.number, bytes: made.bytes, ms: Math.round(now() - began), frozen: Math.round(stood) });
      return made;
    } catch (error) {
      await draft.drop().catch((fault: unknown) => log('debug', 'checkpoint.unswept', { job: id, reason: sentence(fault) })); // the next checkpoint sweeps it
      throw error;
    }
  }

  /** Lets the job stand while its images are written. Returns how far its streams were, and how long the job stood, in milliseconds. */
  async function saveImages({ job, attached }: Hosted, draft: Draft): Promise<{ readonly positions: StreamPositions; readonly stood: number }> {
    let positions: StreamPositions | undefined;
    const began = now();
    attached.pause();
    try {
      await job.checkpoint(draft.directory, () => {
        positions = attached.standing();
      });
    } finally {
      attached.unpause();
    }
    if (positions === undefined) throw new FarmError('job.immovable', 'the job did not stand still');
    return { positions, stood: now() - began };
  }

  /**
   * Tells the job's home of the new checkpoint, and from where on the home has to keep what goes to the job: from the oldest checkpoint that is kept. A home
   * that does not hear this keeps more.
   */
  async function tellHome({ spec, number, at, bytes }: Checkpoint): Promise<void> {
    const { id, life = 0, home } = spec;
    try {
      const oldest = (await store.checkpoints(keyOf(spec))).at(-1);
      const { input = 0, control = 0 } = oldest?.positions ?? {};
      await ask(link, home, keepCall, { job: id, life, from: { input, control }, made: { number, at, bytes } });
    } catch (error) {
      log('debug', 'checkpoint.untold', { job: id, reason: sentence(error) });
    }
  }

  return { round, make, idle: () => making };
}
