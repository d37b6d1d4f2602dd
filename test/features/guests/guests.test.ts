// The keys `guest` and `kiosk`: what they accept, what nodes get, and what doctor says.
import { mkdirSync, mkdtempSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { guestLoginIds, isPersonUid, isUserId } from '../../../src/cluster/user-ids.ts';
import { parseFarm } from '../../../src/config/config.ts';
import { doctor } from '../../../src/features/guests/doctor.ts';
import { featureFiles } from '../../support/feature-files.ts';

/** n1 has the profile `room`, which inherits from `default`. n2 has `other`. */
const config = (room: string, inherited = ''): string => `name: lab
networks: { main: { interface: eth1, address: 10.11.0.1/24 } }
profiles:
  default: { ${inherited} }
  room: { inherit: default, ${room} }
  other: {}
nodes:
  n1: { id: 1, mac: "52:54:00:12:34:56", ip: 10.11.0.11, profile: room }
  n2: { id: 2, mac: "52:54:00:12:34:57", ip: 10.11.0.12, profile: other }
`;

const loginOf = (room: string, inherited?: string) =>
  parseFarm(config(room, inherited), '/srv/lab').nodes[0]?.profile.guestLogin;

const fileOf = (room: string, path: string, node = 'n1'): string | undefined =>
  featureFiles('guests', config(room), node).find((file) => file.path === path)?.text;

const lightdm = 'etc/lightdm/lightdm.conf.d/farm-guest-login.conf';

it('changes no settings of a farm without guests, and no login screen of another profile', () => {
  const paths = featureFiles('guests', config(''), 'n1').map(({ path }) => path);
  expect(paths.filter((path) => !path.startsWith('usr/lib/farm/guest-login/'))).toEqual([]);
  // Some distributions have pam_namespace in every login, which would then get a mount namespace.
  const namespaces = 'etc/security/namespace.d/farm-guest-login.conf';
  const userList = ['etc/lightdm/users.conf', 'etc/dbus-1/system.d/farm-guest-login.conf'];
  for (const path of [lightdm, 'etc/farm/guest-login', namespaces, ...userList]) {
    expect(fileOf('guest: true', path)).toBeDefined();
    expect(fileOf('guest: true', path, 'n2')).toBeUndefined();
  }
});

it('logs a guest in automatically only for `auto` and a kiosk', () => {
  expect(fileOf('guest: true', lightdm)).not.toContain('autologin');
  expect(fileOf('guest: auto', lightdm)).toContain('autologin-guest=true');
  expect(fileOf('guest: auto', lightdm)).not.toContain('guest-wrapper');
  expect(fileOf('kiosk: "https://example.org"', lightdm)).toMatch(/autologin-guest=true\nguest-wrapper=/);
});

it('inherits both keys, which `false` ends, and prefers the kiosk', () => {
  expect(loginOf('', 'guest: auto')).toEqual({ isAutomatic: true });
  expect(loginOf('guest: false', 'guest: auto')).toBeUndefined();
  expect(loginOf('guest: true', 'kiosk: "https://example.org"')?.kiosk).toEqual({
    url: 'https://example.org/',
    host: 'example.org',
    port: 443,
    idleSeconds: 300,
  });
  expect(loginOf('guest: true, kiosk: false', 'kiosk: "https://example.org"')).toEqual({ isAutomatic: false });
});

it("gives the node a kiosk's address as one line of text", () => {
  const url = 'http://catalog:8080/$(id);a?b={{x}}&c=`id`';
  const lines = fileOf(`kiosk: { url: ${JSON.stringify(url)}, idle: 2m }`, 'etc/farm/guest-login')?.split('\n');
  expect(lines).toEqual(expect.arrayContaining([`kiosk ${url}`, 'idle 120', 'allow catalog 8080']));
});

it.each([
  ['guest: always', 'expected true, false or auto'],
  ['kiosk: true', 'expected the address of a web page'],
  ['kiosk: example.org', 'expected the address of a web page'],
  ['kiosk: "file:///etc/passwd"', 'expected the address of a web page'],
  ['kiosk: "http://example.org/\\nidle 1"', 'expected the address of a web page'],
  ['kiosk: "http://a;b/"', 'expected the address of a web page'],
  ['kiosk: { url: "http://example.org", idle: 9s }', 'expected a time from 10s to 1d'],
  ['kiosk: { url: "http://example.org", idel: 5m }', 'idle'],
  ['gest: true', 'guest'],
  ['kiosk: "http://10.11.0.1/"', "port 80 of 10.11.0.1 is farm's own"],
])('refuses %s', (line, message) => {
  expect(() => loginOf(line)).toThrow(message);
});

it('accepts a page on another port of the server, and the shortest time', () => {
  expect(loginOf('kiosk: { url: "http://10.11.0.1:8080", idle: 10s }')?.kiosk).toMatchObject({
    port: 8080,
    idleSeconds: 10,
  });
});

it('gives guests uids that count as people, and that no user of farm.yaml can have', () => {
  const { first, last } = guestLoginIds;
  expect(fileOf('', 'usr/lib/farm/guest-login/account')).toContain(`first_uid=${first}\nlast_uid=${last}\n`);
  const uids = Array.from({ length: last - first + 1 }, (_, index) => first + index);
  expect(uids.filter((uid) => !isPersonUid(uid) || isUserId(uid))).toEqual([]);
});

const desktop = ['sbin/lightdm', 'sbin/nft', 'lib/x86_64-linux-gnu/libnss_systemd.so.2', 'bin/pkill', 'bin/firefox'];

function findings(room: string, files: readonly string[]): readonly string[] {
  const directory = mkdtempSync(join(tmpdir(), 'farm-guests-'));
  const usr = join(directory, 'images/debian-13/current/root/usr');
  for (const file of files) {
    mkdirSync(dirname(join(usr, file)), { recursive: true });
    writeFileSync(join(usr, file), '');
  }
  symlinkSync('/only/in/the/image', join(usr, 'bin/x-window-manager'));
  return doctor({ farm: parseFarm(config(room), directory) }).map(({ message }) => message);
}

it('doctor names the packages that the image lacks for a guest or a kiosk', () => {
  expect(findings('', ['bin/sh'])).toEqual([]);
  expect(findings('guest: true', desktop)).toEqual([]);
  expect(findings('guest: true', desktop.slice(2))).toEqual([
    'image debian-13 lacks lightdm, nftables, so no guest can log in',
  ]);
  expect(findings('kiosk: "https://example.org"', desktop)).toEqual([
    'image debian-13 lacks xprintidle, so no guest can log in',
  ]);
});

it("doctor warns of root's console on a PC with guests", () => {
  expect(findings('guest: true, console_login: true', desktop)).toEqual([
    'on n1, a guest can switch to a console on which root is logged in',
  ]);
});
