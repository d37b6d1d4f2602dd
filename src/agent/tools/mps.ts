// mps: runs ps(1) and adds the node that each process is on. openMosix mps(1), src/agent/openmosix.md 3.5.
import { FarmError } from '../../base/errors.ts';
import type { HpcJob } from '../hpc/info.ts';
import { type Hpc, homeJobs, jobOrProcess, selfNode } from './hpc.ts';
import { summarizeProtection } from './protection-text.ts';
import { exitNo, exitOk, type Tool, toolUsageError } from './tool.ts';

export const usage = 'mps [a] [x] [r] [-e] [[-p] PID...] [--ominfo|--ominfol] [--protection]';

/** Returns the node on which a process's job runs: 0 for the home node, -1 if this node is not configured. */
export type ProcessLocator = (pid: string) => { readonly node: number; readonly job: HpcJob | undefined };

/** Identifies jobs by the pid of their mosrun. */
export function createProcessLocator(hpc: Hpc): ProcessLocator {
  try {
    selfNode(hpc);
    const jobs = new Map(homeJobs(hpc).map((job) => [String(job.pid), job]));
    return (pid) => {
      const job = jobs.get(pid);
      return { node: job === undefined || job.atHome ? 0 : job.node, job };
    };
  } catch (error) {
    if (!(error instanceof FarmError)) throw error;
    return () => ({ node: -1, job: undefined });
  }
}

export const mps: Tool = async (args, { hpc, out, ps, isTerminal }) => {
  const info = args.find((arg) => arg === '--ominfo' || arg === '--ominfol');
  const selection = args.filter((arg) => !['--ominfo', '--ominfol', '--protection'].includes(arg));
  const bad = selection.find((arg) => !/^(?:[axrulwf]+|[1-9]\d{0,9}|-(?=.)[axrulwfeA]*(?:p[\d,]*)?)$/.test(arg));
  if (bad !== undefined) throw toolUsageError(`"${bad}" is not an option of mps`, usage);
  // If no process matches, ps prints the heading alone.
  const listed = await ps(['o', 'pid,tty,stat,time,args', ...selection.flatMap(toPsSelection)]);
  if (!/^ *PID /.test(listed))
    throw new FarmError('ps.failed', `ps does not list the processes: ${listed.trim().split('\n')[0]}`);
  const locate = createProcessLocator(hpc);
  out(formatProcessTable(listed, locate, info));
  // Scripts take every line after the heading for a process.
  if (isTerminal?.() || args.includes('--protection'))
    for (const line of summarizeProtection(jobsAmong(listed, locate, hpc))) out(`${line}\n`);
  return /\n./.test(listed) ? exitOk : exitNo;
};

/** Returns the listed jobs, and the ordinary processes that may be computing, in some thread. */
function jobsAmong(ps: string, locate: ProcessLocator, hpc: Hpc): readonly HpcJob[] {
  return parseRows(ps).flatMap(({ pid, stat, time }) => {
    const { node, job } = locate(pid);
    const mayCompute = node === 0 && /[Rl]/.test(stat) && time !== formatPsTime(0);
    return job ?? (mayCompute ? jobOrProcess(hpc, Number(pid)) : undefined) ?? [];
  });
}

function parseRows(ps: string): readonly Readonly<Record<'pid' | 'tty' | 'stat' | 'time' | 'command', string>>[] {
  const [, ...lines] = ps.trimEnd().split('\n');
  return lines.flatMap((line) => {
    const [, pid = '', tty = '', stat = '', time = '', command = ''] =
      /^\s*(\d+)\s+(\S+)\s+(\S+)\s+(\S+)\s?(.*)$/.exec(line) ?? [];
    return pid === '' ? [] : [{ pid, tty, stat, time, command }];
  });
}

/** Drops the format letters u, l, w and f, and maps -e and -A to ax. */
function toPsSelection(word: string): readonly string[] {
  const [letters = '', pids] = word.replace('-', '').split('p');
  const chosen = letters.replace(/[ulwf]/g, '').replace(/[eA]/g, 'ax');
  return [...(chosen === '' ? [] : [chosen]), ...(pids === undefined ? [] : [`-p${pids}`])];
}

/**
 * Adds the node to ps output. TIME is the job's, not its idle mosrun's. NMIGS, LOCK and CANTMOVE are `-` for non-jobs.
 */
export function formatProcessTable(ps: string, locate: ProcessLocator, info: string | undefined): string {
  const rows = parseRows(ps).map((row) => {
    const { job } = locate(row.pid);
    return job === undefined ? row : { ...row, time: formatPsTime(job.used) };
  });
  const node = (pid: string): string => String(locate(pid).node).padStart(4);
  if (info === undefined) {
    const body = rows.map(
      ({ pid, tty, stat, time, command }) =>
        `${pid.padStart(7)} ${tty.padEnd(8)} ${node(pid)} ${stat.padEnd(4)} ${time.padStart(8)} ${command}`,
    );
    return [`${'PID'.padStart(7)} ${'TTY'.padEnd(8)} NODE STAT ${'TIME'.padStart(8)} COMMAND`, ...body]
      .map((line) => `${line}\n`)
      .join('');
  }
  const long = info === '--ominfol';
  const body = rows.map(({ pid, tty, command }) => {
    const { job } = locate(pid);
    const [nmigs, lock, cantmove] =
      job === undefined ? ['-', '-', '-'] : [String(job.moves), job.locked ? '1' : '0', job.obstacles[0]?.code ?? '-'];
    return `${pid.padStart(7)} ${node(pid)} ${nmigs.padStart(5)} ${lock.padEnd(4)} ${cantmove.padEnd(8)} ${long ? `${tty.padEnd(8)} ` : ''}${command}`;
  });
  return [`${'PID'.padStart(7)} NODE NMIGS LOCK CANTMOVE ${long ? `${'TTY'.padEnd(8)} ` : ''}COMMAND`, ...body]
    .map((line) => `${line}\n`)
    .join('');
}

/** [DD-]hh:mm:ss, like ps. */
function formatPsTime(milliseconds: number): string {
  const days = Math.floor(milliseconds / 86_400_000);
  return `${days === 0 ? '' : `${String(days).padStart(2, '0')}-`}${new Date(milliseconds).toISOString().slice(11, 19)}`;
}
