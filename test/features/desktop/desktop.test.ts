// The keys `lock_after` and `log_out_after`, the notice of a full home, and what doctor says.
import { spawnSync } from 'node:child_process';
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

it('warns once of a nearly full home and once of a full one, and names what is large', () => {
  const home = mkdtempSync(join(tmpdir(), 'farm-desktop-'));
  for (const [path, kibibytes] of Object.entries({
    'R&D/a': 2000,
    'R&D/b': 1000,
    '.local/share/Trash/files/a': 1000,
  })) {
    mkdirSync(dirname(join(home, path)), { recursive: true });
    writeFileSync(join(home, path), Buffer.alloc(kibibytes * 1024, 1));
  }
  // Each round takes the next of the free sizes in KiB.
  const programs = /* sh */ `
    english() { echo "$1"; }
    df() { echo "1048576 \${sizes%% *}"; }
    sleep() { sizes=\${sizes#* }; [ -n "$sizes" ] || exit 0; }
    notify() { echo "$3"; echo "$4" | sed -n '1s/ are free.*//p; 2,3p'; }
  `;
  const script =
    featureFiles('desktop', config(''), 'n1').find(({ path }) => path.endsWith('/watch-space'))?.text ?? '';
  const local = script
    .replace('/usr/lib/farm/choose-text', 'english')
    .replace(' /home/classes ', ' ')
    .replace('notify-send --', 'notify --');
  const env = { ...process.env, HOME: home, sizes: '200000 51200 40000 0 0 ' };
  const largest = '3 MB  R&amp;D\n\\d+ KB  Trash';
  expect(spawnSync('sh', ['-c', programs + local], { env, encoding: 'utf8' }).stdout).toMatch(
    new RegExp(
      `^Your home folder is nearly full\\n50 MB of 1 GB\\n${largest}\\nYour home folder is full\\n0 B of 1 GB\\n${largest}\\n$`,
    ),
  );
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
