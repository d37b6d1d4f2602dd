// Runs one QEMU machine of the lab: switches it on and off, resets it, and records how it ended.

import type { ChildProcess, ChildProcessWithoutNullStreams } from 'node:child_process';
import { spawn } from 'node:child_process';
import { FarmError } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import type { MachineStatus, PowerAction } from './control.ts';
import type { MachinePlan } from './lab-plan.ts';
import { lineSplitter } from './line-splitter.ts';
import { qemuVersion, readMemory, writeMemory } from './memory.ts';
import type { QemuPaths } from './qemu.ts';
import { qemuArguments, qemuCommand } from './qemu.ts';
import type { Qmp } from './qmp.ts';
import { openQmp } from './qmp.ts';
import { startTpm } from './tpm.ts';

/** The wait for QEMU's end. It is short, since a diskless machine has nothing to save. */
const quitTimeoutMs = 3000;

interface Running {
  readonly child: ChildProcess;
  readonly qmp: Qmp;
  readonly ended: Promise<void>;
}

interface MachinePaths extends QemuPaths {
  /** Free path for the FIFO through which the machine's memory is saved and loaded. */
  readonly memory: string;
  /** Directory with the state of the machine's TPM, if it has one. */
  readonly tpm: string;
}

export class Machine {
  readonly plan: MachinePlan;
  private readonly tap: string;
  private readonly paths: MachinePaths;
  private readonly log: Log;
  private running: Running | undefined;
  private since = Date.now();
  private exitReason: string | undefined;

  constructor(plan: MachinePlan, tap: string, paths: MachinePaths, log: Log) {
    this.plan = plan;
    this.tap = tap;
    this.paths = paths;
    this.log = (level, event, fields) => log(level, event, { machine: plan.name, ...fields });
  }

  status(): MachineStatus {
    const { name, mac } = this.plan;
    const state = this.running === undefined ? 'stopped' : 'running';
    const ended = this.exitReason === undefined ? {} : { ended: this.exitReason };
    return {
      name,
      mac,
      state,
      since: this.since,
      log: this.paths.log,
      serial: this.paths.serial,
      monitor: this.paths.monitor,
      ...ended,
    };
  }

  /** `on` and `off` are idempotent. */
  async power(action: PowerAction): Promise<void> {
    if (action === 'on') return this.on();
    if (action === 'off') return this.off();
    if (this.running === undefined) {
      throw new FarmError(
        'lab.machine-off',
        `${this.plan.name} is off`,
        `switch it on with: farm lab power ${this.plan.name} on`,
      );
    }
    await this.running.qmp.execute(action === 'reset' ? 'system_reset' : 'system_powerdown');
  }

  /** Pauses the machine's CPUs and clock. Returns true if it was running. */
  async stop(): Promise<boolean> {
    if (this.running === undefined) return false;
    await this.running.qmp.execute('stop');
    return true;
  }

  async resume(): Promise<void> {
    await this.running?.qmp.execute('cont');
  }

  /** Writes the memory of a stopped machine to `file`, and returns QEMU's version. Throws `FarmError` `lab.save`. */
  async save(file: string): Promise<string | undefined> {
    if (this.running === undefined) return undefined;
    await writeMemory(this.running.qmp, file, this.paths.memory);
    return qemuVersion(this.running.qmp);
  }

  /** Starts the machine paused, from memory saved by QEMU `version`. Throws `FarmError` `lab.memory`. */
  async load(file: string, version: string): Promise<void> {
    await this.on(['-incoming', 'defer']);
    const { running } = this;
    if (running === undefined)
      throw new FarmError('lab.qemu', `${this.plan.name} ended as soon as it was started: ${this.exitReason}`);
    const own = await qemuVersion(running.qmp);
    if (own !== version) {
      throw new FarmError(
        'lab.memory',
        `the lab was saved by QEMU ${version}, and this is QEMU ${own}`,
        'save it again, or resume it where it was saved',
      );
    }
    await readMemory(running.qmp, file, this.paths.memory);
  }

  private async on(more: readonly string[] = []): Promise<void> {
    if (this.running !== undefined) return;
    const args = [...qemuArguments(this.plan, this.tap, this.paths), ...more];
    const stderrLines: string[] = [];
    const onStderr = (line: string): void => {
      stderrLines.push(line);
      this.log('warn', 'machine.qemu', { line });
    };
    const tpm = this.plan.tpm ? startTpm(this.paths.tpm, onStderr) : undefined;
    // Node's types know that the first three are pipes only if there is no fourth.
    const child = spawn(...qemuCommand(args, this.paths.switch !== undefined), {
      stdio: ['pipe', 'pipe', 'pipe', tpm?.channel ?? 'ignore'],
    }) as ChildProcessWithoutNullStreams;
    child.stderr.on('data', lineSplitter(onStderr));
    const ended = new Promise<{ how: string; isClean: boolean }>((resolve) => {
      child.on('error', (error) => resolve({ how: error.message, isClean: false }));
      child.on('close', (code, signal) => resolve({ how: signal ?? `status ${code}`, isClean: code === 0 }));
    }).then(async ({ how, isClean }) => {
      await tpm?.stop();
      this.running = undefined;
      this.since = Date.now();
      this.exitReason = isClean ? undefined : [how, ...stderrLines.slice(-2)].join(': ');
      this.log('info', 'machine.stopped', { how });
    });
    try {
      const qmp = await openQmp(child.stdout, child.stdin, (name) => this.log('info', `machine.${name.toLowerCase()}`));
      this.running = { child, qmp, ended };
    } catch (error) {
      child.kill('SIGKILL');
      await ended;
      throw new FarmError(
        'lab.qemu',
        `${this.plan.name} did not start: ${stderrLines.join(' ') || (this.exitReason ?? 'QEMU said nothing')}`,
        undefined,
        error,
      );
    }
    this.since = Date.now();
    this.exitReason = undefined;
    this.log('info', 'machine.started', { pid: child.pid, mac: this.plan.mac });
  }

  private async off(): Promise<void> {
    const running = this.running;
    if (running === undefined) return;
    const timer = setTimeout(() => running.child.kill('SIGKILL'), quitTimeoutMs);
    running.qmp.execute('quit').catch(() => {}); // QEMU may exit before replying
    await running.ended;
    clearTimeout(timer);
  }
}
