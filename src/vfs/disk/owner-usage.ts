// Measures disk usage per owner with find(1), in a child process so that NFS is not blocked.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { FarmError } from '../../base/errors.ts';

/** The least that an object is charged, so that a quota also limits empty files. */
export const minChargedBytes = 4096;
/** Unit of `blocks` in stat(2), in bytes. */
const sectorBytes = 512;

/** Directories grow without a WRITE, so they are always charged the minimum. */
export function chargedBytes(blocks: number | bigint, isDirectory: boolean): number {
  return isDirectory ? minChargedBytes : Math.max(minChargedBytes, Number(blocks) * sectorBytes);
}

/** Returns bytes by uid, counting hard links once. Throws `FarmError` `quota.uncounted` and system errors. */
export async function countUsage(directory: string, signal?: AbortSignal): Promise<Map<number, number>> {
  const args = ['-H', directory, '-ignore_readdir_race', '-xdev', '-printf', '%U %b %n %y\\n'];
  const find = spawn('find', args, { stdio: ['ignore', 'pipe', 'pipe'], env: { ...process.env, LC_ALL: 'C' }, signal });
  await once(find, 'spawn');
  const used = new Map<number, number>();
  let firstError: string | undefined;
  createInterface({ input: find.stderr }).on('line', (line) => {
    // find reports concurrently removed or replaced directories despite -ignore_readdir_race.
    if (!/(No such file or directory|Not a directory|Too many levels of symbolic links)$/.test(line))
      firstError ??= line;
  });
  createInterface({ input: find.stdout }).on('line', (line) => {
    const [uid, blocks, links, kind] = line.split(' ');
    const share = chargedBytes(Number(blocks), kind === 'd') / (kind === 'd' ? 1 : Math.max(1, Number(links)));
    used.set(Number(uid), (used.get(Number(uid)) ?? 0) + share);
  });
  const [status] = await once(find, 'close');
  if (status !== 0 && status !== 1) firstError ??= 'find was terminated';
  if (firstError !== undefined)
    throw new FarmError(
      'quota.uncounted',
      `the files of ${directory} cannot be counted: ${firstError}`,
      'run this as root, who can read all homes',
    );
  return new Map([...used].map(([uid, bytes]) => [uid, Math.round(bytes)]));
}
