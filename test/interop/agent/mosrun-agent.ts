// A test agent for mosrun.test.ts in a network namespace: link, mosruns and plain processes. Logs JSON lines and exits
// on stdin EOF.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { serveLaunchRequests } from '../../../src/agent/jobs/adoption/launch-requests.ts';
import { announceAgent } from '../../../src/agent/jobs/mosrun/request-directory.ts';
import { isForegroundStopped, treeStats } from '../../../src/agent/jobs/proc/processes.ts';
import { openHome } from '../../../src/agent/jobs/self-contained/home/home.ts';
import { createLostJobDetector } from '../../../src/agent/jobs/self-contained/home/lost-jobs.ts';
import { MosrunProcesses } from '../../../src/agent/jobs/self-contained/home/mosrun-processes.ts';
import { Hosting } from '../../../src/agent/jobs/self-contained/job/hosting.ts';
import { createStreamAttacher } from '../../../src/agent/jobs/self-contained/streams/streams.ts';
import { holdsCall } from '../../../src/agent/messages/jobs.ts';
import { type Ipv4, ipv4 } from '../../../src/base/addresses.ts';
import type { Log } from '../../../src/base/log.ts';
import { serveCall } from '../../../src/cluster/link/link.ts';
import { startLink } from '../../../src/cluster/link/tls-link.ts';
import { fakeNode } from '../../support/fake-node.ts';
import { plainEngine } from '../../support/plain-engine.ts';

const [id = '1', directory = '', base = '10.98.0.'] = process.argv.slice(2);
const self = Number(id);
const addresses = new Map<number, Ipv4>([1, 2].map((node) => [node, ipv4(`${base}${node}`)]));
const map = { addresses, ids: new Map([...addresses].map(([node, address]) => [address, node])) };
const tell = (event: string, fields: object = {}) => process.stdout.write(`${JSON.stringify({ event, ...fields })}\n`);
const log: Log = (_level, event, fields) => void tell(event, fields);
const link = await startLink({
  self: { id: self, address: ipv4(`${base}${id}`) },
  map: () => map,
  keys: () => [Buffer.from('k'.repeat(64))],
  refuse: (reason, from) => void tell('refused', { reason, from }),
  log,
});
/** Nodes that a test has declared dead. The clock runs 100 times faster, to shorten the one-minute timeout. */
const dead = new Set<number>();
const node = fakeNode(self, {
  link,
  log,
  now: () => 100 * performance.now(),
  member: (other) => ({ state: dead.has(other) ? 'dead' : 'alive', incarnation: 1, since: Number.NEGATIVE_INFINITY }),
});
const notHere = () => Promise.reject(new Error('plain processes do not move'));
const attach = createStreamAttacher({
  link,
  log,
  notifyKilled() {},
  isStopped: async (job) => isForegroundStopped(treeStats(job.pid)),
});
const hosting = new Hosting(node, { ...plainEngine, receive: notHere, restart: notHere }, attach, () => false);
serveCall(link, holdsCall, (_from, { job }) => ({ holds: hosting.holds(job) }));
const home = openHome(node, join(directory, '../homes'));
const mosruns = new MosrunProcesses(node, home, {
  directory,
  startHere: (spec, options) => hosting.start(spec, options),
  restore: notHere,
  ended() {},
  facts: () => ({ home: self, hostname: `n${id}`, mounts: [], image: '' }),
  nodes: () => [...addresses].map(([other, address]) => ({ id: other, address, name: `n${other}.farm.lan` })),
  async place() {
    while (existsSync(join(directory, '../undecided'))) await delay(20);
    return 2;
  },
});
const stopLaunches = serveLaunchRequests(join(directory, '../launches'), log, async () => ({ kind: 'self-contained' }));
const stopAnnouncing = announceAgent(directory);
const findLost = createLostJobDetector(node, {
  home,
  hosting,
  members: { members: new Map(), checks: new Set() },
  returns: () => false,
  nodeLost() {},
});
const looks = setInterval(() => {
  findLost();
  // Revive a node once its jobs are declared lost, since later tests need it.
  for (const other of dead) if (![...home.table.jobs.values()].some((job) => job.node === other)) dead.delete(other);
}, 50);
tell('ready');

process.stdin.resume().on('data', (text) => {
  const [order, word] = text.toString().trim().split(' ');
  if (order === 'gone') dead.add(Number(word));
});
process.stdin.on('end', async () => {
  clearInterval(looks);
  stopLaunches();
  stopAnnouncing();
  mosruns.stop();
  await hosting.leave();
  await mosruns.leave();
  await link.close();
  process.exit(0);
});
