// Freezes, measures and kills a job's cgroup (Documentation/admin-guide/cgroup-v2.rst). It is outside the agent's
// cgroup so that it outlives the agent. Reads never block, so they are synchronous, at a tenth of the cost.

import { watch } from 'node:fs';
import { mkdir, rmdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { FarmError, ignoreGone, systemCode, unlessGone } from '../../../../base/errors.ts';
import { normalNice, setSessionNice, setWeight } from '../../../machine/cpu-priority.ts';
import { type CgroupCpuUsage, readCgroupCpuUsage } from '../../../machine/cpu-usage.ts';
import { parseCpuTime } from '../../../machine/proc.ts';
import { parseProcessStat, readTextOrEmpty } from '../../proc/processes.ts';

/** A process blocked on a disk or dead server freezes only when the I/O completes. */
const freezeTimeoutMs = 10_000;

/** Time for a vfork(2) child to reach execve(2); doubles on each retry. */
const execDelayMs = { first: 5, most: 320 } as const;

/** Polling cgroup.events is a cheap fallback for inotify. */
const eventsPollMs = 1000;

export interface CgroupEvents {
  readonly populated: boolean;
  readonly frozen: boolean;
}

export function parseCgroupEvents(text: string): CgroupEvents {
  return { populated: /^populated 1$/m.test(text), frozen: /^frozen 1$/m.test(text) };
}

function parsePids(text: string): readonly number[] {
  return text
    .split('\n')
    .filter((line) => line !== '')
    .map(Number);
}

export class Cgroup {
  readonly path: string;

  constructor(path: string) {
    this.path = path;
  }

  async create(): Promise<void> {
    await mkdir(this.path, { recursive: true });
  }

  /** Returns the state of the cgroup. A cgroup that was removed has no processes. */
  events(): CgroupEvents {
    return parseCgroupEvents(this.read('cgroup.events'));
  }

  /** Returns the host pids of all processes; empty if the cgroup is gone. */
  pids(): readonly number[] {
    return parsePids(this.read('cgroup.procs'));
  }

  threads(): readonly number[] {
    return parsePids(this.read('cgroup.threads'));
  }

  /** Moves a process into this cgroup, unless it has ended. */
  async addProcess(pid: number): Promise<void> {
    await this.write('cgroup.procs', String(pid)).catch((error: unknown) => {
      if (systemCode(error) !== 'ESRCH') throw error;
    });
  }

  /** Returns the CPU time used, in milliseconds. */
  cpuTime(): number {
    return parseCpuTime(this.read('cpu.stat'));
  }

  share(): CgroupCpuUsage {
    return readCgroupCpuUsage(this.path);
  }

  /**
   * Freezes the cgroup such that ptrace(2) can stop every process. A parent in vfork(2) (a shell, posix_spawn(3))
   * counts as frozen but cannot be stopped until its child calls execve(2), so this retries. On failure, thaws and
   * throws FarmError `job.immovable`.
   */
  async freeze(): Promise<void> {
    const timeout = AbortSignal.timeout(freezeTimeoutMs);
    for (let pause: number = execDelayMs.first; ; pause = Math.min(pause * 2, execDelayMs.most)) {
      await this.stopAll(timeout);
      if (!this.hasVforked()) return;
      await this.release();
      if (timeout.aborted)
        throw new FarmError(
          'job.immovable',
          'a process of the job waits for its child of vfork(2)',
          'try again when the child runs',
        );
      await delay(pause);
    }
  }

  private async stopAll(timeout: AbortSignal): Promise<void> {
    await this.write('cgroup.freeze', '1');
    const frozen = await this.until(({ frozen, populated }) => frozen || !populated, timeout);
    if (frozen?.frozen === true) return;
    await this.thaw();
    if (frozen?.populated === false) throw new FarmError('job.gone', 'the job has ended');
    throw new FarmError(
      'job.immovable',
      'a process of the job waits for a disk or a server and cannot be stopped',
      'try again when the I/O has completed',
    );
  }

  /**
   * Returns true if a process is in vfork(2). Among frozen processes, only such a parent is in an uninterruptible
   * sleep, state D (kernel/fork.c, wait_for_vfork_done).
   */
  private hasVforked(): boolean {
    return this.threads().some((thread) => parseProcessStat(readTextOrEmpty(`/proc/${thread}/stat`)).state === 'D');
  }

  /** Also resets the priority, which a killed agent may have left raised. */
  async thaw(): Promise<void> {
    this.setPriority(normalNice);
    await this.release();
  }

  private async release(): Promise<void> {
    await this.write('cgroup.freeze', '0').catch(ignoreGone);
  }

  /** Sets the nice value (-20 to 19) of the cgroup and its processes' sessions. See machine/cpu-priority.ts. */
  setPriority(nice: number): void {
    setSessionNice(this.pids(), nice);
    setWeight(this.path, nice);
  }

  /** Sends SIGKILL to all processes, even frozen ones, and waits for them to exit. */
  async kill(): Promise<void> {
    if (!this.events().populated) return;
    await this.write('cgroup.kill', '1').catch(ignoreGone);
    await this.whenEmpty();
  }

  async whenEmpty(): Promise<void> {
    await this.until(({ populated }) => !populated);
  }

  /** Resolves to true once empty, or false after `timeout` milliseconds without CPU use. */
  async whenEmptyOrIdle(timeout: number): Promise<boolean> {
    for (let previous = Number.NaN; ;) {
      if ((await this.until(({ populated }) => !populated, AbortSignal.timeout(timeout))) !== undefined) return true;
      const used = this.cpuTime();
      if (used === previous) return false;
      previous = used;
    }
  }

  async remove(): Promise<void> {
    for (;;) {
      try {
        await rmdir(this.path);
        return;
      } catch (error) {
        if (systemCode(error) === 'ENOENT') return;
        // A zombie keeps the cgroup busy until its parent waits for it, but does not count as populated.
        if (systemCode(error) !== 'EBUSY') throw error;
        await delay(20);
      }
    }
  }

  /** Waits until `test` holds, and returns the events. Returns undefined if `signal` ends the wait first. */
  private async until(
    test: (events: CgroupEvents) => boolean,
    signal?: AbortSignal,
  ): Promise<CgroupEvents | undefined> {
    let changed = (): void => {};
    const first = this.events();
    if (test(first)) return first;
    // If the watcher fails, polling still catches every change.
    const watcher = unlessGone(() => watch(join(this.path, 'cgroup.events'), () => changed()).on('error', () => {}));
    try {
      while (signal?.aborted !== true) {
        const change = new Promise<void>((resolve) => {
          changed = resolve;
        });
        const events = this.events();
        if (test(events)) return events;
        const pause = new AbortController();
        await Promise.race([change, delay(eventsPollMs, undefined, { signal: pause.signal }).catch(() => {})]);
        pause.abort();
      }
      return undefined;
    } finally {
      watcher?.close();
    }
  }

  /** Returns '' if the cgroup is gone. */
  private read(name: string): string {
    return readTextOrEmpty(join(this.path, name));
  }

  private async write(name: string, value: string): Promise<void> {
    await writeFile(join(this.path, name), value);
  }
}
