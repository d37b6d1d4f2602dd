// Runs local-files.ts in a worker thread, so that a hung disk does not block the agent.
import { deserialize, serialize } from 'node:v8';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import type { Ipv4 } from '../../base/addresses.ts';
import { errorMessage, FarmError } from '../../base/errors.ts';
import type { Fields, Level, Log } from '../../base/log.ts';
import type { LocalFilesOptions } from './local-exports.ts';
import { type LocalFiles, openLocalFiles } from './local-files.ts';

/** A worker that exceeds this is restarted. Object numbers are stored off-heap (vfs/disk/object-table.ts). */
const maxHeapMiB = 96;
/** The pause before a restart, which keeps a crash loop from consuming the CPU. */
const restartDelayMs = 1000;
/** The worker runs on demand, since most nodes' files are never accessed. */
const idleTimeoutMs = 300_000;

type WorkerRequest = { readonly number: number } & (
  | { readonly from: Ipv4; readonly message: Uint8Array<ArrayBuffer> }
  | { readonly away: boolean }
  | { readonly handle: Uint8Array }
);
type WorkerReply =
  | { readonly number: number; readonly reply: Uint8Array }
  | { readonly number: number; readonly failed: string }
  | { readonly log: readonly [Level, string, Fields | undefined] };

/** Identifies this worker's `workerData`. */
const marker = 'farm mfs';

/**
 * Returns true in a thread that `ThreadedFiles` started. The program's main then calls `serveFilesThread` and nothing
 * else.
 */
export function isFilesThread(): boolean {
  return !isMainThread && typeof workerData === 'object' && workerData !== null && workerData.marker === marker;
}

/** Returns the bytes in memory of their own. Posting a view would copy all that lies under it, such as Node's pool. */
function copyOf(bytes: Uint8Array): Uint8Array<ArrayBuffer> {
  const copy = Buffer.allocUnsafeSlow(bytes.length);
  copy.set(bytes);
  return copy;
}

/** Avoids a copy if `bytes`, which the caller gives up, are too large for Node's pool and fill their memory. */
function transferable(bytes: Buffer): Uint8Array<ArrayBuffer> {
  const { buffer, length } = bytes;
  const isWhole = length > Buffer.poolSize && length === buffer.byteLength && buffer instanceof ArrayBuffer;
  return isWhole ? new Uint8Array(buffer) : copyOf(bytes);
}

export function serveFilesThread(): void {
  const port = parentPort;
  if (port === null) throw new Error('not in a thread');
  const options: LocalFilesOptions = workerData;
  const files = openLocalFiles(options, (level, event, fields) =>
    port.postMessage({ log: [level, event, fields] } satisfies WorkerReply),
  );
  const reply = (number: number, bytes: Buffer) => {
    const own = transferable(bytes);
    port.postMessage({ number, reply: own } satisfies WorkerReply, [own.buffer]);
  };
  const answer = async (request: WorkerRequest): Promise<Buffer> => {
    if ('away' in request) return files.root(request.away);
    if ('handle' in request) return serialize(await files.locate(Buffer.from(request.handle)));
    return files.answer(
      request.from,
      Buffer.from(request.message.buffer, request.message.byteOffset, request.message.length),
    );
  };
  port.on('message', (request: WorkerRequest | 'close') => {
    if (request === 'close') {
      void files.close().then(() => port.close());
      return;
    }
    const { number } = request;
    answer(request).then(
      (bytes) => reply(number, bytes),
      (error: unknown) => port.postMessage({ number, failed: errorMessage(error) } satisfies WorkerReply),
    );
  });
}

/**
 * Serves this node's files from an on-demand thread, which exits after `idleMs` without a call. `program` is the entry
 * script, which calls `serveFilesThread`. Calls that the thread cannot answer reject with `FarmError` `mfs.fault`.
 */
