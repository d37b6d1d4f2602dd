// The demo resets its own farm, also one of a released version, and leaves every other farm alone.
import { existsSync, mkdtempSync, renameSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { systemClock } from '../../../src/base/clock.ts';
import { openDemoFarm, resetDemoNodes } from '../../../src/cli/lab/demo-farm.ts';
import { privateTrees } from '../../../src/roots/private-directories.ts';
import { lockServer } from '../../../src/roots/server-lock.ts';
import { listing, put } from '../../support/foreign-files.ts';

const released = `name: demo
sealed: false
networks: { main: { interface: farm0, address: 10.11.0.1/24, range: 10.11.0.11-10.11.0.250 } }
profiles: { default: { image: debian-13, console_login: true } }
nodes:
  n1: { id: 1, mac: "52:54:00:fa:00:01", ip: 10.11.0.11 }
  tried: { id: 2, mac: "00:11:22:33:44:55", ip: 10.11.0.12 }
`;
let top: string;
const edit = (from: string, to: string) => () => put(top, 'farm.yaml', released.replace(from, to));

beforeEach(() => {
  top = mkdtempSync(join(tmpdir(), 'demo-'));
  put(top, 'farm.yaml', released);
  put(top, 'state/private/n1/journal');
});
afterEach(() => rmSync(top, { recursive: true }));

it('resets the nodes of an earlier demo, but not under a running server', async () => {
  const files = [put(top, 'state/observed'), put(top, 'shared/home/ann/notes')];
  openDemoFarm(top);
  const server = await lockServer(top, 'serving', systemClock);
  await expect(resetDemoNodes(top, systemClock).finally(() => server?.close())).rejects.toThrow('a server');
  expect(privateTrees(top)).toEqual(['n1']);
  await resetDemoNodes(top, systemClock);
  expect([privateTrees(top), files.map(existsSync)]).toEqual([[], [false, true]]);
});

it('recognizes the farm that it makes, also after an interruption', () => {
  const directory = join(top, 'new');
  put(directory, 'images/notes');
  openDemoFarm(directory);
  rmSync(join(directory, 'farm.yaml'));
  openDemoFarm(directory);
  expect(() => openDemoFarm(directory)).not.toThrow();
});

it.each([
  ['has another name', edit('demo', 'school')],
  ['has another NIC', edit('farm0', 'eth1')],
  ['has another range', edit('.250', '.254')],
  ['has no console login', edit('true', 'false')],
  ['has served a real PC', () => put(top, 'state/private/tried/journal')],
  ['has lost its farm.yaml', () => rmSync(join(top, 'farm.yaml'))],
  [
    'is a standby',
    () => {
      rmSync(top, { recursive: true });
      put(top, '.standby/copy');
    },
  ],
  [
    "links to another farm's state",
    () => {
      renameSync(join(top, 'state'), join(top, 'other'));
      symlinkSync('other', join(top, 'state'));
    },
  ],
])('refuses a farm that %s', (_, change) => {
  change();
  const before = listing(top);
  expect(() => openDemoFarm(top)).toThrow(expect.objectContaining({ code: 'demo.foreign' }));
  expect(listing(top)).toBe(before);
});
