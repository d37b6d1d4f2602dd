// Brings the processes of an ordinary job home and freezes them, unnoticed by their parent and terminal. They are held
// in a child of their cgroup, so that the service manager never sees an empty session.
import { dirname, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { FarmError } from '../../../../base/errors.ts';
import { perlProgram } from '../../../../base/perl/perl.ts';
import { ProgramError, run } from '../../../../base/processes.ts';
import type { JobId } from '../../../../cluster/job-id.ts';
import type { AdoptedProcess } from '../../adoption/adopted-process.ts';
import type { Adoptions } from '../../adoption/adoptions.ts';
import { isRunning, signalProcess } from '../../adoption/deputy-program.ts';
import { readProcessInfo } from '../../adoption/process-info.ts';
import { mosrunPidOf } from '../../mosrun/job-ids.ts';
import { cgroupsTop } from '../../proc/cgroups.ts';
import { numbersIn, treeStats } from '../../proc/processes.ts';
import { Cgroup } from '../criu/cgroup.ts';
import { killIfAlive, systemPath } from '../criu/job-resources.ts';
import { type Sleeper, sleepersOf } from '../criu/sleepers.ts';
import injectProgram from './inject.pl' with { type: 'text' };

/** A round catches the children that were forked just before their parent was frozen. */
const maxRounds = 20;
const pollIntervalMs = 20;
const recallTimeoutMs = 120_000;
const detachTimeoutMs = 5000;
const helperTimeoutMs = 300_000;
const enterCgroup = /* sh */ 'echo 0 > "$0/cgroup.procs" && exec "$@"';

/** Returns false after the timeout. */
export async function waitUntil(isDone: () => boolean, timeoutMs: number): Promise<boolean> {
  for (const end = performance.now() + timeoutMs; !isDone(); await delay(pollIntervalMs))
    if (performance.now() > end) return false;
  return true;
}

/** Returns the path of the cgroup in which a job is to be frozen. */
export function freezerOf(id: JobId): string {
  return join(cgroupPathOf(Number(mosrunPidOf(id))) ?? cgroupsTop(), `farm-frozen-${id}`);
}

function cgroupPathOf(pid: number): string | undefined {
  const process = readProcessInfo(pid);
  return process && join(cgroupsTop(), process.cgroup, '.');
}

export class FrozenTree {
  readonly first: number;
  readonly cgroup: Cgroup;
  /** The threads that were in a timed wait. */
  sleepers: readonly Sleeper[] = [];
  /** Helpers must outlive the agent, or a process that they have half changed would be lost. */
  private readonly helpers: Cgroup;
  private readonly adoptions: Adoptions;

  constructor(id: JobId, freezer: string, adoptions: Adoptions) {
    this.first = Number(mosrunPidOf(id));
    this.cgroup = new Cgroup(freezer);
    this.helpers = new Cgroup(join(cgroupsTop(), 'farm-checkpoints', id));
    this.adoptions = adoptions;
  }

  pids(): readonly number[] {
    return treeStats(this.first).flatMap(({ pid, state }) => (state === 'Z' ? [] : [pid]));
  }

  /** Call `release` afterwards, even if this throws. */
  async freeze(home: number): Promise<void> {
    this.adoptions.pinned.add(this.first);
    await Promise.all(this.processes().map((one) => this.recall(one, home)));
    await this.cgroup.create();
    await this.helpers.create();
    const before = sleepersOf(this.pids().flatMap(threadsOf));
    for (let round = 0; round === 0 || this.outside().length > 0; round++) {
      if (round === maxRounds)
        throw new FarmError('job.immovable', 'it starts processes faster than they can be stopped', 'try again');
      for (const pid of this.outside()) await this.enter(pid);
      await this.cgroup.freeze();
    }
    this.sleepers = sleepersOf(this.cgroup.threads(), before);
    for (const one of this.followed()) {
      if (await setTracing(one, false)) continue;
      const message = `process ${one.record.pid} is still traced after its stay on another node`;
      throw new FarmError('job.immovable', message, 'try again, or start it with mosrun -A MINUTES');
    }
    await this.cgroup.freeze();
  }

  /** Runs a program that works on the frozen processes. */
  async run(...command: readonly string[]): Promise<string> {
    return String(await run('sh', ['-c', enterCgroup, this.helpers.path, ...command], { env: { PATH: systemPath } }));
  }

  /** See inject.pl for the arguments. */
  async inject(...args: readonly string[]): Promise<string> {
    try {
      return await this.run('perl', '-e', perlProgram(injectProgram), '--', this.cgroup.path, ...args);
    } catch (error) {
      if (!(error instanceof ProgramError)) throw error;
      throw new FarmError('job.immovable', error.stderr.join(' '), 'start it with mosrun -A MINUTES', error);
    } finally {
      await this.cgroup.freeze();
    }
  }

  /** Returns a command that runs `command` outside the helpers' cgroup, for as long as it likes. */
  async lasting(...command: readonly string[]): Promise<readonly string[]> {
    const cgroup = new Cgroup(join(dirname(this.helpers.path), 'pipes'));
    await cgroup.create();
    return ['sh', '-c', enterCgroup, cgroup.path, ...command];
  }

  /** Waits for the helpers that a killed agent has left. */
  async settle(): Promise<void> {
    if (!(await this.helpers.whenEmptyOrIdle(helperTimeoutMs))) await this.helpers.kill();
  }

  /** Kills all processes but the first, and continues that if it was stopped. */
  async killDescendants(): Promise<void> {
    for (const one of this.followed()) signalProcess(one.record.deputy, 'SIGKILL');
    for (const pid of this.cgroup.pids()) killIfAlive(pid, pid === this.first ? 'SIGCONT' : 'SIGKILL');
    await waitUntil(() => this.cgroup.pids().length <= 1, recallTimeoutMs);
  }

  async release(): Promise<void> {
    for (const one of this.followed()) await setTracing(one, true);
    const origin = new Cgroup(dirname(this.cgroup.path));
    // Processes that were not frozen yet can fork meanwhile.
    for (let left = this.cgroup.pids(); left.length > 0; left = this.cgroup.pids())
      for (const pid of left) await origin.addProcess(pid);
    this.adoptions.pinned.delete(this.first);
    await this.cgroup.remove();
    await this.helpers.remove();
  }

  private async recall(one: AdoptedProcess, home: number): Promise<void> {
    await waitUntil(() => one.goingTo === undefined, recallTimeoutMs);
    const error = await this.adoptions.move(one.id, home, 'bring');
    if (error !== undefined && isRunning(one.record)) throw error;
  }

  private async enter(pid: number): Promise<void> {
    const origin = dirname(this.cgroup.path);
    if (![undefined, origin, this.cgroup.path].includes(cgroupPathOf(pid)))
      throw new FarmError(
        'job.immovable',
        `its process ${pid} is in another cgroup`,
        'start that process with a mosrun of its own',
      );
    await this.cgroup.addProcess(pid);
  }

  private outside(): readonly number[] {
    const inside = new Set(this.cgroup.pids());
    return this.pids().filter((pid) => !inside.has(pid));
  }

  private processes(): readonly AdoptedProcess[] {
    return this.pids().flatMap((pid) => this.adoptions.track(pid) ?? []);
  }

  /** Returns the processes whose deputies trace them at home. */
  private followed(): readonly AdoptedProcess[] {
    return this.processes().filter(({ isFollowed }) => isFollowed);
  }
}

const threadsOf = (pid: number): readonly number[] => numbersIn(`/proc/${pid}/task`);

/** A process has one tracer at most, so its deputy must make room for CRIU. Returns false if it does not obey. */
function setTracing({ record: { pid, deputy } }: AdoptedProcess, isOn: boolean): Promise<boolean> {
  signalProcess(deputy, isOn ? 'SIGUSR2' : 'SIGUSR1');
  const hasObeyed = (thread: number): boolean => (readProcessInfo(thread)?.tracer === deputy?.pid) === isOn;
  return waitUntil(() => !isRunning(deputy) || threadsOf(pid).every(hasObeyed), detachTimeoutMs);
}
