// Finds and deletes the lines about leavers in the notes of teachers' collections, which name pupils and their files.
import { constants, fstatSync, fsyncSync, ftruncateSync, openSync, readFileSync, writeFileSync } from 'node:fs';
import { unlessError } from '../../../base/errors.ts';
import type { Farm } from '../../../config/farm.ts';
import { closing, inSharedPath } from '../../../users/directory-fds.ts';
import { fdPath, withPathFd } from '../../../vfs/disk/descriptors.ts';
import { noteName } from '../handouts/collect.ts';
import { anyCollectedName } from '../handouts/folder-names.ts';
import { pathText } from '../handouts/report.ts';
import { below, maxDepth } from '../handouts/source-folder.ts';
import { findIn, sharedPaths } from './leaver-files.ts';
import type { Leaver } from './leavers.ts';

/** The largest note that is read. Any user can make a file of that name. farm writes none as large as this. */
const maxNoteBytes = 16 * 1024 * 1024;
const notes = ['-maxdepth', String(maxDepth), '-name', noteName, '-regex', `.+/${anyCollectedName}(/[^/]+){3}`];

/** Gets a handle of a note, and its text without the leavers' lines. */
type Visit = (handle: number, rest: string) => void;

/** Returns the paths, as on nodes, of the notes that name a leaver. Throws as `findFiles`. */
export function findMentions(farm: Farm, leavers: readonly Leaver[]): Promise<readonly string[]> {
  return visitMentions(farm, leavers);
}

/** Writes in place, so that a note keeps its owner and needs no free space. */
export async function deleteMentions(farm: Farm, leavers: readonly Leaver[]): Promise<void> {
  await visitMentions(farm, leavers, (handle, rest) => {
    const fd = openSync(fdPath(handle), constants.O_WRONLY); // waits for a lease, as nfsd holds them
    closing(fd, () => {
      writeFileSync(fd, rest, 'latin1');
      ftruncateSync(fd, rest.length);
      fsyncSync(fd);
    });
  });
}

async function visitMentions(farm: Farm, leavers: readonly Leaver[], visit?: Visit): Promise<readonly string[]> {
  const prefixes = new Set(leavers.map(({ name }) => `${name}:`));
  const found: string[] = [];
  for (const shared of sharedPaths(farm)) {
    const output = await findIn(farm, shared, [...notes, '-printf', '%P\\0']);
    for (const name of output.toString('latin1').split('\0').slice(0, -1)) {
      const path = name.split('/');
      const inFolder = (top: number) => below(top, path.slice(0, -1), (folder) => visitNote(folder, prefixes, visit));
      // The teacher may have deleted the collection meanwhile.
      if (unlessError(['ENOENT'], () => inSharedPath(farm.directory, shared, inFolder)))
        found.push(`${shared}/${pathText(path)}`);
    }
  }
  return found.sort();
}

/** Returns true if a line has one of the prefixes. A link to another user's file is no note. */
function visitNote(folder: number, prefixes: ReadonlySet<string>, visit?: Visit): boolean {
  return withPathFd(folder, noteName, (handle, stat) => {
    if (!stat.isFile() || stat.size > maxNoteBytes || Number(stat.uid) !== fstatSync(folder).uid) return false;
    const lines = readFileSync(fdPath(handle), 'latin1').split('\n');
    const rest = lines.filter((line) => !prefixes.has(line.slice(0, line.indexOf(':') + 1)));
    if (rest.length === lines.length) return false;
    visit?.(handle, rest.join('\n'));
    return true;
  });
}
