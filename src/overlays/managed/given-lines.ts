// Remembers every line that the overlays have had in the files of line-rules.ts. That tells the farm's former lines
// from a node's own, however the node has rewritten its copy, and however long it was switched off.

import { readFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { unlessMissing } from '../../base/disk/async-fs.ts';
import { errorMessage, FarmError, systemCode, unlessGone, WireError } from '../../base/errors.ts';
import { chownToDirectoryOwner, makeOwnedDirectory } from '../../base/files/owner.ts';
import { readState } from '../../base/files/read-input.ts';
import { replaceFile } from '../../base/files/replace-file.ts';
import { readJson } from '../../base/json/read.ts';
import { anyList, anyText, integerIn, objectParser, recordOf } from '../../base/json/schemas.ts';
import { stateDirectory } from '../../config/directory.ts';
import type { OverlayFile } from '../../vfs/graft.ts';
import { parseTaggedName, rankTag, type TagClient } from '../../vfs/tags/tags.ts';
import { lineRules } from './line-rules.ts';
import { trimmedLines } from './merge-lines.ts';
import { farmKeysPath, homeKeysPath } from './root-keys.ts';

/** `files` has the lines by the overlay's path, tag included. */
const readRecord = objectParser(() => ({ version: integerIn(1, 1), files: recordOf(anyList(anyText)) }), 'the record');

export type GivenLines = ReadonlyMap<string, readonly string[]>;

function recordPath(directory: string): string {
  return join(stateDirectory(directory), 'given-lines.json');
}

function parseRecord(path: string, text: string | undefined): Map<string, readonly string[]> {
  try {
    return text === undefined ? new Map() : new Map(Object.entries(readJson(text, readRecord).files));
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    const hint =
      'delete it, and get it back with: farm restore state/given-lines.json; ' +
      'without it, farm forgets which keys were revoked until now';
    throw new FarmError('private.given-lines', `${path} is damaged`, hint, error);
  }
}

/** Throws `private.given-lines` and system errors. */
export async function readGivenLines(directory: string): Promise<GivenLines> {
  const path = recordPath(directory);
  return parseRecord(path, await unlessMissing(readFile(path, 'utf8')));
}

/** Call before any node sees `overlay`. Returns a warning if the record cannot be kept. */
export function rememberGivenLines(directory: string, overlay: readonly OverlayFile[]): readonly string[] {
  const path = recordPath(directory);
  try {
    const files = parseRecord(
      path,
      unlessGone(() => readState(path)),
    );
    if (!addLines(files, overlay)) return [];
    makeOwnedDirectory(stateDirectory(directory), 0o700);
    replaceFile(path, `${JSON.stringify({ version: 1, files: Object.fromEntries(files) })}\n`, 0o600);
    chownToDirectoryOwner(path, stateDirectory(directory));
    return [];
  } catch (error) {
    if (!(error instanceof FarmError) && systemCode(error) === undefined) throw error;
    const hint = error instanceof FarmError ? error.hint : 'check the disk';
    return [`the keys, hosts and mounts that nodes get are not recorded: ${errorMessage(error)}; ${hint}`];
  }
}

/** Returns true if any line was new. */
function addLines(files: Map<string, readonly string[]>, overlay: readonly OverlayFile[]): boolean {
  let hasGrown = false;
  for (const { path: served, body } of overlay) {
    const tagAt = served.indexOf('$$');
    const plain = tagAt < 0 ? served : served.slice(0, tagAt);
    if (body.kind !== 'bytes' || !(lineRules.has(plain) || plain === farmKeysPath)) continue;
    // Both files have the same keys, so one list serves for them.
    const path = served.replace(farmKeysPath, homeKeysPath);
    const known = files.get(path) ?? [];
    const lines = new Set([...known, ...trimmedLines(body.bytes.toString('latin1'))]);
    hasGrown ||= lines.size > known.length;
    files.set(path, [...lines]);
  }
  return hasGrown;
}

/** Returns the overlay's names for the file at `path`, tags included. With a client, their tags fit that. */
export function givenNames(given: GivenLines, path: string, client?: TagClient): readonly string[] {
  return [...given.keys()].filter((stored) => {
    const tagged = stored.startsWith(`${path}$$`) ? parseTaggedName(basename(stored)) : undefined;
    return stored === path || (tagged && (client === undefined || rankTag(tagged.tag, client) !== undefined));
  });
}

/** Returns the lines of all versions that the overlays have had under these names. */
export function linesGivenAs(given: GivenLines, names: readonly string[]): ReadonlySet<string> {
  return new Set(names.flatMap((name) => given.get(name) ?? []));
}
