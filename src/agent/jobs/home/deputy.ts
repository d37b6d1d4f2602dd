// Talks with one deputy, the process of a mosrun: reads its reports, and tells it how its job ended.
// A deputy outlives agents.
import { readFileSync, readlinkSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { createInterface } from 'node:readline';
import { type FarmError, sentence } from '../../../base/errors.ts';
import type { StreamKind, Window } from '../../../cluster/messages/job-spec.ts';
import type { Ended } from '../../../cluster/messages/streams.ts';
import { endProcess } from '../criu/body.ts';
import { isInFront, statOf, textNow } from '../criu/processes.ts';
import type { HomeStreamsState } from '../job/kept-streams.ts';
import { type HomeStreams, homeStreams } from '../streams/home-streams.ts';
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

export type Deputy = ReturnType<typeof openDeputy>;

/** Throws `FarmError` `job.files`. */
export function openDeputy(directory: string, caller: Caller, events: DeputyEvents) {
  const { pid } = caller;
  const files = openDeputyFiles(directory, caller.uid);
  let streams: HomeStreams | undefined;
  let isOver = false;
  let isGone = false;
  let waitsForFront = false;
  /** True while the job is stopped with its deputy. `stood`: the kernel had stopped the deputy at the last look. */
  let isStopped = false;
  let stood = false;

  const lines = createInterface({ input: files.control, crlfDelay: Number.POSITIVE_INFINITY });
  lines.on('line', (line) => (line.length > lineMax ? undefined : said(line.split(' '))));
  files.control.on('close', gone);

  function said([word, ...words]: readonly string[]): void {
    if (word === 'ready' && streams === undefined) ready(words);
    else if (word === 'background') waitsForFront = true;
    else if (word === 'size') {
      const window = windowOf(words);
      if (window !== undefined) streams?.control({ window });
    } else if (word === 'signal') {
      const signal = passed.find((name) => name === `SIG${words[0]}`);
      if (signal === undefined) return;
      streams?.control({ signal });
      if (signal === 'SIGTSTP' || signal === 'SIGCONT') stopped(signal === 'SIGTSTP');
    }
  }

  function stopped(now: boolean): void {
    isStopped = now;
    events.stopped(now);
  }

  /**
   * Passes on SIGSTOP, which cannot be trapped, so the deputy does not report it. A deputy that stops itself has reported that before; by the second look the
   * report has been read.
   */
  function passStop(stands: boolean): void {
    if (stands && stood && !isStopped && streams !== undefined) {
      streams.control({ signal: 'SIGSTOP' });
      stopped(true);
    }
    stood = stands;
  }

  function ready([word, ...size]: readonly string[]): void {
    const kind = (['terminal', 'merged', 'separate'] as const).find((name) => name === word);
    if (kind === undefined || isOver) return; // the deputy was refused before it was ready
    const pipes = files.settle();
    streams = homeStreams({
      pipes,
      onStopped: () => tell('SIGTSTP'),
      onEnded(ended) {
        finish(ended.status);
        events.ended(ended);
      },
      onFault: events.fault,
    });
    events.ready(kind, windowOf(size));
  }

  function finish(status: number): void {
    if (isOver) return;
    isOver = true;
    files.finish(status);
  }

  function gone(): void {
    if (isGone) return;
    isGone = true;
    lines.close();
    removeEntry(directory);
    // The job ends with its deputy: nobody is left to hear of it.
    if (!isOver) streams?.control({ signal: 'SIGKILL' });
    events.gone();
  }

  let closed: Buffer | undefined;
  function close(): Buffer {
    isGone = true;
    lines.close();
    closed ??= files.close();
    return closed;
  }

  /** Sends a signal to the process, unless its pid belongs to another process by now. */
  function tell(signal: NodeJS.Signals): void {
    if (statOf(pid)?.start === caller.start) endProcess(pid, signal);
  }

  return {
    get isGone(): boolean {
      return isGone;
    },
    get streams(): HomeStreams | undefined {
      return streams;
    },
    /** Ends the deputy with this status. The message of `error` goes to its standard error. */
    end(status: number, error?: FarmError): void {
      if (isOver) return;
      const pipes = files.settle();
      const stream = pipes.errors ?? pipes.output;
      streams?.close();
      if (error !== undefined && !stream.destroyed) stream.write(`${caller.name}: ${sentence(error)}\n${error.hint === undefined ? '' : `  ${error.hint}\n`}`);
      finish(status);
    },
    /** Checks if the deputy lives, and if it has come to the foreground. */
    look(): void {
      const stat = statOf(pid);
      if (stat?.start !== caller.start) {
        // The FIFOs of a deputy that was never ready do not end with it.
        files.control.destroy();
        gone();
        return;
      }
      passStop(stat.state === 'T');
      if (!waitsForFront || !isInFront(stat)) return;
      waitsForFront = false;
      tell('SIGCONT');
    },
    /** Leaves the deputy to the next agent. Returns the state of the streams for that agent, or undefined if nothing has been read from the deputy. */
    async leave(): Promise<HomeStreamsState | undefined> {
      const left = isOver ? undefined : await streams?.leave(close);
      close();
      return left;
    },
  };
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
