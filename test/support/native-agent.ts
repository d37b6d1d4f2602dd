// An agent's job subsystem for native-nodes.ts: real CRIU, gossip, links and deputies, with shared files instead of
// NFS. Prints events as JSON lines. Node 1 accepts commands over TCP in place of /hpc: `move PID NODE`, `ask PID NODE`
// (does not wait), `show PID`, `list`, and in place of the server `job checkpoint PID` and `job restart PID [NODE]`.
// Any node accepts `send-guests NODE`.
// Arguments: the node id, and `count`, `agents`, `visitSeconds`, `cpus` and `adopt` of NativeOptions.

import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { duplexPair } from 'node:stream';
import { setTimeout as delay } from 'node:timers/promises';
import { standardSpeed } from '../../src/agent/balancing-rules/load.ts';
import { startGuestEviction } from '../../src/agent/jobs/guest-eviction.ts';
import { notReadyError, writeNoJobsReason } from '../../src/agent/jobs/mosrun/no-jobs.ts';
import { selfContainedKind } from '../../src/agent/jobs/self-contained/kind.ts';
import { startMigration } from '../../src/agent/jobs/start.ts';
import { watchAlwaysOnFile } from '../../src/agent/membership/file-watchers.ts';
import { startMembership } from '../../src/agent/membership/member.ts';
import { ownFacts } from '../../src/agent/own-facts.ts';
import { openTrust, sealedTrust } from '../../src/agent/sealed/peer-trust.ts';
import type { AdoptMode } from '../../src/agent/settings/openmosix-config.ts';
import { openState } from '../../src/agent/settings/persistent-state.ts';
import { ipv4 } from '../../src/base/addresses.ts';
import { errorMessage } from '../../src/base/errors.ts';
import type { Log } from '../../src/base/log.ts';
import { noFlags } from '../../src/cluster/entry.ts';
import { firstFrame } from '../../src/cluster/link/first-frame.ts';
import { startLink } from '../../src/cluster/link/tls-link.ts';
import { readReplyFrame } from '../../src/cluster/messages/envelope.ts';
import { jobPurpose } from '../../src/cluster/messages/server/jobs.ts';
import { groupSampler } from './group-sampler.ts';
import { sealOf } from './seal-server.ts';

const [id = 1, count = 2, , visitSeconds = 0, cpus = 1] = process.argv.slice(2).map(Number);
const isBalancing = process.argv[4] === 'balancing';
const adopt = process.argv[7] as AdoptMode;
const addresses = new Map(Array.from({ length: count }, (_, index) => [index + 1, ipv4(`127.0.0.${index + 1}`)]));
const map = () => ({ addresses, ids: new Map([...addresses].map(([node, address]) => [address, node])) });
const log: Log = (_level, event, fields) => void process.stdout.write(`${JSON.stringify({ event, ...fields })}\n`);
const self = { id, address: ipv4(`127.0.0.${id}`) };
const keys = () => [Buffer.from('k'.repeat(64))] as const;
const flags = { ...noFlags, stay: !isBalancing };
writeNoJobsReason(notReadyError);
const speed = { value: standardSpeed, hardware: '', set: true };
const state = await openState('/run/state', { flags, gateways: 0, speed }, log);
const now = () => performance.now();
const sampler = groupSampler(cpus);
let guests = (): number => 0;
const rule = isBalancing ? { hours: undefined, awayAfter: 1000 * visitSeconds } : undefined;
const way = startGuestEviction({
  rule,
  flags: () => flags,
  guests: () => guests(),
  announce: () => announce(),
  now,
  log,
});
const own = ownFacts({ state, flags: way.flags, sampler, guests: () => guests(), version: '0', now });
const refuse = (reason: string) => log('warn', 'refused', { reason });
const readSeal = () => JSON.parse(readFileSync('/tmp/seal.json', 'utf8'));
const seal = existsSync('/tmp/seal.json') ? sealOf(id, readSeal, log) : undefined;
const trust = seal === undefined ? openTrust : sealedTrust(seal.keys, seal.logins);
setInterval(trust.refresh, 200);
const { table, announce } = await startMembership({
  cluster: 'farm',
  port: 5428,
  interval: isBalancing ? 1000 : 200,
  self,
  incarnation: state.get().incarnation,
  map,
  keys,
  facts: isBalancing ? own.measure : own.facts,
  refuse,
  onChange() {},
  log,
  pairKeys: trust.link?.keys,
});
const link = await startLink({ self, map, keys, refuse, log, seal: trust.link });
const handlers = new Map<string, Parameters<typeof link.serve>[1]>();
const serve = link.serve.bind(link);
link.serve = (purpose, handler) => {
  handlers.set(purpose, handler);
  serve(purpose, handler);
};

