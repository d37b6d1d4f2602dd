// Tests the room model derived from the status: alerts, events, history and metrics.

import { expect, test } from 'vitest';
import { silentLog } from '../../src/base/log.ts';
import { nodeFindings } from '../../src/doctor/nodes/problems.ts';
import type { FarmStatus } from '../../src/nodes/machines/status.ts';
import type { NodeStatus } from '../../src/nodes/machines/status-response.ts';
import { LastHour } from '../../src/web/last-hour.ts';
import { metricsText } from '../../src/web/metrics.ts';
import { roomJson, statusRoom } from '../../src/web/room.ts';
import { Watchers } from '../../src/web/watchers.ts';
import { facts, measures } from '../cluster/facts.ts';

function node(id: number, stage: NodeStatus['stage'], utilization = 0.5): NodeStatus {
  const cluster = { state: 'alive', saidAt: 0, facts: { ...facts, measures: { ...measures, utilization } } } as const;
  return {
    name: `n${id}`,
    id,
    address: `10.11.0.${id}`,
    stage,
    since: 0,
    lastSeen: 9000,
    bootedAt: 1000,
    reached: { up: 8500 },
    cluster,
  };
}

const statusOf = (...nodes: readonly NodeStatus[]): FarmStatus => ({ farm: 'lab', serving: true, nodes, unknown: [] });

const publicRoom = (status: FarmStatus, now: number) => statusRoom(status, [], () => 'default', now);

test('nodes with the same problem share one alert; nodes that are off, booting or on local disk have none', () => {
  const nodes = [
    node(1, 'silent'),
    node(2, 'silent'),
    node(3, 'root'),
    node(4, 'leaving'),
    node(5, 'menu'),
    node(6, 'up'),
    node(7, 'off'),
  ];
  expect(nodeFindings(nodes, 60_000).map(({ message }) => message)).toEqual([
    'n[1-2]: the node has stopped reporting, although it was not shut down',
  ]);
  expect(nodeFindings(nodes, 3_600_000).map((finding) => finding.nodes)).toEqual([['n1', 'n2'], ['n3']]);
});

test('a browser gets the full room once, then only changes, and nothing after its session ends', () => {
  let status = statusOf(node(1, 'up'), node(2, 'up'), node(3, 'up'));
  let isSignedIn = true;
  const watchers = new Watchers(() => publicRoom(status, 0), silentLog);
  const heard: unknown[] = [];
  watchers.source({ client: undefined, isAuthorized: () => isSignedIn })({
    send: (event, data) => heard.push([event, JSON.parse(data)]),
    end: () => heard.push('end'),
  });
  expect(heard.splice(0)).toEqual([['room', roomJson(publicRoom(status, 0))]]);
  watchers.pushUpdate();
  status = statusOf(node(1, 'up'), node(2, 'up', 1));
  watchers.pushUpdate();
  isSignedIn = false;
  watchers.pushUpdate();
  expect(heard).toEqual([
    ['change', {}],
    ['change', { machines: { n2: publicRoom(status, 0).machines.get('n2'), n3: null } }],
    'end',
  ]);
});

test('an unreadable session closes the streams without crashing the server', () => {
  const heard: string[] = [];
  const watchers = new Watchers(
    () => publicRoom(statusOf(), 0),
    (_level, event) => heard.push(event),
  );
  const mayGoOn = (): never => {
    throw new Error('EMFILE');
  };
  watchers.source({ client: undefined, isAuthorized: mayGoOn })({ send: () => {}, end: () => heard.push('end') });
  watchers.pushUpdate();
  expect(heard).toEqual(['page.failed', 'end']);
});

test('a machine that booted from its local disk is shown as away after a few minutes', () => {
  const isAway = (now: number) =>
    [...publicRoom(statusOf(node(1, 'menu'), node(2, 'root')), now).machines.values()].map((machine) => machine.isAway);
  expect([isAway(60_000), isAway(3_600_000)]).toEqual([
    [false, false],
    [true, false],
  ]);
});

test('the last hour has 360 values, the oldest first, with gaps where a machine did not report', () => {
  const hour = new LastHour();
  for (let sample = 0; sample < 400; sample++)
    hour.sample([node(1, sample === 398 ? 'silent' : 'up', (sample % 100) / 100), node(2, 'up', 1)], sample, sample);
  const first = hour.ofMachine('n1');
  const farm = hour.ofFarm();
  expect([first.busy.length, first.busy[0], ...first.busy.slice(-3), first.memoryUsed[0]]).toEqual([
    360,
    0.4,
    0.97,
    null,
    0.99,
    0.5,
  ]);
  expect([farm.busy[0], farm.up?.slice(-2), farm.jobs?.[0], farm.end]).toEqual([0.7, [1, 2], 40, 399]);
});

test('metrics use seconds and bytes, and a silent node has no stale load', () => {
  const lines = metricsText(statusOf(node(1, 'up'), node(2, 'silent')), 0).split('\n');
  const expected = [
    'farm_nodes{stage="silent"} 1',
    'farm_troubles 1',
    'farm_node_load{node="n1"} 1.25',
    'farm_node_memory_size_bytes{node="n1"} 17179869184',
  ];
  expect(lines).toEqual(expect.arrayContaining(expected));
  expect(lines.filter((line) => line.includes('"n2"'))).toEqual([
    'farm_node_up{node="n2"} 0',
    'farm_node_last_seen_timestamp_seconds{node="n2"} 9',
    'farm_node_boot_duration_seconds{node="n2"} 7.5',
  ]);
});
