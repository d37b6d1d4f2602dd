// Imports one class list after another: who is recognized, who is asked about, and what a new year and its undo change.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { applyPatch } from 'diff';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { loadFarm } from '../../../src/config/config.ts';
import { templateValues } from '../../../src/overlays/values.ts';
import { commandNamed } from '../../support/commands.ts';
import { type CommandResult, runCommand } from '../../support/run-command.ts';

let directory = '';
const config = (): string => readFileSync(join(directory, 'farm.yaml'), 'utf8');
const configure = (text: string): void => writeFileSync(join(directory, 'farm.yaml'), text);
const user = async (...words: readonly string[]): Promise<CommandResult> =>
  runCommand(await commandNamed('user'), directory, ['user', ...words]);
const newYear = ['--new-year', '--yes'] as const;

function importList(list: string, ...options: readonly string[]): Promise<CommandResult> {
  writeFileSync(join(directory, 'list.csv'), list);
  return user('import', join(directory, 'list.csv'), '--no-password', ...options);
}

/** Returns each login with its groups, or `locked`. */
const accounts = (): string =>
  loadFarm(directory)
    .users.map(({ name, locked, groups }) => [name, ...(locked ? ['locked'] : []), ...groups].join(' '))
    .join(', ')
    .replaceAll('class-', '');
const gids = (): readonly number[] => loadFarm(directory).classes.map(({ gid }) => gid);

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'farm-school-'));
  configure(`name: lab
sealed: false
networks: { main: { interface: eth1, address: 10.11.0.1/24 } }
profiles: { default: { shared: [/home] } }
`);
});
afterEach(() => rmSync(directory, { recursive: true }));

