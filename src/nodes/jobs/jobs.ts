// Implements `farm job` by querying home nodes. Jobs that are not running are found in the checkpoint store.

import { errorMessage, FarmError, WireError } from '../../base/errors.ts';
import { inParallel } from '../../base/in-parallel.ts';
import { readJson } from '../../base/json/read.ts';
import type { HttpResponse } from '../../boot/http/responses.ts';
import type { HttpRequest } from '../../boot/http/server.ts';
import { checkpointKeyOf } from '../../cluster/formats/checkpoint.ts';
import { type CheckpointStore, openCheckpointStore } from '../../cluster/formats/checkpoint-store.ts';
import type { MemberState } from '../../cluster/members.ts';
import type { JobSpec } from '../../cluster/messages/job-spec.ts';
import {
  checkpointsPath,
  type JobListed,
  type JobRequest,
  readCheckpointSummary,
  readJobList,
  readNodeReply,
} from '../../cluster/messages/server/jobs.ts';
import { sharedDirectory } from '../../config/directory.ts';
import type { Farm, Node } from '../../config/farm.ts';
import {
  type JobCommand,
  type JobKilled,
  type JobOverview,
  type JobRestarted,
  type JobSaved,
  readJobCommand,
  type UnlistedJob,
} from './messages.ts';

/** Control socket endpoint. */
export const jobsPath = '/jobs';

const maxConcurrentQueries = 32;
export const listTimeoutMs = 10_000;
/** The wait for an action on a job, which allows for large checkpoints and restores on old machines. */
export const actionTimeoutMs = 180_000;
/** For a job that is not running, these remove its checkpoints. */
const terminatingSignals: ReadonlySet<string> = new Set(['SIGTERM', 'SIGKILL']);

export interface JobsOptions {
  readonly farm: () => Farm;
  /** Returns the names of the nodes whose agents report. */
  readonly up: () => ReadonlySet<string>;
  /** Returns a node's gossip state. */
  readonly memberState: (id: number) => MemberState | undefined;
  readonly ask: (node: Node, request: JobRequest, timeoutMs: number) => Promise<unknown>;
}

/** Control socket handler. Client errors are returned, not thrown. */
export async function onJobs({ method, body }: HttpRequest, options: JobsOptions): Promise<HttpResponse> {
  if (method !== 'POST') return { kind: 'error', status: 405, message: 'job requests must use POST' };
  try {
    return {
      kind: 'json',
      value: { ok: await executeCommand(readJson((body ?? Buffer.alloc(0)).toString(), readJobCommand), options) },
    };
  } catch (error) {
    if (error instanceof FarmError)
      return { kind: 'json', value: { error: { code: error.code, message: error.message, hint: error.hint } } };
    if (error instanceof WireError) return { kind: 'error', status: 400, message: errorMessage(error) };
    throw error;
  }
}

async function executeCommand(
  command: JobCommand,
  options: JobsOptions,
): Promise<JobOverview | JobSaved | JobRestarted | JobKilled> {
  const seen = await collectJobs(options);
  if (command.ask === 'list') return seen;
  const { farm, ask } = options;
  const found = await confirmWithHome(findJob(seen, command.job), command.ask, options);
  const home = farm().nodes.find(({ id }) => id === found.home);
  const known = 'node' in found && home !== undefined;
  if (!known && found.state === 'silent')
    throw new FarmError(
      'job.silent',
      `the home of job ${found.id} does not answer`,
      'farm status shows whether it is up',
    );
  switch (command.ask) {
    case 'checkpoint':
      if (!known)
        throw new FarmError('job.lost', `job ${found.id} does not run`, `farm job restart ${found.id} restores it`);
      return {
        job: found.id,
        ...readCheckpointSummary(await ask(home, { ask: 'checkpoint', job: found.id }, actionTimeoutMs)),
      };
    case 'restart':
      return known
        ? await rollBackJob(found.id, home, command.node, options)
        : await restoreLostJob(found, command.node, options);
    case 'kill':
      if (known) await ask(home, { ask: 'kill', job: found.id, signal: command.signal }, listTimeoutMs);
      else if (!terminatingSignals.has(command.signal))
        throw new FarmError(
          'job.lost',
          `job ${found.id} does not run, so nothing takes ${command.signal}`,
          `farm job kill ${found.id}, without --signal, removes its checkpoints`,
        );
      else await storeOf(farm()).remove(checkpointKeyOf(found));
      return { job: found.id, done: known ? 'told' : 'removed' };
  }
}

/** Queries the home of a seemingly lost job: its agent may be too busy to report, or farm serve may have been down. */
async function confirmWithHome(
  found: JobListed | UnlistedJob,
  ask: JobCommand['ask'],
  options: JobsOptions,
): Promise<JobListed | UnlistedJob> {
  const home = options.farm().nodes.find(({ id }) => id === found.home);
  if (found.state !== 'lost' || home === undefined) return found;
  const there = findJob(await collectJobs({ ...options, up: () => new Set([home.name]) }), found.id);
  // A restart needs no gossip confirmation: the restoring node prevents duplicates.
  const isGone = ask === 'restart' || ['dead', 'left'].includes(options.memberState(home.id) ?? 'unknown');
  return there.state === 'silent' && isGone ? found : there;
}

