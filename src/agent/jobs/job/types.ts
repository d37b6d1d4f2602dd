// Types of a job, and of the parts of the agent that start it, move it and connect its streams.
// A job is what one `mosrun` started, or an adopted program: its processes, in pid, mount, ipc, uts and time namespaces of their own, the deputy on its home node, and the streams
// between them.
import type { Duplex, Readable, Writable } from 'node:stream';
import type { JobSpec, Window } from '../../../cluster/messages/job-spec.ts';
import type { Obstacle } from '../../../cluster/messages/jobs.ts';
import type { StreamPositions } from '../../../cluster/messages/luggage.ts';
import type { Ended } from '../../../cluster/messages/streams.ts';
import type { JobNotes } from './notes.ts';

export interface Usage {
  /** Processor time that the job has used on this node, in milliseconds. */
  readonly cpuTime: number;
  /** Time in which a process of the job wanted a processor of this node and had none, in milliseconds; 0 where that is not known. */
  readonly waited: number;
  /** Bytes that a move has to carry. */
  readonly memory: number;
  readonly processes: number;
}

/** A job that runs on this node. */
export interface RunningJob {
  readonly spec: JobSpec;
  /** Process id of the job's first process, as this node's kernel counts. */
  readonly pid: number;
  /** The job's standard input; `end()` is end of file. */
  readonly input: Writable;
  readonly output: Readable;
  /** The job's standard error, if its specification says `separate`; otherwise undefined. */
  readonly errors: Readable | undefined;
  /** Settles once all processes of the job are gone and all that they wrote has been read; never rejects. A move does not settle it. */
  readonly ended: Promise<Ended>;
  /** Sends a signal to the processes of the job, by its name in signal(7): 'SIGINT'. */
  signal(name: NodeJS.Signals): Promise<void>;
  resize(window: Window): Promise<void>;
  usage(): Promise<Usage>;
  /** Returns true if a program or a library of the job was started on this node, and so may use all instructions of this processor. */
  hasNewCode(): boolean;
  /** Returns the instructions that the job's present code may use beyond those of every x86-64. Returns undefined, or is absent, if that may use any. */
  instructions?(): Promise<readonly string[] | undefined>;
  /** Lets all other programs of the node go first, or ends that. */
  giveWay(isOn: boolean): void;
  obstacles(): Promise<readonly Obstacle[]>;
  /** Returns true if the job holds locks that only an agent can free. Absent: it never does. */
  hasKeptLocks?(): Promise<boolean>;
  /** Returns false while a round of pre-copy would fail, or disturb the job. Absent: it never would. */
  mayBeCopied?(): boolean;
  /**
   * Sends one round of pre-copy, while the job runs on. If it throws, this move is over (`ArrivingJob.drop`), because the target lacks pages; the job runs on.
   */
  copy(pages: TakePages): Promise<Round>;
  /**
   * Freezes the job, calling `begun`, and dumps the rest to the page server. All that the job had written is in `output` and `errors` by then. Throws
   * `FarmError` `job.immovable`, and the job runs on.
   */
  freeze(pages: TakePages, begun: () => void): Promise<FrozenJob>;
  /** Closes the job's streams here, because this agent ends; the job runs on. Returns the bytes that were read from them and not passed on yet. */
  letBe(): { readonly output: Buffer; readonly errors: Buffer };
  /** Notes for the next agent: the job's luggage, and how far its streams are. */
  readonly notes: JobNotes;
  /**
   * Writes a copy of the job into `directory`, from which `restart` can restore it; the job runs on. `standing` is called while it stands, once all that it
   * has written is out.
   */
  checkpoint(directory: string, standing?: () => void): Promise<void>;
}

/** The result of a round of pre-copy, in bytes. */
export interface Round {
  readonly sent: number;
  /** Memory that the job has written again since: the next round, or the freeze, has that to carry. */
  readonly written: number;
}

/** Called once with the end of criu's conversation with its page server, to be joined with the stream that `ArrivingJob.listen` returns. */
export type TakePages = (criu: Duplex) => void;

