// Decides how a mosrun starts its program: as an ordinary process, which moves by adoption, or as a self-contained job.
import { existsSync } from 'node:fs';
import { readFile, readlink } from 'node:fs/promises';
import { FarmError } from '../../../base/errors.ts';
import type { JobId } from '../../../cluster/job-id.ts';
import { callNode } from '../../../cluster/link/link.ts';
import type { JobOptions } from '../../../cluster/messages/job-metadata.ts';
import { maxListedArgLength, maxListedArgs } from '../../../cluster/messages/server/jobs.ts';
import { probeCall } from '../../messages/adoption.ts';
import { hasTunables, jobEnvironment, tunablesEntry } from '../mosrun/environment.ts';
import { jobIdOf } from '../mosrun/job-ids.ts';
import { forceHint, namedNodes } from '../mosrun/named-nodes.ts';
import { type MapNodes, type MosrunCommand, parseMosrun } from '../mosrun/options.ts';
import { type ClusterCapacity, widened } from '../mosrun/width.ts';
import type { ThisNode } from '../node/this-node.ts';
import { furtherDescriptorsOf, standardStreamsOf } from '../proc/descriptors.ts';
import { featuresOfAdopted } from '../proc/instructions.ts';
import type { Adoptions } from './adoptions.ts';
import { deputyProgram, missingProgramError, selfContainedHint, whyDeputyIsUnavailable } from './deputy-program.ts';
import type { Launch } from './launch-requests.ts';
import { nomigVariable } from './locks.ts';
import type { MosrunJobs } from './mosrun-jobs.ts';
import { inBoth, permittedNodes } from './permitted-nodes.ts';
import type { ProcessInfo } from './process-info.ts';

const unfitHint = `${forceHint}; ${selfContainedHint}`;

export interface LaunchOptions {
  readonly jobs: MosrunJobs;
  readonly adoptions: Pick<Adoptions, 'lock'>;
  /** True with `home_lost: restart`. */
  readonly mustOutliveHome: boolean;
  /** Returns the CPU features to which a job's glibc is restricted, or undefined if that is needless. */
  readonly commonFeatures: () => readonly string[] | undefined;
  readonly nodes: MapNodes;
  readonly capacity: () => ClusterCapacity;
  /** Returns the best node, for mosrun -b. */
  readonly place: (job: { readonly id: JobId }, jobOptions: JobOptions) => number;
  readonly onStart: () => void;
}

/** Throws `FarmError` if the command is invalid, or its node is down or takes no guests. */
export async function launch(node: ThisNode, options: LaunchOptions, process: ProcessInfo): Promise<Launch> {
  const { pid, start, name, uids } = process;
  const [argv, environment, directory] = await Promise.all([
    readStrings(pid, 'cmdline'),
    readStrings(pid, 'environ'),
    readlink(`/proc/${pid}/cwd`),
  ]);
  const run = parseMosrun(name, argv.slice(2), options.nodes);
  options.jobs.remove(pid); // `mosrun mosrun PROGRAM`
  if (run.isSelfContained || options.mustOutliveHome) return { kind: 'self-contained' };
  if (!existsSync(deputyProgram())) throw missingProgramError();
  const unavailable = whyDeputyIsUnavailable(node.versions.kernel);
  const id = jobIdOf(node.self, process);
  const named = run.place.kind === 'one' ? run.place.nodes : [];
  const limited = limitedTo(run, permittedNodes(node.trust.trusted(), named));
  const isKeptHome = run.options.locked && run.place.kind === 'here';
  const isRestricted = !isKeptHome && !run.portable && !hasTunables(environment);
  const common = isRestricted ? options.commonFeatures() : undefined;
  const own = withLock(common === undefined ? environment : [...environment, tunablesEntry(common)], run);
  let target = node.self;
  if (unavailable !== undefined) requireHomeIsAllowed(node.self, run, unavailable);
  else if (run.place.kind === 'best') target = options.place({ id }, limited.options);
  else target = await findNamedNode(node, run, pid, common);
  const [uid = 0] = uids;
  if (target !== node.self && run.place.kind === 'one' && !run.force) await node.trust.requireUser(node.self, uid);
  const [program, ...rest] = run.args;
  const args = [run.name ?? program, ...rest];
  const variables = jobEnvironment(widened(own, limited, options.capacity), id, run.portable);
  const strings = [program, args.length, ...args, '', ...variables];
  const job = {
    pid,
    start,
    args: run.args
      .slice(0, maxListedArgs)
      .map((arg) => Buffer.from(arg, 'latin1').toString().slice(0, maxListedArgLength)),
    directory,
    began: Date.now(),
    node: target === node.self ? undefined : target,
    named: named.length === 0 ? undefined : { uid, nodes: named },
    allowed: run.options.allowed,
    hint: run.options.hint,
    portable: run.portable,
    allowsUnprotected: run.allowsUnprotected,
    streams: standardStreamsOf(pid),
    inherited: furtherDescriptorsOf(pid),
  };
  const file = options.jobs.add(job, uid, Buffer.from(`${strings.join('\0')}\0`, 'latin1'));
  if (run.options.locked || run.unlocks) options.adoptions.lock(pid, run.options.locked);
  node.log('info', 'job.started', { job: id, home: node.self, user: uid });
  options.onStart();
  const isHeldBack = unavailable !== undefined && !isKeptHome;
  const notice = isHeldBack
    ? `the program stays here, because this node ${unavailable}; ${selfContainedHint}`
    : undefined;
  return { kind: 'exec', file, notice };
}

