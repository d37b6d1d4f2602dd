// Serves `farm job checkpoint` and `farm job restart` for this node's ordinary mosrun jobs. A checkpoint leaves the job
// as it is; a restart makes it self-contained. See src/agent/jobs/self-contained/checkpoints/README.md.

import { errorMessage, FarmError } from '../../../../base/errors.ts';
import { noCheckpoint, type StoredCheckpoint } from '../../../../cluster/formats/checkpoint-store.ts';
import type { JobId } from '../../../../cluster/job-id.ts';
import { callNode } from '../../../../cluster/link/link.ts';
import type { CheckpointSummary } from '../../../../cluster/messages/server/jobs.ts';
import { restorableCall } from '../../../messages/jobs.ts';
import { isRunning } from '../../adoption/deputy-program.ts';
import type { MosrunJobs } from '../../adoption/mosrun-jobs.ts';
import { readProcessInfo } from '../../adoption/process-info.ts';
import { findRecords, type MosrunJob } from '../../adoption/state-files.ts';
import type { OrdinaryJobCheckpoints } from '../../job-kind.ts';
import { runPeriodically, type ThisNode } from '../../node/this-node.ts';
import { sessionLeaderOf, supersededReason } from '../../notices/kill-notices.ts';
import { standardStreamsOf } from '../../proc/descriptors.ts';
import type { Home } from '../home/home.ts';
import type { NewMosrun, StartJobOptions } from '../home/start-job.ts';
import type { Hosting } from '../job/hosting.ts';
import { waitUntil } from './frozen-tree.ts';
import { OrdinaryJob, type OrdinaryJobOptions } from './job.ts';
import { readRecord } from './record.ts';

const roundIntervalMs = 1000;
const supersededCheckIntervalMs = 10_000;
const restoreTimeoutMs = 170_000;

interface Options extends OrdinaryJobOptions {
  readonly jobs: MosrunJobs;
  readonly home: Home;
  readonly hosting: Hosting;
  /** Migrates a self-contained job, and returns its node. */
  readonly move: (id: JobId, to: number) => Promise<number>;
}

export class OrdinaryCheckpoints implements OrdinaryJobCheckpoints {
  private readonly node: ThisNode;
  private readonly options: Options;
  private readonly known = new Map<JobId, OrdinaryJob>();
  /** The checkpoints and restarts in progress. */
  private readonly busy = new Map<JobId, Promise<unknown>>();
  private readonly restoreErrors = new WeakMap<OrdinaryJob, unknown>();
  /** The killed jobs whose user has been told. One that waits for a file server dies slowly. */
  private readonly notified = new WeakSet<OrdinaryJob>();

  constructor(node: ThisNode, options: Options) {
    this.node = node;
    this.options = options;
    const failed = (reason: string) => node.log('error', 'checkpoint.round', { reason });
    for (const record of findRecords(options.directory, readRecord)) {
      const job = new OrdinaryJob(node, options, record);
      this.known.set(record.id, job);
      this.exclusively(record.id, () => job.thaw()).catch((error: unknown) => failed(errorMessage(error)));
    }
    const unseen = (reason: string) => node.log('debug', 'checkpoint.unseen', { reason });
    runPeriodically(node, roundIntervalMs, () => this.forgetEnded(), failed);
    runPeriodically(node, supersededCheckIntervalMs, () => this.killSuperseded(), unseen);
  }

  summaryOf(id: JobId): { readonly checkpoint?: CheckpointSummary } {
    const checkpoint = this.known.get(id)?.record.last?.checkpoint;
    return checkpoint === undefined ? {} : { checkpoint };
  }

  checkpoint(id: JobId): Promise<CheckpointSummary> {
    return this.exclusively(id, async () => {
      const started = this.mosrunJob(id);
      const { pid, start, streams: files = standardStreamsOf(pid) } = started;
      const job =
        this.known.get(id) ?? new OrdinaryJob(this.node, this.options, { id, pid, start, files, counters: [] });
      if (await this.isSuperseded(id)) throw new FarmError('job.superseded', 'another node has restored this job');
      this.known.set(id, job);
      return await job.checkpoint(started);
    });
  }

  /** Restarts a job from its last checkpoint, and returns its node. Failed prechecks leave the job running. */
  back(id: JobId, wanted: number | undefined): Promise<number> {
    const { self, link, log } = this.node;
    const { home, move } = this.options;
    return this.exclusively(id, async () => {
      const { node: assigned = self } = this.mosrunJob(id);
      const job = this.known.get(id);
      if (job?.record.last === undefined) throw noCheckpoint(id);
      const { spec } = await this.lastCheckpoint(job);
      for (const node of new Set([self, wanted ?? self])) await callNode(link, node, restorableCall, { spec });
      await job.replaceByMosrun(job.record.last.marks);
      const isConnected = (): boolean => home.table.jobs.get(id)?.state === 'running';
      await waitUntil(() => isConnected() || !isRunning(job.record), restoreTimeoutMs);
      if (this.known.has(id))
        throw (
          this.restoreErrors.get(job) ??
          new FarmError('job.unrestorable', 'it has not been restored', 'farm job list shows what has become of it')
        );
      const to = wanted ?? assigned;
      if (to === self || !isConnected()) return self;
      return await move(id, to).catch((error: unknown) => {
        log('warn', 'job.unrestored', { job: id, node: to, reason: errorMessage(error) });
        return self;
      });
    });
  }

