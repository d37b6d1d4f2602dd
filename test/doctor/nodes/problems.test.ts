// Tests the advice for a boot that stands still after it has got its root.
import { expect, it } from 'vitest';
import { nodeFindings } from '../../../src/doctor/nodes/problems.ts';
import type { NodeStatus } from '../../../src/nodes/machines/status-response.ts';

it.each([
  ['mounted: 10.11.0.1:/debian-13/0a7731c05d9e', true],
  ['streamed: http://10.11.0.1/images/debian-13/0a7731c05d9e/root.squashfs', false],
])('a node that is stuck after "%s" may have lost its power; NFS is suspected: %s', (detail, isNfs) => {
  const node = { name: 'n1', stage: 'root', since: 0, detail } as NodeStatus;
  const hint = nodeFindings([node], 3_600_000)[0]?.hint ?? '';
  expect([hint.includes('lost its power'), hint.includes('NFS port')]).toEqual([true, isNfs]);
});
