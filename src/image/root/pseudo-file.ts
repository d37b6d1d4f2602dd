// Writes the pseudo file of mksquashfs(1) before 4.5, which packs only directories. It adds what a root's directory lacks
// on the server: devices, set-id bits and, unless root has written it, the owners.
import { lstatSync } from 'node:fs';
import { FarmError } from '../../base/errors.ts';
import type { ManifestEntry } from '../formats/mtree.ts';

/** Such a mksquashfs cannot add named pipes. Throws `image.path`. */
export function pseudoFile(entries: readonly ManifestEntry[], rootDirectory: string): Buffer {
  const lines = entries.flatMap((entry) => {
    const { path, kind, uid, gid, device } = entry;
    const mode = entry.mode & 0o7777;
    const attributes = `${mode.toString(8)} ${uid} ${gid}`;
    if (device !== undefined) return `${escaped(path)} ${kind[0]} ${attributes} ${device.major} ${device.minor}\n`;
    if (path === '.' || kind === 'fifo' || kind === 'socket') return [];
    const onDisk = lstatSync(Buffer.concat([Buffer.from(rootDirectory), Buffer.from(`/${path}`, 'latin1')]));
    const isRight = (onDisk.mode & 0o7777) === mode && onDisk.uid === uid && onDisk.gid === gid;
    return isRight ? [] : `${escaped(path)} m ${attributes}\n`;
  });
  return Buffer.from(lines.join(''), 'latin1');
}

function escaped(path: string): string {
  if (!path.includes('\n')) return path.replace(/[^\w/.]/g, '\\$&');
  throw new FarmError(
    'image.path',
    `this mksquashfs cannot pack ${JSON.stringify(`/${path}`)}, whose name has a line break`,
    'rename the file, or install squashfs-tools 4.5 or newer',
  );
}
