// Runs local-files.ts in a thread, so that a disk that does not answer blocks the thread and not the agent.
import { deserialize, serialize } from 'node:v8';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import type { Ipv4 } from '../../base/addresses.ts';
import { FarmError, sentence } from '../../base/errors.ts';
import type { Fields, Level, Log } from '../../base/log.ts';
import type { LocalFilesOptions } from './local-exports.ts';
import { type LocalFiles, openLocalFiles } from './local-files.ts';

/**
 * Largest heap of the thread, in MiB. A thread that needs more ends and is started again. Object numbers are outside of the heap
 * (tree/disk/object-table.ts).
 */
const heapMax = 96;
/** Pause before a thread that ended by itself is started again, in milliseconds, so that a thread that always fails does not use up the processor. */
const restartPause = 1000;
/** Time without a call after which the thread ends, in milliseconds. It starts with the first call: most nodes' files are never asked for. */
const idleTime = 300_000;

type Question = { readonly number: number } & (
  | { readonly from: Ipv4; readonly message: Uint8Array }
  | { readonly away: boolean }
  | { readonly handle: Uint8Array }
);
type Answer =
  | { readonly number: number; readonly reply: Uint8Array }
  | { readonly number: number; readonly failed: string }
  | { readonly log: readonly [Level, string, Fields | undefined] };

/** Tells the thread's `workerData` from that of other threads. */
const marker = 'farm mfs';

/** Returns true in a thread that `ThreadedFiles` started. The program's main then calls `serveFilesThread` and nothing else. */
export function isFilesThread(): boolean {
  return !isMainThread && typeof workerData === 'object' && workerData !== null && workerData.marker === marker;
}

export function serveFilesThread(): void {
  const port = parentPort;
  if (port === null) throw new Error('not in a thread');
  const { node, top, state } = workerData;
  const files = openLocalFiles({ node, top, state }, (level, event, fields) => port.postMessage({ log: [level, event, fields] } satisfies Answer));
  const reply = (number: number, bytes: Buffer) => {
    // The reply is copied and the copy transferred, because memory of Buffer's pool cannot be transferred.
    const copy = Uint8Array.prototype.slice.call(bytes);
    port.postMessage({ number, reply: copy } satisfies Answer, [copy.buffer]);
  };
  const answer = async (question: Question): Promise<Buffer> => {
    if ('away' in question) return files.root(question.away);
    if ('handle' in question) return serialize(await files.locate(Buffer.from(question.handle)));
    return files.answer(question.from, Buffer.from(question.message.buffer, question.message.byteOffset, question.message.length));
  };
  port.on('message', (question: Question | 'close') => {
    if (question === 'close') {
      void files.close().then(() => port.close());
      return;
    }
    const { number } = question;
    answer(question).then(
      (bytes) => reply(number, bytes),
      (error: unknown) => port.postMessage({ number, failed: sentence(error) } satisfies Answer),
    );
  });
}

/**
 * Serves this node's files from a thread that runs while it is needed. `program` is the file of this program, whose main asks `isFilesThread`. `idleMs` is
 * the time without a call after which the thread ends, in milliseconds. A call that the thread cannot answer rejects with `FarmError` `mfs.fault`.
 */
export class ThreadedFiles implements LocalFiles {
  private readonly program: string | URL;
  private readonly options: LocalFilesOptions;
  private readonly log: Log;
  private readonly idleMs: number;
  private thread: FilesThread | undefined;
  /** Settles when the thread that is ending has ended. Only then may the next one open the same journal of object numbers. */
  private stopping: Promise<void> | undefined;
  private restartAt = Number.NEGATIVE_INFINITY;
  private lastRequestAt = 0;
  private idleTimer: NodeJS.Timeout | undefined;
  private isClosed = false;

  constructor(program: string | URL, options: LocalFilesOptions, log: Log, idleMs = idleTime) {
    this.program = program;
    this.options = options;
    this.log = log;
    this.idleMs = idleMs;
  }

  answer(from: Ipv4, message: Buffer): Promise<Buffer> {
    return this.request((asked) => ({ number: asked, from, message }));
  }

