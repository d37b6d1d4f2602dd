// The records of directories that were replaced by something which lacks files. They outlast the server that has
// noticed it, so that the next one does not serve an outdated copy (src/roots/README.md#replaced-directories).

import { lstatSync, readdirSync, readlinkSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { FarmError, unlessError, unlessGone, WireError } from '../../../base/errors.ts';
import { examined } from '../../../base/files/mounts.ts';
import { readState } from '../../../base/files/read-input.ts';
import { readJson } from '../../../base/json/read.ts';
import {
  anyList,
  anyText,
  flag,
  object,
  objectParser,
  optional,
  text,
  textMatching,
} from '../../../base/json/schemas.ts';
import { printable } from '../../../base/printable.ts';
import { shellWord } from '../../../base/shell.ts';
import { outdatedDirectory } from '../../directory.ts';
import { identityAt } from '../records.ts';
import { aclTextSync } from './acl-text.ts';
import { isSameVersion } from './compare-copy.ts';

const readRecord = objectParser(() => {
  const digits = textMatching(/^-?\d+$/);
  return {
    /** The directory, relative to the farm. */
    path: anyText,
    /** The identity of the former directory. */
    former: text,
    /** The objects that the new directory lacks, as they were in the former. Paths and targets are byte strings. */
    lacking: anyList(
      object({
        path: anyText,
        mode: digits,
        uid: digits,
        gid: digits,
        size: digits,
        mtimeNs: digits,
        target: optional(anyText),
        acls: anyText,
      }),
    ),
    /** False if more may be lacking. */
    isWhole: flag,
  };
});
export type OutdatedRecord = ReturnType<typeof readRecord>;
export type LackingObject = OutdatedRecord['lacking'][number];

export interface OutdatedCopy {
  /** The directory, relative to the farm. */
  readonly path: string;
  /** The record's own file. */
  readonly file: string;
  /** The known paths that are still lacking, relative to the directory. */
  readonly lacking: readonly string[];
  readonly isWhole: boolean;
}

/** The most lacking files that a hint names. */
const maxNamed = 3;

export function acceptLossHint(path: string): string {
  return `farm accept-loss ${shellWord(path)}`;
}

/** The error `disk.missing` for an outdated copy. Only its `hint` names users' files. */
export class OutdatedError extends FarmError {
  readonly anonymousHint: string;

  constructor({ path, lacking, isWhole }: OutdatedCopy) {
    const back = 'put the former directory or disk back';
    const accept = acceptLossHint(path);
    const remedy = isWhole
      ? `copy what it lacks with cp -a, or ${back}. To go on without those files, run: ${accept}`
      : `${back}. If you have completed the copy, or want to go on without the files, run: ${accept}`;
    const more = lacking.length > maxNamed || !isWhole ? ' and more' : '';
    const named = lacking.length === 0 ? '' : `it lacks ${printable(lacking.slice(0, maxNamed).join(', '))}${more}; `;
    const verb = lacking.length === 0 ? 'may lack' : 'lacks';
    super(
      'disk.missing',
      `${path} was replaced, and what is there now ${verb} files of the former directory`,
      named + remedy,
    );
    this.anonymousHint = remedy;
  }
}

/**
 * Returns the directories that are still outdated. It removes the record of any other, because nodes may change that
 * directory from now on.
 */
export function outdatedCopies(farm: string): readonly OutdatedCopy[] {
  const names = unlessError(['ENOENT', 'ENOTDIR', 'EACCES'], () => readdirSync(outdatedDirectory(farm))) ?? [];
  return names
    .filter((name) => name.endsWith('.json'))
    .flatMap((name) => {
      const file = join(outdatedDirectory(farm), name);
      const record = recordIn(file);
      if (record === undefined) return [];
      const { path, former, isWhole } = record;
      const lacking = record.lacking
        .filter((object) => !hasObject(join(farm, path), object))
        .map((object) => Buffer.from(object.path.slice(1), 'latin1').toString());
      if (lacking.length > 0 || (!isWhole && identityAt(join(farm, path)) !== former))
        return [{ path, file, lacking, isWhole }];
      unlessError(['EACCES', 'EROFS'], () => rmSync(file, { force: true }));
      return [];
    });
}

function recordIn(file: string): OutdatedRecord | undefined {
  try {
    return unlessGone(() => readJson(readState(file), readRecord));
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    const hint = 'check that each disk which was replaced has all its files, and then delete that record';
    throw new FarmError('disk.missing', `${file} is damaged`, hint, error);
  }
}

function hasObject(directory: string, object: LackingObject): boolean {
  const { path, mode, uid, gid, size, mtimeNs, target, acls } = object;
  const place = Buffer.concat([Buffer.from(directory), Buffer.from(path, 'latin1')]);
  const version = {
    mode: BigInt(mode),
    uid: BigInt(uid),
    gid: BigInt(gid),
    size: BigInt(size),
    mtimeNs: BigInt(mtimeNs),
  };
  return examined(() => {
    const found = lstatSync(place, { bigint: true });
    if (!isSameVersion(version, found) || aclTextSync(place, found) !== acls) return false;
    return target === undefined || readlinkSync(place, 'latin1') === target;
  }, false);
}
