// Tests that mistakes in a feature's names, files and line in the list are refused.
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command } from 'commander';
import { expect, it, onTestFinished } from 'vitest';
import { checkFeatures } from '../../scripts/check-features.ts';
import { loadCommands } from '../../src/cli/commands.ts';
import { mergeDistinct } from '../../src/config/features.ts';
import * as featureList from '../../src/features/index.ts';
import { top } from './logged.ts';

const names = Object.keys(featureList);

it('a name that the core or another feature has is refused', () => {
  expect(mergeDistinct('key', { a: 1 }, [{ b: 2 }, undefined])).toEqual({ a: 1, b: 2 });
  expect(() => mergeDistinct('key', { a: 1 }, [{ a: 2 }])).toThrow('the key a, which exists already');
  expect(() => mergeDistinct('key', {}, [{ b: 1 }, { b: 2 }])).toThrow('the key b, which exists already');
});

it('an entry whose command has another name is refused', async () => {
  const entry = { group: 'OTHER', summary: '', load: async () => () => new Command('two') } as const;
  await expect(loadCommands([{ commands: { one: entry } }], ['one'])).rejects.toThrow('a command that is named two');
});

it("the build refuses a feature without its line, and a template that would replace the core's", async () => {
  await expect(checkFeatures(names.filter((name) => name !== 'swap'))).rejects.toThrow('does not export swap');
  const scratch = mkdtempSync(join(tmpdir(), 'farm-features-'));
  onTestFinished(() => rmSync(scratch, { recursive: true }));
  const templates = join(scratch, 'swap/templates');
  mkdirSync(join(templates, 'etc'), { recursive: true });
  writeFileSync(join(templates, 'etc/hosts'), '');
  await expect(checkFeatures(names, [join(top, 'templates/root'), templates])).rejects.toThrow('for /etc/hosts');
});

it('the list has every directory of src/features', () => {
  const entries = readdirSync(join(top, 'src/features'), { withFileTypes: true });
  expect(entries.flatMap((entry) => (entry.isDirectory() ? entry.name : [])).sort()).toEqual(names.toSorted());
});
