// A job running on this node: streams, signals, exit and outgoing migration.

import { readlinkSync, statfsSync, writeFileSync } from 'node:fs';
import { readFile, readlink, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { finished } from 'node:stream/promises';
import { ignoreGone, unlessGone } from '../../../../base/errors.ts';
import { run } from '../../../../base/processes.ts';
import type { Window } from '../../../../cluster/messages/job-spec.ts';
import { lowestPriorityNice, normalNice } from '../../../machine/cpu-priority.ts';
import type { MigrationBlocker } from '../../../messages/jobs.ts';
import type { Ended } from '../../../messages/streams.ts';
import { instructionsOf } from '../../proc/instructions.ts';
import {
  codeFingerprintOf,
  type ProcessStat,
  parseMemory,
  readTextOrEmpty,
  signalTargets,
  statOf,
} from '../../proc/processes.ts';
import { type JobNotes, jobNotes } from '../job/notes.ts';
import type { FrozenJob, PageStreamHandler, PreCopyRound, RunningJob, Usage } from '../job/types.ts';
import { InputPipe, OutputPipe, peekPipe } from '../streams/pipes.ts';
import { Dumps } from './dumps.ts';
import { leadsSession, sharedMemoryPath } from './init.ts';
import { inspectJob, locksOf } from './inspect.ts';
import { collectImages, waitForLine } from './job-directory.ts';
import type { JobResources } from './job-record.ts';
import { writeRecord } from './job-record.ts';
import { type EnginePaths, killIfAlive, removeJobSlot } from './job-resources.ts';
import { passLocks } from './lock-handover.ts';
import type { AgentPipeFds } from './pipe-holder.ts';
import { restartSleeps, type Sleeper, sleepersOf, wouldBeWoken } from './sleepers.ts';
import { hasSoftDirty } from './soft-dirty.ts';

export const unreadName = 'unread';
/** Input reclaimed for a migration that the previous agent had not yet written back to the pipe. */
const pendingInputName = 'left';

type Images = Pick<FrozenJob, 'images' | 'large'>;
const noImages: Images = { images: Buffer.alloc(0) };

export class Job implements RunningJob {
  readonly spec: RunningJob['spec'];
  readonly pid: number;
  readonly input: InputPipe;
  readonly output: OutputPipe;
  readonly errors: OutputPipe | undefined;
  readonly ended: Promise<Ended>;
  readonly notes: JobNotes;
  private readonly places: EnginePaths;
  private readonly body: JobResources;
  private readonly dumps: Dumps;
  /** Code fingerprints at restore time. Empty if the job started here or was restored by a previous agent. */
  private restoredCode: ReadonlySet<string | undefined> = new Set();
  /** Threads that were sleeping when the job was last frozen. */
  private sleepers: readonly Sleeper[] = [];
  private isDetached = false;
  private isRemoved = false;

  constructor(places: EnginePaths, body: JobResources, sides: AgentPipeFds) {
    this.places = places;
    this.body = body;
    this.dumps = new Dumps(body);
    this.spec = body.spec;
    this.pid = body.pid;
    this.notes = jobNotes(body.directory);
    this.input = new InputPipe(sides.input, () => this.closeHolderPipe('SIGUSR1'));
    this.output = new OutputPipe(sides.output, () => this.closeHolderPipe('SIGUSR2'));
    this.errors =
      body.spec.streams === 'separate' ? new OutputPipe(sides.errors, () => this.closeHolderPipe('SIGHUP')) : undefined;
    this.ended = new Promise((resolve, reject) => {
      this.whenEnded().then((ended) => ended !== undefined && resolve(ended), reject);
    });
  }

  /** See pipe-holder.ts for each pipe's signal. */
  private closeHolderPipe(signal: NodeJS.Signals): void {
    if (!this.isRemoved) killIfAlive(this.body.holder, signal);
  }

  /** Removes the job's local resources. The holder's pid may be reused afterwards. */
  private async remove(): Promise<void> {
    this.isRemoved = true;
    await removeJobSlot(this.places, this.spec.id, this.body.holder);
  }

  async signal(name: NodeJS.Signals): Promise<void> {
    if (name === 'SIGKILL') return this.body.cgroup.kill();
    const { streams, args } = this.spec;
    for (const pid of signalTargets(name, this.processes(), this.pid, streams === 'terminal', leadsSession(args)))
      killIfAlive(pid, name);
  }

  /** Resizes the job's terminal; the kernel sends SIGWINCH. */
  async resize({ columns, rows }: Window): Promise<void> {
    if (this.spec.streams !== 'terminal') return;
    await run('stty', ['-F', `/proc/${this.pid}/root/dev/pts/0`, 'rows', String(rows), 'columns', String(columns)]);
  }

  async usage(): Promise<Usage> {
    const { used, waited } = this.body.cgroup.share();
    const pids = this.body.cgroup.pids().filter((pid) => pid !== this.pid);
    const statuses = pids.map((pid) => readTextOrEmpty(`/proc/${pid}/status`));
    const sum = (which: 'all' | 'private'): number =>
      statuses.reduce((bytes, status) => bytes + parseMemory(status, which), 0);
    // A file in /dev/shm that a process has mapped counts once.
    return {
      cpuTime: used,
      waited,
      memory: Math.max(sum('all'), sum('private') + sharedBytes(this.pid)),
      processes: pids.length,
    };
  }

  /** Records a restored job's code fingerprints before it resumes. */
  noteCode(): void {
    this.restoredCode = new Set(this.body.cgroup.pids().map(codeFingerprintOf));
  }

  hasNewCode(): boolean {
    return this.body.cgroup
      .pids()
      .map(codeFingerprintOf)
      .some((code) => code !== undefined && !this.restoredCode.has(code));
  }

  async instructions(): Promise<readonly string[] | undefined> {
    // Without the tunable, only the startup scripts could appear restricted.
    const mayHaveTunable = this.spec.environment.some((entry) => entry.startsWith('GLIBC_TUNABLES='));
    return mayHaveTunable ? await instructionsOf(this.body.cgroup.pids()) : undefined;
  }

  setLowPriority(isOn: boolean): void {
    this.body.cgroup.setPriority(isOn ? lowestPriorityNice : normalNice);
  }

  async blockers(): Promise<readonly MigrationBlocker[]> {
    return inspectJob(this.body, this.spec.home === this.places.self);
  }

  async hasKeptLocks(): Promise<boolean> {
    return (await locksOf(this.body.cgroup.pids(), false)).length > 0;
  }

  mayBeCopied(): boolean {
    return hasSoftDirty() && !wouldBeWoken(this.body.cgroup);
  }

  copy(pages: PageStreamHandler): Promise<PreCopyRound> {
    return this.dumps.preDump(pages);
  }

  freeze(pages: PageStreamHandler, onStart: () => void): Promise<FrozenJob> {
    return this.dumps.finalDump(pages, (dump, directory) => {
      onStart();
      return this.freezeToSave(async () => {
        const { home } = this.spec;
        const locks = await locksOf(this.body.cgroup.pids(), home === this.places.self);
        const hasLocks = locks.length > 0;
        await dump(this.sleepers, {
          hasLocks,
          heir: await passLocks(locks, (passing) => this.places.passLocks(home, passing)),
        });
        return await collectImages(directory);
      });
    });
  }

  /** Freezes the job and calls `save`. Leaves it frozen on success and resumes it on failure. */
  private async freezeToSave(save: () => Promise<Images>): Promise<FrozenJob> {
    const before = sleepersOf(this.body.cgroup.threads());
    await this.body.cgroup.freeze();
    let unread = Buffer.alloc(0);
    try {
      this.sleepers = sleepersOf(this.body.cgroup.threads(), before);
      this.output.drain();
      this.errors?.drain();
      unread = Buffer.concat([await this.input.reclaim(), ...(await this.unreadAfterEnd())]);
      await writeFile(join(this.body.directory, unreadName), unread);
      writeRecord(this.body, 'frozen');
      return this.frozen(await save(), unread);
    } catch (error) {
      await this.unfreeze(unread);
      throw error;
    }
  }

  /** Returns the unread bytes of a closed stdin pipe. CRIU does not dump the contents of external pipes. */
  private async unreadAfterEnd(): Promise<readonly Buffer[]> {
    if (!this.input.isClosed) return [];
    for (const pid of [this.pid, ...this.body.cgroup.pids()]) {
      // A process that has closed its input has nothing unread.
      const name = await readlink(`/proc/${pid}/fd/0`).catch(ignoreGone);
      if (name === this.body.pipes.input) return [peekPipe(pid, 0)];
    }
    return [];
  }

  private frozen(images: Images, unread: Buffer): FrozenJob {
    return {
      ...images,
      unread,
      give: async (node) => writeRecord(this.body, 'given', node),
      thaw: () => this.unfreeze(unread),
      discard: () => this.leave(),
    };
  }

  /** Recovers a job that the previous agent froze. Its migration and images are lost. */
  async takeOverFrozen(): Promise<FrozenJob> {
    this.output.drain();
    this.errors?.drain();
    await this.input.reclaim();
    return this.frozen(noImages, await readFile(join(this.body.directory, unreadName)));
  }

  /** Resumes a job that the previous agent was freezing or dumping when it died. */
  async ensureRunning(): Promise<void> {
    await this.dumps.forgetRounds();
    const left = join(this.body.directory, pendingInputName);
    this.input.release((await readFile(left).catch(ignoreGone)) ?? Buffer.alloc(0));
    await rm(left, { force: true });
    await this.body.cgroup.thaw();
  }

  /**
   * Resumes the job transparently. If this agent has already detached, the job stays frozen for the next agent,
   * matching its record.
   */
  private async unfreeze(unread: Buffer): Promise<void> {
    if (this.isDetached) return;
    this.input.release(unread);
    writeRecord(this.body, 'running');
    await restartSleeps(this.sleepers).finally(() => this.body.cgroup.thaw());
    await this.dumps.forgetRounds();
  }

  private async leave(): Promise<void> {
    this.isDetached = true;
    this.output.leave();
    this.errors?.leave();
    this.input.destroy();
    await this.remove();
  }

  handOver(): { readonly output: Buffer; readonly errors: Buffer } {
    this.isDetached = true;
    const left = this.input.handOver();
    if (left.length > 0) writeFileSync(join(this.body.directory, pendingInputName), left, { mode: 0o600 });
    return { output: this.output.handOver(), errors: this.errors?.handOver() ?? Buffer.alloc(0) };
  }

  async checkpoint(directory: string, onFrozen: () => void | Promise<void> = () => {}): Promise<void> {
    const frozenJob = await this.dumps.fullDump(join(directory, 'images'), (dump) =>
      this.freezeToSave(() => dump(this.sleepers).then(() => noImages)),
    );
    try {
      await onFrozen();
      await writeFile(join(directory, unreadName), frozenJob.unread, { mode: 0o600 });
    } finally {
      await frozenJob.thaw();
    }
  }

  private processes(): readonly ProcessStat[] {
    return this.body.cgroup.pids().flatMap((pid) => statOf(pid) ?? []);
  }

  /** Returns undefined if the job has migrated or this agent has stopped. */
  private async whenEnded(): Promise<Ended | undefined> {
    const status = await waitForLine(this.body.directory, 'status', () => this.isDetached);
    if (status === undefined) return undefined;
    await this.body.cgroup.whenEmpty();
    const cpuTime = this.body.cpuTime + this.body.cgroup.cpuTime();
    // Keep the job until its output is drained, in case the agent restarts.
    await Promise.all(
      [this.output, ...(this.errors === undefined ? [] : [this.errors])].map((stream) =>
        finished(stream).catch(() => {}),
      ),
    );
    await this.remove();
    return { status: Number(status), cpuTime };
  }
}

/** Returns the usage of a job's /dev/shm, which migrates with it; 0 if init has another working directory. */
function sharedBytes(first: number): number {
  const cwdLink = `/proc/${first}/cwd`;
  const used = unlessGone(() => (readlinkSync(cwdLink) === sharedMemoryPath ? statfsSync(cwdLink) : undefined));
  return used === undefined ? 0 : (used.blocks - used.bfree) * used.bsize;
}
