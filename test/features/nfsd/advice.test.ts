// When farm doctor offers nfsd as the cure for a busy event loop.

import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { loadFarm } from '../../../src/config/config.ts';
import type { Bottleneck } from '../../../src/config/disks/bottleneck.ts';
import { adviseNfsd } from '../../../src/features/nfsd/advice.ts';
import type { Machine } from '../../../src/features/nfsd/obstacles.ts';
import { standbyFile } from '../../../src/features/standby/records.ts';
import { haSetting } from '../../support/ha-chapter.ts';
import { openUnlessStated } from '../../support/open-farm.ts';
import { makeSmallFarm, makeSmallImage } from '../../support/small-farm.ts';

const plain = `name: lab
networks: { main: { interface: eth1, address: 10.11.0.1/24 } }
profiles: { default: { shared: [/home, /opt, { path: /srv, tags: true }] } }
nodes: { n1: { id: 1, mac: "52:54:00:00:01:01", ip: 10.11.0.11 } }`;
/** A machine on which nfsd is not installed yet. */
const machine = { isRoot: true, isContainer: false, hasPackage: false, isServiceMasked: false, hasForeignNfsd: false };
const busyHome: Bottleneck = { cause: 'loop', path: '/home', seconds: 60, endedAt: 0, flushMs: 1, cpuShare: 1 };

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'farm-nfsd-'));
  mkdirSync(join(directory, 'shared/home'), { recursive: true });
  makeSmallFarm(directory, [plain]);
});
afterEach(() => rmSync(directory, { recursive: true }));

function advice(line = '', bottleneck: Partial<Bottleneck> = {}, host: Partial<Machine> = {}) {
  makeSmallFarm(directory, [openUnlessStated(`${plain}\n${line}`)]);
  const twice = [1, 2].map(() => ({ ...busyHome, ...bottleneck }));
  return adviseNfsd(loadFarm(directory), twice, () => ({ ...machine, ...host }));
}

function refusal(reason: string) {
  return [{ check: 'nfsd', state: 'ok', message: expect.stringMatching(`^not an option for /\\w+: .*${reason}`) }];
}

it('it is offered once, with a key that keeps the paths that nfsd has', async () => {
  expect(await advice()).toMatchObject([{ state: 'warn', hint: expect.stringContaining('`nfsd: [/home]`') }]);
  expect(await advice('nfsd: [/opt]')).toMatchObject([{ hint: expect.stringContaining('`nfsd: [/opt, /home]`') }]);
});

it.each<Partial<Bottleneck>>([{ cause: 'flushes' }, { path: '/' }])('it is no cure for %j', async (bottleneck) => {
  expect(await advice('', bottleneck)).toEqual([]);
});

it.each([
  ['sealed', 'sealed: true'],
  ['ha', haSetting],
  ['user_quota', 'user_quota: 2g'],
  ['users.ann.quota', 'users: { ann: { uid: 1001, quota: 1g } }'],
  ['reserve', 'reserve: 1g'],
])('it is not offered with %s', async (key, line) => {
  expect(await advice(line)).toEqual(refusal(`\`${key}\`.* exclude each other`));
});

it('it is not offered with tags, or with a standby', async () => {
  expect(await advice('', { path: '/srv' })).toEqual(refusal('tagged names'));
  standbyFile(directory).write({ host: 'two', directory, addresses: [] });
  expect(await advice()).toEqual(refusal('cannot have a standby'));
});

it('it is not offered where the machine or the image rules it out', async () => {
  expect(await advice('', {}, { isContainer: true })).toEqual(refusal('is a container'));
  expect(await advice('', {}, { hasForeignNfsd: true })).toEqual(refusal('in use'));
  makeSmallImage(directory, '0123456789ab', []);
  expect(await advice()).toEqual(refusal('has no mount.nfs'));
});
