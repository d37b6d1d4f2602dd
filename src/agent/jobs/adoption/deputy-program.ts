// Starts farm-deputy (deputy/). Both of its sides run outside the agent's cgroup and keep
// their state in /run, so they outlive the agent, and the next one finds them.
import { type ChildProcess, type StdioOptions, spawn } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { FarmError, unlessError } from '../../../base/errors.ts';
import { replaceFileUnsynced } from '../../../base/files/replace-file.ts';
import { cgroupsTop, findCgroupsTop } from '../proc/cgroups.ts';
import { statOf } from '../proc/processes.ts';

/** Identifies a process even if its pid is reused. */
export interface ProcessId {
  readonly pid: number;
  readonly start: number;
}

/** The program lies beside the agent's. */
export const deputyProgram = (): string => join(dirname(process.argv[1] ?? ''), 'farm-deputy');

export const missingProgramError = (): FarmError =>
  new FarmError('deputy.missing', `this node lacks ${deputyProgram()}`, 'run farm doctor on the server');

export const selfContainedHint =
  'mosrun --self-contained moves a program in another way, which it can notice (farm docs jobs/self-contained)';

/** PAGEMAP_SCAN came with Linux 6.7. */
const minKernel = [6, 7] as const;

/** Returns why a node with this kernel release cannot run the program, to follow the node's name. */
export function whyDeputyIsUnavailable(kernel: string): string | undefined {
  if (!existsSync(deputyProgram())) return `lacks ${deputyProgram()}`;
  if (findCgroupsTop() === undefined) return 'has no cgroup2';
  const [major = 0, minor = 0] = kernel.split('.').map((part) => Number.parseInt(part, 10));
  const isOlder = (major - minKernel[0] || minor - minKernel[1]) < 0;
  return isOlder ? `has a kernel older than Linux ${minKernel.join('.')}` : undefined;
}

const copyPath = '/run/farm-agent/farm-deputy';
let isCopied = false;

/**
 * Returns the path of this agent's copy of the program, which the first call makes. An upgrade of the server changes
 * the original in place. That would crash running deputies, and give new ones another protocol than the agent's.
 */
export function stableProgram(): string {
  if (isCopied) return copyPath;
  mkdirSync(dirname(copyPath), { recursive: true });
  replaceFileUnsynced(copyPath, readFileSync(deputyProgram()), 0o755);
  isCopied = true;
  return copyPath;
}

/** Returns the cgroup of the deputies of one side. That of `guest` includes the copies. */
export const deputiesCgroup = (side: string): string => join(cgroupsTop(), 'farm-deputies', side);

const enterCgroup = /* sh */ 'echo 0 > "$0/cgroup.procs" && exec "$@"';
const enterCgroupAfterLine = /* sh */ 'read -r _ && echo 0 > "$0/cgroup.procs" && exec "$@"';

/** Throws `FarmError` `deputy.missing`. */
export function startDeputyProgram(
  directory: string,
  args: readonly string[],
  stdio: StdioOptions,
  script = enterCgroup,
): { readonly child: ChildProcess; readonly id: ProcessId } {
  if (!existsSync(deputyProgram())) throw missingProgramError();
  const cgroup = deputiesCgroup(args[0] ?? '');
  mkdirSync(cgroup, { recursive: true });
  const child = spawn('sh', ['-c', script, cgroup, stableProgram(), ...args], {
    cwd: directory,
    stdio,
    detached: true,
  });
  child.on('error', () => {}).unref(); // reported below
  if (child.pid === undefined) throw new FarmError('deputy.missing', 'this node cannot start another process');
  return { child, id: { pid: child.pid, start: statOf(child.pid)?.start ?? 0 } };
}

/** Starts a deputy that does nothing unless `record` has returned. Throws `FarmError` `deputy.missing`. */
export function startRecordedDeputy(
  directory: string,
  args: readonly string[],
  record: (id: ProcessId) => void,
): ChildProcess {
  const { child, id } = startDeputyProgram(directory, args, ['pipe', 'ignore', 'inherit'], enterCgroupAfterLine);
  child.stdin?.on('error', () => {}); // the caller notices that the deputy has ended
  try {
    record(id);
    child.stdin?.write('\n');
    return child;
  } finally {
    child.stdin?.end();
  }
}

export function isRunning(id: ProcessId | undefined): boolean {
  const stat = id && statOf(id.pid);
  return stat !== undefined && stat.start === id?.start && stat.state !== 'Z';
}

/** Returns false if the process has ended. */
export function signalProcess(id: ProcessId | undefined, signal: NodeJS.Signals): boolean {
  return unlessError(['ESRCH'], () => id !== undefined && isRunning(id) && process.kill(id.pid, signal)) ?? false;
}
