// The key `sssd`, and what `farm doctor` says about its configuration.
import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { builtinOverlays } from '../../../src/cli/package.ts';
import { parseFarm } from '../../../src/config/config.ts';
import { overlayDirectory } from '../../../src/config/directory.ts';
import { doctor } from '../../../src/features/sssd/doctor.ts';
import { settings, sssdDirectory } from '../../../src/features/sssd/settings.ts';
import { units } from '../../../src/features/sssd/units.ts';
import { serviceUnits } from '../../../src/host/systemd/unit.ts';
import { RootView } from '../../../src/image/distros/root-view.ts';
import { unitSetting } from '../../../src/image/distros/traits.ts';
import type { Recipe } from '../../../src/image/recipe.ts';
import { Images } from '../../../src/image-store/images.ts';
import type { FarmStatus } from '../../../src/nodes/machines/status.ts';
import { trialOverlay } from '../../../src/overlays/farm-overlay.ts';
import { makeImage } from '../../support/made-image.ts';

const farmWith = (lines: string, directory = '/srv/lab') =>
  parseFarm(`name: lab\nnetworks: { main: { interface: eth1, address: 10.11.0.1/24 } }\n${lines}\n`, directory);

it("keeps SSSD's files from the nodes of a sealed farm, whatever their tags", () => {
  const directory = mkdtempSync(join(tmpdir(), 'farm-sssd-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const paths = [
    'etc/krb5.keytab',
    'etc/sssd$$HOST=n1$$/sssd.conf',
    'etc/sssd/conf.d/a.conf',
    'etc/sssd/sssd.conf.hbs',
    'etc/sssd.txt',
  ];
  for (const path of paths.map((each) => join(overlayDirectory(directory), each))) {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, 'secret');
  }
  const given = (lines: string) =>
    trialOverlay(farmWith(lines, directory), directory, []).files.map(({ path }) => path);
  expect(given('sealed: true\nsssd: true')).toEqual(['etc/sssd.txt']);
  expect(given('sealed: false\nsssd: true')).toHaveLength(paths.length);
});

it('has a unit of its own in a sealed farm', () => {
  const text = (lines: string) =>
    serviceUnits(farmWith(lines), [units], { program: ['farm'], user: undefined }).units.flatMap((unit) =>
      unit.text.match(/^ExecStart=.*/m),
    );
  expect(text('sealed: true\nsssd: true')).toEqual([
    'ExecStart=farm -C /srv/lab serve --no-sssd',
    'ExecStart=farm -C /srv/lab sssd serve',
  ]);
  expect(text('sealed: false\nsssd: true')).toEqual(['ExecStart=farm -C /srv/lab serve']);
});

it('adds the missing packages to a recipe, if it is on', () => {
  const recipe = { base: 'packages', packages: ['sssd-ldap=2.10'] as readonly string[] } as Recipe;
  const packages = (lines: string) => settings.completeRecipe?.(recipe, farmWith(lines)).packages;
  expect(packages('')).toEqual(['sssd-ldap=2.10']);
  expect(packages('sssd: true')).toEqual(['sssd-ldap=2.10']);
  expect(packages('sealed: false\nsssd: true')).toEqual(['sssd-ldap=2.10', 'libnss-sss', 'libpam-sss']);
});

it.each([
  ['sealed: false\nsssd: true', 'sssd.conf', 0o600, 'pam, nss', /^$/],
  ['sealed: false\nsssd: true', 'other', 0o600, 'nss, pam', /there is no/],
  ['sealed: false\nsssd: true', 'sssd.conf', 0o644, 'nss, pam', /others may read/],
  ['sealed: false\nsssd: true', 'sssd.conf', 0o600, 'nss', /does not start the services/],
  ['sssd: true\nsealed: false\nbatch: slurm', 'sssd.conf.hbs', 0o600, 'nss, pam', /is a template/],
  ['sealed: false\nbatch: slurm', 'sssd.conf', 0o600, 'nss, pam', /Slurm does not know/],
  ['sealed: true', 'sssd.conf', 0o600, 'nss, pam', /nothing uses/],
  ['sealed: true\nsssd: true', 'sssd.conf.hbs', 0o600, 'nss, pam', /is a template/],
  ['sealed: true\nsssd: true', 'sssd.conf', 0o600, 'nss, pam', /no access_provider.*\nfarm's SSSD does not answer/],
  ['sealed: true\nsssd: true', 'sssd.conf', 0o600, 'nss, pam\nid_provider = other', /lacks sssd-other/],
  [
    'sealed: true\nsssd: true',
    'sssd.conf',
    0o600,
    'nss, pam\nldap_tls_cacert = /etc/sssd/ca.pem',
    /no \S+overlays\S+ca.pem/,
  ],
])('with %j and %s of mode %d for %s, doctor says %s', async (lines, name, mode, services, message) => {
  const directory = mkdtempSync(join(tmpdir(), 'farm-sssd-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(sssdDirectory(directory), name);
  mkdirSync(sssdDirectory(directory), { recursive: true });
  writeFileSync(path, `[sssd]\nservices = ${services}\n`);
  chmodSync(path, mode);
  const findings = await doctor({ farm: farmWith(lines, directory), status: { serving: true } as FarmStatus });
  expect(findings.map((finding) => finding.message).join('\n')).toMatch(message);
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
  expect(accountWith('sealed: false\nsssd: true')).toEqual(['root', 'root']);
});
