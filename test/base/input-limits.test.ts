// Tests that files beyond the limits of docs/reference/limits.md are refused, and that large ones within them are not.
import { execFileSync } from 'node:child_process';
import { appendFileSync, mkdirSync, truncateSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { Readable } from 'node:stream';
import { expect, it } from 'vitest';
import { replayUndamaged } from '../../src/base/journal/journal.ts';
import { readPlanText, withNewNames } from '../../src/config/floor-plan.ts';
import { readRollouts } from '../../src/features/rollout/store.ts';
import { readOwnFiles } from '../../src/features/slurm/own-files.ts';
import { readTar } from '../../src/image/formats/tar-reader.ts';
import { readReinstallProgram } from '../../src/server/node-files.ts';
import { refuseLargeTags } from '../../src/templating/work-limits.ts';
import { temporaryDirectory } from '../vfs/fixtures.ts';

/** Returns a directory with one file. A number stands for a line of that many megabytes of zeros. */
function withFile(name: string, content: string | number): string {
  const directory = temporaryDirectory();
  const path = join(directory, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, typeof content === 'string' ? content : '');
  if (typeof content === 'number') truncateSync(path, content * 2 ** 20);
  appendFileSync(path, '\n');
  return directory;
}

const ignore = (): void => {};
const readJournal = (directory: string): void => replayUndamaged(join(directory, 'journal'), ignore, ignore);

it.each<[string, string, (directory: string) => unknown, string | number]>([
  ['journal', 'more than 10000 damaged lines', readJournal, 'a line of a log\n'.repeat(20_000)],
  ['journal', 'a line of more than 64 MB', readJournal, 65],
  ['state/rollouts.json', 'larger than 128 MB', readRollouts, 129],
  ['overlays/reinstall', 'larger than 64 MB', readReinstallProgram, 65],
  ['room.txt', 'more than 10000 lines', readPlanText, '\n'.repeat(20_000)],
  ['room.txt', 'more than 100000 names', readPlanText, 'a '.repeat(200_000)],
  ['slurm.conf', 'more than 1000000 characters', readOwnFiles, 'A=1\n'.repeat(300_000)],
  ['slurm.conf', 'a line of more than 20000', readOwnFiles, 'A=1 \\\n'.repeat(10_000)],
  ['slurm.conf', 'more than 1000000 names', readOwnFiles, 'NodeName=r[1-200]n[1-300]\n'.repeat(20)],
])('%s is refused: %s', (name, message, read, content) => {
  expect(() => read(withFile(name, content))).toThrow(message);
});

it('a line about each of 2,000 nodes, and 100 about all of them, are within the limits of Slurm', () => {
  const text = `${'NodeName=n1 Weight=5\n'.repeat(2000)}${'PartitionName=p Nodes=n[1-2000]\n'.repeat(100)}`;
  expect(readOwnFiles(withFile('slurm.conf', text)).size).toBe(1);
});

it('a pipe is no program to reinstall with', () => {
  const directory = withFile('overlays/other', '');
  execFileSync('mkfifo', [join(directory, 'overlays/reinstall')]);
  expect(readReinstallProgram(directory)).toBeUndefined();
});

it('one long word does not widen all seats of a plan', () => {
  const text = `n1 ${'x'.repeat(100_000)} ${'a '.repeat(1000)}\n`;
  expect(withNewNames(text, new Map([['n1', 'm1']])).length).toBeLessThan(2 * text.length);
});

it('a template may have many blocks, but not within each other', () => {
  expect(() => refuseLargeTags('{{#if a}}{{else if b}}{{^}}{{/if}}'.repeat(1000))).not.toThrow();
  for (const tag of ['{{#each a}}', '{{else if a}}'])
    expect(() => refuseLargeTags(tag.repeat(501))).toThrow('nested more than 500 deep');
});

it('an archive is refused whose global records would be parsed again for each of many members', async () => {
  const directory = withFile('a', '');
  const args = ['-c', '--format=pax', `--pax-option=comment=${'x'.repeat(100_000)}`, '-C', directory];
  const archive = execFileSync('tar', [...args, ...Array<string>(200).fill('a')]);
  await expect(Array.fromAsync(readTar(Readable.from([archive])))).rejects.toThrow('far more names and attributes');
});
