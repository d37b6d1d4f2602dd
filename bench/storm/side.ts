// What the benchmark needs from a server, and how it starts one's programs.
import { spawn } from 'node:child_process';
import { closeSync, openSync, readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import type { Image } from './image.ts';
import type { Host, Network } from './network.ts';

export interface SideParts {
  readonly farmDirectory: string;
  /** For files that are removed at the end. */
  readonly work: string;
  readonly logDirectory: string;
  readonly image: Image;
  readonly network: Network;
}

export interface Side {
  readonly name: string;
  /** Starts the programs in the server's namespace, with fresh state, and resolves when they can serve `pcs`. */
  start(pcs: readonly Host[]): Promise<void>;
}

const startTimeoutMs = 120_000;

/** Starts a program and waits until its log matches `ready`. The log is a file, since a full pipe would block it. */
export async function startProgram(server: Host, words: readonly string[], log: string, ready: RegExp): Promise<void> {
  const [command = '', ...args] = words;
  const output = openSync(log, 'w');
  const child = server.namespace.inside(() => spawn(command, args, { stdio: ['ignore', output, output] }));
  closeSync(output);
  let failure: string | undefined;
  child.on('error', (error) => {
    failure = error.message;
  });
  child.on('exit', (code, signal) => {
    failure = `ended with ${signal ?? code}`;
  });
  const deadline = performance.now() + startTimeoutMs;
  while (!ready.test(readFileSync(log, 'utf8'))) {
    if (failure !== undefined || performance.now() > deadline)
      throw new Error(`${command} ${failure ?? 'did not get ready'}: ${readFileSync(log, 'utf8').slice(-1000)}`);
    await delay(50);
  }
}
