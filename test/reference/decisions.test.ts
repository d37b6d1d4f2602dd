// Checks the index and the form of the design pages.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { top } from './logged.ts';

const directory = join(top, 'docs/decisions');
const textOf = (name: string): string => readFileSync(join(directory, name), 'utf8');

it.each(readdirSync(directory).filter((name) => name !== 'README.md'))(
  '%s is listed under its title, and begins with a walk through one example',
  (name) => {
    const text = textOf(name);
    expect(textOf('README.md')).toContain(`[${/^# (.+)/.exec(text)?.[1]}](${name})`);
    expect(text.split(/^## /m)[1]).toMatch(/^One .*^1\. /ms);
  },
);