const alwaysOn = await watchAlwaysOnFile(log, '/tmp/always-on');
setInterval(() => void alwaysOn.poll(), 200);
const files = { rootOf: async () => '/', locate: async () => undefined, wakeFiles: async () => {} };
const kinds = existsSync('/tmp/adoption-alone') ? [] : [selfContainedKind(files)];
const migration = await startMigration(
  {
    self,
    incarnation: state.get().incarnation,
    map,
    names: () => new Map(),
    table,
    state,
    link,
    log,
    sampler,
    measures: own.measures,
    image: isBalancing ? '/native/1' : '', // with an image, guests take code from their own node
    server: '127.0.0.1',
    homeLost: 'kill',
    trust,
    adopt,
    commonFeatures: () => (existsSync('/tmp/mixed-cpus') ? [] : undefined),
    alwaysOn: () => alwaysOn.addresses,
    eviction: way,
    announce,
    report() {},
  },
  kinds,
);
const { source } = migration;
({ guests } = migration);
const show = (pid: number) => source.jobs().find((job) => job.pid === pid) ?? source.unlisted(pid);

async function requestAsServer([ask, pid, node]: readonly string[]): Promise<string> {
  const job = migration.reportedJobs().find((each) => each.id.startsWith(`${id}-${pid}-`))?.id;
  const [stream, replies] = duplexPair();
  handlers.get(jobPurpose)?.(0, node === undefined ? { ask, job } : { ask, job, node: Number(node) }, stream);
  const reply = readReplyFrame(await firstFrame(replies, 180_000));
  return 'code' in reply ? `${reply.code}: ${reply.message}` : `${ask} done`;
}

async function obey([order, ...words]: readonly string[]): Promise<string> {
  if (order === 'job') return await requestAsServer(words);
  if (order === 'list') return Array.from(source.jobs(), ({ pid }) => pid).join(' ');
  const [word, node = ''] = words;
  if (order === 'send-guests') {
    while (source.guests().length === 0) await delay(20);
    for (const guest of source.guests()) source.sendGuest(guest.pid, String(word));
    return 'sent';
  }
  const pid = Number(word);
  if (order === 'show') return JSON.stringify(show(pid));
  if (order === 'lock' || order === 'unlock') {
    source.lock(pid, order === 'lock');
    return `${order}ed`;
  }
  while (order === 'move' && table.members.get(2)?.state !== 'alive') await delay(20);
  source.send(pid, node);
  while (order === 'move' && ['', 'moving'].includes(show(pid)?.asked ?? 'ended')) await delay(20);
  return show(pid)?.asked ?? 'ended';
}

const orders = createServer((socket) => {
  socket.on('error', () => socket.destroy());
  socket.once('data', async (line) =>
    socket.end(`${await obey(String(line).trim().split(' ')).catch(errorMessage)}\n`),
  );
});
await once(orders.listen(7100, self.address), 'listening');
log('info', 'ready');
process.once('SIGTERM', async () => {
  await migration.close();
  process.exit(0);
});
