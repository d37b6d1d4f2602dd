// Checks what messages, help texts, templates and recipes tell users to read or type.
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { citedText, pageNames } from '../../src/cli/help/manual.ts';
import { userTexts } from '../support/user-texts.ts';
import { top } from './logged.ts';

const texts = userTexts();

const matches = (pattern: RegExp): readonly { place: string; match: string }[] =>
  texts.flatMap(({ place, text }) => [...text.matchAll(pattern)].map(([match]) => ({ place, match })));

describe('citations of the manual', () => {
  it('name no file, whose place depends on the installation, but the command farm docs', () => {
    expect(matches(/(?<![\w/])docs\/[\w-]\S*|\S*\w\.md\b/g)).toEqual([]);
  });

  it('lead to a page by its full name, and to its section', () => {
    const directory = join(top, 'docs');
    const names = pageNames(directory);
    const citations = matches(/(?<=\bfarm docs )[a-z][\w/.#-]*\w/g);
    expect(citations.length).toBeGreaterThan(30);
    expect(citations.filter(({ match }) => !names.includes(match.replace(/#.*/, '')))).toEqual([]);
    for (const { place, match } of citations) expect(() => citedText(directory, match), place).not.toThrow();
  });
});
