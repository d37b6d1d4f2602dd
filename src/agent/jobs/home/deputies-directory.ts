// Watches the directory in which each mosrun process, called a deputy, makes one of its own, named by its pid.
// The file `agent` there tells mosrun which agent takes the deputies.

import { randomUUID } from 'node:crypto';
import {
  chmodSync,
  closeSync,
  constants,
  existsSync,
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
import { sentence, systemCode } from '../../../base/errors.ts';
import type { Log } from '../../../base/log.ts';
import { statOf } from '../criu/processes.ts';
import { replaceFile } from '../job/kept-file.ts';

/** Pause between two looks at all deputies, in milliseconds: inotify does not tell everything about them. */
const lookInterval = 1000;

/** Makes the directory. Throws system errors where that fails. */
export function makeDeputiesDirectory(directory: string): void {
  mkdirSync(directory, { recursive: true, mode: 0o755 });
  chmodSync(directory, 0o1733); // every user makes a directory of his own in it, and cannot list those of others
}

/**
 * Removes an entry of such a directory, with the files in it. Its owner may put a symlink in the place of any directory meanwhile, so root walks no tree
 * there: an entry with directories in it only gets a name that is no pid.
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
 * Calls `found` with the name of each deputy's directory: at once, when one is made, and each second, when `look` is called, too. Returns a function that ends
 * the watching.
 */
export function watchDeputies(directory: string, log: Log, found: (name: string) => void, look = (): void => {}): () => void {
  const watcher = watch(directory, (_event, name) => {
    if (name !== null && isPid(name)) found(name);
  });
  const unwatched = (error: unknown): void => log('warn', 'deputy.unwatched', { reason: sentence(error) });
  watcher.on('error', unwatched); // the looks once a second go on
  const lookAtAll = (): void => {
    try {
      for (const name of existsSync(directory) ? readdirSync(directory) : []) if (isPid(name)) found(name);
      look();
    } catch (error) {
      unwatched(error); // no descriptors are left, for example: the next look is a second away
    }
  };
  const looks = setInterval(lookAtAll, lookInterval);
  const agentFile = join(directory, 'agent');
  replaceFile(agentFile, `${process.pid} ${statOf('self')?.start}\n`, 0o644);
  lookAtAll();
  return () => {
    watcher.close();
    clearInterval(looks);
    rmSync(agentFile, { force: true });
  };
}

function isPid(name: string): boolean {
  return /^[1-9]\d{0,9}$/.test(name);
}
