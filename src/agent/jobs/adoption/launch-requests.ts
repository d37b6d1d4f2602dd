// Answers each new mosrun, which waits on a FIFO named by its pid, whether it may become its program or must start a
// self-contained job. See tools/mosrun for the other side.
import { closeSync, constants, fstatSync, lstatSync, openSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { errorMessage, FarmError, systemCode } from '../../../base/errors.ts';
import type { Log } from '../../../base/log.ts';
import { mosrunNames } from '../../../cluster/mosrun-names.ts';
import { announceAgent, createRequestDirectory, removeEntry, watchRequests } from '../mosrun/request-directory.ts';
import { stableProgram } from './deputy-program.ts';
import { type ProcessInfo, readProcessInfo } from './process-info.ts';

export type Launch =
  /** `file`: the argument of `farm-deputy exec`. `notice`: why the program will not move, if it will not. */
  | { readonly kind: 'exec'; readonly file: string; readonly notice: string | undefined }
  | { readonly kind: 'self-contained' };

/** mosrun opens its FIFO just after creating it. If these attempts come too early, the next scan finds it again. */
const openIntervalMs = 5;
const openAttempts = 200;

/** `decide` throws what mosrun is to print. Returns a stop function. Throws system errors. */
export function serveLaunchRequests(
  directory: string,
  log: Log,
  decide: (process: ProcessInfo) => Promise<Launch>,
): () => void {
  const pending = new Set<string>();

  async function answer(name: string): Promise<void> {
    const path = join(directory, name);
    const entry = lstatSync(path, { throwIfNoEntry: false });
    if (entry === undefined) return; // inotify also reports deletions
    if (!entry.isFIFO()) return removeEntry(path);
    const mosrunOf = (uid: number): ProcessInfo | undefined => {
      const process = readProcessInfo(Number(name));
      return process && mosrunNames.includes(process.name) && process.uids.every((id) => id === uid)
        ? process
        : undefined;
    };
    const fifo = await openWhenRead(path);
    if (fifo === undefined) return mosrunOf(entry.uid) === undefined ? removeEntry(path) : undefined;
    try {
      removeEntry(path);
      const opened = fstatSync(fifo);
      if (!opened.isFIFO()) return;
      const process = mosrunOf(opened.uid);
      const launch = process === undefined ? Promise.reject(notMosrunError(name)) : decide(process);
      const lines = await launch.then(linesOf, failureLines);
      writeSync(fifo, lines.map((line) => `${line.replaceAll(/\s*\n\s*/g, ' ')}\n`).join(''));
    } finally {
      closeSync(fifo);
    }
  }

  function failureLines(error: unknown): readonly string[] {
    if (error instanceof FarmError) return ['fail', error.message, error.hint ?? 'mosrun --help lists the options'];
    log('warn', 'deputy.refused', { file: directory, reason: errorMessage(error) });
    return ['fail', errorMessage(error), 'journalctl -u farm-agent says more'];
  }

  createRequestDirectory(directory);
  // The file stays, so that mosrun cannot miss it between two agents.
  announceAgent(directory);
  return watchRequests(directory, log, (name) => {
    if (pending.has(name)) return;
    pending.add(name);
    answer(name)
      .catch((error) => log('warn', 'deputy.refused', { file: join(directory, name), reason: errorMessage(error) }))
      .finally(() => pending.delete(name));
  });
}

function linesOf(launch: Launch): readonly string[] {
  return launch.kind === 'exec' ? [launch.kind, stableProgram(), launch.file, launch.notice ?? ''] : [launch.kind];
}

function notMosrunError(pid: string): FarmError {
  return new FarmError(
    'job.caller',
    `process ${pid} is not mosrun, or runs in a container or with the privileges of two users`,
    'start the program without mosrun, or run mosrun from an ordinary login',
  );
}

/** Returns undefined if the FIFO gets no reader. */
async function openWhenRead(path: string): Promise<number | undefined> {
  for (let attempt = 0; attempt < openAttempts; attempt++) {
    try {
      return openSync(path, constants.O_WRONLY | constants.O_NONBLOCK | constants.O_NOFOLLOW);
    } catch (error) {
      if (systemCode(error) !== 'ENXIO') throw error;
    }
    await delay(openIntervalMs, undefined, { ref: false });
  }
  return undefined;
}
