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

export type Hosting = ReturnType<typeof hostJobs>;

/** `isBlocked` returns true while this node takes no jobs of other homes. */
export function hostJobs({ self, link, versions, now, log }: ThisNode, engine: JobEngine, attach: Attach, isBlocked: () => boolean) {
  const jobs = new Map<JobId, Hosted>();
  /** Jobs that have ended, until their home knows how. */
  const ended = new Set<Hosted>();
  /** Jobs that are not taken yet, but may be at any moment. */
  const undecided = new Set<{ readonly id: JobId; readonly holds: Holds }>();
  const listeners: ((id: JobId) => void)[] = [];
  let hasLeft = false;

  /** Reports that a job has come or gone, or that its home has to hear of it anew. */
  function changed(id: JobId): void {
    const hosted = jobs.get(id);
    if (hosted !== undefined) hosted.told = undefined;
    for (const listener of listeners) listener(id);
  }

  /** Connects a job that runs here with its home. From now on the job may be moved. */
  function take(job: RunningJob, from: Parameters<Attach>[1], luggage: Luggage): void {
    const hosted = hostedFrom(job, attach(job, from), luggage, now());
    if (luggage.features !== undefined && lacking(luggage.features, versions.features).length > 0) hosted.fewerFeatures = luggage.features;
    jobs.set(job.spec.id, hosted);
    writeDown(hosted, now());
    if (hasLeft) void leaveOne(hosted); // an adoption or a move has outlasted the agent's patience
    void job.ended.then(async () => {
      ended.add(hosted);
      forget(hosted);
      await hosted.attached.over;
      ended.delete(hosted);
    });
    changed(job.spec.id);
  }

  function forget(hosted: Hosted): void {
    const { id } = hosted.job.spec;
    if (jobs.get(id) !== hosted) return;
    jobs.delete(id);
    changed(id);
  }

  /** Does work at whose end a job may run here. Meanwhile nobody is told that this node has nothing of the job. */
  async function expecting(id: JobId, work: () => Promise<void>, holds: Holds = 'stands'): Promise<void> {
    const entry = { id, holds };
    undecided.add(entry);
    await work().finally(() => undecided.delete(entry));
  }

  /** Throws unless `from` is the home of the job, and this node takes the job. */
  function admit(from: number, { home }: JobSpec): void {
    if (home !== from) throw new FarmError('job.home', `node ${from} sends a job of node ${home}`);
    if (hasLeft) throw new FarmError('job.refused', `node ${self} takes no jobs: its agent is ending`, 'say it again in some seconds');
    if (home !== self && isBlocked())
      throw new FarmError('job.refused', `node ${self} takes no jobs of other nodes`, 'somebody sits there, or mosctl noblock there allows them');
  }

  /** Returns a job about which its home, `from`, has asked. Throws `FarmError` `job.elsewhere`. */
  function ofHome(from: number, id: JobId): Hosted {
    const hosted = jobs.get(id);
    if (hosted?.job.spec.home === from) return hosted;
    throw new FarmError('job.elsewhere', `node ${self} does not run this job`, 'it is on its way; say it again in a second');
  }

  /** Starts a new job. Throws `FarmError` `job.known`, and what the engine throws. */
  async function start(spec: JobSpec, wishes: Wishes): Promise<void> {
    if (holds(spec.id) !== 'none') throw new FarmError('job.known', `node ${self} has the job ${spec.id} already`);
    await expecting(spec.id, async () => take(await engine.start(spec), undefined, firstLuggage(wishes)));
    log('info', 'job.started', { job: spec.id, home: spec.home, user: spec.uid });
  }

  /** Returns the jobs that still have something to tell their homes. */
  function attached(): readonly Hosted[] {
    return [...jobs.values(), ...ended];
  }

  function holds(id: JobId): Holds {
    return attached().some(({ job }) => job.spec.id === id) ? 'runs' : ([...undecided].find((each) => each.id === id)?.holds ?? 'none');
  }

  /** Kills a copy of a job that nobody waits for, and tells nobody. Settles when nothing is left of it. */
  async function discard(hosted: Hosted): Promise<void> {
    hosted.attached.release();
    forget(hosted);
    await hosted.job.signal('SIGKILL');
    await hosted.job.ended;
  }

  /** Leaves one job to the next agent. If its streams cannot be written down, because memory is full, that is as if this agent had been killed. */
  function leaveOne({ job, attached }: Hosted): Promise<void> {
    return attached.leave().catch((error: unknown) => log('warn', 'job.unkept', { job: job.spec.id, reason: sentence(error) }));
  }

  /** Leaves the jobs to the next agent; they run on. */
  async function leave(): Promise<void> {
    hasLeft = true;
    await Promise.all(attached().map(leaveOne));
  }

  answer(link, startCall, (from, { spec, options }) => {
    admit(from, spec);
    return start(spec, options);
  });

  answer(link, discardCall, async (from, { job: id, home }) => {
    if (home !== from || homeOf(id) !== from) throw new FarmError('job.home', `node ${from} discards a job of another`);
    const hosted = attached().find(({ job }) => job.spec.id === id);
    if (hosted !== undefined) await discard(hosted);
    else if (holds(id) !== 'none') throw new FarmError('job.starting', `node ${self} does not know yet whether the job runs there`, 'say it again in a second');
  });

  return {
    engine,
    changed,
    take,
    forget,
    expecting,
    admit,
    ofHome,
    start,
    attached,
    holds,
    discard,
    leave,
    jobs: jobs as ReadonlyMap<JobId, Hosted>,
    /** Returns the jobs here that have another home. */
    guests: (): readonly Hosted[] => [...jobs.values()].filter(({ job }) => job.spec.home !== self),
    onChange: (listener: (id: JobId) => void): void => void listeners.push(listener),
  };
}
