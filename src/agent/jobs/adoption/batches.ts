// Tells whether a busy process is one of a batch, such as a worker of a pool, a job of `xargs -P` or `make -j`, or one
// of a shell's `&` loops. Batches are the work that gains by spreading, so only their processes leave early.
//
// Two processes are of one batch if they compute at the same time, for one user, and
// - both run the same program, or one command line has started both in one session;
// - and they work side by side: neither descends from the other, and they are not stages of one pipeline.
//
// See credentials(7) for sessions, and proc_pid_stat(5).
import { readlinkSync } from 'node:fs';
import { unlessError } from '../../../base/errors.ts';
import { childrenOf, ifExists, type ProcessStat, readTextOrEmpty, statOf } from '../proc/processes.ts';
import { tickMs } from './computing.ts';
import type { ProcessInfo } from './process-info.ts';

/** Commands that start within this time count as one command line, like those of a `for` loop with `&`. */
const commandLineMs = 1000;
/** SIGTSTP in the mask of ignored signals. */
const stopSignalBit = 1 << 19;

/** A process that is computing, at home or away. */
export interface Worker {
  readonly process: Pick<ProcessInfo, 'pid' | 'start' | 'session' | 'uids'>;
  /** Equal for the processes of one program. */
  readonly program: unknown;
}

interface Ancestry {
  readonly start: number;
  /** The first process of its command, and that one's descendants down to the process itself. */
  readonly line: readonly ProcessStat[];
  /** Whether it works side by side with other processes, as far as that has been examined. */
  readonly isBeside: WeakMap<Ancestry, boolean>;
}

export class Batches {
  /** Keyed by pid. An ancestry is read once, since the balancer asks several times a second. */
  private readonly ancestries = new Map<number, Ancestry>();

  areOfOneBatch(one: Worker, other: Worker): boolean {
    if (one.process.uids[0] !== other.process.uids[0]) return false;
    if (one.program !== other.program && one.process.session !== other.process.session) return false;
    const own = this.ancestryOf(one.process);
    const others = this.ancestryOf(other.process);
    if (one.program !== other.program && !isOneCommandLine(own.line, others.line)) return false;
    const isBeside = own.isBeside.get(others) ?? areSideBySide(own.line, others.line);
    own.isBeside.set(others, isBeside);
    return isBeside;
  }

  /** Frees what is known about a process that has ended. */
  forget(pid: number): void {
    this.ancestries.delete(pid);
  }

  private ancestryOf({ pid, start }: Worker['process']): Ancestry {
    const known = this.ancestries.get(pid);
    if (known?.start === start) return known;
    const stat = statOf(pid);
    const ancestry: Ancestry = { start, line: stat === undefined ? [] : lineTo(stat), isBeside: new WeakMap() };
    this.ancestries.set(pid, ancestry);
    return ancestry;
  }
}

/** A command begins below an interactive shell, or else with the topmost ancestor in its session. */
function lineTo(process: ProcessStat): readonly ProcessStat[] {
  const parent = process.parent > 1 ? statOf(process.parent) : undefined;
  const isInCommand = parent?.session === process.session && !isInteractiveShell(parent);
  return isInCommand ? [...lineTo(parent), process] : [process];
}

/**
 * A shell with job control leads a process group, and ignores Ctrl-Z. Groups alone would not do, because GNU parallel,
 * ninja and `timeout` also give each job its own.
 */
function isInteractiveShell({ pid, group }: ProcessStat): boolean {
  if (pid !== group) return false;
  const [, ignored = '0'] = /^SigIgn:\t\w*(\w{8})$/m.exec(readTextOrEmpty(`/proc/${pid}/status`)) ?? [];
  return (Number.parseInt(ignored, 16) & stopSignalBit) !== 0;
}

function isOneCommandLine([one]: Ancestry['line'], [other]: Ancestry['line']): boolean {
  return one !== undefined && other !== undefined && Math.abs(one.start - other.start) * tickMs < commandLineMs;
}

/** Compares two lines of descent where they part. They never do if one process descends from the other. */
function areSideBySide(own: Ancestry['line'], others: Ancestry['line']): boolean {
  const depth = own.findIndex(({ pid }, index) => pid !== others[index]?.pid);
  const one = own[depth];
  const other = others[depth];
  return one !== undefined && other !== undefined && !feeds(one, other) && !feeds(other, one);
}

/** Returns true if the output of `writer` reaches `reader` by a pipe, perhaps through some of their siblings. */
function feeds(writer: ProcessStat, reader: ProcessStat): boolean {
  let pipe = pipeOf(reader.pid, 0);
  const output = pipe && pipeOf(writer.pid, 1);
  if (output === undefined) return false;
  const writers = new Map(childrenOf(reader.parent).map((pid) => [pipeOf(pid, 1), pid]));
  while (pipe !== undefined && pipe !== output) {
    const stage = writers.get(pipe);
    writers.delete(pipe); // pipes can form a ring
    pipe = stage === undefined ? undefined : pipeOf(stage, 0);
  }
  return pipe === output;
}

/** Returns the name of the pipe that a descriptor refers to, or undefined for any other file. */
function pipeOf(pid: number, descriptor: number): string | undefined {
  const readLink = () => readlinkSync(`/proc/${pid}/fd/${descriptor}`);
  const target = unlessError(['ENAMETOOLONG'], () => ifExists(readLink));
  return target?.startsWith('pipe:') ? target : undefined;
}
