// Keeps what the server could not put right in a node's files, for `farm status`, doctor and the web UI. The file
// is in the directory of the private tree, so a wipe removes it.
import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { renameAsync, unlessMissing, unlinkAsync, withOpenFile, writeFullyAsync } from '../../base/disk/async-fs.ts';
import { hasCode, unlessError, WireError } from '../../base/errors.ts';
import { chownToDirectoryOwnerAsync } from '../../base/files/owner.ts';
import { readJson } from '../../base/json/read.ts';
import { anyText, listParser, objectParser } from '../../base/json/schemas.ts';
import { privateDirectory } from '../../config/directory.ts';

const absentCodes = ['ENOENT', 'ENOTDIR', 'EACCES'];
const readNotice = objectParser(() => ({ message: anyText, hint: anyText }));
const readNoticeList = listParser(() => readNotice.schema);

/** `message` follows the names of the nodes. */
export type Notice = ReturnType<typeof readNotice>;

function noticesPath(farm: string, node: string): string {
  return join(privateDirectory(farm, node), 'notices.json');
}

/** Writes only if they have changed. Throws system errors. */
export async function storeNotices(farm: string, node: string, notices: readonly Notice[]): Promise<void> {
  const path = noticesPath(farm, node);
  const text = notices.length === 0 ? undefined : `${JSON.stringify(notices)}\n`;
  if (text === (await unlessMissing(readFile(path, 'utf8')))) return;
  if (text === undefined) return unlinkAsync(path);
  await withOpenFile(`${path}.new`, 'w', async (fd) => {
    await chownToDirectoryOwnerAsync(fd, privateDirectory(farm, node));
    await writeFullyAsync(fd, Buffer.from(text), 0);
  });
  await renameAsync(`${path}.new`, path);
}

/** Only the server's user can read private trees; others get no notices. */
export function readNotices(farm: string, node: string): readonly Notice[] {
  const path = noticesPath(farm, node);
  return parseNotices(
    path,
    unlessError(absentCodes, () => readFileSync(path, 'utf8')),
  );
}

export async function readNoticesAsync(farm: string, node: string): Promise<readonly Notice[]> {
  const path = noticesPath(farm, node);
  const text = await readFile(path, 'utf8').catch((error: unknown) => {
    if (!hasCode(error, absentCodes)) throw error;
    return undefined;
  });
  return parseNotices(path, text);
}

function parseNotices(path: string, text: string | undefined): readonly Notice[] {
  try {
    return text === undefined ? [] : readJson(text, readNoticeList);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    return [{ message: `${path} is damaged`, hint: 'restart the node, and the server writes it again' }];
  }
}
