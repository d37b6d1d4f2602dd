// The text output of farm user hand-out, collect and handouts.

import { printable } from '../../../base/printable.ts';
import { table } from '../../../cli/text.ts';
import { printNotice } from '../../../cli/users/user-output.ts';
import { differentHint, outcomeOf, problemsOf } from '../handouts/outcome.ts';
import type { Handouts, Preview, Report } from '../page/schemas.ts';

export function printReport(report: Report): void {
  const { folder, pupils } = report;
  const { isComplete, summary } = outcomeOf(report);
  const rows = pupils
    .filter(({ failed }) => failed === undefined)
    .map(({ login, copied, kept }) => [login, kept === 0 ? `${copied} copied` : `${copied} copied, ${kept} kept`]);
  process.stdout.write(table(rows));
  console.log(printable(`${summary}: ${folder}`));
  printFileNotes(report);
  for (const pupil of pupils) for (const problem of problemsOf(pupil)) printNotice(`${pupil.login}: ${problem}`);
  if (pupils.some(({ different }) => different !== undefined)) printNotice(differentHint);
  if (pupils.length === 0) printNotice('the class has no pupils; farm user classes lists the classes');
  if (isComplete && pupils.every(({ copied, kept, empty }) => copied + kept === 0 && !empty))
    printNotice('the folder has no files, so the pupils got an empty folder');
}

export function printPreview(preview: Preview): void {
  const { folder, files, fileCount } = preview;
  for (const { path } of files) console.log(printable(path));
  if (fileCount > files.length) console.log(`and ${fileCount - files.length} more`);
  console.log(printable(`${fileCount} ${fileCount === 1 ? 'file' : 'files'} would go to ${folder}`));
  printFileNotes(preview);
}

export function printHandouts({ handedOut, moreHandedOut }: Handouts): void {
  if (handedOut.length === 0) {
    printNotice('nothing has been handed out to this class yet; farm user hand-out does that');
    return;
  }
  const rows = [
    ['FOLDER', 'PUPILS', 'HANDED OUT'],
    ...handedOut.map(({ name, pupils, at }) => [printable(name), String(pupils), new Date(at).toDateString()]),
  ];
  // Names may contain spaces, so scripts rely on the number being last.
  process.stdout.write(table(process.stdout.isTTY ? rows : rows.map((row) => row.slice(0, 2))));
  for (const { name, incomplete } of handedOut)
    if (incomplete > 0) printNotice(`${name} is incomplete for ${incomplete} of these pupils; hand it out again`);
  if (moreHandedOut) printNotice('the pupils have more folders than these; farm user collect takes any of them');
}

export function printFolders({ folders, moreFolders }: Handouts): void {
  for (const folder of folders) console.log(printable(folder));
  if (moreFolders) printNotice('there may be more folders; add a word, or give the whole path');
  else if (folders.length === 0) printNotice("no folder in the teacher's home matches");
}

function printFileNotes({ leftOut, hidden = [], ownerOnly = [] }: Report | Preview): void {
  for (const text of leftOut) printNotice(`left out ${text}`);
  if (ownerOnly.length > 0)
    printNotice(`the handout includes files that only the teacher could read: ${ownerOnly.join(', ')}`);
  if (hidden.length > 0) printNotice(`left out hidden and backup files (--hidden includes them): ${hidden.join(', ')}`);
}
