// Interfaces for starting jobs, migrating them and connecting their streams. A job is a process tree, started by
// `mosrun`, in its own pid, mount, IPC, UTS and time namespaces, with streams to a mosrun process on its home node.
import type { Duplex, Readable, Writable } from 'node:stream';
import type { StreamPositions } from '../../../../cluster/messages/job-metadata.ts';
import type { JobSpec, Window } from '../../../../cluster/messages/job-spec.ts';
import type { MigrationBlocker } from '../../../messages/jobs.ts';
import type { Ended } from '../../../messages/streams.ts';
import type { JobNotes } from './notes.ts';

export interface Usage {
  /** CPU time used on this node, in milliseconds. */
  readonly cpuTime: number;
  /** Time spent waiting for a CPU here, in milliseconds; 0 if unknown. */
  readonly waited: number;
  /** Bytes to transfer in a migration. */
  readonly memory: number;
  readonly processes: number;
}

/** A job that runs on this node. */
export interface RunningJob {
  readonly spec: JobSpec;
  /** Host pid of the job's init. */
  readonly pid: number;
  /** The job's standard input; `end()` is end of file. */
  readonly input: Writable;
  readonly output: Readable;
  /** Standard error, if the spec's streams are `separate`. */
  readonly errors: Readable | undefined;
  /**
   * Resolves once all processes have exited and their output is drained. Never rejects, and stays pending after a
   * migration.
   */
  readonly ended: Promise<Ended>;
  /** Sends a signal to the processes of the job, by its name in signal(7): 'SIGINT'. */
  signal(name: NodeJS.Signals): Promise<void>;
  resize(window: Window): Promise<void>;
  usage(): Promise<Usage>;
  /** Returns true if the job loaded a program or library here, which may use all of this CPU's instructions. */
  hasNewCode(): boolean;
  /** Returns the extensions beyond baseline x86-64 that the job may use. Undefined or absent means unrestricted. */
  instructions?(): Promise<readonly string[] | undefined>;
  /** Switches the job between lowest and normal CPU priority. */
  setLowPriority(isOn: boolean): void;
  blockers(): Promise<readonly MigrationBlocker[]>;
  /** Returns true if the job holds locks that only an agent can release. Default: false. */
  hasKeptLocks?(): Promise<boolean>;
  /** Returns false if pre-copy would fail or disturb the job. Default: true. */
  mayBeCopied?(): boolean;
  /**
   * Sends one pre-copy round while the job runs. After an error the target lacks pages, so abort with
   * `ArrivingJob.drop`; the job is unaffected.
   */
  copy(pages: PageStreamHandler): Promise<PreCopyRound>;
  /**
   * Calls `onStart`, freezes the job, drains its output into `output` and `errors`, and dumps the remaining pages. On
   * failure, resumes it and throws `FarmError` `job.immovable`.
   */
  freeze(pages: PageStreamHandler, onStart: () => void): Promise<FrozenJob>;
  /**
   * Closes the agent's ends of the streams at shutdown, leaving the job running. Returns output read but not yet
   * forwarded.
   */
  handOver(): { readonly output: Buffer; readonly errors: Buffer };
  /** Metadata and stream offsets for the next agent. */
  readonly notes: JobNotes;
  /**
   * Writes a checkpoint for `restart` into `directory` and resumes the job. Awaits `standing` while the job is frozen
   * and its output drained.
   */
  checkpoint(directory: string, standing?: () => void | Promise<void>): Promise<void>;
}

/** Sizes are in bytes. */
export interface PreCopyRound {
  readonly sent: number;
  /** Memory dirtied since, which the next round or final dump must send. */
  readonly written: number;
}

/** Called once with CRIU's page stream, to be piped to the stream from `ArrivingJob.listen`. */
export type PageStreamHandler = (criu: Duplex) => void;

/** An image file that is streamed in chunks. */
export interface LargeImage {
  readonly name: string;
  readonly bytes: number;
  /** Call once, and for one image at a time. */
  chunks(): AsyncIterable<Buffer>;
}

/** A job frozen here while another node restores it. Call exactly one of `thaw` and `discard`. */
export interface FrozenJob {
  /** The images that are too large for an agent's memory, such as that of /dev/shm. Default: none. */
  readonly large?: readonly LargeImage[];
  /** Packed images and dump metadata for `ArrivingJob.restore`, without pages. Some 100 kB. */
  readonly images: Buffer;
  /** Input not yet read by the job, which the target node delivers first. */
  readonly unread: Buffer;
  /** Durably hands the job to `node`. The next agent then thaws it only if `node` has no copy. */
  give(node: number): Promise<void>;
  /** Resumes the job after a failed migration, returning unread input to its pipe. */
  thaw(): Promise<void>;
  /** Silently removes the local copy after a successful migration. */
  discard(): Promise<void>;
}

/** A job migrating to this node. */
export interface ArrivingJob {
  /** Returns the page server stream for the next round. */
  listen(): Promise<Duplex>;
  /**
   * Restores the job, frozen, once all pages have arrived. On failure, cleans up and throws `FarmError`
   * `job.unrestorable`.
   */
  restore(images: Buffer, unread: Buffer, large?: readonly LargeImage[]): Promise<void>;
  /** Resumes the restored job. */
  run(): Promise<RunningJob>;
  /** Discards everything received, even after `restore`. */
  drop(): Promise<void>;
}

/** Starts, freezes and restores local jobs, independently of the network. */
export interface JobEngine {
  start(spec: JobSpec): Promise<RunningJob>;
  receive(spec: JobSpec): Promise<ArrivingJob>;
  /** Restores and resumes a job from a `checkpoint` directory. */
  restart(spec: JobSpec, directory: string): Promise<RunningJob>;
  /**
   * Switches all jobs, as a group, between lowest and normal CPU priority. Absent if the engine does not group them.
   */
  setLowPriority?(isOn: boolean): void;
}

/**
 * Returns the local path of a home node's root (`/` for this node), mounting it if necessary. With `lockSuccessor`,
 * creates a dedicated mount under that address, even on the home node.
 */
export type RootOf = (home: number, lockSuccessor?: string) => Promise<string>;

/** A job's streams between its current node and its home node. */
export interface AttachedStreams {
  /** Stops delivering input until `unpause`, for a checkpoint. */
  pause(): void;
  /** Returns the offsets of a frozen, paused job. Throws `FarmError` `job.streams` if they are not yet known. */
  pausedPositions(): StreamPositions;
  unpause(): void;
  /** Resolves once the home node has received these offsets. Throws `FarmError` `job.streams`. */
  delivered(to: StreamPositions): Promise<void>;
  /**
   * After `freeze`, flushes output to the home node and returns the offsets for migration. Input stops until `resume`.
   */
  detach(): Promise<StreamPositions>;
  /** Resumes after a failed migration. */
  resume(): void;
  /** Closes the streams after a successful migration. */
  release(): void;
  /** Saves the stream state for the next agent. */
  leave(): Promise<void>;
  /** Resolves once the home node has acknowledged the job's exit or disowned the job. */
  readonly over: Promise<void>;
}

/**
 * Connects a local job to its mosrun process. `from`: the stream offsets; undefined for a new job; `found` to load
 * those saved by the previous agent.
 */
export type Attach = (job: RunningJob, from: StreamPositions | 'found' | undefined) => AttachedStreams;
