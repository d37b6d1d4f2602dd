// Tests when the server asks a silent node's BMC, and what it makes of the answer.
import { expect, it } from 'vitest';
import { parseFarm } from '../../../src/config/config.ts';
import { BmcWatch } from '../../../src/nodes/machines/bmc-watch.ts';
import type { PowerOutcome } from '../../../src/power/command.ts';

const { nodes } = parseFarm(
  `name: lab
networks: { main: { interface: eth1, address: 10.11.0.1/24 } }
nodes:
  n1: { id: 1, mac: "52:54:00:00:00:01", ip: 10.11.0.11, power: { ipmi: { address: 10.9.0.1, user: admin, password_file: bmc } } }
  n2: { id: 2, mac: "52:54:00:00:00:02", ip: 10.11.0.12 }`,
  '/srv/lab',
);

it.each<[string, PowerOutcome, readonly string[]]>([
  ['off', { kind: 'state', state: 'off', detail: '' }, ['0 ask n1', '0 off n1']],
  ['on', { kind: 'state', state: 'on', detail: '' }, ['0 ask n1', '10 ask n1']],
  ['an error', { kind: 'failed', reason: 'wrong password' }, ['0 ask n1']],
])('a quarter of an hour of silence with the answer %s', async (_, outcome, expected) => {
  const events: string[] = [];
  const silent = new Set(nodes);
  let minute = 0;
  const watch = new BmcWatch({
    steady: { now: () => minute * 60_000 },
    isSilent: (node) => silent.has(node),
    async askBmcs(asked) {
      events.push(`${minute} ask ${asked.map(({ name }) => name)}`);
      return new Map(asked.map(({ name }) => [name, outcome]));
    },
    noteOff(node) {
      events.push(`${minute} off ${node.name}`);
      silent.delete(node);
    },
  });
  for (; minute < 15; minute++) await watch.check(nodes);
  expect(events).toEqual(expected);
});
