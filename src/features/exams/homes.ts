// The places of the exams' homes on the server: ID/UID/home, and ID/UID/tmp for /tmp, in the exams' shared path.
// Only root can change the directories above those two, so a pupil cannot redirect what root mounts or copies.
import { execFileSync } from 'node:child_process';
import { readdirSync, rmdirSync } from 'node:fs';
import { join } from 'node:path';
import { unlessError } from '../../base/errors.ts';
import { removeTree } from '../../base/files/remove-tree.ts';
import { run } from '../../base/processes.ts';
import { sharedDirectory } from '../../config/directory.ts';
import type { Exam } from './schemas.ts';
import { examsPath } from './settings.ts';

export const homeParts = ['home', 'tmp'] as const;

const searchTimeoutMs = 20_000;

export function examDirectory(farm: string, id: string, uid?: number): string {
  return join(sharedDirectory(farm, examsPath), id, String(uid ?? ''));
}

/** Returns the ids of the exams that have homes. */
export function storedIds(farm: string): readonly string[] {
  return unlessError(['ENOENT'], () => readdirSync(sharedDirectory(farm, examsPath))) ?? [];
}

/** Flushes the file system of `path`, which is much quicker than syncing each of many small files. */
export function syncAll(path: string): void {
  execFileSync('sync', ['--file-system', path], { stdio: 'pipe' });
}

/** Returns when each of these pupils has last saved a file that is not hidden, by uid. Throws `program.failed`. */
export async function lastSaves(farm: string, { id, startedAt }: Exam, uids: readonly number[]) {
  const saves = new Map<number, number>();
  if (uids.length === 0) return saves;
  const files = ['-name', '.*', '-prune', '-o', '-type', 'f', '-newermt', `@${startedAt / 1000}`];
  const args = [...uids.map((uid) => `${uid}/home`), '-ignore_readdir_race', ...files, '-printf', '%H %T@\\n'];
  const found = await run('find', args, { cwd: examDirectory(farm, id), signal: AbortSignal.timeout(searchTimeoutMs) });
  for (const [, uid, seconds] of String(found).matchAll(/^(\d+)\/home (\S+)$/gm))
    saves.set(Number(uid), Math.max(saves.get(Number(uid)) ?? 0, Math.round(Number(seconds) * 1000)));
  return saves;
}

/** Removes the homes of these pupils, and the exam's directory if it is then empty. */
export function removeHomes({ directory, id, uids }: { directory: string; id: string; uids: readonly number[] }): void {
  // biome-ignore lint/plugin/recursiveDeletion: the exam's record lists the home, and says that it is collected or unused
  for (const uid of uids) removeTree(examDirectory(directory, id, uid));
  unlessError(['ENOTEMPTY', 'ENOENT'], () => rmdirSync(examDirectory(directory, id)));
}
