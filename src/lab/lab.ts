// Starts, finds and controls a virtual farm. It runs in namespaces of its own, or with its server in a virtual machine.

import type { ChildProcess, StdioOptions } from 'node:child_process';
import { spawn } from 'node:child_process';
import { closeSync, copyFileSync, mkdirSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { errorMessage, FarmError, unlessError } from '../base/errors.ts';
import { installCommand } from '../base/installed/packages.ts';
import type { RunOptions } from '../base/processes.ts';
import { isInstalled, run } from '../base/processes.ts';
import {
  type LabStatus,
  type PowerAction,
  parseReply,
  type Reply,
  type ServeSignal,
  sendLabRequest,
} from './control.ts';
import { consoleLog, labLog, planFile, processFile, routerLeases, serveLog, variablesFile } from './lab-files.ts';
import {
  isServerVm,
  type LabNetwork,
  type LabPlan,
  type MachineOptions,
  type NicModel,
  parsePlan,
  planMachines,
} from './lab-plan.ts';
import { alive, type LabProcess, readProcess, refuseForServerVm, waitForLabExit, writeProcess } from './lab-process.ts';
import { lineSplitter } from './line-splitter.ts';
import { enterCommand, requireNamespaces } from './namespaces.ts';
import { networkCommands } from './network.ts';
import { ovmfVariables } from './qemu.ts';
import { controlSocket, machineSockets, makeSocketDirectory, removeSocketDirectory } from './socket-paths.ts';
import { copyTpmState, requireSwtpm } from './tpm.ts';

/** Kernel arguments that any emulated machine needs (kernel-parameters). */
export const emulationKernelArgs: string = [
  'console=ttyS0,115200',
  // On a busy host the guest misses timer ticks, and Linux would consider the timer broken.
  'no_timer_check',
  // QEMU 7.2's emulation of CMPXCHG16B can copy an operand into EFLAGS, and Linux uses it in every slab allocation.
  // This turns off the kernel's use of it (X86_FEATURE_CX16), while programs for x86-64-v2 still find it.
  'clearcpuid=141',
  // Self-tests, hardening and systemd's BPF LSM program cost seconds per emulated boot.
  'cryptomgr.notests mitigations=off init_on_alloc=0 rodata=off lsm=landlock,lockdown,yama,apparmor',
  // Programs start 25% faster in QEMU without address randomization.
  'norandmaps',
].join(' ');

/** Kernel arguments for the machines of a lab. */
export const labKernelArgs: string = [
  emulationKernelArgs,
  // The deferred units are for real hardware and cost ten CPU seconds per machine.
  'systemd.mask=farm-later.timer systemd.show_status=error',
].join(' ');

export interface LabOptions {
  /** Directory for the lab's logs and sockets; made if it is missing. */
  readonly directory: string;
  readonly farmDirectory: string;
  readonly network: LabNetwork;
  readonly machines: readonly MachineOptions[];
  /** The command or machine that runs the server. It has to print a JSON line with `"event":"serve.ready"`. */
  readonly serve: LabPlan['serve'];
  /** Whether to power on the machines when the lab starts. Default true. */
  readonly powerOn?: boolean;
  /** Whether the lab outlives the caller; false by default. */
  readonly keep?: boolean;
  /** Aborts startup. */
  readonly signal?: AbortSignal | undefined;
  /** A saved lab to resume, with the same network and machines. */
  readonly saved?: string;
  /** Path of the compiled `supervisor.ts`; by default the one beside this file. */
  readonly supervisor?: string;
}

export interface Lab {
  /** Pid of the lab's first process on the host. When this process is killed, so is everything in the lab. */
  readonly pid: number;
  /** If true, the lab has no namespaces, and `exec`, `spawn` and `save` throw `lab.server-vm`. */
  readonly hasServerVm: boolean;
  readonly directory: string;
  /** Names of the machines, in order. */
  readonly machines: readonly string[];
  /** File with the output of `farm serve`: JSON lines. */
  readonly serveLog: string;
  /** File with the log of the lab itself. */
  readonly log: string;
  /** Resolves when the lab exits for any reason. */
  ended(): Promise<void>;
  status(): Promise<LabStatus>;
  power(machine: string, action: PowerAction): Promise<LabStatus>;
  /** Signals the server and, for a terminating signal, waits for its exit. */
  killServe(signal: ServeSignal): Promise<LabStatus>;
  /** Restarts the server and waits until it is ready. */
  restartServe(): Promise<LabStatus>;
  /** Restarts the router with these further options of dnsmasq, and without its leases. */
  restartRouter(options: readonly string[]): Promise<LabStatus>;
  /** Returns the file with everything that the machine's console printed. */
  consoleLog(machine: string): string;
  /** Returns the unix socket of the machine's serial console, which takes one client at a time. */
  consoleSocket(machine: string): string;
  /** Runs a program inside the lab's namespaces and returns its stdout. */
  exec(command: string, args: readonly string[], options?: RunOptions): Promise<Buffer>;
  /** Starts a program inside the lab's namespaces. */
  spawn(command: string, args: readonly string[], stdio?: StdioOptions): ChildProcess;
  /**
   * Pauses the lab, saves its memory into `directory` and calls `copy` to copy the farm. Always resumes afterwards. See
   * `readSaved`.
   */
  save(directory: string, copy: () => Promise<void>): Promise<void>;
  /** Powers off the machines, stops the server and leaves only the logs. */
  down(): Promise<void>;
}

/** After this, the supervisor is considered hung and killed. */
const shutdownTimeoutMs = 15_000;
/** Time for the lab's processes to exit once the supervisor has replied. */
const exitTimeoutMs = 2000;
function readPlan(directory: string): LabPlan {
  try {
    return parsePlan(readFileSync(planFile(directory), 'utf8'));
  } catch (error) {
    throw new FarmError(
      'lab.damaged',
      `${planFile(directory)} cannot be read: ${errorMessage(error)}`,
      'a lab still runs there: kill the process that pid.json in the same directory names',
      error,
    );
  }
}

function tidy(directory: string): void {
  removeSocketDirectory(directory);
  rmSync(processFile(directory), { force: true });
}

async function watchExit(lab: LabProcess, socket: string): Promise<void> {
  await new Promise<void>((settle) => {
    const connection = connect(socket); // closes only when the lab exits
    connection.on('error', () => {}); // followed by close
    connection.on('close', () => settle());
    connection.resume();
  });
  await waitForLabExit(lab, Number.POSITIVE_INFINITY);
}

async function save(socket: string, directory: string, copy: () => Promise<void>): Promise<void> {
  let held: Socket | undefined; // the lab resumes when this closes, even if this process dies
  const hold = (connection: Socket) => {
    held = connection;
  };
  try {
    await sendLabRequest(socket, { do: 'save', directory }, hold);
    try {
      await copy();
    } finally {
      await sendLabRequest(socket, { do: 'go-on' });
    }
  } finally {
    held?.end();
  }
}

async function bringDown(lab: LabProcess, plan: LabPlan): Promise<void> {
  const late = delay(shutdownTimeoutMs, undefined, { ref: false });
  // Only the exit matters, not the reply.
  await Promise.race([sendLabRequest(controlSocket(plan.sockets), { do: 'down' }).catch(() => {}), late]);
  if (!(await waitForLabExit(lab, exitTimeoutMs)) && alive(lab)) {
    process.kill(lab.pid, 'SIGKILL');
    await waitForLabExit(lab, shutdownTimeoutMs);
  }
  tidy(plan.directory);
}

function attach(lab: LabProcess, plan: LabPlan): Lab {
  const { pid, hasServerVm } = lab;
  const { directory } = plan;
  const socket = controlSocket(plan.sockets);
  const enter = (cwd: string, command: string, args: readonly string[]) =>
    hasServerVm ? refuseForServerVm("no command can enter the lab's network") : enterCommand(pid, cwd, command, args);
  return {
    pid,
    hasServerVm,
    directory,
    machines: plan.machines.map((machine) => machine.name),
    serveLog: serveLog(directory),
    log: labLog(directory),
    ended: () => watchExit(lab, socket),
    status: () => sendLabRequest(socket, { do: 'status' }),
    power: (machine, action) => sendLabRequest(socket, { do: 'power', machine, action }),
    killServe: (signal) => sendLabRequest(socket, { do: 'kill-serve', signal }),
    restartServe: () => sendLabRequest(socket, { do: 'restart-serve' }),
    restartRouter: (options) => sendLabRequest(socket, { do: 'restart-router', options }),
    consoleLog: (machine) => consoleLog(directory, machine),
    consoleSocket: (machine) => machineSockets(plan.sockets, machine).serial,
    exec: (command, args, options = {}) => run(...enter(resolve(options.cwd ?? '.'), command, args), options),
    spawn: (command, args, stdio = 'inherit') => spawn(...enter(process.cwd(), command, args), { stdio }),
    save: (into, copy) =>
      hasServerVm ? refuseForServerVm('the lab cannot be saved') : save(socket, resolve(into), copy),
    down: () => bringDown(lab, plan),
  };
}

/** Returns true in the lab's own pid namespace, whose first process names the plan. */
function isInsideLab(directory: string): boolean {
  const words = unlessError(['ENOENT', 'EACCES', 'EPERM'], () => readFileSync('/proc/1/cmdline', 'utf8'));
  return words?.split('\0').includes(planFile(directory)) === true;
}

/**
 * Returns the lab running in `directory`, or undefined. Removes stale files left by a killed lab. Throws `lab.running`
 * inside the lab, where its recorded pid means nothing.
 */
export function findLab(directory: string): Lab | undefined {
  const top = resolve(directory);
  const found = readProcess(top);
  if (found === undefined) {
    if (isInsideLab(top))
      throw new FarmError(
        'lab.running',
        'a lab cannot be controlled from its own shell',
        'leave that shell with: exit',
      );
    tidy(top);
    return undefined;
  }
  return attach(found, readPlan(top));
}

/** Reads the one line that the supervisor prints when the lab is up, or fails with the end of its log. */
function firstReport(child: ChildProcess, directory: string): Promise<Reply> {
  let reported = false;
  return new Promise((settle, refuse) => {
    child.stdout?.on(
      'data',
      lineSplitter((line) => {
        reported = true;
        try {
          settle(parseReply(line));
        } catch (error) {
          refuse(error);
        }
      }),
    );
    child.on('error', refuse);
    child.on('close', () => {
      if (reported) return;
      const lines = readFileSync(labLog(directory), 'utf8').trimEnd().split('\n').slice(-6);
      refuse(
        new FarmError(
          'lab.failed',
          `the lab ended while it started:\n  ${lines.join('\n  ')}`,
          `its log: ${labLog(directory)}`,
        ),
      );
    });
  });
}

/** Copies a machine's saved or pristine UEFI variables. */
function copyVariables(machine: string, saved: string | undefined, directory: string): void {
  try {
    copyFileSync(
      saved === undefined ? ovmfVariables : variablesFile(saved, machine),
      variablesFile(directory, machine),
    );
  } catch (error) {
    throw new FarmError(
      'lab.firmware',
      `the UEFI firmware cannot be copied: ${errorMessage(error)}`,
      installCommand('ovmf'),
      error,
    );
  }
}

/** Gives the machines their UEFI variables and, in a resumed lab, their TPMs. */
function copyMachineState({ machines, saved, directory }: LabPlan): void {
  for (const { name, firmware } of machines) {
    if (firmware !== 'bios') copyVariables(name, saved, directory);
    if (saved !== undefined) copyTpmState(name, saved, directory);
  }
}

/** A resumed router has the leases of the saved one, and a new router has none. */
function prepareRouterLeases({ network, saved, directory }: LabPlan): void {
  if (network.router === undefined) return;
  if (saved === undefined) writeFileSync(routerLeases(directory), '');
  else copyFileSync(routerLeases(saved), routerLeases(directory));
}

/** Returns the words that run a program in new namespaces. Throws `FarmError` naming what is missing. */
async function inNamespaces(nics: readonly NicModel[]): Promise<readonly string[]> {
  // The shell is pid 1: it reaps orphans, unlike Node, and exits with the supervisor, killing the rest
  // (pid_namespaces(7)). /sys is remounted to show the lab's NICs (network_namespaces(7)).
  const init = /* sh */ 'mount -t sysfs sysfs /sys; "$@"; exit "$?"';
  return ['unshare', ...(await requireNamespaces(nics)), 'sh', '-c', init, 'sh'];
}

/**
 * Starts the lab and waits until the server is ready and the machines are on. On failure, stops everything and throws
 * `FarmError` `lab.*`.
 */
export async function startLab(options: LabOptions): Promise<Lab> {
  const directory = resolve(options.directory);
  const saved = options.saved === undefined ? undefined : resolve(options.saved);
  const machines = planMachines(options.machines);
  networkCommands(options.network, machines); // validates the interface name early
  if (machines.some((machine) => machine.tpm)) requireSwtpm();
  if (options.network.router !== undefined && !isInstalled('dnsmasq'))
    throw new FarmError('lab.programs', "the lab's router needs dnsmasq in the PATH", installCommand('dnsmasq-base'));
  const hasServerVm = isServerVm(options.serve);
  const wrapper = hasServerVm ? [] : await inNamespaces(machines.map((machine) => machine.card));
  if (findLab(directory) !== undefined) {
    throw new FarmError('lab.running', `a lab runs in ${directory} already`, 'end it with: farm lab down');
  }
  options.signal?.throwIfAborted();
  mkdirSync(directory, { recursive: true });
  const names = machines.map((machine) => machine.name);
  const { XDG_RUNTIME_DIR: runtime } = process.env;
  const sockets = makeSocketDirectory(directory, names, runtime);
  const plan: LabPlan = {
    directory,
    farmDirectory: resolve(options.farmDirectory),
    sockets,
    network: options.network,
    machines,
    serve: options.serve,
    powerOn: options.powerOn ?? true,
    keep: options.keep ?? false,
    saved,
  };
  writeFileSync(planFile(directory), `${JSON.stringify(plan, undefined, 2)}\n`);
  for (const path of [serveLog(directory), ...names.map((name) => consoleLog(directory, name))])
    writeFileSync(path, '', { mode: 0o600 });
  copyMachineState(plan);
  prepareRouterLeases(plan);
  const supervisor = options.supervisor ?? fileURLToPath(new URL('../lab/supervisor.js', import.meta.url));
  const logFile = openSync(labLog(directory), 'w', 0o600);
  const [command = '', ...args] = [...wrapper, process.execPath, supervisor, planFile(directory)];
  const child = spawn(command, args, {
    detached: true, // new session, so that only the caller receives Ctrl-C
    stdio: ['pipe', 'pipe', logFile],
  });
  closeSync(logFile);
  const abort = () => child.stdin?.destroy();
  options.signal?.addEventListener('abort', abort);
  try {
    if (child.pid !== undefined) {
      writeProcess(directory, child.pid, hasServerVm);
    }
    const reply = await firstReport(child, directory);
    options.signal?.throwIfAborted();
    if (!reply.ok) throw new FarmError(reply.code, reply.message, reply.hint);
    child.stdout?.destroy();
    release(child, plan.keep);
    const found = readProcess(directory);
    if (found === undefined)
      throw new FarmError('lab.gone', 'the lab ended as soon as it was up', `its log: ${labLog(directory)}`);
    return attach(found, plan);
  } catch (error) {
    await abandon(child);
    tidy(directory);
    if (options.signal?.aborted === true)
      throw new FarmError('lab.aborted', 'the lab was ended while it started', undefined, error);
    throw error instanceof FarmError ? error : new FarmError('lab.failed', errorMessage(error), undefined, error);
  } finally {
    options.signal?.removeEventListener('abort', abort);
  }
}

/** Lets the caller exit. Without `keep`, that closes the supervisor's pipe and stops the lab. */
function release(child: ChildProcess, keep: boolean): void {
  child.unref();
  const lifeline: unknown = child.stdin;
  if (keep) child.stdin?.destroy();
  else if (
    typeof lifeline === 'object' &&
    lifeline !== null &&
    'unref' in lifeline &&
    typeof lifeline.unref === 'function'
  )
    lifeline.unref();
}

/** Closes the supervisor's pipe and waits for the exit, killing the lab on timeout. */
async function abandon(child: ChildProcess): Promise<void> {
  if (child.pid === undefined || child.exitCode !== null || child.signalCode !== null) return;
  const ended = new Promise<void>((settle) => child.on('exit', () => settle()));
  child.stdin?.destroy();
  const timer = setTimeout(() => child.kill('SIGKILL'), shutdownTimeoutMs);
  await ended;
  clearTimeout(timer);
}
