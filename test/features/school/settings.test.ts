// The keys `printer` and `veyon`: what they accept, what nodes get, and what `farm doctor` says.

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { builtinOverlays } from '../../../src/cli/package.ts';
import { parseFarm } from '../../../src/config/config.ts';
import type { Farm } from '../../../src/config/farm.ts';
import { doctor } from '../../../src/features/school/doctor.ts';
import { veyonValues } from '../../../src/features/school/veyon-values.ts';
import { templateValues } from '../../../src/overlays/values.ts';
import { renderOverlay } from '../../../src/templating/render.ts';
import { readOverlaySources } from '../../../src/templating/sources.ts';

const room = `
name: school
networks: { main: { interface: eth1, address: 10.11.0.1/24 } }
profiles: { default: { shared: [/home] }, art: { shared: [/home] }, compute: { shared: [] } }
nodes:
  n1: { id: 1, mac: "52:54:00:12:34:56", ip: 10.11.0.10 }
  n2: { id: 2, mac: "52:54:00:12:34:57", ip: 10.11.0.11, profile: art }
  n3: { id: 3, mac: "52:54:00:12:34:58", ip: 10.11.0.12, profile: compute }
`;
const farmWith = (lines: string, directory = '/srv/school'): Farm => parseFarm(`${room}${lines}\n`, directory);

it.each(['ipp://10.11.0.5/ipp/print', 'ipps://print.school.lan:631/printers/Laser_2'])('%s is a printer', (address) => {
  expect(farmWith(`printer: ${address}`).printers).toEqual([{ name: 'printer', address }]);
});

it.each(['10.11.0.5', 'true', 'ipp://10.11.0.5', 'socket://10.11.0.5/', "ipp://host/ann's", 'ipp://host/a%20b'])(
  '%s is refused with an example',
  (address) => {
    expect(() => farmWith(`printer: ${address}`)).toThrow('such as ipp://10.11.0.5/ipp/print');
  },
);

it('veyon needs a shared /home', () => {
  const text = `${room.replaceAll('[/home]', '[]')}veyon: true\n`;
  expect(() => parseFarm(text, '/srv/school')).toThrow('add `shared: [/home]` to a profile');
});

it("Veyon's list has the nodes that share /home, by profile until one has a room", () => {
  const { computers } = veyonValues(farmWith('veyon: true'));
  const [main, art, ...hosts] = JSON.parse(Buffer.from(computers, 'base64').toString()).a;
  expect([main.Name, art.Name]).toEqual(['school', 'art']);
  expect(hosts).toMatchObject([
    { Name: 'n1', HostAddress: '10.11.0.10', MacAddress: '52:54:00:12:34:56', ParentUid: main.Uid },
    { Name: 'n2', HostAddress: '10.11.0.11', ParentUid: art.Uid },
  ]);
  expect(new Set([main, art, ...hosts].map(({ Uid }) => Uid)).size).toBe(4);
});

const inRooms = (lines: string): Farm =>
  parseFarm(`${room.replace(/(10\.11\.0\.1[01])/g, '$1, room: 101')}${lines}\n`, '/srv/school');

it('a room is one location of Veyon, whatever its profiles', () => {
  const { computers } = veyonValues(inRooms('veyon: true'));
  const [location, ...hosts] = JSON.parse(Buffer.from(computers, 'base64').toString()).a;
  expect(location.Name).toBe('101');
  expect(hosts).toMatchObject(['n1', 'n2'].map((Name) => ({ Name, ParentUid: location.Uid })));
});

it("a room's printers replace those of the farm", () => {
  const farm = inRooms('printer: ipp://hall/a\nrooms: { 101: { printer: { laser: ipp://b/b, Colour: ipp://c/c } } }');
  const files = renderOverlay(readOverlaySources(builtinOverlays), templateValues(farm, Buffer.alloc(32), ''));
  const linesOf = (node: string) => {
    const { body } = files.find(({ path }) => path === `etc/farm/printers$$HOST=${node}$$`) ?? {};
    return body?.kind === 'bytes' ? body.bytes.toString().match(/^\w.*/gm) : undefined;
  };
  expect(linesOf('n2')).toEqual(['laser ipp://b/b', 'Colour ipp://c/c']);
  expect(linesOf('n3')).toEqual(['printer ipp://hall/a']);
  expect(() => inRooms('rooms: { 101: { printer: { "a b": ipp://b/b } } }')).toThrow('expected a name: a letter');
});

it('without the keys, nodes get no settings or units for Veyon and CUPS', () => {
  const sources = readOverlaySources(builtinOverlays);
  const paths = renderOverlay(sources, templateValues(farmWith(''), Buffer.alloc(32), '')).map(({ path }) => path);
  expect(paths.filter((path) => /veyon|cups|printer/i.test(path))).toEqual([
    'usr/lib/farm/set-up-printers',
    'usr/lib/farm/veyon-server',
  ]);
});

it('the doctor names what the images lack, and a room without teachers', () => {
  const directory = mkdtempSync(join(tmpdir(), 'farm-classroom-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const programs = join(directory, 'images/debian-13/current/root/usr/sbin');
  mkdirSync(programs, { recursive: true });
  const message = (lines: string): readonly string[] =>
    doctor({ farm: farmWith(lines, directory) }).map((one) => one.message);
  expect(message('')).toEqual([]);
  expect(message('printer: ipp://10.11.0.5/ipp/print')).toEqual([
    '`printer` is set in farm.yaml, but no image of the nodes has /usr/sbin/cupsd',
  ]);
  writeFileSync(join(programs, 'cupsd'), '');
  expect(message('printer: ipp://10.11.0.5/ipp/print\nveyon: true')).toEqual([
    '`veyon` is set in farm.yaml, but no image of the nodes has /usr/bin/veyon-master',
    'nobody teaches a class, so nobody can see the screens',
  ]);
});
