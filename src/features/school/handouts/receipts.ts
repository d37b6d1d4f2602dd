// Records in state/handouts what each pupil was given. The homes cannot tell a sheet that a pupil has filled in from
// one that she never got. Receipts hold uids and digests, but no names.

import { createHash } from 'node:crypto';
import { dirname, join } from 'node:path';
import * as z from 'zod';
import { FarmError, unlessError } from '../../../base/errors.ts';
import { listDirectory } from '../../../base/files/list-directory.ts';
import { chownToDirectoryOwner, makeOwnedDirectory } from '../../../base/files/owner.ts';
import { readState } from '../../../base/files/read-input.ts';
import { refuseMounts, removeTree } from '../../../base/files/remove-tree.ts';
import { replaceFile } from '../../../base/files/replace-file.ts';
import { readJson } from '../../../base/json/read.ts';
import { stateDirectory } from '../../../config/directory.ts';
import { underLock } from '../../../config/edit/config-lock.ts';
import type { UserAccount } from '../../../config/users/accounts.ts';
import type { Components } from '../../../vfs/disk/search.ts';

const receiptSchema = z.object({
  /** The digest of the folder's path in the teacher's home. */
  source: z.string(),
  /** When the pupil last got something, in milliseconds since the epoch. */
  at: z.number(),
  /** The version of each file that she got, by the digest of its path. */
  versions: z.record(z.string(), z.string()),
  isComplete: z.boolean(),
});
const fileSchema = z.object({ pupils: z.record(z.string(), receiptSchema) });

export type Receipt = z.infer<typeof receiptSchema>;
type ReceiptsByUid = Readonly<Record<string, Receipt>>;

export const digestLength = 16;

export function pathDigest(path: Components): string {
  return createHash('sha256').update(path.join('/'), 'latin1').digest('hex').slice(0, digestLength);
}

/** The receipts of one teacher, with a file for each name of a handout. */
export class Receipts {
  private readonly directory: string;

  constructor(farm: string, teacher: UserAccount) {
    this.directory = join(receiptsDirectory(farm), String(teacher.uid));
  }

  /** Throws `FarmError` `handout.receipts`. */
  read(name: string): ReceiptsByUid {
    return readReceipts(this.fileOf(name));
  }

  async write(name: string, pupil: UserAccount, receipt: Receipt): Promise<void> {
    makeOwnedDirectory(this.directory, 0o700);
    await changeReceipts(this.fileOf(name), (pupils) => ({ ...pupils, [pupil.uid]: receipt }));
  }

  private fileOf(name: string): string {
    return join(this.directory, `${pathDigest([name])}.json`);
  }
}

/** Deletes the receipts of these pupils and teachers; `dryRun` only reads. Throws `FarmError` `handout.receipts`. */
export async function forgetReceipts(farm: string, uids: ReadonlySet<number>, dryRun = false): Promise<void> {
  const top = receiptsDirectory(farm);
  const isForgotten = (uid: string): boolean => uids.has(Number(uid));
  const ofOthers = (pupils: ReceiptsByUid): ReceiptsByUid =>
    Object.fromEntries(Object.entries(pupils).filter(([uid]) => !isForgotten(uid)));
  const folders = listDirectory(top)
    .filter(isForgotten)
    .map((teacher) => join(top, teacher));
  for (const folder of folders) refuseMounts(folder);
  // biome-ignore lint/plugin/recursiveDeletion: they are farm's own folders of receipts, named by these uids
  if (!dryRun) for (const folder of folders) removeTree(folder);
  for (const teacher of listDirectory(top).filter((each) => !isForgotten(each))) {
    for (const name of listDirectory(join(top, teacher)).filter((each) => each.endsWith('.json'))) {
      const file = join(top, teacher, name);
      if (Object.keys(readReceipts(file)).some(isForgotten) && !dryRun) await changeReceipts(file, ofOthers);
    }
  }
}

function receiptsDirectory(farm: string): string {
  return join(stateDirectory(farm), 'handouts');
}

function readReceipts(file: string): ReceiptsByUid {
  const text = unlessError(['ENOENT'], () => readState(file));
  if (text === undefined) return {};
  try {
    return readJson(text, (value) => fileSchema.parse(value)).pupils;
  } catch (error) {
    const hint = 'an administrator can delete it, which loses no file of a teacher or pupil';
    throw new FarmError('handout.receipts', `${file} is damaged`, hint, error);
  }
}

async function changeReceipts(file: string, change: (pupils: ReceiptsByUid) => ReceiptsByUid): Promise<void> {
  const write = (): void => {
    replaceFile(file, JSON.stringify({ pupils: change(readReceipts(file)) }), 0o600);
    chownToDirectoryOwner(file, dirname(file));
  };
  await underLock(`${file}.lock`, write, 'recording this handout');
}
