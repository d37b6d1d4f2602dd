// Tests the totals of a booting room.

import { expect, test } from 'vitest';
import { progressLine } from '../../../src/cli/nodes/status.ts';
import { nodeFindings } from '../../../src/doctor/nodes/problems.ts';
import type { FarmStatus } from '../../../src/nodes/machines/status.ts';
import { withProgress } from '../../../src/nodes/machines/status-progress.ts';
import type { NodeStatus } from '../../../src/nodes/machines/status-response.ts';
import { readStatus } from '../../../src/nodes/machines/status-response.ts';
import { statusRoom } from '../../../src/web/room.ts';

function room(...stages: readonly NodeStatus['stage'][]): FarmStatus {
  const nodes = stages.map((stage, id) => ({
    name: `n${id}`,
    id,
    address: `10.0.0.${id}`,
    stage,
    since: 0,
    lastSeen: 0,
  }));
  return { farm: 'lab', serving: true, nodes, unknown: [] };
}

test('the status counts nodes by stage, and those that wait', () => {
  const waiting = new Set(['10.0.0.1', '10.9.9.9']);
  const status = withProgress(room('up', 'kernel', 'kernel', 'dhcp', 'off'), waiting, 0);
  expect(status.progress).toEqual({
    up: 1,
    booting: [
      { stage: 'dhcp', count: 1 },
      { stage: 'kernel', count: 2 },
    ],
    waiting: 1,
  });
  const received = readStatus(JSON.parse(JSON.stringify(status)));
  expect(received.nodes.map((node) => node.waiting)).toEqual([undefined, true, undefined, undefined, undefined]);
  expect(progressLine(received)).toBe('1 of 5 up; booting: 1 dhcp, 2 kernel; 1 waiting for the server\n\n');
  expect(statusRoom(status, [], () => 'default', 0).machines.get('n1')?.waiting).toBe(true);
});

test('one booting node, and nodes that have long left for their disks, are no boot storm', () => {
  expect(progressLine(withProgress(room('root', 'menu', 'menu'), new Set(), 600_000))).toBe('');
});

test('a node that waits for the server is not stuck', () => {
  const { nodes } = withProgress(room('kernel', 'kernel'), new Set(['10.0.0.0']), 3_600_000);
  expect(nodeFindings(nodes, 3_600_000).map((finding) => finding.nodes)).toEqual([['n1']]);
});

test('tells what a node without criu cannot do', () => {
  const nodes = [true, undefined].map((lacksCriu, index) => ({ name: `n${index}`, stage: 'up', agent: { lacksCriu } }));
  expect(nodeFindings(nodes as NodeStatus[], 0).map(({ message }) => message)).toEqual([
    'n0: criu does not run there, so processes migrate, but self-contained jobs and checkpoints are refused',
  ]);
});
