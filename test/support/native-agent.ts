// The part of an agent that has jobs, for native-nodes.ts: real criu, gossip, links and deputies, but no NFS. Both nodes see the same files.
// Node 1 takes orders on a TCP port, as /hpc would: `move PID NODE`, `ask PID NODE` (which does not wait), `show PID`. Events are lines of JSON.
import { once } from 'node:events';
import { createServer } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { startLink } from '../../src/agent/link/tls-link.ts';
import { openSampler } from '../../src/agent/machine/sample.ts';
import { startMembership } from '../../src/agent/membership/member.ts';
import { startMigration } from '../../src/agent/migration.ts';
import { openState } from '../../src/agent/settings/kept-state.ts';
import { ipv4 } from '../../src/base/addresses.ts';
import { sentence } from '../../src/base/errors.ts';
import type { Log } from '../../src/base/log.ts';
import { noFlags } from '../../src/cluster/entry.ts';

const id = Number(process.argv[2]);
const addresses = new Map([1, 2].map((node) => [node, ipv4(`127.0.0.${node}`)]));
const map = () => ({ addresses, ids: new Map([...addresses].map(([node, address]) => [address, node])) });
const log: Log = (_level, event, fields) => void process.stdout.write(`${JSON.stringify({ event, ...fields })}\n`);
const self = { id, address: ipv4(`127.0.0.${id}`) };
const keys = () => [Buffer.from('k'.repeat(64))] as const;
const flags = { ...noFlags, stay: true };
const state = await openState('/run/state', { flags, gateways: 0, speed: undefined }, log);
const facts = { flags, guests: 0, version: '0', speed: 1, cpus: 1, measures: undefined };
const refuse = (reason: string) => log('warn', 'refused', { reason });
const { table, tell } = await startMembership({
  ...{ cluster: 'farm', port: 5428, interval: 200, self, incarnation: state.get().incarnation },
  ...{ map, keys, facts: () => facts, refuse, onChange() {}, log },
});
const link = await startLink({ self, map, keys, refuse, log });
const migration = await startMigration({
  ...{ self, agentVersion: '0', incarnation: state.get().incarnation, map, names: () => new Map(), keys, table, state, link, refuse, log },
  ...{ sampler: openSampler(performance.now()), measures: () => undefined, rootOf: async () => '/', image: '', server: '127.0.0.1', homeLost: 'kill' },
  ...{ adopt: 'all', way: { flags: () => flags, isSeated: () => false }, tell, report() {} },
});
const { source } = migration;
const show = (pid: number) => source.jobs().find((job) => job.pid === pid) ?? source.plain(pid);

async function obey([order, word, node = '']: readonly string[]): Promise<string> {
  const pid = Number(word);
  if (order === 'show') return JSON.stringify(show(pid));
  while (order === 'move' && table.members.get(2)?.state !== 'alive') await delay(20);
  source.send(pid, node);
  while (order === 'move' && ['', 'moving'].includes(show(pid)?.asked ?? 'ended')) await delay(20);
  return show(pid)?.asked ?? 'ended';
}

const orders = createServer((socket) => {
  socket.on('error', () => socket.destroy());
  socket.once('data', async (line) => socket.end(`${await obey(String(line).trim().split(' ')).catch(sentence)}\n`));
});
await once(orders.listen(7100, self.address), 'listening');
log('info', 'ready');
process.once('SIGTERM', async () => {
  await migration.close();
  process.exit(0);
});
