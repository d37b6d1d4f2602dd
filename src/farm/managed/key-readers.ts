// Remembers which nodes have booted with an sshd that reads farm's file of keys. sshd reads its settings only when it
// starts, so any other node that has a private tree may depend on root's authorized_keys.
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { unlessMissing, unlinkAsync, withOpenFile } from '../../base/disk/async-fs.ts';
import { chownToDirectoryOwnerAsync } from '../../base/files/owner.ts';
import { privateDirectory } from '../config/directory.ts';
import type { Farm } from '../config/farm.ts';

function markPath(farm: string, node: string): string {
  return join(privateDirectory(farm, node), 'reads-farm-keys');
}

/** Throws system errors. */
export async function markKeyReader(farm: string, node: string, isReader: boolean): Promise<void> {
  const path = markPath(farm, node);
  if (isReader) await withOpenFile(path, 'a', (fd) => chownToDirectoryOwnerAsync(fd, privateDirectory(farm, node)));
  else await unlessMissing(unlinkAsync(path));
}

/** A node with its root in RAM gets keys and settings together, when it boots. */
export function nodesNeedingHomeKeys(directory: string, { nodes }: Pick<Farm, 'nodes'>): readonly string[] {
  return nodes
    .filter(({ profile }) => profile.root === 'nfs')
    .map(({ name }) => name)
    .filter((name) => !existsSync(markPath(directory, name)) && existsSync(privateDirectory(directory, name)));
}
