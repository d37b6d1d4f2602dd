// Finds the jobs of all nodes for `farm job`, and carries out its orders.
// Their homes are asked at this moment. The place of checkpoints tells of jobs that nobody runs.

import { FarmError, sentence, WireError } from '../../base/errors.ts';
import { fields, list, oneOf, perhaps, present, readJson, text, texts, whole } from '../../base/fields.ts';
import { inParallel } from '../../base/in-parallel.ts';
import type { HttpAnswer } from '../../boot/http/answers.ts';
import type { HttpRequest } from '../../boot/http/server.ts';
import { keyOf } from '../../cluster/formats/checkpoint.ts';
import { openStore, type Store } from '../../cluster/formats/checkpoint-store.ts';
import type { MemberState } from '../../cluster/members.ts';
import type { JobSpec } from '../../cluster/messages/job-spec.ts';
import {
  checkpointsPath,
  type JobListed,
  type JobQuestion,
  type Made,
  readJobList,
  readListed,
  readMade,
  readWhere,
} from '../../cluster/messages/server/jobs.ts';
import { sharedDirectory } from '../config/directory.ts';
import type { Farm, Node } from '../config/farm.ts';

/** The resource of the control socket that takes the orders of `farm job`. */
export const jobsPath = '/jobs';

/** Number of nodes that are asked at once. */
const atOnce = 32;
export const listPatience = 10_000;
/** Time limit in milliseconds for a checkpoint of much memory, or for a job that is restored on an old machine. */
export const actPatience = 180_000;
/** Signals of somebody who wants a job to be over. If the job does not run, they remove its checkpoints. */
const ending: ReadonlySet<string> = new Set(['SIGTERM', 'SIGKILL']);

/** A job that no home lists: `lost`, its home is gone; `silent`, its home did not answer; `ended`, it was restored without a terminal, and has ended. */
export interface JobLeft {
  readonly id: string;
  /** The job's first id, as in `JobListed`. */
  readonly origin?: string;
  readonly home: number;
  readonly uid: number;
  readonly args: readonly string[];
  readonly state: 'lost' | 'silent' | 'ended';
  /** Exit status of a job that has ended. */
  readonly status?: number;
  /** The file on the server with the job's output since it was restored, if no terminal was open for it. */
  readonly output?: string;
  readonly checkpoint?: Made;
}

export interface JobsSeen {
  readonly jobs: readonly JobListed[];
  readonly left: readonly JobLeft[];
  /** Nodes that are up and did not answer, and why. */
  readonly silent: readonly { readonly node: string; readonly reason: string }[];
}

/** The answer to `checkpoint`: the job's new checkpoint. */
export interface JobSaved extends Made {
  readonly job: string;
}

/** The answer to `restart`, with the name of the node that has the job now. */
export interface JobRestarted {
  readonly job: string;
  readonly node: string;
}

/** The answer to `kill`: the job got the signal, or it did not run and its checkpoints are removed. */
export interface JobKilled {
  readonly job: string;
  readonly done: 'told' | 'removed';
}

/** The server's answer to an order, or the error that it or an agent reports. */
export type JobReply<Answer> =
  | { readonly ok: Answer }
  | { readonly error: { readonly code: string; readonly message: string; readonly hint?: string | undefined } };

/** No limit: an answer of this machine's own server may list any number of jobs, with command lines of any length. */
const all = Number.POSITIVE_INFINITY;

/** Throws `WireError` `shape`, as do the readers of the answers below. */
export function readJobReply<Answer>(value: unknown, read: (value: unknown) => Answer): JobReply<Answer> {
  const from = fields(value, 'the answer');
  if (from.has('ok')) return { ok: read(from.get('ok')) };
  const error = fields(from.get('error'), 'error');
  const hint = perhaps(error, 'hint', (given, name) => text(given, name, all));
  return { error: { code: text(error, 'code'), message: text(error, 'message', all), hint } };
}

export function readJobsSeen(value: unknown): JobsSeen {
  const from = fields(value, 'the jobs');
  return {
    jobs: list(from, 'jobs', all, readListed),
    left: list(from, 'left', all, readLeft),
    silent: list(from, 'silent', all, (item) => {
      const node = fields(item, 'a silent node');
      return { node: text(node, 'node'), reason: text(node, 'reason', all) };
    }),
  };
}

function readLeft(value: unknown): JobLeft {
  const from = fields(value, 'a job');
  const optional = {
    origin: perhaps(from, 'origin', text),
    status: perhaps(from, 'status', whole),
    output: perhaps(from, 'output', text),
    checkpoint: perhaps(from, 'checkpoint', (job, name) => readMade(job.get(name))),
  };
  return {
    id: text(from, 'id'),
    home: whole(from, 'home'),
    uid: whole(from, 'uid'),
    args: texts(from, 'args', all, all),
    state: oneOf(from, 'state', ['lost', 'silent', 'ended']),
    ...present(optional),
  };
}

