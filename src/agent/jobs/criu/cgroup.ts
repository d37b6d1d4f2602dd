// Freezes, counts and kills the processes in a job's cgroup: Documentation/admin-guide/cgroup-v2.rst.
// The cgroup is not inside of the agent's own, so that it outlives the agent. Its files are read synchronously, at a tenth of the cost: the kernel answers
// without waiting for anybody.

import { watch } from 'node:fs';
import { mkdir, rmdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { FarmError, ifGone, systemCode, unlessGone } from '../../../base/errors.ts';
import { equal, setPrecedence, setWeight } from '../../machine/precedence.ts';
import { parseCpuTime } from '../../machine/proc.ts';
import { type Share, shareOf } from '../../machine/share.ts';
import { parseProcessStat, textNow } from './processes.ts';

/** Time for the processes to freeze, in milliseconds. A process that waits for a disk or a dead server freezes only when it gets its answer. */
const freezePatience = 10_000;

/** Pause in which a child of vfork(2) can reach its execve(2), in milliseconds; doubled each time. */
const execPause = { first: 5, most: 320 } as const;

/** Pause between two looks at cgroup.events, in milliseconds. The kernel reports changes by inotify; these looks cost next to nothing and miss no change. */
const lookEvery = 1000;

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

  async make(): Promise<void> {
    await mkdir(this.path, { recursive: true });
  }

  /** Returns the state of the cgroup. A cgroup that was removed has no processes. */
  events(): CgroupEvents {
    return parseCgroupEvents(this.read('cgroup.events'));
  }

  /** Returns the ids of all processes in the cgroup, as this node's kernel counts; none if the cgroup is gone. */
  pids(): readonly number[] {
    return parsePids(this.read('cgroup.procs'));
  }

  threads(): readonly number[] {
    return parsePids(this.read('cgroup.threads'));
  }

  /** Moves a process into this cgroup, unless it has ended. */
  async take(pid: number): Promise<void> {
    await this.write('cgroup.procs', String(pid)).catch((error: unknown) => {
      if (systemCode(error) !== 'ESRCH') throw error;
    });
  }

  /** Processor time that the cgroup has used, in milliseconds. */
  cpuTime(): number {
    return parseCpuTime(this.read('cpu.stat'));
  }

  share(): Share {
    return shareOf(this.path);
  }

  /**
   * Freezes the cgroup, and settles when ptrace(2) can stop every process, too. It cannot stop a process that is in vfork(2), as a shell or a posix_spawn(3) is
   * until its child has called execve(2): the kernel takes such a parent for frozen, but nobody can stop it while its child stands. Throws FarmError
   * `job.immovable`, and the processes run on.
   */
  async freeze(): Promise<void> {
    const patience = AbortSignal.timeout(freezePatience);
    for (let pause: number = execPause.first; ; pause = Math.min(pause * 2, execPause.most)) {
      await this.stopAll(patience);
      if (!this.hasVforked()) return;
      await this.release();
      if (patience.aborted) throw new FarmError('job.immovable', 'a process of the job waits for its child of vfork(2)', 'try again when the child runs');
      await delay(pause);
    }
  }

  private async stopAll(patience: AbortSignal): Promise<void> {
    await this.write('cgroup.freeze', '1');
    const frozen = await this.until(({ frozen, populated }) => frozen || !populated, patience);
    if (frozen?.frozen === true) return;
    await this.thaw();
    if (frozen?.populated === false) throw new FarmError('job.gone', 'the job has ended');
    throw new FarmError('job.immovable', 'a process of the job waits for a disk or a server and cannot be stopped', 'try again when it has its answer');
  }

  /**
   * Returns true if a process is in vfork(2). Among frozen processes, only such a parent is in an uninterruptible sleep, state D (kernel/fork.c,
   * wait_for_vfork_done).
   */
  private hasVforked(): boolean {
    return this.threads().some((thread) => parseProcessStat(textNow(`/proc/${thread}/stat`)).state === 'D');
  }

  /** Lets the processes run on, without precedence: an agent that gave them precedence may have been killed since. */
  async thaw(): Promise<void> {
    this.precede(equal);
    await this.release();
  }

  private async release(): Promise<void> {
    await this.write('cgroup.freeze', '0').catch(ifGone);
  }

  /** Sets the nice value of the cgroup, and of the sessions that its processes are in, -20 to 19 (machine/precedence.ts). */
  precede(nice: number): void {
    setPrecedence(this.pids(), nice);
    setWeight(this.path, nice);
  }

  /** Sends SIGKILL to all processes, frozen or not; settles when they are gone. */
  async kill(): Promise<void> {
    if (!this.events().populated) return;
    await this.write('cgroup.kill', '1').catch(ifGone);
    await this.whenEmpty();
  }

  /** Settles when no process is left. */
  async whenEmpty(): Promise<void> {
    await this.until(({ populated }) => !populated);
  }

  /** Settles with true when no process is left, or with false when the processes have used no processor time for `patience` milliseconds. */
  async whenEmptyOrIdle(patience: number): Promise<boolean> {
    for (let had = Number.NaN; ; ) {
      if ((await this.until(({ populated }) => !populated, AbortSignal.timeout(patience))) !== undefined) return true;
      const used = this.cpuTime();
      if (used === had) return false;
      had = used;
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
  private async until(test: (events: CgroupEvents) => boolean, signal?: AbortSignal): Promise<CgroupEvents | undefined> {
    let changed = (): void => {};
    const first = this.events();
    if (test(first)) return first;
    // After an error of the watcher the regular looks find every change, only later.
    const watcher = unlessGone(() => watch(join(this.path, 'cgroup.events'), () => changed()).on('error', () => {}));
    try {
      while (signal?.aborted !== true) {
        const change = new Promise<void>((resolve) => {
          changed = resolve;
        });
        const events = this.events();
        if (test(events)) return events;
        const pause = new AbortController();
        await Promise.race([change, delay(lookEvery, undefined, { signal: pause.signal }).catch(() => {})]);
        pause.abort();
      }
      return undefined;
    } finally {
      watcher?.close();
    }
  }

  /** Returns an empty text if the cgroup is gone, as that of a job that has just ended. */
  private read(name: string): string {
    return textNow(join(this.path, name));
  }

  private async write(name: string, value: string): Promise<void> {
    await writeFile(join(this.path, name), value);
  }
}
