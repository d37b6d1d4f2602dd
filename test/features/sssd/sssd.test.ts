// The key `sssd`, and what `farm doctor` says about its configuration.
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { builtinOverlays } from '../../../src/cli/package.ts';
import { parseFarm } from '../../../src/config/config.ts';
import { doctor } from '../../../src/features/sssd/doctor.ts';
import { settings, sssdDirectory } from '../../../src/features/sssd/settings.ts';
import { RootView } from '../../../src/image/distros/root-view.ts';
import { unitSetting } from '../../../src/image/distros/traits.ts';
import type { Recipe } from '../../../src/image/recipe.ts';
import { Images } from '../../../src/image-store/images.ts';
import { trialOverlay } from '../../../src/overlays/farm-overlay.ts';
import { makeImage } from '../../support/made-image.ts';

const farmWith = (lines: string, directory = '/srv/lab') =>
  parseFarm(`name: lab\nnetworks: { main: { interface: eth1, address: 10.11.0.1/24 } }\n${lines}\n`, directory);

it('is refused in a sealed farm', () => {
  expect(() => farmWith('sssd: true\nsealed: true')).toThrow('exclude each other');
});

it('adds the missing packages to a recipe, if it is on', () => {
  const recipe = { base: 'packages', packages: ['sssd-ldap=2.10'] as readonly string[] } as Recipe;
  const packages = (lines: string) => settings.completeRecipe?.(recipe, farmWith(lines)).packages;
  expect(packages('')).toEqual(['sssd-ldap=2.10']);
  expect(packages('sssd: true')).toEqual(['sssd-ldap=2.10', 'libnss-sss', 'libpam-sss']);
});

it.each([
  ['sssd: true', 'sssd.conf', 0o600, 'pam, nss', /^$/],
  ['sssd: true', 'other', 0o600, 'nss, pam', /there is no/],
  ['sssd: true', 'sssd.conf', 0o644, 'nss, pam', /others may read/],
  ['sssd: true', 'sssd.conf', 0o600, 'nss', /does not start the services/],
  ['sssd: true\nsealed: false\nbatch: slurm', 'sssd.conf.hbs', 0o600, 'nss, pam', /is a template/],
  ['sealed: false\nbatch: slurm', 'sssd.conf', 0o600, 'nss, pam', /Slurm does not know/],
])('with %j and %s of mode %d for %s, doctor says %s', (lines, name, mode, services, message) => {
  const directory = mkdtempSync(join(tmpdir(), 'farm-sssd-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(sssdDirectory(directory), name);
  mkdirSync(sssdDirectory(directory), { recursive: true });
  writeFileSync(path, `[sssd]\nservices = ${services}\n`);
  chmodSync(path, mode);
  expect(doctor({ farm: farmWith(lines, directory) })[0]?.message ?? '').toMatch(message);
});

it('runs as root, also where its unit names the user sssd', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'farm-sssd-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const files = { 'usr/lib/systemd/system/sssd.service': '[Service]\nUser=sssd\nGroup=sssd\n' };
  const version = `own/${await makeImage(join(directory, 'images'), { name: 'own', files })}`;
  const accountWith = (lines: string) => {
    const base = new Images(directory, trialOverlay(farmWith(lines, directory), directory, builtinOverlays).files).base(
      version,
    );
    return base && ['User', 'Group'].map((key) => unitSetting(new RootView(base), 'sssd.service', key));
  };
  expect(accountWith('')).toEqual(['sssd', 'sssd']);
  expect(accountWith('sssd: true')).toEqual(['root', 'root']);
});