/** Rolls a running job back to its last checkpoint. */
async function rollBackJob(
  job: string,
  home: Node,
  to: string | undefined,
  { farm, ask }: JobsOptions,
): Promise<JobRestarted> {
  const node = to === undefined ? undefined : nodeNamed(farm(), to);
  const at = readNodeReply(await ask(home, { ask: 'restart', job, node: node?.id }, actionTimeoutMs));
  return { job, node: farm().nodes.find(({ id }) => id === at)?.name ?? String(at) };
}

/** Restores a job that is not running anywhere. Its new home is `to`, or else the first node that is up. */
async function restoreLostJob(
  found: JobListed | UnlistedJob,
  to: string | undefined,
  { farm, up, ask }: JobsOptions,
): Promise<JobRestarted> {
  if (found.state === 'ended')
    throw new FarmError('job.ended', `job ${found.id} has ended`, `farm job show ${found.id} has its status`);
  const all = up();
  const node = to === undefined ? farm().nodes.find(({ name }) => all.has(name)) : nodeNamed(farm(), to);
  if (node === undefined) throw new FarmError('node.down', 'no node is up', 'farm status shows them');
  await ask(node, { ask: 'restore', job: found.id }, actionTimeoutMs);
  return { job: found.id, node: node.name };
}

function nodeNamed(farm: Farm, name: string): Node {
  const node = farm.nodes.find((each) => each.name === name);
  if (node === undefined) throw new FarmError('node.unknown', `there is no node ${name}`, 'farm node list shows them');
  return node;
}

async function collectJobs(options: JobsOptions): Promise<JobOverview> {
  const { farm, up } = options;
  const all = up();
  const silent: { node: string; reason: string }[] = [];
  const lists = await inParallel(
    farm().nodes.filter(({ name }) => all.has(name)),
    maxConcurrentQueries,
    async (node) => {
      try {
        return await listOf(node, options);
      } catch (error) {
        if (!(error instanceof FarmError || error instanceof WireError)) throw error;
        silent.push({ node: node.name, reason: errorMessage(error) });
        return [];
      }
    },
  );
  const jobs = lists.flat().sort((one, other) => one.home - other.home || one.began - other.began);
  const quiet = new Set(farm().nodes.flatMap(({ id, name }) => (silent.some(({ node }) => node === name) ? [id] : [])));
  return { jobs, left: await findUnlistedJobs(farm(), new Set(jobs.map(({ id }) => id)), quiet), silent };
}

async function listOf(node: Node, { ask }: JobsOptions): Promise<readonly JobListed[]> {
  const jobs: JobListed[] = [];
  for (let more = true; more;) {
    const answer = readJobList(await ask(node, { ask: 'list', from: jobs.length }, listTimeoutMs));
    jobs.push(...answer.jobs.filter(({ home }) => home === node.id));
    more = answer.more && answer.jobs.length > 0;
  }
  return jobs;
}

function storeOf(farm: Pick<Farm, 'directory'>): CheckpointStore {
  return openCheckpointStore(() => Promise.resolve(sharedDirectory(farm.directory, checkpointsPath)));
}

async function findUnlistedJobs(
  farm: Farm,
  listed: ReadonlySet<string>,
  quiet: ReadonlySet<number>,
): Promise<readonly UnlistedJob[]> {
  const store = storeOf(farm);
  const left: UnlistedJob[] = [];
  for (const key of await store.keys()) {
    const spec = await store.current(key);
    const end = await store.endOf(key);
    if (spec === undefined && end === undefined) continue;
    if (spec !== undefined && listed.has(spec.id)) continue;
    const [newest] = await store.checkpoints(key);
    const {
      home = Number(key.split('-')[0]),
      uid = 0,
      args = [],
      id = key,
    }: Partial<JobSpec> = spec ?? end?.spec ?? {};
    const state = end !== undefined && end.status !== undefined ? 'ended' : quiet.has(home) ? 'silent' : 'lost';
    left.push({
      id,
      home,
      uid,
      args,
      state,
      origin: id === key ? undefined : key,
      status: end?.status,
      output: end?.output,
      checkpoint: newest && { number: newest.number, at: newest.at, bytes: newest.bytes, node: newest.node },
    });
  }
  return left;
}

type Named = Pick<JobListed, 'id' | 'origin'>;

/** Finds a job by id, original id or unique prefix (`3-1042`). Throws `FarmError` `job.unknown`, `job.several`. */
export function findJob<Job extends Named, Left extends Named>(
  { jobs, left }: { readonly jobs: readonly Job[]; readonly left: readonly Left[] },
  id: string,
): Job | Left {
  const found = [...jobs, ...left].filter((job) => job.id === id || job.origin === id || job.id.startsWith(`${id}-`));
  const [first, second] = found;
  if (first === undefined)
    throw new FarmError(
      'job.unknown',
      `there is no job ${id.replace(/[^\x20-\x7e]/g, '?').slice(0, 60)}`,
      'farm job list shows them',
    );
  if (second !== undefined)
    throw new FarmError(
      'job.several',
      `several jobs begin with ${id}: ${found.map((job) => job.id).join(', ')}`,
      'write the whole id',
    );
  return first;
}
