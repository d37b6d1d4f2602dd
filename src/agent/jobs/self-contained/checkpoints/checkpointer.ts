// Checkpoints local jobs, periodically (mosrun -A) or on request.

import { errorMessage, FarmError } from '../../../../base/errors.ts';
import { type Checkpoint, checkpointKeyOf } from '../../../../cluster/formats/checkpoint.ts';
import type { CheckpointDraft, CheckpointStore } from '../../../../cluster/formats/checkpoint-store.ts';
import { callNode } from '../../../../cluster/link/link.ts';
import type { StreamPositions } from '../../../../cluster/messages/job-metadata.ts';
import type { CheckpointSummary } from '../../../../cluster/messages/server/jobs.ts';
import { lockBlockerCode, retainInputCall } from '../../../messages/jobs.ts';
import type { ThisNode } from '../../node/this-node.ts';
import { supersededReason } from '../../notices/kill-notices.ts';
import { nextDue } from '../job/checkpoint-schedule.ts';
import { type HostedJob, immovableError, neededFeatures, outgoingMetadata, refreshBlockers } from '../job/hosted.ts';
import type { Hosting } from '../job/hosting.ts';
import { notifyJobKilled } from '../job/kill-notice.ts';

const supersededCheckIntervalMs = 10_000;

export function createCheckpointer(
  { self, link, versions, now, log, notifyKilled }: ThisNode,
  { jobs }: Pick<Hosting, 'jobs'>,
  store: CheckpointStore,
) {
  let checkedAt = now();
  let inProgress: Promise<unknown> = Promise.resolve();

  /** Takes the next due checkpoint and checks for superseded jobs. Called once a second. */
  async function round(): Promise<void> {
    const due = nextDue([...jobs.values()], now());
    if (due !== undefined) {
      await make(due).catch((error: unknown) => {
        const known = error instanceof FarmError ? error : undefined;
        log('warn', 'checkpoint.failed', {
          job: due.job.spec.id,
          code: known?.code,
          reason: errorMessage(error),
          hint: known?.hint,
        });
      });
    }
    if (now() - checkedAt < supersededCheckIntervalMs) return;
    checkedAt = now();
    await killSuperseded();
  }

  /** Kills local jobs that another node restored from a checkpoint while this node was partitioned. */
  async function killSuperseded(): Promise<void> {
    for (const hosted of jobs.values()) {
      if (hosted.options.checkpoint === undefined && !hosted.checkpoint.isMade) continue;
      const { spec } = hosted.job;
      try {
        if (await store.isSuperseded(spec)) {
          log('warn', 'job.superseded', { job: spec.id });
          notifyJobKilled(notifyKilled, hosted.job, supersededReason);
          await hosted.job.signal('SIGKILL');
        }
      } catch (error) {
        log('debug', 'checkpoint.unseen', { job: spec.id, reason: errorMessage(error) });
      }
    }
  }

  /** Takes a checkpoint now. Throws `FarmError` `job.moving`, `job.immovable`, `checkpoint.*`. */
  async function make(hosted: HostedJob): Promise<CheckpointSummary> {
    if (hosted.goingTo !== undefined)
      throw new FarmError('job.moving', `it is on its way to node ${hosted.goingTo}`, 'try again in a second');
    if (jobs.values().some(({ checkpoint }) => checkpoint.isBusy)) {
      throw new FarmError(
        'checkpoint.busy',
        `node ${self} is making a checkpoint already`,
        'try again when it has finished',
      );
    }
    const startedAt = now();
    hosted.checkpoint = { ...hosted.checkpoint, triedAt: startedAt, isBusy: true };
    const saving = save(hosted);
    inProgress = saving.catch(() => {}); // the caller gets the error
    try {
      const { number, at, bytes } = await saving;
      hosted.checkpoint = { lastAt: startedAt, triedAt: startedAt, isBusy: false, isMade: true };
      return { number, at, bytes, node: self };
    } catch (error) {
      hosted.checkpoint = { ...hosted.checkpoint, failure: errorMessage(error), isBusy: false };
      throw error;
    } finally {
      hosted.lastReport = undefined;
    }
  }

  async function save(hosted: HostedJob): Promise<Checkpoint> {
    const { job } = hosted;
    const { spec } = job;
    const { id, life = 0, home } = spec;
    const startedAt = now();
    const refusal = immovableError(
      (await refreshBlockers(hosted, now())).filter(({ code }) => code !== lockBlockerCode),
    );
    if (refusal !== undefined) throw refusal;
    await callNode(link, home, retainInputCall, { job: id, life });
    const draft = await store.begin(checkpointKeyOf(spec), hosted.memory);
    try {
      const { positions, features, stood } = await saveImages(hosted, draft);
      // The home needs all output up to the checkpoint: a restored job does not write it again.
      await hosted.attached.delivered(positions);
      if (await store.isSuperseded(spec)) throw new FarmError('job.superseded', 'another node has restored this job');
      if (jobs.get(id) !== hosted) throw new FarmError('job.ended', 'it has ended meanwhile');
      // The CPU features of the last offer are stale: the job may have loaded other code.
      const jobMetadata = { ...outgoingMetadata(hosted, self, now()), checkpointed: 0, features: undefined };
      const made = await draft.publish({
        spec,
        positions,
        luggage: jobMetadata,
        node: self,
        versions: { ...versions, features },
        at: Date.now(),
      });
      await notifyHome(made);
      log('info', 'checkpoint.made', {
        job: id,
        number: made.number,
        bytes: made.bytes,
        ms: Math.round(now() - startedAt),
        frozen: Math.round(stood),
      });
      return made;
    } catch (error) {
      // If this fails, the next checkpoint removes the draft.
      await draft
        .drop()
        .catch((cleanupError: unknown) =>
          log('debug', 'checkpoint.unswept', { job: id, reason: errorMessage(cleanupError) }),
        );
      throw error;
    }
  }

  /** Freezes the job and writes its images. Returns its stream offsets, CPU features and freeze time in milliseconds. */
  async function saveImages(
    hosted: HostedJob,
    draft: CheckpointDraft,
  ): Promise<{ readonly positions: StreamPositions; readonly features: readonly string[]; readonly stood: number }> {
    const { job, attached } = hosted;
    let { features } = versions;
    let positions: StreamPositions | undefined;
    const startedAt = now();
    attached.pause();
    try {
      await job.checkpoint(draft.directory, async () => {
        positions = attached.pausedPositions();
        features = (await neededFeatures(hosted)) ?? features;
      });
    } finally {
      attached.unpause();
    }
    if (positions === undefined) throw new FarmError('job.immovable', 'the job could not be frozen');
    return { positions, features, stood: now() - startedAt };
  }

  /**
   * Reports the checkpoint to the home node, with the oldest checkpoint's offsets from which input must be retained. If
   * this is lost, the home node just retains more.
   */
  async function notifyHome({ spec, number, at, bytes }: Checkpoint): Promise<void> {
    const { id, life = 0, home } = spec;
    try {
      const oldest = (await store.checkpoints(checkpointKeyOf(spec))).at(-1);
      const { input = 0, control = 0 } = oldest?.positions ?? {};
      await callNode(link, home, retainInputCall, {
        job: id,
        life,
        from: { input, control },
        made: { number, at, bytes },
      });
    } catch (error) {
      log('debug', 'checkpoint.untold', { job: id, reason: errorMessage(error) });
    }
  }

  /** `idle` resolves when no checkpoint is in progress; until then a job may be frozen. */
  return { round, make, idle: (): Promise<unknown> => inProgress };
}
