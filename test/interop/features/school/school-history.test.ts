// Checks with real files whom class folders follow, what farm user erase deletes, and where a restore may put files.
import { spawnSync } from 'node:child_process';
import { appendFileSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { makeKey } from '../../../../src/config/edit/key-file.ts';
import { appendToLog } from '../../../../src/features/logs/files.ts';
import { doctor } from '../../../../src/features/school/doctor.ts';
import { SchoolFarm } from '../../../support/school-farm.ts';
import { useQuickRestic } from '../../support/quick-restic.ts';

const cohort = (id: number, family: string) => (className: string) =>
  ['Ada', 'Ben', 'Cleo'].map((name, seat) => `${id + seat},${name} ${family},${className}`);
const ash = cohort(10, 'Ash');
const elm = cohort(20, 'Elm');
const oak = cohort(30, 'Oak');
const newYear = ['--new-year', '--yes'] as const;
let school: SchoolFarm;
const readers = (...logins: readonly string[]): readonly string[] =>
  logins.map((login) => school.readable(login).join());

useQuickRestic();

beforeEach(async () => {
  school = await SchoolFarm.create();
  await school.import(['90,Tia Fir,7a,teacher', ...elm('7a'), ...oak('8a')]);
  school.as('aelm', 'echo elms >classes/class-7a/trip');
  school.as('aoak', 'echo oaks >classes/class-8a/trip');
});
afterEach(() => school.remove());

describe('a class folder', () => {
  it('follows a renamed class with its teacher, and an undo', async () => {
    expect((await school.import(elm('7 Blue'))).stderr).toContain('7 Blue gets the folder that its pupils had as 7a');
    expect(school.as('tfir', 'cat classes/class-7-blue/trip')).toBe('elms\n');
    await school.run('user', 'undo');
    expect(school.as('tfir', 'ls classes; cat classes/class-7a/trip')).toBe('class-7a\nclass-8a\nelms\n');
  });

  it.each([
    ['the youngest first', [ash('7a'), elm('8a'), oak('9a')]],
    ['the oldest first', [oak('9a'), elm('8a'), ash('7a')]],
    ['one new pupil at a time', [...ash('7a').map((row) => [row]), [...elm('8a'), ...oak('9a')]]],
    ['one pupil at a time', [...oak('9a'), ...elm('8a'), ...ash('7a')].map((row) => [row])],
  ])('ends up with its pupils if the lists bring %s', async (_, lists) => {
    for (const list of lists) await school.import(list);
    expect(readers('aash', 'belm', 'boak')).toEqual(['', 'elms', 'oaks']);
  });

  it.each([
    ['doubles', [...elm('7a'), ...ash('7a')], 'aash'],
    ['takes in another class', [...elm('7a'), ...oak('7a')], 'aoak'],
    ['loses one pupil and gains three', [...elm('7a').slice(0, 2), '22,Cleo Elm,7b', ...ash('7a')], 'aash'],
    ['grows under a new name', [...elm('7 Blue'), ...ash('7 Blue')], 'aash'],
  ])('stays with a class that %s, also at the next import', async (_, list, joiner) => {
    await school.import(list);
    await school.import(['40,Dan Yew,5a']);
    expect([readers('aelm', joiner, 'tfir'), doctor(school)]).toEqual([['elms', 'elms', 'elms'], []]);
  });

  it('stays when a list has only the parallel class that joins', async () => {
    await school.import(ash('7b'));
    await school.import(ash('7a'));
    expect(readers('aelm', 'aash')).toEqual(['elms', 'elms']);
  });

  it('stays with the rest of a class that shrinks and gets a new pupil', async () => {
    await school.import([...elm('7a'), ...ash('7a'), ...oak('8a')], ...newYear);
    await school.import([...ash('7b'), '22,Cleo Elm,7c', '40,Dan Yew,7a']);
    expect(readers('aelm', 'dyew', 'aash')).toEqual(['elms', 'elms', '']);
  });

  it('leaves with its pupils, though a list has had them beside their successors', async () => {
    await school.import([...elm('7a'), ...ash('7a')]);
    await school.import([...ash('7a'), ...elm('8a'), ...oak('9a')]);
    expect(readers('aash', 'aelm')).toEqual(['', 'elms']);
  });

  it('is closed to a new pupil who is listed with a class of leavers', async () => {
    await school.import(oak('8a'), ...newYear, '--force');
    for (const attempt of ['first', 'repeated']) {
      await school.import([...elm('8a'), '40,Dan Elm,8a']);
      expect(readers('delm'), attempt).toEqual(['']);
    }
  });

  it('is closed to the pupils whom an undo brings back after an older farm.yaml', async () => {
    await school.import(elm('7 Blue'));
    const older = readFileSync(school.path('farm.yaml'));
    await school.import(elm('7a'));
    await school.import([...elm('7 Blue'), ...oak('8a')], ...newYear);
    writeFileSync(school.path('farm.yaml'), older);
    await school.import(ash('7a'));
    school.as('aash', 'echo ashes >classes/class-7a/trip');
    expect((await school.run('user', 'undo-year')).status).toBe(0);
    expect(school.readable('aelm')).not.toContain('ashes');
  });

  it('does not pass from the pupils of an undone import to the next ones', async () => {
    await school.import(elm('7 Blue'));
    await school.import(ash('7a'));
    school.as('aash', 'echo ashes >classes/class-7a/trip');
    await school.run('user', 'undo');
    await school.import(['40,Dan Yew,7a']);
    expect(readers('dyew')).toEqual(['']);
  });

  it('does not open to a pupil whom the list has forgotten in the class above', async () => {
    await school.import([...elm('8a'), ...oak('9a').slice(0, 2)]);
    expect(readers('coak')).toEqual(['']);
    await school.import(oak('9a'));
    expect(readers('belm', 'coak')).toEqual(['elms', 'oaks']);
  });

  it('opens to a new pupil, but to a whole class only on request', async () => {
    await school.import(['40,Dan Yew,7a']);
    await school.import(ash('7a'), '--keep-folder', '7a');
    expect(readers('dyew', 'aash')).toEqual(['elms', 'elms']);
  });

  it('returns from the archive by the advice, which names no undo after a dry run', async () => {
    expect((await school.import(ash('7a'), '--dry-run')).stderr).toContain('pupils, import with --keep-folder');
    for (const attempt of ['first', 'repeated']) {
      expect((await school.import(ash('7a'))).stderr, attempt).toContain('undo, and import with --keep-folder');
      school.as('aash', 'echo ashes >classes/class-7a/trip');
      await school.run('user', 'undo');
    }
    await school.import(ash('7a'), '--keep-folder', '7a');
    expect(readers('aelm', 'aash')).toEqual(['elms', 'elms']);
  });

  it('does not pass on in a farm without a history whose pupils were all removed', async () => {
    await school.run('user', 'remove', 'aelm', 'belm', 'celm');
    rmSync(school.path('state/accounts'), { recursive: true });
    await school.import(ash('7a'));
    expect(readers('aash')).toEqual(['']);
  });

  it('is reported after an edit by hand has given it to others, and put right by the next import', async () => {
    const path = school.path('farm.yaml');
    const swapped = readFileSync(path, 'utf8').replace(/class: "([78])a",/g, (_, year) => `class: "${15 - year}a",`);
    writeFileSync(path, swapped);
    await school.settle();
    expect(doctor(school).map(({ check }) => check)).toEqual(['classes', 'classes']);
    await school.import(elm('8a'));
    expect([readers('belm', 'boak'), doctor(school)]).toEqual([['elms', 'oaks'], []]);
  });
});

describe('an older farm.yaml that is saved over an import', () => {
  it('is reported, and the advice gives a new pupil her files back', async () => {
    const older = readFileSync(school.path('farm.yaml'));
    const startYear = () => school.import(['40,Dan Yew,7a', ...elm('8a'), ...oak('9a')], ...newYear);
    await startYear();
    school.as('dyew', 'echo home >dyew/diary; echo yews >classes/class-7a/trip');
    writeFileSync(school.path('farm.yaml'), older);
    await school.settle();
    expect(doctor(school).map(({ message }) => message)).toEqual([expect.stringContaining('the import of list.csv')]);
    expect((await startYear()).stderr).toContain('farm user remove dyew2 and farm user add dyew --uid 1008');
    await school.run('user', 'remove', 'dyew2');
    await school.run('user', 'add', 'dyew', '--uid', '1008', '--full-name', 'Dan Yew', '--no-password');
    await startYear();
    expect([readers('dyew'), doctor(school)]).toEqual([['home,yews'], []]);
  });

  it('is not suspected when the only new pupil of a list was removed', async () => {
    await school.import(['40,Dan Yew,7a']);
    await school.run('user', 'remove', 'dyew');
    expect(doctor(school)).toEqual([]);
  });
});

describe('a leaver', () => {
  const leave = () => school.import([...elm('7a'), ...oak('8a').slice(0, 2)], ...newYear);
  const traces = (): string =>
    spawnSync('sh', ['-c', 'grep -rlE "coak|Cleo Oak" .; find . -name "*coak*"'], {
      cwd: school.directory,
      encoding: 'utf8',
    }).stdout;

  it("is erased after a preview, without a trace and without anybody else's files", async () => {
    school.as(
      'coak',
      'echo coak >coak/diary; ln -s ../aoak coak/link; d=classes/class-8a/ours; mkdir -m 777 $d; echo coak >$d/mine',
    );
    school.as('aoak', 'echo home >aoak/notes; echo part >classes/class-8a/ours/part');
    school.as('tfir', 'mkdir -p tfir/Collected/class-8a/sums/coak && echo coak >tfir/Collected/class-8a/sums/coak/a');
    expect((await school.run('user', 'erase', 'coak', '--yes')).stderr).toContain('coak has not left');
    await leave();
    const before = traces();
    expect((await school.run('user', 'erase', '--left-before', '2001-01-01', '--yes')).stdout).toContain('nobody');
    const preview = await school.run('user', 'erase', '--left-before', '2999-01-01');
    expect([preview.status, traces()]).toEqual([1, before]);
    expect(preview.stdout).toMatch(/homes\/coak\.1007\n.*class-8a\/ours\n.*sums\/coak\n/);
    expect((await school.run('user', 'erase', 'coak', '--yes')).stderr).toContain('/home/classes/class-8a/ours stays');
    await school.run('user', 'undo');
    expect([traces(), ...readers('aoak')]).toEqual(['', 'home,oaks,part']);
    expect((await school.import(['40,Dan Yew,8a'])).stdout).toContain('uid 1008');
  });

  it('is erased from the receipts of handouts and the notes of collections', async () => {
    await school.run('user', 'teach', 'tfir', '8a');
    school.as('tfir', 'mkdir tfir/Übung; echo sheet >tfir/Übung/a');
    await school.run('user', 'hand-out', 'tfir', '8a', 'Übung');
    for (const login of ['aoak', 'coak']) school.as(login, `ln -s a ${login}/Handouts/tfir/Übung/Lösung`);
    await school.run('user', 'collect', 'tfir', '8a', 'Übung');
    const folder = 'tfir/Collected/class-8a/Übung';
    school.as('tfir', `cp -r ${folder} ${folder}.incomplete`);
    await leave();
    const before = traces();
    expect((await school.run('user', 'erase', 'coak', '--dry-run')).stdout).toContain(`${folder}/INCOMPLETE.txt`);
    expect(traces()).toBe(before);
    await school.run('user', 'erase', 'coak', '--yes');
    expect(traces()).toBe('');
    expect(school.as('tfir', `tail -n +3 ${folder}/INCOMPLETE.txt`)).toBe('aoak: left out Lösung: a symbolic link\n');
    const [file] = readdirSync(school.path('state/handouts/1001'));
    const { pupils } = JSON.parse(readFileSync(school.path(`state/handouts/1001/${file}`), 'utf8'));
    expect(Object.keys(pupils)).toEqual(['1005', '1006']);
    await school.run('user', 'remove', 'tfir');
    await school.run('user', 'erase', 'tfir', '--yes');
    expect(readdirSync(school.path('state/handouts'))).toEqual([]);
  });

  it("stays in the nodes' logs, which are named, and in a file to which a note only links", async () => {
    await appendToLog(school.directory, 'n1', 'coak: wrong password\n', 1000);
    const log = school.path('state/node-logs/n1.log');
    school.as('tfir', `mkdir -p tfir/Collected/a/b; ln -s ${log} tfir/Collected/a/b/INCOMPLETE.txt`);
    await leave();
    expect((await school.run('user', 'erase', 'coak', '--yes')).stdout).toMatch(
      /node-logs may still name.*are erased/s,
    );
    expect(traces()).toBe('./state/node-logs/n1.log\n');
  });

  it('can be erased after farm user remove', async () => {
    await school.run('user', 'remove', 'coak');
    expect([(await school.run('user', 'erase', 'coak', '--yes')).status, traces()]).toEqual([0, '']);
  });

  it('stays in backups, whose files go back neither beside the archive nor to the next class', async () => {
    school.as('coak', 'echo coak >coak/diary');
    makeKey(school.directory);
    appendFileSync(school.path('farm.yaml'), `backup: { to: ${join(school.top, 'backups')} }\n`);
    writeFileSync(join(school.top, 'password'), 'secret');
    expect(await school.run('backup', '--password-file', join(school.top, 'password'))).toMatchObject({ status: 0 });
    await school.import([...ash('7a'), ...elm('8a')], ...newYear);
    expect((await school.run('restore', '/home/coak/diary')).stderr).toContain('.archive/homes/coak.1007/diary');
    expect((await school.run('restore', '/home/classes/class-7a/trip')).stderr).toContain('another user or group');
    expect((await school.run('user', 'erase', 'coak', '--dry-run')).stdout).toMatch(/backups \(1, from .* still hold/);
  }, 240_000);
});
