// Types the commands of hints into a shell, in a farm whose directory needs quotes.
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { directoryNote } from '../../../src/cli/directory-note.ts';
import { command } from '../../support/farm-under-test.ts';
import { makeImage } from '../../support/made-image.ts';

const parent = mkdtempSync(join(tmpdir(), 'farm-hints-'));
const directory = join(parent, "Ann's room");
const mac = '52:54:00:00:00:01';
afterAll(() => rmSync(parent, { recursive: true }));

/** Returns all that the command line prints. */
function type(line: string): string {
  const env = { ...process.env, PATH: `${dirname(command)}:${process.env['PATH']}`, FARM_DIR: directory };
  return spawnSync('sh', ['-c', `${line} 2>&1`], { cwd: parent, env, encoding: 'utf8' }).stdout;
}

function useImage(image: string): void {
  const path = join(directory, 'farm.yaml');
  writeFileSync(path, readFileSync(path, 'utf8').replace(/^( +image:) \S+/m, `$1 ${image}`));
}

beforeAll(() => {
  const init = /farm init .*/.exec(type('farm status'))?.[0];
  type(`${init} --name lab --interface eth1 --address 10.11.0.1/24`);
  expect(type(`farm add-node ${mac}`)).toContain('n1');
});

it("names the node's image, and not the default one", () => {
  useImage('classroom');
  expect(type(`farm dhcp why ${mac}`)).toContain('(farm image build classroom)');
  expect(type('farm image list')).toContain(': farm image build classroom\n');
});

it('advises an import for an image without a recipe, until it has one', async () => {
  useImage('rocky');
  await makeImage(join(directory, 'images'), { name: 'ubuntu-root', files: { 'etc/issue': 'imported\n' } });
  expect(type('farm image build ubuntu-root')).toContain('run: farm image import ubuntu-root SOURCE');
  const hint = type(`farm dhcp why ${mac}`);
  expect(hint).toContain('(farm image import rocky SOURCE');
  type(/farm image recipe \S+/.exec(hint)?.[0] ?? 'false');
  expect(type(`farm dhcp why ${mac}`)).toContain('(farm image build rocky)');
});

it("gives the command that removes a former node's files", () => {
  mkdirSync(join(directory, 'state/private/old'), { recursive: true });
  writeFileSync(join(directory, 'state/private/old/journal'), '');
  const wipe = /farm private wipe.*/.exec(type('farm node rename n1 old'))?.[0];
  type(`${wipe} --yes`);
  type('farm node rename n1 old');
  expect(type('farm node list --fold')).toBe('old\n');
});

it('tells a user at a terminal that commands need -C too', () => {
  const hint = 'run: farm image build classroom';
  expect(directoryNote(hint, '/srv/my farm', true)).toContain("farm -C '/srv/my farm'");
  expect(directoryNote(hint, '/srv/farm', false)).toBe('');
  expect(directoryNote(hint, undefined, true)).toBe('');
  expect(directoryNote('see: farm docs index', '/srv/farm', true)).toBe('');
});
