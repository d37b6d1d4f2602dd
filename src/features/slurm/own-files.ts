// Reads the administrator's files in batch/conf, within limits that their parser can bear.
import { join } from 'node:path';
import { withPlainLineEnds, withPlainSpacing } from '../../base/files/plain-spacing.ts';
import { beyondLimit, refuseLongLines } from '../../base/files/read-input.ts';
import { type Files, readFiles } from './sync-files.ts';

/** The most characters in all files, and in a line, which can list 1,000 nodes by name. */
const maxCharacters = { all: 1_000_000, line: 20_000 };

/** The most names that all ranges stand for: 500 lines about each of 2,000 nodes. */
const maxNames = 1_000_000;

/** Throws `file.too-large`. */
export function readOwnFiles(directory: string): Files {
  const files = new Map(
    readFiles(directory)
      .entries()
      .map(([name, text]) => [name, plainText(name, text)]),
  );
  const all = [...files.values()].join('\n');
  if (all.length > maxCharacters.all)
    throw beyondLimit(`the files in ${directory} have more than ${maxCharacters.all} characters`);
  for (const [name, text] of files)
    refuseLongLines(text.replace(/\\[ \t\r]*\n/g, ''), join(directory, name), maxCharacters.line);
  if (namesIn(all) > maxNames) throw beyondLimit(`the ranges in ${directory} stand for more than ${maxNames} names`);
  return files;
}

/** Takes out what other systems' editors leave. slurmd would exit on such a file, and Linux could not run such a script. */
function plainText(name: string, text: string): string {
  const unmarked = text.replace(/^\ufeff/, '');
  return name.endsWith('.conf') ? withPlainSpacing(unmarked) : withPlainLineEnds(unmarked);
}

/** Counts without expanding, and takes all that looks like `rack[1-2]n[01-04,9]` for a range. */
function namesIn(text: string): number {
  let names = 0;
  for (const [pattern] of text.matchAll(/(?:\[[\d,-]+\][\w.-]*)+/g))
    names += pattern.matchAll(/\[(.*?)\]/g).reduce((product, [, list = '']) => product * numbersIn(list), 1);
  return names;
}

function numbersIn(list: string): number {
  return list.split(',').reduce((sum, part) => {
    const [first = 0, last = first] = part.split('-').map(Number);
    return sum + Math.max(1, last - first + 1);
  }, 0);
}
