// Tests how many NFS processes a farm gets.
import { expect, it } from 'vitest';
import { nfsProcessCount } from '../../src/server/nfs-processes.ts';

it.each([
  { nodes: 0, cpus: 32, configured: undefined, count: 1 },
  { nodes: 500, cpus: 32, configured: undefined, count: 1 },
  { nodes: 501, cpus: 32, configured: undefined, count: 2 },
  { nodes: 2000, cpus: 32, configured: undefined, count: 4 },
  { nodes: 2000, cpus: 2, configured: undefined, count: 2 },
  { nodes: 30, cpus: 2, configured: 8, count: 8 },
])('$nodes nodes on $cpus CPUs get $count NFS processes, if $configured are configured', (row) => {
  expect(nfsProcessCount({ nfs: { processes: row.configured }, nodes: new Array(row.nodes) }, row.cpus)).toBe(
    row.count,
  );
});