export class ThreadedFiles implements LocalFiles {
  private readonly program: string | URL;
  private readonly options: LocalFilesOptions;
  private readonly log: Log;
  private readonly idleMs: number;
  private thread: FilesThread | undefined;
  /** Resolves when the old worker has exited, so that the next may open the object number journal. */
  private stopping: Promise<void> | undefined;
  private restartAt = Number.NEGATIVE_INFINITY;
  private lastRequestAt = 0;
  private idleTimer: NodeJS.Timeout | undefined;
  private isClosed = false;

  constructor(program: string | URL, options: LocalFilesOptions, log: Log, idleMs = idleTimeoutMs) {
    this.program = program;
    this.options = options;
    this.log = log;
    this.idleMs = idleMs;
  }

  answer(from: Ipv4, message: Buffer): Promise<Buffer> {
    return this.request((number) => ({ number, from, message: copyOf(message) }));
  }

  root(away: boolean): Promise<Buffer> {
    return this.request((number) => ({ number, away }));
  }

  async locate(handle: Buffer): ReturnType<LocalFiles['locate']> {
    return deserialize(await this.request((number) => ({ number, handle })));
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
      this.restartAt = performance.now() + restartDelayMs;
      this.log('error', 'mfs.thread', { reason: why });
    });
  }

  private requestNow(request: (number: number) => WorkerRequest): Promise<Buffer> {
    this.lastRequestAt = performance.now();
    if (this.isClosed) return Promise.reject(mfsError('the agent is ending'));
    if (this.lastRequestAt < this.restartAt) return Promise.reject(mfsError('its thread is restarting'));
    this.thread ??= this.startThread();
    return this.thread.send(request);
  }

  private request(request: (number: number) => WorkerRequest): Promise<Buffer> {
    return this.stopping === undefined ? this.requestNow(request) : this.stopping.then(() => this.requestNow(request));
  }
}

interface FilesThread {
  /** Number of pending requests. */
  readonly size: number;
  send(request: (number: number) => WorkerRequest): Promise<Buffer>;
  end(): Promise<void>;
}

/** Calls `onBroken` if the worker exits unexpectedly. */
function openThread(
  program: string | URL,
  options: LocalFilesOptions,
  log: Log,
  onBroken: (why: string) => void,
): FilesThread {
  const waiting = new Map<
    number,
    { readonly resolve: (bytes: Buffer) => void; readonly reject: (error: FarmError) => void }
  >();
  const worker = new Worker(program, {
    workerData: { marker, ...options },
    resourceLimits: { maxOldGenerationSizeMb: maxHeapMiB, maxYoungGenerationSizeMb: 4 },
  });
  let number = 0;
  let why = 'it has ended';
  let isStopping = false;
  worker.on('message', (answer: WorkerReply) => {
    if ('log' in answer) {
      const [level, event, fields] = answer.log;
      log(level, event, fields);
      return;
    }
    const pending = waiting.get(answer.number);
    waiting.delete(answer.number);
    if ('failed' in answer) pending?.reject(mfsError(answer.failed));
    else pending?.resolve(Buffer.from(answer.reply.buffer, answer.reply.byteOffset, answer.reply.length));
  });
  worker.on('error', (error) => {
    why = errorMessage(error);
  });
  const exited = new Promise<void>((resolve) => worker.once('exit', () => resolve()));
  void exited.then(() => {
    for (const { reject } of waiting.values()) reject(mfsError(why));
    waiting.clear();
    if (!isStopping) onBroken(why);
  });
  return {
    get size() {
      return waiting.size;
    },
    send(request) {
      number = (number + 1) >>> 0;
      const reply = new Promise<Buffer>((resolve, reject) => waiting.set(number, { resolve, reject }));
      const posted = request(number);
      worker.postMessage(posted, 'message' in posted ? [posted.message.buffer] : []);
      return reply;
    },
    async end() {
      isStopping = true;
      worker.postMessage('close');
      const killTimer = setTimeout(() => void worker.terminate(), closeTimeoutMs);
      await exited;
      clearTimeout(killTimer);
    },
  };
}

/** Time to flush object numbers before the worker is terminated. */
const closeTimeoutMs = 1000;

function mfsError(reason: string): FarmError {
  return new FarmError('mfs.fault', `the files of this node cannot be served: ${reason}`);
}