export function readJobSaved(value: unknown): JobSaved {
  return { job: text(fields(value, 'a checkpoint'), 'job'), ...readMade(value) };
}

export function readJobRestarted(value: unknown): JobRestarted {
  const from = fields(value, 'a job');
  return { job: text(from, 'job'), node: text(from, 'node') };
}

export function readJobKilled(value: unknown): JobKilled {
  const from = fields(value, 'a job');
  return { job: text(from, 'job'), done: oneOf(from, 'done', ['told', 'removed']) };
}

export type JobOrder =
  | { readonly ask: 'list' }
  | { readonly ask: 'checkpoint'; readonly job: string }
  | { readonly ask: 'restart'; readonly job: string; readonly node?: string | undefined }
  | { readonly ask: 'kill'; readonly job: string; readonly signal: string };

function readJobOrder(value: unknown): JobOrder {
  const from = fields(value, 'an order');
  const ask = oneOf(from, 'ask', ['list', 'checkpoint', 'restart', 'kill']);
  if (ask === 'list') return { ask };
  const job = text(from, 'job');
  if (ask === 'checkpoint') return { ask, job };
  if (ask === 'kill') return { ask, job, signal: text(from, 'signal') };
  const node = perhaps(from, 'node', text);
  return { ask, job, node };
}

export interface JobsOptions {
  readonly farm: () => Farm;
  /** Returns the names of the nodes whose agents report. */
  readonly up: () => ReadonlySet<string>;
  /** Returns what the cluster says of the node with this id. */
  readonly word: (id: number) => MemberState | undefined;
  readonly ask: (node: Node, question: JobQuestion, patience: number) => Promise<unknown>;
}

/** Answers the control socket. Faults of the asker go into the answer and are not thrown. */
export async function onJobs({ method, body }: HttpRequest, options: JobsOptions): Promise<HttpAnswer> {
  if (method !== 'POST') return { kind: 'error', status: 405, message: 'questions about jobs are posted' };
  try {
    return { kind: 'json', value: { ok: await carryOut(readJson((body ?? Buffer.alloc(0)).toString(), readJobOrder), options) } };
  } catch (error) {
    if (error instanceof FarmError) return { kind: 'json', value: { error: { code: error.code, message: error.message, hint: error.hint } } };
    if (error instanceof WireError) return { kind: 'error', status: 400, message: sentence(error) };
    throw error;
  }
}

async function carryOut(order: JobOrder, options: JobsOptions): Promise<JobsSeen | JobSaved | JobRestarted | JobKilled> {
  const seen = await look(options);
  if (order.ask === 'list') return seen;
  const { farm, ask } = options;
  const found = await askedAtHome(findJob(seen, order.job), order.ask, options);
  const home = farm().nodes.find(({ id }) => id === found.home);
  const known = 'node' in found && home !== undefined;
  if (!known && found.state === 'silent')
    throw new FarmError('job.silent', `the home of job ${found.id} does not answer`, 'farm status shows whether it is up');
  switch (order.ask) {
    case 'checkpoint':
      if (!known) throw new FarmError('job.lost', `job ${found.id} does not run`, 'farm job restart makes it again');
      return { job: found.id, ...readMade(await ask(home, { ask: 'checkpoint', job: found.id }, actPatience)) };
    case 'restart':
      return known ? await back(found.id, home, order.node, options) : await again(found, order.node, options);
    case 'kill':
      if (known) await ask(home, { ask: 'kill', job: found.id, signal: order.signal }, listPatience);
      else if (!ending.has(order.signal))
        throw new FarmError(
          'job.lost',
          `job ${found.id} does not run, so nothing takes ${order.signal}`,
          'farm job kill without --signal removes its checkpoints',
        );
      else await storeOf(farm()).remove(keyOf(found));
      return { job: found.id, done: known ? 'told' : 'removed' };
  }
}

/** Asks the home of a job that seems lost: the agent there may be too busy to report, or farm serve may have been away. */
async function askedAtHome(found: JobListed | JobLeft, ask: JobOrder['ask'], options: JobsOptions): Promise<JobListed | JobLeft> {
  const home = options.farm().nodes.find(({ id }) => id === found.home);
  if (found.state !== 'lost' || home === undefined) return found;
  const there = findJob(await look({ ...options, up: () => new Set([home.name]) }), found.id);
  // A restart needs no word from the cluster: the node that makes a job again sees to it that the job does not run twice.
  const isGone = ask === 'restart' || ['dead', 'left'].includes(options.word(home.id) ?? 'unknown');
  return there.state === 'silent' && isGone ? found : there;
}

