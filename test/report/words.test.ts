// Keeps src/report/words.list in step with the messages that a report quotes.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { isTechnicalWord } from '../../src/report/text-filter.ts';
import { top } from '../reference/logged.ts';
import { userTexts } from '../support/user-texts.ts';

/** The files with doctor's checks, the problems of `farm status`, and the reasons of boot events. */
const quotedFiles =
  /^src\/(doctor\/(?!files\/|explain-|imported-image\/)|nodes\/machines\/|overlays\/managed\/|config\/(warnings|edit\/history\/heirs|disks\/replaced\/replacement-text)|roots\/(limit-obstacles|shared-place)|server\/obstacles\/|features\/sealed\/(admission|tunnel-service)|protocols\/(dhcp|tftp)\/)/;

/** Here single words are quoted too: the values of `reason` and `cause`. */
const filesWithCodes = /^src\/(protocols\/dhcp\/exchange|nodes\/machines\/stuck\/problems)\.ts/;

function isQuoted(path: string): boolean {
  if (!path.endsWith('.ts') || /^src\/(cli|web)\//.test(path)) return false;
  return quotedFiles.test(path) || readFileSync(join(top, path), 'utf8').includes("/finding.ts';");
}

function unlistedWords(text: string): readonly string[] {
  const words = text.toLowerCase().match(/[a-z0-9]+/g) ?? [];
  const isListed = (word: string, index: number): boolean =>
    [word, `${words[index - 1]} ${word}`, `${word} ${words[index + 1]}`].some(isTechnicalWord);
  return words.filter((word, index) => /^[a-z]{2,}$/.test(word) && !isListed(word, index));
}

it('a report keeps the words of these messages; add a missing one to words.list, in a pair if it is a name too', () => {
  const messages = userTexts(isQuoted).filter(({ place, text }) => text.includes(' ') || filesWithCodes.test(place));
  expect(messages.length).toBeGreaterThan(500);
  expect(messages.flatMap(({ place, text }) => unlistedWords(text).map((word) => `${word} (${place})`))).toEqual([]);
});

it('a new word in a message is found', () => {
  expect(unlistedWords('the node will not boot, says the xylophone')).toEqual(['xylophone']);
});
