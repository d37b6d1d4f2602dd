// Talks with one deputy, the process of a mosrun: reads its reports, and tells it how its job ended.
// A deputy outlives agents.
import { readFileSync, readlinkSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { createInterface, type Interface } from 'node:readline';
import { type FarmError, sentence } from '../../../base/errors.ts';
import type { StreamKind, Window } from '../../../cluster/messages/job-spec.ts';
import type { Ended } from '../../../cluster/messages/streams.ts';
import { endProcess } from '../criu/body.ts';
import { isInFront, statOf, textNow } from '../criu/processes.ts';
import type { HomeStreamsState } from '../job/kept-streams.ts';
import { HomeStreams } from '../streams/home-streams.ts';
import { type Caller, readCaller } from './caller.ts';
import { removeEntry } from './deputies-directory.ts';
import { openDeputyFiles } from './deputy-files.ts';

/** Signals that a deputy passes on to its job; only the kernel sends the others. */
const passed = ['SIGHUP', 'SIGINT', 'SIGQUIT', 'SIGTERM', 'SIGUSR1', 'SIGUSR2', 'SIGTSTP', 'SIGCONT', 'SIGWINCH'] as const;
/** Longest line that a deputy sends, in characters. A longer one does not come from mosrun and is ignored. */
const lineMax = 80;

export interface DeputyEvents {
  readonly ready: (streams: StreamKind, window: Window | undefined) => void;
  /** Called when the job was stopped or continued, by a signal of its user or by a key that he typed. */
  readonly stopped: (isStopped: boolean) => void;
  /** Called when the job has ended, and the deputy knows how. */
  readonly ended: (ended: Ended) => void;
  /** Called when the process is gone, whether the job has ended or not. */
  readonly gone: () => void;
  readonly fault: (why: string) => void;
}

/** The agent's connection to a deputy. The constructor throws `FarmError` `job.files`. */
export class Deputy {
  private readonly directory: string;
  private readonly caller: Caller;
  private readonly events: DeputyEvents;
  private readonly files: ReturnType<typeof openDeputyFiles>;
  private homeStreams: HomeStreams | undefined;
  private isFinished = false;
  private isDisconnected = false;
  private awaitsForeground = false;
  /** True while the job is stopped with its deputy. */
  private isStopped = false;
  /** True if the deputy process was stopped at the previous poll. */
  private wasDeputyStopped = false;
  private readonly lines: Interface;
  private unreadInput: Buffer | undefined;

  constructor(directory: string, caller: Caller, events: DeputyEvents) {
    this.directory = directory;
    this.caller = caller;
    this.events = events;
    this.files = openDeputyFiles(directory, caller.uid);
    this.lines = createInterface({ input: this.files.control, crlfDelay: Number.POSITIVE_INFINITY });
    this.lines.on('line', (line) => (line.length > lineMax ? undefined : this.handleLine(line.split(' '))));
    this.files.control.on('close', () => this.handleExit());
  }

  get isGone(): boolean {
    return this.isDisconnected;
  }

  get streams(): HomeStreams | undefined {
    return this.homeStreams;
  }

  /** Ends the deputy with this status. The message of `error` goes to its standard error. */
  end(status: number, error?: FarmError): void {
    if (this.isFinished) return;
    const pipes = this.files.settle();
    const stream = pipes.errors ?? pipes.output;
    this.homeStreams?.close();
    if (error !== undefined && !stream.destroyed)
      stream.write(`${this.caller.name}: ${sentence(error)}\n${error.hint === undefined ? '' : `  ${error.hint}\n`}`);
    this.finish(status);
  }

  /** Checks if the deputy lives, and if it has come to the foreground. */
  look(): void {
    const stat = statOf(this.caller.pid);
    if (stat?.start !== this.caller.start) {
      // The FIFOs of a deputy that was never ready do not end with it.
      this.files.control.destroy();
      this.handleExit();
      return;
    }
    this.forwardSigstop(stat.state === 'T');
    if (!this.awaitsForeground || !isInFront(stat)) return;
    this.awaitsForeground = false;
    this.sendSignal('SIGCONT');
  }

  /** Leaves the deputy to the next agent. Returns the state of the streams for that agent, or undefined if nothing has been read from the deputy. */
  async leave(): Promise<HomeStreamsState | undefined> {
    const left = this.isFinished ? undefined : await this.homeStreams?.leave(() => this.close());
    this.close();
    return left;
  }

  private handleLine([word, ...words]: readonly string[]): void {
    if (word === 'ready' && this.homeStreams === undefined) this.handleReady(words);
    else if (word === 'background') this.awaitsForeground = true;
    else if (word === 'size') {
      const window = windowOf(words);
      if (window !== undefined) this.homeStreams?.control({ window });
    } else if (word === 'signal') {
      const signal = passed.find((name) => name === `SIG${words[0]}`);
      if (signal === undefined) return;
      this.homeStreams?.control({ signal });
      if (signal === 'SIGTSTP' || signal === 'SIGCONT') this.setStopped(signal === 'SIGTSTP');
    }
  }

  private setStopped(now: boolean): void {
    this.isStopped = now;
    this.events.stopped(now);
  }

  /**
   * Passes on SIGSTOP, which cannot be trapped, so the deputy does not report it. A deputy that stops itself has reported that before; by the second look the
   * report has been read.
   */
  private forwardSigstop(isDeputyStopped: boolean): void {
    if (isDeputyStopped && this.wasDeputyStopped && !this.isStopped && this.homeStreams !== undefined) {
      this.homeStreams.control({ signal: 'SIGSTOP' });
      this.setStopped(true);
    }
    this.wasDeputyStopped = isDeputyStopped;
  }

  private handleReady([word, ...size]: readonly string[]): void {
    const kind = (['terminal', 'merged', 'separate'] as const).find((name) => name === word);
    if (kind === undefined || this.isFinished) return; // the deputy was refused before it was ready
    const pipes = this.files.settle();
    this.homeStreams = new HomeStreams({
      pipes,
      onStopped: () => this.sendSignal('SIGTSTP'),
      onEnded: (ended) => {
        this.finish(ended.status);
        this.events.ended(ended);
      },
      onFault: this.events.fault,
    });
    this.events.ready(kind, windowOf(size));
  }

  private finish(status: number): void {
    if (this.isFinished) return;
    this.isFinished = true;
    this.files.finish(status);
  }

  private handleExit(): void {
    if (this.isDisconnected) return;
    this.isDisconnected = true;
    this.lines.close();
    removeEntry(this.directory);
    // The job ends with its deputy: nobody is left to hear of it.
    if (!this.isFinished) this.homeStreams?.control({ signal: 'SIGKILL' });
    this.events.gone();
  }

  private close(): Buffer {
    this.isDisconnected = true;
    this.lines.close();
    this.unreadInput ??= this.files.close();
    return this.unreadInput;
  }

  /** Sends a signal to the process, unless its pid belongs to another process by now. */
  private sendSignal(signal: NodeJS.Signals): void {
    if (statOf(this.caller.pid)?.start === this.caller.start) endProcess(this.caller.pid, signal);
  }
}

function windowOf([rows = '', columns = '']: readonly string[]): Window | undefined {
  const isSize = (text: string) => /^[1-9]\d{0,3}$/.test(text);
  return isSize(rows) && isSize(columns) ? { rows: Number(rows), columns: Number(columns) } : undefined;
}

/** Throws `FarmError` `job.caller`, and a system error where the process is gone. */
export async function callerOf(pid: number, isAdopted: boolean): Promise<Caller> {
  // Only these two files can wait for a page from the server. The others are read synchronously, at a tenth of the cost.
  const [cmdline = '', environ = ''] = await Promise.all(['cmdline', 'environ'].map((name) => readFile(`/proc/${pid}/${name}`, 'latin1')));
  const [status = '', stat = '', limits = ''] = ['status', 'stat', 'limits'].map((name) => readFileSync(`/proc/${pid}/${name}`, 'latin1'));
  const spacesOf = (of: number | 'self') => ['mnt', 'user'].map((name) => readlinkSync(`/proc/${of}/ns/${name}`));
  const texts = { status, stat, limits, cmdline, environ, cwd: readlinkSync(`/proc/${pid}/cwd`, 'latin1'), namespaces: spacesOf(pid) };
  return readCaller(pid, texts, { status: textNow('/proc/self/status'), namespaces: spacesOf('self') }, isAdopted);
}
