// Imports lists with the slips that people make: farm asks or stops, shows the rights that it gives, and can go back.
import { beforeEach, expect, it } from 'vitest';
import { account, config, configure, file, useFarm, user } from '../../cli/users/user-farm.ts';

useFarm();

const importText = (text: string, ...options: readonly string[]) =>
  user('import', file('list.csv', text), '--no-password', ...options);
const importRows = (rows: readonly string[], ...options: readonly string[]) =>
  importText(['id,name,class,role,status', ...rows].join('\n'), ...options);
const pupils = ['71,Ada Finch,5c', '72,Bo Reed,5c', '73,Cy Ash,5c', '81,Di Elm,6c', '82,Ed Oak,6c'];
const nextYear = ['71,Ada Finch,6c', '72,Bo Reed,6c', '73,Cy Ash,6c', '61,Flo Yew,5c'];
const newYear = ['--new-year', '--yes'];

// The first call loads the command.
beforeEach(() => importRows(pupils), 60_000);

it.each([
  ["a new pupil with a leaver's id", [...nextYear.slice(1), '71,Ada Stone,5c'], newYear, ':5: is Ada Stone'],
  ["an id of last year's class among its successors", ['71,Ada Stone,5c', '61,Flo Yew,5c'], [], ':2: is Ada Stone'],
  ["a brother's id", ['71,Tom Finch,6c'], [], ':2: is Tom Finch'],
  ["a newcomer with his twin's id", ['71,Tom Finch,5c'], [], ':2: is Tom Finch'],
  ["a newcomer with a classmate's id", ['71,Ada Stone,5c'], [], ':2: is Ada Stone'],
  ["a classmate's id in a small part of the class", ['71,Ada Stone,5c', '72,Bo Reed,5c'], [], ':2: is Ada Stone'],
  ['a new name beside the old one', [...pupils.with(0, '71,Ada Stone,5c'), '99,Ada Finch,5c'], [], ':2: is Ada Stone'],
  ['an id whose pupil has another line', ['71,Ada Finck,5c', ',Ada Finch,9c'], [], ':2: is Ada Finck'],
  ['a mistyped id in a new year', nextYear.with(0, '17,Ada Finch,6c'), newYear, ':2: is Ada Finch'],
  ['a doubtful role', ['74,Gus Fir,5c,Student Teacher'], [], '--role 2=pupil or --role 2=teacher'],
  ['a pupil who is listed as a teacher', ['71,Ada Finch,5c,Teacher'], [], 'in class 5c so far'],
  ['lines of both roles', ['74,Gus Fir,5c,Teacher', '74,Gus Fir,5c'], [], 'lines of both kinds'],
  ['a new year of one class', pupils.slice(3), newYear, '3 of 5 pupils'],
  ['a new year of the new class alone', ['61,Flo Yew,5c', '62,Gus Fir,5c', '63,Hal Box,5c'], newYear, '5 of 5 pupils'],
  ['a pupil without a class', nextYear.with(0, '71,Ada Finch,'), newYear, ':2: afinch has no class'],
])('a script stops at %s', async (_, rows, options, message) => {
  const before = config();
  expect(await importRows(rows, ...options)).toMatchObject({ status: 2, stderr: expect.stringContaining(message) });
  expect(config()).toBe(before);
});

it('the plan shows the rights that answers and lists give', async () => {
  const rows = ['74,Gus Fir,5c,Student Aide', '90,Hal Box,5c;6c,Library aide', '71,Ada Finch,5c+Choir'];
  const { stderr } = await importRows(rows, '--role', '2=pupil', '--role', '3=teacher', '--groups', 'staff');
  expect(stderr).toMatch(/groups +gfir .* staff\nteaches +hbox .* 5c, 6c\n.*\nalso in +afinch .* Choir\n/);
  expect([account('gfir')?.school?.teaches, account('afinch')?.groups]).toEqual([
    undefined,
    ['class-5c', 'class-choir'],
  ]);
});

it.each([
  ['name,grade,class\nGus Fir,7,1', { className: '7-1' }],
  ['name,grade,class\nGus Fir,7,Blue', { className: '7 Blue' }],
  ['name,year,reg\nGus Fir,Year 7,7B', { className: '7B' }],
  ['name,class\nGus Fir,1+2', { className: '1+2' }],
  ['person_id,name\nA-1,Gus Fir', { schoolId: 'A-1' }],
  ['SchuelerNachname;SchuelerRufname;GruppeBezeichnung\nFir;Gus;7a', { className: '7a' }],
  ['user_id,name\ns5,Gus Fir', { schoolId: 's5' }],
  ['Fremdschlüssel,name\nX8,Gus Fir', { schoolId: 'X8' }],
  ['id,name,class,status\n74,Gus Fir,5c,inactive\n74,Gus Fir,6c,', { className: '6c' }],
])('the list %j is understood', async (text, record) => {
  await importText(text);
  expect(account('gfir')?.school).toMatchObject(record);
});

it('whoever teaches does not leave, and a pupil who left by a closed line returns unlocked', async () => {
  await user('teach', 'eoak', '5c');
  await importRows(pupils.slice(0, 4).with(0, '71,Ada Finch,5c,,inactive'), ...newYear);
  expect([account('afinch')?.locked, account('eoak')?.locked]).toEqual([true, undefined]);
  await importRows(pupils, ...newYear);
  expect(account('afinch')?.locked).toBeUndefined();
});

it('undo-year takes later lists of pupils along, but neither a list of staff nor an edit by hand', async () => {
  await importRows(nextYear.with(0, '71,Ada Stone,6c'), ...newYear, '--match', '2=afinch');
  await importRows(['62,Gus Fir,5c']);
  await importRows(['90,Hal Box']);
  configure(config().replace('Ada Stone', 'Ada Rock'));
  expect((await user('undo-year')).stderr).toContain('`full_name` of afinch was changed after the import');
  expect(['afinch', 'gfir', 'hbox'].map((login) => account(login)?.locked)).toEqual([undefined, true, undefined]);
  expect(JSON.parse((await user('imports', '--json')).stdout)).toMatchObject([
    { added: 1, undone: false },
    { added: 1, undone: true },
    { newYear: true, changed: 3, left: 2, undone: true },
    { source: 'list.csv', added: 5, undone: false },
  ]);
});

it('a corrected list opens the accounts of an undone import, without the rights of the wrong list', async () => {
  await importRows([',Gus Fir,5c,teacher'], '--groups', 'staff');
  await user('undo');
  await importRows([',Gus Fir,6c'], '--match', '2=gfir');
  expect([account('gfir')?.locked, account('gfir')?.groups]).toEqual([undefined, ['class-6c']]);
});
