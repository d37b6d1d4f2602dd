// In format 3, all imports of users are in state/accounts/imports. 0.3.0 kept only its last new year, in
// state/year-undo.json, which becomes import number 0. That has all of the old record, and no other copy may stay,
// because `farm user erase` must reach the pupils' data.
import { existsSync, readFileSync, rmSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { chownToDirectoryOwner, makeOwnedDirectory } from '../base/files/owner.ts';
import { replaceFile } from '../base/files/replace-file.ts';
import { syncDirectory } from '../base/journal/journal.ts';
import { stateDirectory } from '../config/directory.ts';
import { historyPath } from '../config/edit/history/records.ts';

/** This is safe beside an older server, since only commands use the record. */
export function moveYearRecord(farm: string): void {
  const from = join(stateDirectory(farm), 'year-undo.json');
  if (!existsSync(from)) return;
  const to = historyPath(farm, 'imports', '0.done.json');
  makeOwnedDirectory(dirname(to), 0o700);
  for (const parent of [stateDirectory(farm), historyPath(farm)]) syncDirectory(parent);
  replaceFile(to, completed(readFileSync(from, 'utf8'), statSync(from).mtime), 0o600);
  chownToDirectoryOwner(to, dirname(to));
  rmSync(from, { force: true });
  syncDirectory(dirname(from));
}

/** A damaged record moves as it is, and its readers report it. */
function completed(text: string, written: Date): string {
  const lacking = { time: written.toISOString(), source: 'a list', isNewYear: true, concernsPupils: true, rosters: [] };
  try {
    // biome-ignore lint/plugin/jsonParse: the readers of the history validate it
    return `${JSON.stringify({ ...lacking, ...JSON.parse(text) })}\n`;
  } catch (error) {
    if (error instanceof SyntaxError) return text;
    throw error;
  }
}
