// Counts what each owner's files take of a directory's disk, by find(1): in a process of its own, so that no node waits meanwhile.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { FarmError } from '../../base/errors.ts';

/** Bytes that every object counts at least, so that a quota also bounds the number of empty files. */
export const leastBytes = 4096;
/** Unit of `blocks` in stat(2), in bytes. */
const sectorBytes = 512;

/** Returns the bytes that an object with so many blocks counts. A directory grows without a write to it, so it always counts the least. */
export function bytesOf(blocks: number | bigint, isDirectory: boolean): number {
  return isDirectory ? leastBytes : Math.max(leastBytes, Number(blocks) * sectorBytes);
}

/** Returns the bytes of each owner, by uid. A file with several names counts once. Throws `FarmError` `quota.uncounted`, and system errors. */
export async function countUsage(directory: string, signal?: AbortSignal): Promise<Map<number, number>> {
  const words = ['-H', directory, '-ignore_readdir_race', '-xdev', '-printf', '%U %b %n %y\\n'];
  const find = spawn('find', words, { stdio: ['ignore', 'pipe', 'pipe'], env: { ...process.env, LC_ALL: 'C' }, signal });
  await once(find, 'spawn');
  const used = new Map<number, number>();
  let complaint: string | undefined;
  createInterface({ input: find.stderr }).on('line', (line) => {
    // Programs remove directories all the time, and find complains of those in spite of its option.
    if (!line.endsWith('No such file or directory')) complaint ??= line;
  });
  createInterface({ input: find.stdout }).on('line', (line) => {
    const [uid, blocks, links, kind] = line.split(' ');
    const share = bytesOf(Number(blocks), kind === 'd') / (kind === 'd' ? 1 : Math.max(1, Number(links)));
    used.set(Number(uid), (used.get(Number(uid)) ?? 0) + share);
  });
  const [status] = await once(find, 'close');
  if (status !== 0 && status !== 1) complaint ??= 'find has been ended';
  if (complaint !== undefined)
    throw new FarmError('quota.uncounted', `the files of ${directory} cannot be counted: ${complaint}`, 'only root can read all homes');
  return new Map([...used].map(([uid, bytes]) => [uid, Math.round(bytes)]));
}
