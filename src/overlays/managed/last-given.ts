// Remembers what one node was last given in the files that the server corrects, so that a correction can tell the
// farm's part of a copy from the node's. The file is in the directory of the private tree, so a wipe removes it.
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { renameAsync, unlessMissing, withOpenFile, writeFullyAsync } from '../../base/disk/async-fs.ts';
import { WireError } from '../../base/errors.ts';
import { chownToDirectoryOwnerAsync } from '../../base/files/owner.ts';
import { readJson } from '../../base/json/read.ts';
import { anyList, anyText, integerIn, object, objectParser, optional } from '../../base/json/schemas.ts';
import { privateDirectory } from '../../config/directory.ts';

const readEntry = objectParser(() => ({
  /** The file, followed by farm's line for a file of PAM. */
  path: anyText,
  /**
   * For a file of lines, the overlay's names for it, tags included, since the node's last boot. For an account file,
   * the image's system accounts that the node has had.
   */
  given: anyList(anyText),
  /** For an account file, `given` as it was when a revert took the node's copy, which an undo may bring back. */
  reverted: optional(anyList(anyText)),
  summary: optional(object({ count: integerIn(0), digest: anyText })),
}));
const readRecord = objectParser(() => ({ version: integerIn(1, 1), files: anyList(readEntry.schema) }));

export type GivenEntry = ReturnType<typeof readEntry>;
export type LastGiven = ReadonlyMap<string, GivenEntry>;

function recordPath(farm: string, node: string): string {
  return join(privateDirectory(farm, node), 'last-given.json');
}

/**
 * The record is not synced, so a power failure can damage it. It then counts as empty, like that of a released
 * version's tree, and each correction keeps a copy and is reported. Throws system errors.
 */
export async function readLastGiven(farm: string, node: string): Promise<LastGiven> {
  const text = await unlessMissing(readFile(recordPath(farm, node), 'utf8'));
  try {
    return new Map(text === undefined ? [] : readJson(text, readRecord).files.map((entry) => [entry.path, entry]));
  } catch (error) {
    if (error instanceof WireError) return new Map();
    throw error;
  }
}

/** Throws system errors. */
export async function storeLastGiven(farm: string, node: string, record: LastGiven): Promise<void> {
  const path = recordPath(farm, node);
  await withOpenFile(`${path}.new`, 'w', async (fd) => {
    await chownToDirectoryOwnerAsync(fd, privateDirectory(farm, node));
    await writeFullyAsync(fd, Buffer.from(`${JSON.stringify({ version: 1, files: [...record.values()] })}\n`), 0);
  });
  await renameAsync(`${path}.new`, path);
}