/** Takes a running job back to its last checkpoint. */
async function back(job: string, home: Node, to: string | undefined, { farm, ask }: JobsOptions): Promise<JobRestarted> {
  const node = to === undefined ? undefined : nodeNamed(farm(), to);
  const at = readWhere(await ask(home, { ask: 'restart', job, node: node?.id }, actPatience));
  return { job, node: farm().nodes.find(({ id }) => id === at)?.name ?? String(at) };
}

/** Restores a job that runs nowhere. The named node, or the first that is up, becomes its home. */
async function again(found: JobListed | JobLeft, to: string | undefined, { farm, up, ask }: JobsOptions): Promise<JobRestarted> {
  if (found.state === 'ended') throw new FarmError('job.ended', `job ${found.id} has ended`, 'farm job show has its status');
  const all = up();
  const node = to === undefined ? farm().nodes.find(({ name }) => all.has(name)) : nodeNamed(farm(), to);
  if (node === undefined) throw new FarmError('node.down', 'no node is up', 'farm status shows them');
  await ask(node, { ask: 'restore', job: found.id }, actPatience);
  return { job: found.id, node: node.name };
}

function nodeNamed(farm: Farm, name: string): Node {
  const node = farm.nodes.find((each) => each.name === name);
  if (node === undefined) throw new FarmError('node.unknown', `there is no node ${name}`, 'farm node list shows them');
  return node;
}

async function look(options: JobsOptions): Promise<JobsSeen> {
  const { farm, up } = options;
  const all = up();
  const silent: { node: string; reason: string }[] = [];
  const lists = await inParallel(
    farm().nodes.filter(({ name }) => all.has(name)),
    atOnce,
    async (node) => {
      try {
        return await listOf(node, options);
      } catch (error) {
        if (!(error instanceof FarmError || error instanceof WireError)) throw error;
        silent.push({ node: node.name, reason: sentence(error) });
        return [];
      }
    },
  );
  const jobs = lists.flat().sort((one, other) => one.home - other.home || one.began - other.began);
  const quiet = new Set(farm().nodes.flatMap(({ id, name }) => (silent.some(({ node }) => node === name) ? [id] : [])));
  return { jobs, left: await leftOf(farm(), new Set(jobs.map(({ id }) => id)), quiet), silent };
}

async function listOf(node: Node, { ask }: JobsOptions): Promise<readonly JobListed[]> {
  const jobs: JobListed[] = [];
  for (let more = true; more; ) {
    const answer = readJobList(await ask(node, { ask: 'list', from: jobs.length }, listPatience));
    jobs.push(...answer.jobs.filter(({ home }) => home === node.id));
    more = answer.more && answer.jobs.length > 0;
  }
  return jobs;
}

function storeOf(farm: Pick<Farm, 'directory'>): Store {
  return openStore(() => Promise.resolve(sharedDirectory(farm.directory, checkpointsPath)));
}

async function leftOf(farm: Farm, listed: ReadonlySet<string>, quiet: ReadonlySet<number>): Promise<readonly JobLeft[]> {
  const store = storeOf(farm);
  const left: JobLeft[] = [];
  for (const key of await store.keys()) {
    const spec = await store.current(key);
    const end = await store.endOf(key);
    if (spec === undefined && end === undefined) continue;
    if (spec !== undefined && listed.has(spec.id)) continue;
    const [newest] = await store.checkpoints(key);
    const { home = Number(key.split('-')[0]), uid = 0, args = [], id = key }: Partial<JobSpec> = spec ?? end?.spec ?? {};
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
      ...(newest === undefined ? {} : { checkpoint: { number: newest.number, at: newest.at, bytes: newest.bytes, node: newest.node } }),
    });
  }
  return left;
}

function originOf(id: string, key: string): { readonly origin?: string } {
  return id === key ? {} : { origin: key };
}

type Named = Pick<JobListed, 'id' | 'origin'>;

/**
 * Finds a job by its id, by the id that it had first, or by a beginning of its id that no other has: `3-1042`. Throws `FarmError` `job.unknown`, `job.several`.
 */
export function findJob<Job extends Named, Left extends Named>(
  { jobs, left }: { readonly jobs: readonly Job[]; readonly left: readonly Left[] },
  id: string,
): Job | Left {
  const found = [...jobs, ...left].filter((job) => job.id === id || job.origin === id || job.id.startsWith(`${id}-`));
  const [first, second] = found;
  if (first === undefined) throw new FarmError('job.unknown', `there is no job ${id.replace(/[^\x20-\x7e]/g, '?').slice(0, 60)}`, 'farm job list shows them');
  if (second !== undefined) throw new FarmError('job.several', `several jobs begin with ${id}: ${found.map((job) => job.id).join(', ')}`, 'write the whole id');
  return first;
}
