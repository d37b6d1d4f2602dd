// The keys `lock_after` and `log_out_after`: what they accept, which nodes hear of a closed room, and what doctor says.
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { parseFarm } from '../../../src/config/config.ts';
import { doctor } from '../../../src/features/desktop/doctor.ts';
import { currentRoot } from '../../../src/overlays/file-owners.ts';
import { featureFiles } from '../../support/feature-files.ts';

const config = (profile: string): string => `name: lab
networks: { main: { interface: eth1, address: 10.11.0.1/24 } }
profiles:
  default: { image: classroom, ${profile} }
nodes:
  n1: { id: 1, mac: "52:54:00:12:34:56", ip: 10.11.0.11 }
`;

it.each([
  ['lock_after: 2h', '120\n'],
  ['lock_after: infinite', 'never\n'],
  ['', undefined],
])('gives a node with %j the setting %j', (profile, text) => {
  const files = featureFiles('desktop', config(profile), 'n1');
  expect(files.find(({ path }) => path === 'etc/farm/lock-after')?.text).toBe(text);
});

it.each(['10', '"10"', '90s', '0m', '9h', 'false'])('refuses the time %s', (time) => {
  for (const key of ['lock_after', 'log_out_after'])
    expect(() => parseFarm(config(`${key}: ${time}`), '/srv/lab')).toThrow(`${key}: expected whole minutes`);
});

it.each([
  ['', ['usr/bin/xfce4-screensaver', 'usr/sbin/lightdm', 'usr/bin/xprintidle'], 'xss-lock, x11-utils, libnotify-bin,'],
  ['log_out_after: 30m', ['etc/X11/Xsession.d/a'], 'lightdm, xfce4-screensaver,'],
  ['', ['etc/X11/Xsession.d/a'], undefined],
  ['log_out_after: 30m', ['etc/hostname'], undefined],
])('with %j and the files %j, doctor misses %s', (profile, paths, missing) => {
  const directory = mkdtempSync(join(tmpdir(), 'farm-desktop-'));
  for (const path of paths.map((each) => join(currentRoot(directory, 'classroom'), each))) {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, '');
  }
  const messages = doctor({ farm: parseFarm(config(profile), directory) }).map(({ message }) => message);
  expect(messages).toEqual(missing === undefined ? [] : [expect.stringContaining(`lacks ${missing}`)]);
});