  root(away: boolean): Promise<Buffer> {
    return this.request((asked) => ({ number: asked, away }));
  }

  async locate(handle: Buffer): ReturnType<LocalFiles['locate']> {
    return deserialize(await this.request((asked) => ({ number: asked, handle })));
  }

  async close(): Promise<void> {
    this.isClosed = true;
    clearTimeout(this.idleTimer);
    this.stopThread();
    await this.stopping;
  }

  private stopThread(): void {
    this.stopping = this.thread?.end().then(() => {
      this.stopping = undefined;
    });
    this.thread = undefined;
  }

  private stopIfIdle(): void {
    const left = this.lastRequestAt + this.idleMs - performance.now();
    if (left <= 0 && this.thread?.size === 0) this.stopThread();
    else this.idleTimer = setTimeout(() => this.stopIfIdle(), Math.max(left, this.idleMs / 10)).unref();
  }

  private startThread(): FilesThread {
    this.idleTimer = setTimeout(() => this.stopIfIdle(), this.idleMs).unref();
    return openThread(this.program, this.options, this.log, (why) => {
      this.thread = undefined;
      clearTimeout(this.idleTimer);
      this.restartAt = performance.now() + restartPause;
      this.log('error', 'mfs.thread', { reason: why });
    });
  }

  private requestNow(question: (number: number) => Question): Promise<Buffer> {
    this.lastRequestAt = performance.now();
    if (this.isClosed) return Promise.reject(fault('the agent is ending'));
    if (this.lastRequestAt < this.restartAt) return Promise.reject(fault('its thread begins anew'));
    this.thread ??= this.startThread();
    return this.thread.ask(question);
  }

  private request(question: (number: number) => Question): Promise<Buffer> {
    return this.stopping === undefined ? this.requestNow(question) : this.stopping.then(() => this.requestNow(question));
  }
}

interface FilesThread {
  /** Number of questions that have no answer yet. */
  readonly size: number;
  ask(question: (number: number) => Question): Promise<Buffer>;
  end(): Promise<void>;
}

/** Starts a thread. `onBroken` is called if the thread ends without being told to. */
function openThread(program: string | URL, options: LocalFilesOptions, log: Log, onBroken: (why: string) => void): FilesThread {
  const waiting = new Map<number, { readonly settle: (bytes: Buffer) => void; readonly refuse: (error: FarmError) => void }>();
  const worker = new Worker(program, { workerData: { marker, ...options }, resourceLimits: { maxOldGenerationSizeMb: heapMax, maxYoungGenerationSizeMb: 4 } });
  let number = 0;
  let why = 'it has ended';
  let isTold = false;
  worker.on('message', (answer: Answer) => {
    if ('log' in answer) {
      const [level, event, fields] = answer.log;
      log(level, event, fields);
      return;
    }
    const asked = waiting.get(answer.number);
    waiting.delete(answer.number);
    if ('failed' in answer) asked?.refuse(fault(answer.failed));
    else asked?.settle(Buffer.from(answer.reply.buffer, answer.reply.byteOffset, answer.reply.length));
  });
  worker.on('error', (error) => {
    why = sentence(error);
  });
  const exited = new Promise<void>((resolve) => worker.once('exit', () => resolve()));
  void exited.then(() => {
    for (const { refuse } of waiting.values()) refuse(fault(why));
    waiting.clear();
    if (!isTold) onBroken(why);
  });
  return {
    get size() {
      return waiting.size;
    },
    ask(question) {
      number = (number + 1) >>> 0;
      const asked = new Promise<Buffer>((settle, refuse) => waiting.set(number, { settle, refuse }));
      worker.postMessage(question(number));
      return asked;
    },
    async end() {
      isTold = true;
      worker.postMessage('close');
      const impatience = setTimeout(() => void worker.terminate(), closingTime);
      await exited;
      clearTimeout(impatience);
    },
  };
}

/** Time that the thread has to write the last object numbers to disk before it is terminated, in milliseconds. */
const closingTime = 1000;

function fault(reason: string): FarmError {
  return new FarmError('mfs.fault', `the files of this node cannot be served: ${reason}`);
}
