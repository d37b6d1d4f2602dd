// Collects the words that free text may have in `farm report`. The build saves them as dist/cli/report-words.json.
//
// They are those of src/report/words.list, and those of farm's messages, except for the names in src/report/names.list.
// A message that no report quotes may have a person as an example. So of those, the parts about people are left out,
// and so is each word with an initial capital.
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { userTexts } from './user-texts.ts';

const top = join(import.meta.dirname, '..');

/** The files with doctor's checks, the problems of `farm status`, and the reasons of boot events. */
const quotedFiles =
  /^src\/(doctor\/(?!files\/|explain-|imported-image\/)|conflicts\/(findings|summary)|nodes\/machines\/|overlays\/managed\/|config\/(warnings|edit\/history\/reuses|disks\/replaced\/replacement-text)|roots\/(limit-obstacles|shared-place)|server\/obstacles\/|features\/sealed\/(admission|tunnel-service)|protocols\/(dhcp|tftp)\/)/;

/** The files whose single words are quoted too: the values of `reason` and `cause`. */
const filesWithCodes = /^src\/(protocols\/dhcp\/exchange|nodes\/machines\/stuck\/problems)\.ts/;

/** The parts whose texts are about people, or parse their lists. */
const aboutPeople = /^src\/(cli\/users|config\/users|features\/school|nodes\/import|report|users|web)\/|\/browser\//;

function farmMessages(): readonly string[] {
  const quoted = new Set(globSync('src/**/*.ts', { cwd: top }).filter(isQuoted));
  return userTexts((path) => quoted.has(path) || (path.endsWith('.ts') && !aboutPeople.test(path)))
    .filter(({ place, text }) => text.includes(' ') || filesWithCodes.test(place))
    .map(({ place, text }) =>
      quoted.has(place.replace(/:\d+$/, '')) ? text : text.replace(/\p{L}*\p{Lu}\p{Ll}\p{L}*/gu, ' '),
    );
}

function isQuoted(path: string): boolean {
  if (/^src\/(cli|web)\//.test(path)) return false;
  return quotedFiles.test(path) || readFileSync(join(top, path), 'utf8').includes("/finding.ts';");
}

/** Returns lowercase words and pairs of words, sorted. */
export function reportWords(messages: readonly string[] = farmMessages()): readonly string[] {
  const own = new Set(
    messages.flatMap((text) => text.toLowerCase().match(/(?<![\p{L}\d])[a-z]{2,}(?![\p{L}\d])/gu) ?? []),
  );
  return [...own.difference(readList('names.list')).union(readList('words.list'))].sort();
}

function readList(name: string): ReadonlySet<string> {
  return new Set(readFileSync(join(top, 'src/report', name), 'utf8').match(/^[a-z].*/gm));
}
