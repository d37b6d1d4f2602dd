// Finds other processes that share a plain process's descriptors or memory. All queries are asynchronous, since they
// may block on a file server, even this agent's own.
import type { BigIntStats } from 'node:fs';
import { readFile, readlink, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { FarmError, systemCode } from '../../../base/errors.ts';
import { perlProgram } from '../../../base/perl.ts';
import { run } from '../../../base/processes.ts';
import sameFileScript from '../../../helpers/adoption/same-file.pl' with { type: 'text' };
import type { Cgroup } from '../criu/cgroup.ts';
import { readTextOrEmpty, statOf } from '../criu/processes.ts';
import { type Channel, channelsOf, type Surveyed } from './channels.ts';
import {
  agentProcess,
  childrenOf,
  type Descriptor,
  describe,
  linksOf,
  numbersIn,
  type PlainProcess,
  readTree,
} from './plain-process.ts';
import { isTerminal, memoryRefusals, refusalsOf } from './refusals.ts';

/** Maximum descriptors per process tree, since those of one file are compared pairwise. */
const descriptorsMax = 1000;

/**
 * Returns the tree of the process with start time `start`, if the synchronous checks allow adoption. `frozen`: the
 * child cgroup holding the tree. Throws `FarmError` `process.immovable` or `process.changed`.
 */
export function checkTree(pid: number, start: number, frozen?: Cgroup): readonly [PlainProcess, ...PlainProcess[]] {
  const asBefore = (each: PlainProcess): PlainProcess =>
    frozen === undefined ? each : { ...each, cgroup: dirname(each.cgroup) };
  const [first, ...rest] = readTree(pid).map(asBefore);
  if (first?.start !== start || (frozen !== undefined && frozen.pids().length !== rest.length + 1)) throw ended();
  const [refusal] = refusalsOf([first, ...rest], agentProcess());
  if (refusal !== undefined) throw new FarmError('process.immovable', refusal.message, refusal.remedy);
  return [first, ...rest];
}

/**
 * Surveys a running tree, to avoid freezing one that cannot be adopted. Concurrent changes are left to the survey after
 * the freeze.
 */
export async function checkUntouched(tree: readonly PlainProcess[]): Promise<void> {
  await survey(tree).catch((error: unknown) => {
    if (!(error instanceof FarmError && error.code === 'process.changed')) throw error;
  });
}

/** Returns the channels of a tree of processes. Throws `FarmError` `process.immovable`. */
export async function survey(tree: readonly PlainProcess[]): Promise<readonly Channel[]> {
  const own = tree.flatMap(({ descriptors }) => descriptors);
  const [first] = tree;
  if (first === undefined) throw ended();
  if (own.length > descriptorsMax)
    throw new FarmError('process.immovable', `it has more than ${descriptorsMax} files open`, 'start it with mosrun');
  try {
    for (const process of tree) await checkMemory(process);
    const stats = await Promise.all(own.map(({ pid, fd }) => stat(`/proc/${pid}/fd/${fd}`, { bigint: true })));
    const typed = own.flatMap((each, index) =>
      stats[index] === undefined ? [] : [{ ...each, ...typeOf(each, stats[index]) }],
    );
    return channelsOf(first.pid, await compared(typed, await outsiders(tree, typed)), waitingAncestors(first.parent));
  } catch (error) {
    throw ['ENOENT', 'ESRCH'].includes(systemCode(error) ?? '') ? ended() : error;
  }
}

function ended(): FarmError {
  return new FarmError('process.changed', 'a process of it has just ended, or has closed a file', 'try again');
}

async function checkMemory(process: PlainProcess): Promise<void> {
  const text = (name: string) => readFile(`/proc/${process.pid}/${name}`, 'utf8');
  const [maps, ...words] = await Promise.all([
    text('maps'),
    text('cmdline'),
    text('environ'),
    readlink(`/proc/${process.pid}/cwd`),
  ]);
  const [refusal] = memoryRefusals(process, maps, words.join('\0'));
  if (refusal !== undefined) throw new FarmError('process.immovable', refusal.message, refusal.remedy);
}

type Typed = Omit<Surveyed, 'description' | 'others'>;

function typeOf({ link }: Descriptor, stats: BigIntStats): Pick<Surveyed, 'type' | 'device'> {
  const device = `tty[${stats.rdev.toString(16)}:${stats.dev.toString(16)}]`;
  if (stats.isFIFO()) return { type: link.startsWith('pipe:') ? 'pipe' : 'fifo', device };
  return { type: stats.isFile() && link.startsWith('/') ? 'file' : 'other', device };
}

const isShareable = (each: Typed): boolean =>
  !isTerminal(each) && (each.type !== 'other' || each.link.startsWith('anon_inode:'));

/** Returns the descriptors of all other processes for the files and pipes of the tree. */
async function outsiders(tree: readonly PlainProcess[], own: readonly Typed[]): Promise<readonly Descriptor[]> {
  const links = new Set(own.filter(isShareable).map(({ link }) => link));
  const found: Descriptor[] = [];
  if (links.size === 0) return found;
  for (const pid of numbersIn('/proc').filter((each) => !tree.some((process) => process.pid === each))) {
    const all = linksOf(pid);
    found.push(...all.flatMap(({ fd, link }) => (links.has(link) ? (describe(pid, fd, link) ?? []) : [])));
    if (all.length > 0) await setImmediate();
  }
  return found;
}

async function compared(own: readonly Typed[], others: readonly Descriptor[]): Promise<readonly Surveyed[]> {
  const ofFile = <Each extends Descriptor>(one: Typed, all: readonly Each[]) =>
    all.filter(({ link, inode }) => link === one.link && inode === one.inode);
  const line = (one: Descriptor, other: Descriptor): string => `${one.pid} ${other.pid} ${one.fd} ${other.fd}\n`;
  const positioned = own.filter((each) => isShareable(each) && each.type !== 'pipe');
  const lines = positioned.flatMap((one) =>
    ofFile(one, [...own, ...others]).flatMap((other) => (other === one ? [] : [line(one, other)])),
  );
  const answers =
    lines.length === 0 ? '' : String(await run('perl', ['-e', perlProgram(sameFileScript)], { input: lines.join('') }));
  const equal = new Set(lines.filter((_, index) => answers[index] === '1'));
  return own.map((one) => {
    const { pid, fd } = ofFile(one, own).find((other) => other === one || equal.has(line(one, other))) ?? one;
    return {
      ...one,
      description: `${pid} ${fd}`,
      others: ofFile(one, others).map((other) => ({ ...other, isShared: equal.has(line(one, other)) })),
    };
  });
}

/** System call numbers of wait4(2) and waitid(2) on x86-64. */
const waitCalls = ['61', '247'];

/** Returns the ancestors blocked until the program exits: each is single-threaded and waiting for its only child. */
function waitingAncestors(parent: number): ReadonlySet<number> {
  const found = new Set<number>();
  const waits = (pid: number): boolean =>
    numbersIn(`/proc/${pid}/task`).length === 1 &&
    childrenOf(pid).length === 1 &&
    waitCalls.includes(readTextOrEmpty(`/proc/${pid}/syscall`).split(' ')[0] ?? '');
  for (let pid = parent; pid > 1 && waits(pid); pid = statOf(pid)?.parent ?? 0) found.add(pid);
  return found;
}
