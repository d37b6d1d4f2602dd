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
  ['lines', '12:00:00 some: line of a log\n'.repeat(200_000)],
  ['items on one line', `vars: { list: [${'1,'.repeat(200_000)}] }\n`],
  ['nested lists', `vars:\n  ${'- '.repeat(200_000)}\n`],
])('a file with too many %s is refused', (_, rest) => {
  expect(() => parseFarm(head + rest, '/srv/lab')).toThrow('farm.yaml has more than 176000 lines and list items');
});
