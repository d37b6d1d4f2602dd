// What farm doctor says about `nfsd`, on a machine that the test describes.
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { parseFarm } from '../../../src/config/config.ts';
import { type Host, nfsdFindings } from '../../../src/features/nfsd/doctor.ts';
import { planFile, writePlan } from '../../../src/features/nfsd/plan.ts';
import { makeSmallImage } from '../../support/small-farm.ts';

const plain = `name: lab
sealed: false
networks: { main: { interface: eth1, address: 10.11.0.1/24 } }
profiles: { default: { shared: [/home] } }
nodes: { n1: { id: 1, mac: "52:54:00:00:01:01", ip: 10.11.0.11 } }`;
const byNfsd = 'nfsd: [/home]\nreserve: 0';
const machine = { isRoot: true, isContainer: false, hasPackage: true, isServiceMasked: true, hasForeignNfsd: false };
const fit: Host = {
  machine: () => machine,
  isInstalledFor: () => true,
  servedPaths: () => ['/home'],
  isWholeFileSystem: () => true,
};
const serves = 'ok: nfsd serves /home on port 2050';
const pending = expect.stringMatching(/^warn: \/home changes its server only with farm unit --install/);

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'farm-nfsd-'));
  for (const path of ['state', 'shared/home']) mkdirSync(join(directory, path), { recursive: true });
  writePlan(directory, { addresses: [], paths: [{ path: '/home', clients: [] }] });
});
afterEach(() => rmSync(directory, { recursive: true }));

function findings(lines: string, host: Partial<Host> = {}, serving = true): readonly string[] {
  const farm = parseFarm(`${plain}\n${lines}\n`, directory);
  return nfsdFindings(farm, serving, { ...fit, ...host }).map(({ state, message }) => `${state}: ${message}`);
}

it('a farm without nfsd gets no finding, and its machine is not examined', () => {
  rmSync(planFile(directory));
  expect(findings('', { machine: () => expect.unreachable() })).toEqual([]);
});

it.each<[string, Partial<Host>]>([
  [serves, {}],
  ['bad: nfsd does not serve /home', { servedPaths: () => [] }],
  ['bad: farm-nfsd.service is not installed', { isInstalledFor: () => false }],
  ['bad: `nfsd` needs the package nfs-kernel-server', { machine: () => ({ ...machine, hasPackage: false }) }],
  ['warn: only root can run or check nfsd', { machine: () => ({ ...machine, isRoot: false }) }],
])('it says %j', (finding, host) => {
  expect(findings(byNfsd, host)).toEqual([finding]);
});

it('a stopped server is no fault of nfsd', () => {
  expect(findings(byNfsd, { servedPaths: () => [] }, false)).toEqual([expect.stringMatching(/^ok: nfsd will serve/)]);
});

it('a switch that waits for a restart is reported, in both directions', () => {
  expect(findings('')).toEqual([pending]);
  rmSync(planFile(directory));
  expect(findings(byNfsd)).toEqual([pending]);
});

it('a damaged plan is reported', () => {
  writeFileSync(planFile(directory), '{');
  expect(findings(byNfsd)).toEqual([expect.stringMatching(/^bad: .*nfsd\.json is damaged/)]);
});

it('a missing disk is reported', () => {
  rmSync(join(directory, 'shared/home'), { recursive: true });
  symlinkSync(join(directory, 'disk/home'), join(directory, 'shared/home'));
  expect(findings('nfsd: [/home]')).toEqual([expect.stringMatching(/^bad: .*which is missing/)]);
});

it("it warns if users can fill the disk of the nodes' roots", () => {
  expect(findings('nfsd: [/home]')).toEqual([serves, expect.stringMatching(/^warn: nfsd keeps no `reserve`/)]);
});

it('it warns of stale files where nfsd must check subtrees', () => {
  const warning = expect.stringMatching(/^warn: \/home is only a part of a file system/);
  expect(findings(byNfsd, { isWholeFileSystem: () => false })).toEqual([serves, warning]);
});

it('it warns of an image without mount.nfs', () => {
  makeSmallImage(directory, '0123456789ab', []);
  expect(findings(byNfsd)).toEqual([serves, expect.stringMatching(/^warn: image debian-13 has no mount\.nfs/)]);
  const programs = join(directory, 'images/debian-13/current/root/usr/sbin');
  mkdirSync(programs, { recursive: true });
  writeFileSync(join(programs, 'mount.nfs'), '');
  expect(findings(byNfsd)).toEqual([serves]);
});