describe('a second list', () => {
  it.each([
    ['id, after a change of name', 'id,name,class\n71,Ada Finch,5c', 'id,name,class\n071,Ada Stone,6c'],
    ['mail address', 'email,name,class\na@s.example,Ada Finch,5c', 'email,name,class\nA@s.example,Ada Stone,6c'],
    ['login', 'login,name,class\nafinch,Ada Finch,5c', 'login,class\nafinch,6c'],
    ['name and birthday', 'name,dob,class\nAda Finch,9.5.2021,5c', 'name,dob,class\nADA FINCH,2021-05-09,6c'],
    ['birthday, under another login', 'name,dob\nAda Finch,9.5.2021', 'login,name,dob,class\nada,Ada Finch,9.5.21,6c'],
    ['name and class', 'name,class\nAda Finch,6c', 'name,class\nAda Finch,06 C'],
    ['name, from before classes were kept', 'Ada Finch', 'id,name,class\n71,Ada Finch,6c'],
  ])('finds a pupil by %s', async (_, first, second) => {
    await importList(first);
    expect((await importList(second)).status).toBe(0);
    expect(accounts()).toBe('afinch 6c');
  });

  it.each([
    ['id', 'id,name,class\n71,Ada Finch,5c', 'id,name,class\n72,Ada Finch,9a'],
    ['birthday', 'name,dob,class\nAda Finch,9.5.2021,5c', 'name,dob,class\nAda Finch,1.2.2017,9a'],
    [
      'birthday, and the same id',
      'id,name,dob,class\n7,Ada Finch,9.5.21,5c',
      'id,name,dob,class\n7,Al Fin-Ch,1.2.17,9a',
    ],
  ])('adds a person with another %s', async (_, first, second) => {
    await importList(first);
    await importList(second);
    expect(accounts()).toBe('afinch 5c, afinch2 9a');
  });

  it.each([
    ['a namesake in another class', 'name,class\nAda Finch,9a'],
    ['another id in the same class', 'id,name,class\n99,Ada Finch,5c'],
    ['another login in the same class', 'login,name,class\nada,Ada Finch,5c'],
    ['another family name with the same birthday', 'name,dob\nAda Stone,9.5.2021'],
    ['another name with the same id', 'id,name\n71,Bo Reed'],
    ['day and month in the other order', 'name,dob\nAda Finch,5.9.2021'],
  ])('asks about %s, and changes nothing', async (_, list) => {
    await importList('id,name,class,dob\n71,Ada Finch,5c,9.5.2021');
    const before = config();
    const { status, stderr } = await importList(list);
    expect([status, config()]).toEqual([2, before]);
    expect(stderr).toMatch(/list.csv:2: is .* the user afinch \(Ada Finch, class 5c, .*--match 2=afinch/s);
  });

  it.each([
    ['2=afinch', 'afinch 9a'],
    ['2=new', 'afinch 5c, afinch2 9a'],
    ['2=nobody', 'afinch 5c'],
  ])('follows the answer %s', async (answer, expected) => {
    await importList('name,class\nAda Finch,5c');
    await importList('name,class\nAda Finch,9a', '--match', answer);
    expect(accounts()).toBe(expected);
  });

  it('tells namesakes apart by the classes that move together, also where classes count down', async () => {
    const pupils = ['Ada Finch', 'Bo Reed', 'Cy Ash', 'Di Elm', 'Ed Oak'];
    const list = (first: string, second: string): string =>
      ['name,class', `Ada Finch,${second}`, ...pupils.map((name) => `${name},${first}`)].join('\n');
    await importList(list('5e', '3e'));
    await importList(list('4e', '6e'), ...newYear, '--match', '2=new');
    expect(accounts()).toBe('afinch locked, afinch2 4e, breed 4e, cash 4e, delm 4e, eoak 4e, afinch3 6e');
  });

  it('names the missing pupils, and closes nobody', async () => {
    await importList('id,name,class\n71,Ada Finch,5c\n72,Bo Reed,5c');
    expect((await importList('id,name,class\n71,Ada Finch,5c')).stderr).toContain('not in this list: breed;');
    expect(accounts()).toBe('afinch 5c, breed 5c');
  });
});

describe('a new year', () => {
  const first = 'id,name,class,role\n71,Ada Finch,5c,\n72,Bo Reed,6c,\n73,Di Elm,Choir,\n90,Cy Ash,5c,teacher';
  const second = 'id,name,class\n71,Ada Stone,6c\n73,Di Elm,Choir\n74,Bo Reed,5c';
  beforeEach(() => importList(first));

  it('is shown, and changes nothing until it is confirmed', async () => {
    const before = config();
    const { status, stdout } = await importList(second, '--new-year', '--json');
    expect(JSON.parse(stdout)).toMatchObject({
      added: [{ name: 'breed2', class: '5c' }],
      moved: [{ name: 'afinch', from: '5c', to: '6c' }],
      renamed: [{ name: 'afinch', from: 'Ada Finch', to: 'Ada Stone' }],
      left: ['breed'],
      renewed: ['5c', '6c'],
      applied: false,
    });
    expect([status, config()]).toEqual([1, before]);
    expect((await user('undo-year')).stderr).toContain('there is no new year to undo');
  });

  it('closes leavers but no teacher, and renews only the classes that change their pupils', async () => {
    await importList(second, ...newYear);
    expect(accounts()).toBe('afinch 6c, breed locked, delm choir, cash 5c, breed2 5c');
    expect(gids()).toEqual([70_003, 70_004, 70_002]);
  });

  it('keeps the folders when its list is corrected, and takes a leaver back', async () => {
    await importList(second, ...newYear);
    await importList(`${second}\n72,Bo Reed,6c`, ...newYear);
    expect(accounts()).toBe('afinch 6c, breed 6c, delm choir, cash 5c, breed2 5c');
    expect(gids()).toEqual([70_003, 70_004, 70_002]);
  });

  it("never gives a leaver's account to a namesake without asking", async () => {
    await importList('id,name,class\n71,Ada Finch,6c', ...newYear);
    expect((await importList('name,class\nBo Reed,6c')).stderr).toMatch(/is Bo Reed, class 6c the user breed .*left/);
  });

  it('is undone once, keeping later edits and the new accounts', async () => {
    const before = config();
    await importList(second, ...newYear);
    configure(`${config()}# later\n`);
    expect((await user('undo-year')).status).toBe(0);
    expect(config().replace(/^ +breed2: .* left: .*\n/m, '')).toBe(`${before}# later\n`);
    expect((await user('undo-year')).status).toBe(2);
    await importList(second, ...newYear);
    expect(accounts()).toBe('afinch 6c, breed locked, delm choir, cash 5c, breed2 5c');
  });

  it('changes a user who is written on several lines, keeping comments', async () => {
    configure(config().replace(/afinch: .*/, 'afinch:\n    uid: 1001 # twin\n    class: 5c\n    school_id: 71'));
    await importList(second, ...newYear);
    expect(config()).toContain('afinch:\n    uid: 1001 # twin\n    class: 6c\n');
  });

  it('needs a list with classes', async () => {
    expect((await importList('Ada Finch', ...newYear)).stderr).toContain('has no classes');
  });
});

it('a teacher gets only classes that exist', async () => {
  await importList('name,class\nAda Finch,5c\nCy Ash,');
  expect((await user('teach', 'cash', '9z')).stderr).toContain('there is no class 9z');
  await user('teach', 'cash', '5C');
  expect(JSON.parse((await user('classes', '--json')).stdout)).toMatchObject([
    { name: '5c', pupils: ['afinch'], teachers: ['cash'], folder: '/home/classes/class-5c' },
  ]);
  await user('teach', 'cash');
  expect(accounts()).toBe('afinch 5c, cash');
});

it('templates for nodes get neither ids nor birthdays', async () => {
  await importList('id,name,class,dob\nX71X,Ada Finch,5c,9.5.2021');
  const values = JSON.stringify(templateValues(loadFarm(directory), Buffer.alloc(32), ''));
  expect(values).toContain('{"user":"afinch","group":"class-5c"}');
  expect(values).not.toMatch(/X71X|2021-05-09/);
});

it('a dry run of a long list prints a patch that gives the real result', async () => {
  const list = ['login', ...Array.from({ length: 2100 }, (_, index) => `p${index}`)].join('\n');
  const patched = applyPatch(config(), (await importList(list, '--dry-run')).stdout);
  await importList(list);
  expect(patched).toBe(config());
});
