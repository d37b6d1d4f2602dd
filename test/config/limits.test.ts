// Tests that the limit on a YAML file lies above a large farm, and below what its parser can bear.
import { expect, it } from 'vitest';
import { parseFarm } from '../../src/config/config.ts';

const head = 'name: lab\nnetworks: { main: { interface: eth1, address: 10.11.0.1/16 } }\n';

it('a farm of 1,000 nodes and 10,000 users opens, also with each key on a line of its own', () => {
  const hex = (value: number): string => value.toString(16).padStart(2, '0');
  const nodes = Array.from({ length: 1000 }, (_, index) => {
    const high = Math.floor(index / 200) + 1;
    const low = (index % 200) + 1;
    return `  n${index}:\n    id: ${index + 1}\n    mac: "52:54:00:00:${hex(high)}:${hex(low)}"\n    ip: 10.11.${high}.${low}\n`;
  });
  const users = Array.from(
    { length: 10_000 },
    (_, index) => `  u${index}:\n    uid: ${2000 + index}\n${'#\n'.repeat(12)}`,
  );
  const farm = parseFarm(`${head}nodes:\n${nodes.join('')}users:\n${users.join('')}`, '/srv/lab');
  expect([farm.nodes.length, farm.users.length]).toEqual([1000, 10_000]);
}, 60_000);

it.each([
  ['more than 176000 lines', '12:00:00 some: line of a log\n'.repeat(200_000)],
  ['more than 176000 lines and list items', `vars: { list: [${'1,'.repeat(200_000)}] }\n`],
  ['more than 176000 lines and list items', `vars:\n  ${'- '.repeat(200_000)}\n`],
  ['more than 176000 keys', 'a: '.repeat(200_000)],
  ['more than 44000 closing brackets', ']'.repeat(100_000)],
  ['more than 176000 quotation marks', '"" '.repeat(100_000)],
  ['more than 44000 anchors', '&a '.repeat(50_000)],
  ['more than 40000 keys and list items in one line', 'a: '.repeat(175_000)],
  [
    'more than 30000 users',
    `users:\n${Array.from({ length: 30_001 }, (_, at) => `  u${at}: { uid: ${70_000 + at} }\n`).join('')}`,
  ],
  ['a line of more than 1000000 characters', `vars: { x: "${'a'.repeat(1_000_000)}" }`],
])('a file that has %s is refused', (what, rest) => {
  expect(() => parseFarm(head + rest, '/srv/lab')).toThrow(`farm.yaml has ${what}`);
});
