// Implements `farm job` by querying home nodes. Jobs that are not running are found in the checkpoint store.

import { errorMessage, FarmError, WireError } from '../../base/errors.ts';
import {
  fields,
  integer,
  list,
  omitUndefined,
  oneOf,
  optionalField,
  readJson,
  text,
  texts,
} from '../../base/fields.ts';
import { inParallel } from '../../base/in-parallel.ts';
import type { HttpResponse } from '../../boot/http/responses.ts';
import type { HttpRequest } from '../../boot/http/server.ts';
import { checkpointKeyOf } from '../../cluster/formats/checkpoint.ts';
import { type CheckpointStore, openCheckpointStore } from '../../cluster/formats/checkpoint-store.ts';
import type { MemberState } from '../../cluster/members.ts';
import type { JobSpec } from '../../cluster/messages/job-spec.ts';
import {
  type CheckpointSummary,
  checkpointsPath,
  type JobListed,
  type JobRequest,
  readCheckpointSummary,
  readJobList,
  readListedJob,
  readNodeReply,
} from '../../cluster/messages/server/jobs.ts';
import { sharedDirectory } from '../config/directory.ts';
import type { Farm, Node } from '../config/farm.ts';

/** Control socket endpoint. */
export const jobsPath = '/jobs';

const maxConcurrentQueries = 32;
export const listTimeoutMs = 10_000;
/** Allows for large checkpoints and restores on old machines. */
export const actionTimeoutMs = 180_000;
/** For a job that is not running, these remove its checkpoints. */
const terminatingSignals: ReadonlySet<string> = new Set(['SIGTERM', 'SIGKILL']);

/**
 * A job that no home node lists. `lost`: its home is gone. `silent`: its home did not reply. `ended`: it was restored
 * without a terminal and has exited.
 */
export interface UnlistedJob {
  readonly id: string;
  /** The job's first id, as in `JobListed`. */
  readonly origin?: string;
  readonly home: number;
  readonly uid: number;
  readonly args: readonly string[];
  readonly state: 'lost' | 'silent' | 'ended';
  /** Exit status of a job that has ended. */
  readonly status?: number;
  /** The server file that captures the output of a job restored without a terminal. */
  readonly output?: string;
  readonly checkpoint?: CheckpointSummary;
}

export interface JobOverview {
  readonly jobs: readonly JobListed[];
  readonly left: readonly UnlistedJob[];
  /** Nodes that are up and did not answer, and why. */
  readonly silent: readonly { readonly node: string; readonly reason: string }[];
}

/** Reply to `checkpoint`. */
export interface JobSaved extends CheckpointSummary {
  readonly job: string;
}

/** Reply to `restart`, naming the job's new node. */
export interface JobRestarted {
  readonly job: string;
  readonly node: string;
}

/** Reply to `kill`: the job was signalled, or was not running and lost its checkpoints. */
export interface JobKilled {
  readonly job: string;
  readonly done: 'told' | 'removed';
}

/** A result, or an error from the server or an agent. */
export type JobReply<Answer> =
  | { readonly ok: Answer }
  | { readonly error: { readonly code: string; readonly message: string; readonly hint?: string | undefined } };

/** Replies from the local server have no size limit. */
const all = Number.POSITIVE_INFINITY;

/** Throws `WireError` `shape`, as do the parsers below. */
export function readJobReply<Answer>(value: unknown, read: (value: unknown) => Answer): JobReply<Answer> {
  const from = fields(value, 'the answer');
  if (from.has('ok')) return { ok: read(from.get('ok')) };
  const error = fields(from.get('error'), 'error');
  const hint = optionalField(error, 'hint', (given, name) => text(given, name, all));
  return { error: { code: text(error, 'code'), message: text(error, 'message', all), hint } };
}

export function readJobOverview(value: unknown): JobOverview {
  const from = fields(value, 'the jobs');
  return {
    jobs: list(from, 'jobs', all, readListedJob),
    left: list(from, 'left', all, readUnlistedJob),
    silent: list(from, 'silent', all, (item) => {
      const node = fields(item, 'a silent node');
      return { node: text(node, 'node'), reason: text(node, 'reason', all) };
    }),
  };
}

function readUnlistedJob(value: unknown): UnlistedJob {
  const from = fields(value, 'a job');
  const optional = {
    origin: optionalField(from, 'origin', text),
    status: optionalField(from, 'status', integer),
    output: optionalField(from, 'output', text),
    checkpoint: optionalField(from, 'checkpoint', (job, name) => readCheckpointSummary(job.get(name))),
  };
  return {
    id: text(from, 'id'),
    home: integer(from, 'home'),
    uid: integer(from, 'uid'),
    args: texts(from, 'args', all, all),
    state: oneOf(from, 'state', ['lost', 'silent', 'ended']),
    ...omitUndefined(optional),
  };
}

export function readJobSaved(value: unknown): JobSaved {
  return { job: text(fields(value, 'a checkpoint'), 'job'), ...readCheckpointSummary(value) };
}

export function readJobRestarted(value: unknown): JobRestarted {
  const from = fields(value, 'a job');
  return { job: text(from, 'job'), node: text(from, 'node') };
}

export function readJobKilled(value: unknown): JobKilled {
  const from = fields(value, 'a job');
  return { job: text(from, 'job'), done: oneOf(from, 'done', ['told', 'removed']) };
}

export type JobCommand =
  | { readonly ask: 'list' }
  | { readonly ask: 'checkpoint'; readonly job: string }
  | { readonly ask: 'restart'; readonly job: string; readonly node?: string | undefined }
  | { readonly ask: 'kill'; readonly job: string; readonly signal: string };

function readJobCommand(value: unknown): JobCommand {
  const from = fields(value, 'an order');
  const ask = oneOf(from, 'ask', ['list', 'checkpoint', 'restart', 'kill']);
  if (ask === 'list') return { ask };
  const job = text(from, 'job');
  if (ask === 'checkpoint') return { ask, job };
  if (ask === 'kill') return { ask, job, signal: text(from, 'signal') };
  const node = optionalField(from, 'node', text);
  return { ask, job, node };
}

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
      if (!known) throw new FarmError('job.lost', `job ${found.id} does not run`, 'farm job restart restores it');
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
          'farm job kill without --signal removes its checkpoints',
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
    throw new FarmError('job.ended', `job ${found.id} has ended`, 'farm job show has its status');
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
  for (let more = true; more; ) {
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
      ...originOf(id, key),
      ...(end?.status === undefined ? {} : { status: end.status }),
      ...(end === undefined ? {} : { output: end.output }),
      ...(newest === undefined
        ? {}
        : { checkpoint: { number: newest.number, at: newest.at, bytes: newest.bytes, node: newest.node } }),
    });
  }
  return left;
}

function originOf(id: string, key: string): { readonly origin?: string } {
  return id === key ? {} : { origin: key };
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
