// Watches a directory in which users' processes ask the agent for something, each by an entry that is named after its
// pid: mosrun for a launch or a self-contained job, and the tools that run inside the agent. The file `agent` identifies
// the agent that serves them.

import { randomUUID } from 'node:crypto';
import {
  chmodSync,
  closeSync,
  constants,
  lstatSync,
  mkdirSync,
  openSync,
  readdirSync,
  renameSync,
  rmdirSync,
  rmSync,
  unlinkSync,
  watch,
} from 'node:fs';
import { join } from 'node:path';
import { errorMessage, systemCode } from '../../../base/errors.ts';
import { listDirectory } from '../../../base/files/list-directory.ts';
import { replaceFileUnsynced } from '../../../base/files/replace-file.ts';
import type { Log } from '../../../base/log.ts';
import { every } from '../../ticks.ts';
import { statOf } from '../proc/processes.ts';

/**
 * mosrun starts no job of any kind unless the file `agent` in this directory names a running agent. For a
 * self-contained job it also creates its entry here.
 */
export const mosrunDirectory = '/run/farm-agent/deputies';

/** inotify does not report every change to an entry, so a directory is polled until it is empty. */
const pollIntervalMs = 1000;

/** Throws system errors. */
export function createRequestDirectory(directory: string): void {
  mkdirSync(directory, { recursive: true, mode: 0o755 });
  chmodSync(directory, 0o1733); // users can create entries but not list them
}

/**
 * Removes an entry and its files. Never recurses, since the owner could swap in a symlink; an entry with subdirectories
 * is renamed to a non-pid instead.
 */
export function removeEntry(path: string): void {
  try {
    if (!lstatSync(path).isDirectory()) {
      unlinkSync(path);
      return;
    }
    const fd = openSync(path, constants.O_RDONLY | constants.O_DIRECTORY | constants.O_NOFOLLOW);
    try {
      for (const name of readdirSync(`/proc/self/fd/${fd}`)) unlinkSync(`/proc/self/fd/${fd}/${name}`);
    } finally {
      closeSync(fd);
    }
    rmdirSync(path);
  } catch (error) {
    if (lstatSync(path, { throwIfNoEntry: false }) === undefined) return;
    if (systemCode(error) === undefined) throw error;
    renameSync(path, `${path}.${randomUUID()}`);
  }
}

/**
 * Calls `onFound` for each entry: initially, on creation, and every second along with `onPoll`.
 * Returns a stop function.
 */
export function watchRequests(
  directory: string,
  log: Log,
  onFound: (name: string) => void,
  onPoll = (): void => {},
): () => void {
  let mayHaveEntries = true;
  let isWatched = true;
  const watcher = watch(directory, (_event, name) => {
    mayHaveEntries = true;
    if (name !== null && isPid(name)) onFound(name);
  });
  const logWatchError = (error: unknown): void => log('warn', 'deputy.unwatched', { reason: errorMessage(error) });
  watcher.on('error', (error) => {
    isWatched = false;
    logWatchError(error);
  });
  const scan = (): void => {
    try {
      if (mayHaveEntries || !isWatched) {
        const names = listDirectory(directory).filter(isPid);
        mayHaveEntries = names.length > 0;
        for (const name of names) onFound(name);
      }
      onPoll();
    } catch (error) {
      logWatchError(error); // e.g. out of descriptors; the next poll retries
    }
  };
  const stopPolling = every(pollIntervalMs, scan);
  scan();
  return () => {
    watcher.close();
    stopPolling();
  };
}

/** Writes the file `agent`, and returns a function that removes it. */
export function announceAgent(directory: string): () => void {
  const file = join(directory, 'agent');
  replaceFileUnsynced(file, `${process.pid} ${statOf('self')?.start}\n`, 0o644);
  return () => rmSync(file, { force: true });
}

/** Returns true for errors unrelated to the file itself: out of descriptors or memory, or disk failure. */
export function isResourceError(error: unknown): boolean {
  const code = systemCode(error) ?? (error instanceof Error ? systemCode(error.cause) : undefined);
  return ['EMFILE', 'ENFILE', 'ENOMEM', 'EIO'].includes(code ?? '');
}

function isPid(name: string): boolean {
  return /^[1-9]\d{0,9}$/.test(name);
}