/** Returns the environment with the mark of nomig if the job is locked at home, and without it after -l. */
function withLock(environment: readonly string[], { options, place, unlocks }: MosrunCommand): readonly string[] {
  const others = environment.filter((entry) => entry !== nomigVariable);
  if (options.locked && place.kind === 'here') return [...others, nomigVariable];
  return unlocks ? others : environment;
}

/** Returns the command as if it allowed only these nodes. The job does not record them, since trust may change. */
function limitedTo(run: MosrunCommand, permitted: ReadonlySet<number> | undefined): MosrunCommand {
  const allowed = inBoth(run.options.allowed && new Set(run.options.allowed), permitted);
  return { ...run, options: { ...run.options, allowed: allowed && [...allowed] } };
}

/** `unavailable`: why no process can leave this node. */
function requireHomeIsAllowed(self: number, { place, force }: MosrunCommand, unavailable: string): void {
  if (place.kind !== 'one' || force || place.nodes.includes(self)) return;
  throw new FarmError('migration.absent', `the program cannot leave this node, which ${unavailable}`, unfitHint);
}

function unfitError(node: number, reason: string): FarmError {
  return new FarmError('migration.absent', `node ${node} cannot run a copy of the program: ${reason}`, unfitHint);
}

/** Reads as latin1, which keeps every byte. */
async function readStrings(pid: number, name: 'cmdline' | 'environ'): Promise<readonly string[]> {
  return (await readFile(`/proc/${pid}/${name}`, 'latin1')).split('\0').slice(0, -1);
}

/** Returns the first of the command's nodes that can host the program. `common`: all that its glibc will use. */
async function findNamedNode(
  { self, link, versions }: ThisNode,
  run: MosrunCommand,
  pid: number,
  common: readonly string[] | undefined,
): Promise<number> {
  const request = {
    homeFeatures: versions.features,
    neededFeatures: run.portable ? [] : await featuresOfAdopted(pid, versions.features, common),
    avoidedCpus: [],
  };
  for (const target of namedNodes(run, self)) {
    if (target === self) break;
    const { unfit } = await callNode(link, target, probeCall, request).catch((error: unknown) => {
      if (!(error instanceof FarmError)) throw error;
      if (run.force || error.code === 'link.refused') return { unfit: error.message };
      throw new FarmError(error.code, error.message, forceHint, error);
    });
    if (unfit === undefined) return target;
    if (!run.force) throw unfitError(target, unfit);
  }
  return self;
}
