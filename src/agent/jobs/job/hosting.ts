// Keeps the jobs that run on this node, for whatever home.
// Each job comes in by `take`: a new or adopted one, one that has moved here or was restored, and one that the previous agent has left.
import { FarmError, sentence } from '../../../base/errors.ts';
import type { JobId } from '../../../cluster/job-id.ts';
import { homeOf } from '../../../cluster/job-id.ts';
import { answer } from '../../../cluster/link/link.ts';
import type { JobSpec } from '../../../cluster/messages/job-spec.ts';
import type { Holds } from '../../../cluster/messages/jobs.ts';
import { discardCall, startCall } from '../../../cluster/messages/jobs.ts';
import type { Luggage, Wishes } from '../../../cluster/messages/luggage.ts';
import { firstLuggage } from '../../../cluster/messages/luggage.ts';
import type { Hosted } from './hosted.ts';
import { hostedFrom, writeDown } from './hosted.ts';
import type { ThisNode } from './this-node.ts';
import type { Attach, JobEngine, RunningJob } from './types.ts';
import { lacking } from './versions.ts';

/** `isBlocked` returns true while this node takes no jobs of other homes. */
export class Hosting {
  private readonly node: ThisNode;
  readonly engine: JobEngine;
  private readonly attach: Attach;
  private readonly isBlocked: () => boolean;
  private readonly running = new Map<JobId, Hosted>();
  /** Jobs that have ended, until their home knows how. */
  private readonly ended = new Set<Hosted>();
  /** Jobs that are not taken yet, but may be at any moment. */
  private readonly undecided = new Set<{ readonly id: JobId; readonly holds: Holds }>();
  private readonly listeners: ((id: JobId) => void)[] = [];
  private hasLeft = false;

  constructor(node: ThisNode, engine: JobEngine, attach: Attach, isBlocked: () => boolean) {
    this.node = node;
    this.engine = engine;
    this.attach = attach;
    this.isBlocked = isBlocked;
    answer(node.link, startCall, (from, { spec, options }) => {
      this.admit(from, spec);
      return this.start(spec, options);
    });
    answer(node.link, discardCall, async (from, { job: id, home }) => {
      if (home !== from || homeOf(id) !== from) throw new FarmError('job.home', `node ${from} discards a job of another`);
      const hosted = this.attached().find(({ job }) => job.spec.id === id);
      if (hosted !== undefined) await this.discard(hosted);
      else if (this.holds(id) !== 'none')
        throw new FarmError('job.starting', `node ${node.self} does not know yet whether the job runs there`, 'say it again in a second');
    });
  }

  /** Reports that a job has come or gone, or that its home has to hear of it anew. */
  changed(id: JobId): void {
    const hosted = this.running.get(id);
    if (hosted !== undefined) hosted.told = undefined;
    for (const listener of this.listeners) listener(id);
  }

  /** Connects a job that runs here with its home. From now on the job may be moved. */
  take(job: RunningJob, from: Parameters<Attach>[1], luggage: Luggage): void {
    const hosted = hostedFrom(job, this.attach(job, from), luggage, this.node.now());
    if (luggage.features !== undefined && lacking(luggage.features, this.node.versions.features).length > 0) hosted.fewerFeatures = luggage.features;
    this.running.set(job.spec.id, hosted);
    writeDown(hosted, this.node.now());
    if (this.hasLeft) void this.leaveOne(hosted); // an adoption or a move has outlasted the agent's patience
    void job.ended.then(async () => {
      this.ended.add(hosted);
      this.forget(hosted);
      await hosted.attached.over;
      this.ended.delete(hosted);
    });
    this.changed(job.spec.id);
  }

  forget(hosted: Hosted): void {
    const { id } = hosted.job.spec;
    if (this.running.get(id) !== hosted) return;
    this.running.delete(id);
    this.changed(id);
  }

  /** Does work at whose end a job may run here. Meanwhile nobody is told that this node has nothing of the job. */
  async expecting(id: JobId, work: () => Promise<void>, holds: Holds = 'stands'): Promise<void> {
    const entry = { id, holds };
    this.undecided.add(entry);
    await work().finally(() => this.undecided.delete(entry));
  }

  /** Throws unless `from` is the home of the job, and this node takes the job. */
  admit(from: number, { home }: JobSpec): void {
    if (home !== from) throw new FarmError('job.home', `node ${from} sends a job of node ${home}`);
    if (this.hasLeft) throw new FarmError('job.refused', `node ${this.node.self} takes no jobs: its agent is ending`, 'say it again in some seconds');
    if (home !== this.node.self && this.isBlocked())
      throw new FarmError('job.refused', `node ${this.node.self} takes no jobs of other nodes`, 'somebody sits there, or mosctl noblock there allows them');
  }

  /** Returns a job about which its home, `from`, has asked. Throws `FarmError` `job.elsewhere`. */
  ofHome(from: number, id: JobId): Hosted {
    const hosted = this.running.get(id);
    if (hosted?.job.spec.home === from) return hosted;
    throw new FarmError('job.elsewhere', `node ${this.node.self} does not run this job`, 'it is on its way; say it again in a second');
  }

  /** Starts a new job. Throws `FarmError` `job.known`, and what the engine throws. */
  async start(spec: JobSpec, wishes: Wishes): Promise<void> {
    if (this.holds(spec.id) !== 'none') throw new FarmError('job.known', `node ${this.node.self} has the job ${spec.id} already`);
    await this.expecting(spec.id, async () => this.take(await this.engine.start(spec), undefined, firstLuggage(wishes)));
    this.node.log('info', 'job.started', { job: spec.id, home: spec.home, user: spec.uid });
  }

  /** Returns the jobs that still have something to tell their homes. */
  attached(): readonly Hosted[] {
    return [...this.running.values(), ...this.ended];
  }

  holds(id: JobId): Holds {
    return this.attached().some(({ job }) => job.spec.id === id) ? 'runs' : ([...this.undecided].find((each) => each.id === id)?.holds ?? 'none');
  }

  /** Kills a copy of a job that nobody waits for, and tells nobody. Settles when nothing is left of it. */
  async discard(hosted: Hosted): Promise<void> {
    hosted.attached.release();
    this.forget(hosted);
    await hosted.job.signal('SIGKILL');
    await hosted.job.ended;
  }

  /** Leaves the jobs to the next agent; they run on. */
  async leave(): Promise<void> {
    this.hasLeft = true;
    await Promise.all(this.attached().map((hosted) => this.leaveOne(hosted)));
  }

  get jobs(): ReadonlyMap<JobId, Hosted> {
    return this.running;
  }

  /** Returns the jobs here that have another home. */
  guests(): readonly Hosted[] {
    return [...this.running.values()].filter(({ job }) => job.spec.home !== this.node.self);
  }

  onChange(listener: (id: JobId) => void): void {
    this.listeners.push(listener);
  }

  /** Leaves one job to the next agent. If its streams cannot be written down, because memory is full, that is as if this agent had been killed. */
  private leaveOne({ job, attached }: Hosted): Promise<void> {
    return attached.leave().catch((error: unknown) => this.node.log('warn', 'job.unkept', { job: job.spec.id, reason: sentence(error) }));
  }
}