/** A file of criu's images that is carried piece by piece. */
export interface LargeImage {
  readonly name: string;
  readonly bytes: number;
  /** Yields the content; called once, for one image after the other. */
  pieces(): AsyncIterable<Buffer>;
}

/** A job that stands still here while another node gets it ready. Either `thaw` or `discard` is called, once. */
export interface FrozenJob {
  /** True if the job holds locks that other programs have to see. */
  readonly hasLocks?: boolean;
  /** The images that are too large for an agent's memory, such as that of /dev/shm. Default: none. */
  readonly large?: readonly LargeImage[];
  /** The images without the pages, and what restore needs to know. Only `ArrivingJob.restore` reads them. Some 100 kB. */
  readonly images: Buffer;
  /** Input that the job had not read: the target writes it first. */
  readonly unread: Buffer;
  /** Allows `node` to run the job from now on, and writes that down: the next agent thaws the job only if `node` has nothing of it. */
  give(node: number): Promise<void>;
  /** Lets the job run on here after a failed move; unread input is in its pipe again. */
  thaw(): Promise<void>;
  /** Removes the copy here, because the job runs elsewhere; the job does not notice. */
  discard(): Promise<void>;
}

/** A job on its way to this node. */
export interface ArrivingJob {
  /** Returns the end of a conversation with a page server for the next round. */
  listen(): Promise<Duplex>;
  /** Restores the job once all its pages are here; it stands, frozen. Throws `FarmError` `job.unrestorable`; nothing is left then. */
  restore(images: Buffer, unread: Buffer, large?: readonly LargeImage[]): Promise<void>;
  /** Lets the restored job run. */
  run(): Promise<RunningJob>;
  /** Removes all that has come of the job. Also possible after `restore`. */
  drop(): Promise<void>;
}

/** Starts, freezes and restores jobs on this node, and knows nothing of the network. */
export interface JobEngine {
  start(spec: JobSpec): Promise<RunningJob>;
  receive(spec: JobSpec): Promise<ArrivingJob>;
  /** Restores a job from a directory that `checkpoint` filled; it begins to run. */
  restart(spec: JobSpec, directory: string): Promise<RunningJob>;
  /** Lets all other programs of the node go before all jobs together, or ends that. Absent in an engine whose jobs are not together. */
  giveWay?(isOn: boolean): void;
}

/**
 * Returns the path of the files of `home` on this node, to be a job's root: `/` for this node itself. Mounts them if necessary. With `heir`, they are mounted
 * under that address for one job alone, also at home.
 */
export type RootOf = (home: number, heir?: string) => Promise<string>;

/** The streams of a job between the node where it runs and its home. */
export interface Attached {
  /** Hands nothing more to the job until `unpause`, for a checkpoint. */
  pause(): void;
  /** Returns the positions of the streams while the job stands and is paused. Throws `FarmError` `job.streams` while they are not known. */
  standing(): StreamPositions;
  unpause(): void;
  /** Settles when the home has all up to these positions. Throws `FarmError` `job.streams`. */
  delivered(to: StreamPositions): Promise<void>;
  /**
   * Waits, after `freeze`, until all that the job wrote has reached the home, and returns the positions for a move. Nothing is read from the home until
   * `resume`.
   */
  detach(): Promise<StreamPositions>;
  /** Goes on with the streams after a failed move. */
  resume(): void;
  /** Lets go of the streams, because the job runs elsewhere. */
  release(): void;
  /** Keeps all that this agent has of the streams for the next one. */
  leave(): Promise<void>;
  /** Settles when this node has nothing more to say of the job: its home knows how it ended, or does not want to. */
  readonly over: Promise<void>;
}

/**
 * Connects a job that runs here with its deputy. `from`: the positions of the streams; undefined when the job begins; `found` if it ran here before this agent
 * did: the job's notes have them.
 */
export type Attach = (job: RunningJob, from: StreamPositions | 'found' | undefined) => Attached;
