// What the built-in templates make of an image's PAM files, and what farm doctor says if they cannot.

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { builtinOverlays } from '../../src/cli/package.ts';
import { parseFarm } from '../../src/config/config.ts';
import { trialOverlay } from '../../src/overlays/farm-overlay.ts';
import { passwordFindings } from '../../src/users/password-findings.ts';
import { makeImage } from '../support/made-image.ts';
import { openUnlessStated } from '../support/open-farm.ts';

const head = `name: lab
networks: { main: { interface: eth1, address: 10.11.0.1/24 } }
profiles: { default: { image: own } }
nodes: { n1: { id: 1, mac: "52:54:00:00:00:01", ip: 10.11.0.11 } }
`;
const plain = 'users: { ann: { uid: 1001, password: $6$salt$abcdefgh } }\n';
const sealed = `sealed: true\n${plain}`;
const first = plain.replace('uid:', 'must_change_password: true, uid:');
const debian = { 'etc/pam.d/other': '', 'etc/pam.d/common-auth': '', 'etc/pam.d/common-password': '' };

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'farm-pam-'));
  for (const path of ['images', 'overlays/root/etc/pam.d']) mkdirSync(join(directory, path), { recursive: true });
});
afterEach(() => rmSync(directory, { recursive: true }));

function hints(text: string): readonly (string | undefined)[] {
  const farm = parseFarm(openUnlessStated(`${head}${text}`), directory);
  const findings = passwordFindings(farm, trialOverlay(farm, directory, builtinOverlays).files);
  return findings.map(({ hint }) => hint?.split('with: ')[1]);
}

it("names the line that an overlay of Debian's file lacks, only where logins depend on it", async () => {
  await makeImage(join(directory, 'images'), { name: 'own', files: debian });
  expect([sealed, first].map(hints)).toEqual([[], []]);
  const own = join(directory, 'overlays/root/etc/pam.d/common-auth');
  writeFileSync(own, 'auth required pam_unix.so\n');
  expect([plain, sealed].map(hints)).toEqual([[], ['auth include farm-auth']]);
  writeFileSync(own, 'auth include farm-auth\nauth required pam_unix.so\n');
  expect(hints(sealed)).toEqual([]);
});

it('names both lines for an image with other PAM files', async () => {
  await makeImage(join(directory, 'images'), { name: 'own', files: { 'etc/pam.d/other': '' } });
  expect(hints(first)).toEqual(['auth include farm-auth', 'password include farm-password']);
});

it('names the users of a sealed farm who cannot log in', () => {
  const users = 'users: { ann: { uid: 1001 }, bob: { uid: 1002, locked: true } }\n';
  const findings = (isSealed: boolean) =>
    passwordFindings(parseFarm(`${head}sealed: ${isSealed}\n${users}`, directory), []);
  expect(findings(true).map(({ hint }) => hint)).toEqual(['farm user passwd --make-password ann']);
  expect(findings(false)).toEqual([]);
});
