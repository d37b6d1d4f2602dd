// Tests parsing, editing and saving room.txt, and the placement of unlisted machines.
import { execSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import type { FollowedFarm } from '../../src/overlays/live.ts';
import { assignPlaces, neighbour, placesAfterDrop } from '../../src/web/browser/layout.ts';
import { readPlan, withPlaces } from '../../src/web/plan.ts';
import { PlanFile } from '../../src/web/plan-file.ts';

const roomOf = (name: string) => ({ n: 'default', a: 'art', b: 'bio' })[/^([nab])\d+$/.exec(name)?.[1] ?? ''];
const at = (column: number, row: number) => ({ column, row });
const places = (all: Record<string, ReturnType<typeof at>>) => new Map(Object.entries(all));

test('a line is a row, a dot is an empty cell, and comments are skipped', () => {
  expect(readPlan('# window\nn1 . n2 # door\n\n\tn3', roomOf)).toEqual({
    places: places({ n1: at(0, 0), n2: at(2, 0), n3: at(0, 2) }),
    strayPlaces: new Map(),
    troubles: [],
  });
});

test.each([
  ['n1\n#\nn2 n1', 'room.txt line 3: n1 appears more than once'],
  ['n1 pc7 pc8\nn2', 'room.txt line 1: pc7 is not a node of this farm (and 1 more)'],
  [`n1 n2${' .'.repeat(200)} n3`, 'room.txt line 1: n3 is beyond 200 columns or 2000 rows'],
])('an invalid name affects only its own cell (%#)', (text, says) => {
  const plan = readPlan(text, roomOf);
  expect([[...plan.places.keys()], plan.troubles[0]?.says]).toEqual([['n1', 'n2'], says]);
});

test('an edit keeps comments and unknown names, and rejects an occupied cell', () => {
  expect(withPlaces('# window\nn1 old n2 # door\n', places({ n1: at(1, 2) }), roomOf)).toBe(
    '# window\n.    old  n2   # door\n.\n.    n1\n',
  );
  expect(() => withPlaces('n1 n2', places({ n1: at(1, 0) }), roomOf)).toThrow('n2 is already at that place');
  expect(() => withPlaces('n1 old', places({ n1: at(1, 0) }), roomOf)).toThrow('old is already at that place');
});

test('each room has its section, and one without a section keeps its seats of the common plan', () => {
  const text = 'n1 . a1 a2\n. . . a3\n[bio] # upstairs\n. b1 typo\nn2\n';
  const { places: found, strayPlaces } = readPlan(text, roomOf);
  expect(found).toEqual(places({ n1: at(0, 0), a1: at(0, 0), a2: at(1, 0), a3: at(1, 1), b1: at(1, 0) }));
  expect([...strayPlaces]).toEqual([['typo', { ...at(2, 0), room: 'bio' }]]);
  expect(withPlaces(text, places({ n1: at(2, 0), b2: at(0, 1) }), roomOf)).toBe(
    '.   .   n1\n[bio] # upstairs\n.     b1    typo\nb2\n[art]\na1  a2\n.   a3\n',
  );
});

test('after any series of drags, the file matches the positions shown in the web UI', async () => {
  const names = ['n1', 'n2', 'n3', 'n4', 'n5'];
  const drags = fc.array(fc.tuple(fc.constantFrom(...names), fc.nat(4), fc.nat(4)), { minLength: 1 });
  const check = fc.property(drags, (all) => {
    let text = '';
    for (const [name, column, row] of all) {
      const own = readPlan(text, roomOf).places;
      const shown = assignPlaces(names, own, 3);
      const changes = placesAfterDrop(name, at(column, row), shown, own);
      text = withPlaces(text, changes, roomOf);
      expect(readPlan(text, roomOf)).toEqual({
        places: new Map([...shown, ...changes, [name, at(column, row)]]),
        strayPlaces: new Map(),
        troubles: [],
      });
    }
  });
  await fc.assert(check, { seed: 25 });
});

test('unplaced machines appear below the plan, and arrow keys skip gaps', () => {
  const all = assignPlaces(['n1', 'n2', 'n3', 'n4', 'n5'], places({ n1: at(0, 0), n2: at(3, 0) }), 2);
  expect([all.get('n3'), all.get('n5')]).toEqual([at(0, 1), at(0, 2)]);
  expect([at(1, 0), at(0, 1), at(-1, 0)].map((step) => neighbour(all, at(0, 0), step))).toEqual([
    'n2',
    'n3',
    undefined,
  ]);
});

function planFile(): { readonly file: PlanFile; readonly path: string } {
  const directory = mkdtempSync(join(tmpdir(), 'farm-plan-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  return {
    file: new PlanFile({
      directory,
      published: { byName: new Map(['n1', 'n2'].map((name) => [name, { room: { name: 'default' } }])) },
    } as unknown as FollowedFarm),
    path: join(directory, 'room.txt'),
  };
}

test.each([
  ['utf8', '\uFEFF# Tür\r\nn1 n2\r\n'],
  ['utf16le', '\uFEFF# Tür\r\nn1 n2\r\n'],
  ['utf8', '# Tür\rn1 n2\r'],
] as const)('the file may be saved as %s', (encoding, text) => {
  const { file, path } = planFile();
  writeFileSync(path, text, encoding);
  expect(file.read()).toEqual({ places: places({ n1: at(0, 0), n2: at(1, 0) }), strayPlaces: new Map(), troubles: [] });
});

test('a file that is not Unicode is reported, with a command that converts it', () => {
  const { file, path } = planFile();
  writeFileSync(path, 'n1 n2\n# Tür\n', 'latin1');
  const [{ says = '', remedy = '' } = {}] = file.read().troubles;
  expect(says).toBe('room.txt is not Unicode, so its encoding is ambiguous; line 2 is: # T?r');
  execSync(remedy.slice(remedy.indexOf('iconv')));
  expect(file.read()).toEqual({ places: places({ n1: at(0, 0), n2: at(1, 0) }), strayPlaces: new Map(), troubles: [] });
});

test('a directory of that name is reported as a problem', () => {
  const { file, path } = planFile();
  mkdirSync(path);
  expect(file.read().troubles).toMatchObject([{ says: expect.stringContaining('room.txt is not a file') }]);
});
