// Makes checkpoints of the jobs that run on this node: regularly (mosrun -A), or when somebody asks for one.

import { FarmError, sentence } from '../../../base/errors.ts';
import { type Checkpoint, keyOf } from '../../../cluster/formats/checkpoint.ts';
import type { Draft, Store } from '../../../cluster/formats/checkpoint-store.ts';
import { ask } from '../../../cluster/link/link.ts';
import { keepCall, lockObstacle } from '../../../cluster/messages/jobs.ts';
import type { StreamPositions } from '../../../cluster/messages/luggage.ts';
import type { Made } from '../../../cluster/messages/server/jobs.ts';
import { nextDue } from '../job/due.ts';
import { type Hosted, immovable, lookAtObstacles, luggageOf } from '../job/hosted.ts';
import type { Hosting } from '../job/hosting.ts';
import type { ThisNode } from '../job/this-node.ts';

/** Pause between two looks for jobs here that another node has restored from a checkpoint, in milliseconds. */
const lookEvery = 10_000;

export function checkpointMaker({ self, link, versions, now, log }: ThisNode, { jobs }: Pick<Hosting, 'jobs'>, store: Store) {
  let lookedAt = now();
  let making: Promise<unknown> = Promise.resolve();

  /** Makes the checkpoint that is due, if there is one, and looks for jobs that other nodes have taken over. Called once a second. */
  async function round(): Promise<void> {
    const due = nextDue([...jobs.values()], now());
    if (due !== undefined) {
      await make(due).catch((error: unknown) => {
        const known = error instanceof FarmError ? error : undefined;
        log('warn', 'checkpoint.failed', { job: due.job.spec.id, code: known?.code, reason: sentence(error), hint: known?.hint });
      });
    }
    if (now() - lookedAt < lookEvery) return;
    lookedAt = now();
    await killSuperseded();
  }

  /** Kills jobs here that another node has restored from a checkpoint: that node took this one for lost, because it was cut off from the others. */
  async function killSuperseded(): Promise<void> {
    for (const hosted of jobs.values()) {
      if (hosted.wishes.checkpoint === undefined && !hosted.checkpoint.isMade) continue;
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

  /** Makes a checkpoint now. Throws `FarmError` `job.moving`, `job.immovable`, `checkpoint.*`. */
  async function make(hosted: Hosted): Promise<Made> {
    if (hosted.goingTo !== undefined) throw new FarmError('job.moving', `it is on its way to node ${hosted.goingTo}`, 'say it again in a second');
    if ([...jobs.values()].some(({ checkpoint }) => checkpoint.isBusy)) {
      throw new FarmError('checkpoint.busy', `node ${self} is making a checkpoint already`, 'say it again when that is done');
    }
    const began = now();
    hosted.checkpoint = { ...hosted.checkpoint, triedAt: began, isBusy: true };
    const saving = save(hosted);
    making = saving.catch(() => {}); // the caller gets the error
    try {
      const { number, at, bytes } = await saving;
      hosted.checkpoint = { lastAt: began, triedAt: began, isBusy: false, isMade: true };
      return { number, at, bytes, node: self };
    } catch (error) {
      hosted.checkpoint = { ...hosted.checkpoint, failure: sentence(error), isBusy: false };
      throw error;
    } finally {
      hosted.told = undefined;
    }
  }

  async function save(hosted: Hosted): Promise<Checkpoint> {
    const { job } = hosted;
    const { spec } = job;
    const { id, life = 0, home } = spec;
    const began = now();
    const refusal = immovable((await lookAtObstacles(hosted, now())).filter(({ code }) => code !== lockObstacle));
    if (refusal !== undefined) throw refusal;
    await ask(link, home, keepCall, { job: id, life });
    const draft = await store.begin(keyOf(spec), hosted.memory);
    try {
      const { positions, stood } = await saveImages(hosted, draft);
      // The home needs all output up to the checkpoint: a restored job does not write it again.
      await hosted.attached.delivered(positions);
      if (await store.isSuperseded(spec)) throw new FarmError('job.superseded', 'another node has made this job again');
      if (jobs.get(id) !== hosted) throw new FarmError('job.ended', 'it has ended meanwhile');
      // The features of the job's last offer say nothing of the code that it has now.
      const luggage = { ...luggageOf(hosted, self, now()), checkpointed: 0, features: undefined };
      const made = await draft.publish({ spec, positions, luggage, node: self, versions, at: Date.now() });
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

  /** `idle` settles when no checkpoint is being made: until then a job may stand still. */
  return { round, make, idle: (): Promise<unknown> => making };
}
