// A node's log on the server: two text files, each of at most half the limit.
import { appendFile, readFile, rename, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { unlessMissing } from '../../base/disk/async-fs.ts';
import { refuseUnmounted } from '../../base/files/mounts.ts';
import { chownToDirectoryOwner, makeOwnedDirectoryAsync } from '../../base/files/owner.ts';
import { nodeLogsDirectory } from '../../config/directory.ts';

export function logPath(farm: string, node: string): string {
  return join(nodeLogsDirectory(farm), `${node}.log`);
}

/** `text` must not be longer than half of `limit`. */
export async function appendToLog(farm: string, node: string, text: string, limit: number): Promise<void> {
  const path = logPath(farm, node);
  await makeOwnedDirectoryAsync(nodeLogsDirectory(farm), 0o700);
  const size = (await unlessMissing(stat(path)))?.size ?? 0;
  if (size === 0) refuseUnmounted(path, farm);
  const isFull = size > 0 && size + Buffer.byteLength(text) > limit / 2;
  if (isFull) await rename(path, `${path}.1`);
  await appendFile(path, text, { mode: 0o600 });
  if (isFull || size === 0) chownToDirectoryOwner(path, nodeLogsDirectory(farm));
}

/** Returns the last `count` complete lines, oldest first. */
export async function readLog(farm: string, node: string, count: number): Promise<readonly string[]> {
  const path = logPath(farm, node);
  const newer = await lastLines(path, count);
  return newer.length === count ? newer : [...(await lastLines(`${path}.1`, count - newer.length)), ...newer];
}

async function lastLines(path: string, count: number): Promise<readonly string[]> {
  const bytes = (await unlessMissing(readFile(path))) ?? Buffer.alloc(0);
  const lines: string[] = [];
  for (let end = bytes.lastIndexOf('\n'); end > 0 && lines.length < count;) {
    const previousEnd = bytes.lastIndexOf('\n', end - 1);
    lines.push(bytes.toString('utf8', previousEnd + 1, end + 1));
    end = previousEnd;
  }
  return lines.reverse();
}
