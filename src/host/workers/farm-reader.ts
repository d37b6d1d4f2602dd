// Reads the farm for the server, in a worker process.
//
// Most of what a new process costs is loading its code, and rendering every account. So the process of a large farm
// stays, with what it has rendered, and sends only what has changed. It reads all its inputs again each time.
// A small farm saves that memory: its process ends after each reading.
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { serialize } from 'node:v8';
import { errorMessage, FarmError } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { SerialQueue } from '../../base/serial-queue.ts';
import { runCooperatively } from '../../base/steps.ts';
import { applyingChanges, type RenderedFarm, reusing } from '../../overlays/farm-changes.ts';
import type { LiveFarm } from '../../overlays/live.ts';
import type { ChangesReading, FarmReading, FarmReadRequest } from '../../overlays/reading.ts';
import { nodeProgram } from '../node-program.ts';
import { program, resultOf, workerFlags } from './run-in-worker.ts';
import { smallProcess } from './small-heap.ts';

/** The number of overlay files from which the process stays: about 250 users, or 300 nodes. */
const largeFarmFiles = 2000;

/** The size of V8's young generation. With less, a reading's garbage would outlive it, and cause full collections. */
const youngGenerationMiB = 8;
/** With the server's usual limit, full collections would take a third of each reading's time. */
const heapGrowthFlag = '--heap-growing-percent=70';

class ReaderProcess {
  /** Its last reading, to which its next changes refer. */
  last: RenderedFarm | undefined;
  private readonly child: ChildProcess;
  /** Resolves to the reason when the process has ended, or could not start. */
  private readonly ended: Promise<Error>;

  constructor() {
    const { execArgv, env } = smallProcess(youngGenerationMiB);
    // The process ends with its channel. It is detached, so that Ctrl-C at the server's terminal fails no reading.
    this.child = fork(fileURLToPath(program), {
      execPath: nodeProgram(),
      execArgv: [...workerFlags, ...execArgv, heapGrowthFlag],
      env,
      detached: true,
      serialization: 'advanced',
      stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    });
    const { stderr } = this.child;
    this.ended = Promise.all([once(this.child, 'exit'), stderr ? text(stderr) : '']).then(
      ([[status, signal], output]) =>
        new Error(`a worker process ended with ${signal ?? `status ${status}`}: ${output.trim()}`),
      (error) => error,
    );
  }

  get isRunning(): boolean {
    return this.child.connected;
  }

  /** Returns the serialized outcome. */
  ask(input: FarmReadRequest): Promise<Uint8Array> {
    const { promise, resolve, reject } = Promise.withResolvers<Uint8Array>();
    const fail = (): void => void this.ended.then(reject);
    if (!this.isRunning) fail();
    else {
      this.child.once('disconnect', fail).once('message', (outcome: Uint8Array) => {
        this.child.off('disconnect', fail);
        resolve(outcome);
      });
      this.child.send(serialize({ name: 'readFarmChanges', input }), (error) => error && fail());
    }
    return promise;
  }

  end(): void {
    if (this.isRunning) this.child.disconnect();
  }
}

export class FarmReader {
  private readonly turns = new SerialQueue();
  private process: ReaderProcess | undefined;
  /** The last reading. The next one has the same objects for the accounts and files that have not changed. */
  private last: RenderedFarm | undefined;
  private isClosed = false;

  /** Starts the process of a large farm, so that the first edit is as quick as the others. */
  prepare({ published, request }: LiveFarm, log: Log): void {
    this.last = { farm: published.farm, files: published.overlay };
    if (!this.isLarge) return;
    this.read({ ...request, keepsHistory: false }).catch((error: unknown) =>
      log('error', 'config.rejected', { error: errorMessage(error), kept: 'the last good configuration' }),
    );
  }

  private get isLarge(): boolean {
    return (this.last?.files.length ?? 0) >= largeFarmFiles;
  }

  /** Throws as `readFarm`, and if the process fails. */
  read(request: FarmReadRequest): Promise<FarmReading> {
    return this.turns.run(async () => {
      const worker = this.process?.isRunning === true ? this.process : new ReaderProcess();
      this.process = worker;
      try {
        const { changes, ...reading } = resultOf<ChangesReading>(await worker.ask(request));
        const read = await runCooperatively(applyingChanges(worker.last, changes));
        const { last } = this;
        this.last = last === undefined || last === worker.last ? read : await runCooperatively(reusing(last, read));
        worker.last = this.last;
        return { ...reading, ...this.last };
      } catch (error) {
        // After a refusal, both sides still have the same reading. After any other failure, they may not.
        if (!(error instanceof FarmError)) worker.end();
        throw error;
      } finally {
        if (this.isClosed || !this.isLarge) worker.end();
      }
    });
  }

  /** A reading that is under way still finishes. */
  close(): void {
    this.isClosed = true;
    void this.turns.run(async () => this.process?.end());
  }
}