  /** Serves the `mosrun -R` that has replaced a job's first process. */
  async restore({ id, window }: NewMosrun, enter: Parameters<StartJobOptions['restore']>[2]): Promise<void> {
    const { store, home, hosting } = this.options;
    const job = this.known.get(id);
    const replay = job?.replay();
    if (job === undefined || replay === undefined) throw noCheckpoint(id);
    try {
      const {
        directory,
        positions,
        luggage: metadata,
        number,
        at,
        bytes,
        node,
        ...saved
      } = await this.lastCheckpoint(job);
      const spec = { ...saved.spec, window, life: 1 };
      if (!(await store.claim(id, spec)))
        throw new FarmError('checkpoint.claimed', 'another node has restored this job');
      enter(spec, metadata.wishes);
      home.table.change(home.table.get(id), { checkpoint: { number, at, bytes, node } });
      home.streamsOf(id).replay(replay);
      await hosting.expecting(id, async () => {
        hosting.take(await hosting.engine.restart(spec, directory), positions, metadata);
        this.known.delete(id);
      });
      job.forget();
      this.node.log('info', 'job.restored', { job: id, number, made: new Date(at).toISOString(), on: node });
    } catch (error) {
      this.restoreErrors.set(job, error);
      throw error;
    }
  }

  /** Call when a process has left. Once it is lost, nothing shows whose it was. */
  noteStays(): void {
    const { adoptions, jobs } = this.options;
    for (const job of this.known.values())
      for (const one of adoptions.away()) if (jobs.of(one.record.pid)?.pid === job.record.pid) job.away.add(one);
  }

  /** Resolves when no job is frozen. */
  idle(): Promise<unknown> {
    return Promise.allSettled(this.busy.values());
  }

  private mosrunJob(id: JobId): MosrunJob {
    const job = this.options.jobs.withId(this.node.self, id);
    if (job !== undefined) return job;
    throw new FarmError(
      'job.immovable',
      'an adopted program has no checkpoints',
      'start the program with mosrun, and make a checkpoint of that job',
    );
  }

  /** The offsets of the streams are known for this checkpoint only. */
  private async lastCheckpoint({ record: { id, last } }: OrdinaryJob): Promise<StoredCheckpoint> {
    const found = (await this.options.store.checkpoints(id)).find(({ number }) => number === last?.checkpoint.number);
    if (found === undefined) throw noCheckpoint(id);
    return found;
  }

  private async exclusively<Result>(id: JobId, work: () => Promise<Result>): Promise<Result> {
    if (this.busy.has(id))
      throw new FarmError(
        'checkpoint.busy',
        'it is being saved or restored already',
        'try again when that has finished',
      );
    const result = work().finally(() => this.busy.delete(id));
    this.busy.set(id, result);
    return await result;
  }

  private async isSuperseded(id: JobId): Promise<boolean> {
    return ((await this.options.store.current(id))?.life ?? 0) > 0;
  }

  /** Deletes the checkpoints of ended jobs, unless a failed node or restart has ended them. */
  private async forgetEnded(): Promise<void> {
    this.noteStays();
    for (const [id, job] of this.known) {
      for (const one of job.away) if (one.isHome && !one.isLost) job.away.delete(one);
      if (this.busy.has(id) || isRunning(job.record) || [...job.away].some(({ isLost }) => !isLost)) continue;
      this.known.delete(id);
      job.forget();
      const isLost = job.away.size > 0 || job.record.repeated !== undefined;
      if (!isLost && !(await this.isSuperseded(id))) await this.options.store.remove(id);
    }
  }

  /** Kills the jobs that another node has restored while this one was cut off. */
  private async killSuperseded(): Promise<void> {
    for (const [id, job] of this.known) {
      if (!(await this.isSuperseded(id)) || job.record.repeated !== undefined) continue;
      this.node.log('warn', 'job.superseded', { job: id });
      this.notifySuperseded(job);
      this.options.adoptions.signal(id, 'SIGKILL');
    }
  }

  private notifySuperseded(job: OrdinaryJob): void {
    const { pid, start } = job.record;
    const process = readProcessInfo(pid);
    if (process?.start !== start || this.notified.has(job)) return;
    this.notified.add(job);
    const [uid = 0] = process.uids;
    this.node.notifyKilled({ uid, pid, command: process.name, leader: sessionLeaderOf(pid), reason: supersededReason });
  }
}
