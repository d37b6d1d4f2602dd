// Tests which nodes the status leaves to Slurm's `sleep_after`. Opening hours never switch those off.
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { silentLog } from '../../../src/base/log.ts';
import { parseFarm } from '../../../src/config/config.ts';
import { batchPaths } from '../../../src/features/slurm/paths.ts';
import { server } from '../../../src/features/slurm/server.ts';
import { farmStatus, noAgentReports } from '../../../src/nodes/machines/status.ts';
import type { ServerContext } from '../../../src/server/feature-server.ts';

const config = `name: lab
sealed: false
networks: { main: { interface: eth1, address: 10.11.0.1/24 } }
batch: { queue: slurm, sleep_after: 30m }
nodes:
  n1: { id: 1, mac: "52:54:00:12:34:56", ip: 10.11.0.11 }
  n2: { id: 2, mac: "52:54:00:12:34:57", ip: 10.11.0.12, image: without-slurm }
`;

it('Slurm puts only the nodes of its queue to sleep, and has all until it is known which those are', async () => {
  const directory = mkdtempSync(join(tmpdir(), 'farm-sleep-'));
  const { members } = batchPaths(directory);
  mkdirSync(dirname(members), { recursive: true });
  writeFileSync(members, '["n1"]');
  const farm = parseFarm(config, directory);
  const context = { live: { directory, published: { farm } }, log: silentLog } as ServerContext;
  const service = server.open?.(context);
  const status = farmStatus(farm, [], noAgentReports, true, 0);
  const sleepers = () => service?.describe?.(status).nodes.flatMap((node) => (node.sleepsByQueue ? node.name : []));
  expect(sleepers()).toEqual(['n1', 'n2']);
  await expect.poll(sleepers).toEqual(['n1']);
});
