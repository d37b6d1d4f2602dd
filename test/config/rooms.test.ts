// The keys `room` and `rooms`, and the commands that set and show them.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { parseFarm } from '../../src/config/config.ts';
import { roomNamed } from '../../src/config/rooms.ts';
import { configWarnings } from '../../src/config/warnings.ts';
import { roomHours, roomTimes } from '../../src/features/hours/room-times.ts';
import { commandNamed } from '../support/commands.ts';
import { runCommand } from '../support/run-command.ts';

const config = (rooms: readonly string[], lines = ''): string => `name: school
sealed: false
networks: { main: { interface: eth1, address: 10.11.0.1/24, range: 10.11.0.10-10.11.0.99 } }
${lines}
nodes:
${rooms.map((room, at) => `  n${at + 1}: { id: ${at + 1}, mac: "52:54:00:12:34:5${at}", ip: 10.11.0.1${at}${room && `, room: ${room}`} }`).join('\n')}
`;
const farmOf = (rooms: readonly string[], lines = '') => parseFarm(config(rooms, lines), '/srv/school');

it('a farm with one room needs no line, and a command need not name it', () => {
  expect(roomNamed(farmOf(['', '']), undefined).name).toBe('default');
  expect(() => roomNamed(farmOf(['', 'art']), undefined)).toThrow('several rooms');
  expect(() => roomNamed(farmOf(['', 'art']), 'arts')).toThrow('no PC is in the room arts (did you mean');
});

it('refuses a name that is none, and warns of a room whose settings reach no node', () => {
  expect(() => farmOf(['"Room 1"'])).toThrow('expected the name of a room');
  expect(configWarnings(farmOf(['art'], 'rooms: { arts: {} }')).map(({ message }) => message)).toEqual([
    'no node is in the room arts, so its settings have no effect',
  ]);
});

it("a room's hours replace those of its nodes' profiles", () => {
  const lines = `profiles: { default: { hours: Mon 08:00-12:00 } }
rooms: { art: { hours: Mon 13:00-17:00 }, hall: { hours: off }, bio: {} }`;
  const at = (rooms: readonly string[]) =>
    roomTimes(roomHours(farmOf(rooms, lines), new Map()), { name: 'UTC', timeZone: 'UTC' }, Date.UTC(2027, 0, 4, 14));
  expect(at(['art', 'hall'])).toMatchObject({ profiles: [], rooms: [{ name: 'art', opening: '2027-01-04 13:00' }] });
  expect(at(['bio'])).toMatchObject({ profiles: [{ name: 'default', opening: undefined }], rooms: [] });
  expect(() => farmOf(['art'], 'rooms: { art: { off_after: 1h } }')).toThrow('needs `hours` in the same room');
});

it('commands put nodes into rooms, select them by room, and list the rooms', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'farm-rooms-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(join(directory, 'farm.yaml'), config(['', '', '']));
  const farm = async (...words: [string, ...string[]]) =>
    (await runCommand(await commandNamed(words[0]), directory, words)).stdout;
  await farm('node', 'set', 'n[2-3]', 'room=007');
  await farm('add-node', '--room', '007', '52:54:00:12:34:99');
  expect(await farm('node', 'list', '--fold', '+007')).toBe('n[2-4]\n');
  expect(JSON.parse(await farm('room', 'list', '--json'))).toEqual([
    { name: 'default', nodes: ['n1'] },
    { name: '007', nodes: ['n2', 'n3', 'n4'] },
  ]);
});
