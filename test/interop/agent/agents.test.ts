// Three real agents on loopback: discovery, reports, failure detection and rejoining.
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import manifest from '../../../package.json' with { type: 'json' };
import { replaceFile } from '../../../src/base/files/replace-file.ts';
import { noFlags } from '../../../src/cluster/entry.ts';
import { encodeGossip, type Gossip } from '../../../src/cluster/gossip.ts';
import { gossipKey } from '../../../src/cluster/key.ts';
import { maxReportedMembers } from '../../../src/cluster/messages/server/report.ts';
import {
  type AgentWorkspace,
  createAgentWorkspace,
  type Launched,
  type Listener,
  launch,
  listenForReports,
  network,
  residentMemory,
  runAgent,
} from '../../agent/launch.ts';

/** The agent takes 85 MiB on the Node.js 26 that runs these tests, two thirds of it for the node binary. */
const residentMax = 100;

const port = 5428;
let place: AgentWorkspace;
let server: Listener;
let serverPort: number;
const agents = new Map<number, Launched>();

function map(): string {
  return join(place.path, 'openmosix.map');
}

function start(id: number): Launched {
  const agent = launch(place, `agent${id}`, [
    ...[
      '--map',
      map(),
      '--key-file',
      join(place.path, 'key'),
      '--server',
      `127.0.0.1:${serverPort}`,
      '--address',
      `${network}.${id}`,
    ],
    ...['--cluster-port', String(port), '--interval', '100', '--report-interval', '500', '--boot-env', '/nonexistent'],
  ]);
  agents.set(id, agent);
  return agent;
}

function agent(id: number): Launched {
  const found = agents.get(id);
  if (found === undefined) throw new Error(`agent ${id} was not started`);
  return found;
}

/** An agent that read the file between its truncation and the write would take its node for removed. */
const writeMap = (text: string): void => replaceFile(map(), text, 0o644);

beforeAll(async () => {
  place = await createAgentWorkspace();
  server = await listenForReports();
  serverPort = server.port;
  writeMap(`# three nodes\n1 ${network}.1 3\n`);
}, 60_000);

afterAll(async () => {
  for (const { child } of agents.values()) child.kill('SIGKILL');
  await Promise.all([...agents.values()].map(({ ended }) => ended));
  await server.close();
  place.remove();
});

describe('three agents', () => {
  test('see each other alive and report to the server', async () => {
    for (const id of [1, 2, 3]) start(id);
    for (const id of [1, 2, 3]) {
      for (const other of [1, 2, 3].filter((one) => one !== id))
        await agent(id).until(new RegExp(`^member.alive id=${other} `, 'm'));
      const report = await server.until(
        `of node ${id} with two live members`,
        (one) => one.id === id && one.counts.alive === 2,
      );
      expect(report).toMatchObject({
        stage: 'agent',
        system: 'starting',
        version: manifest.version,
        members: [{ state: 'alive' }, { state: 'alive' }],
      });
      expect(report.memory.total).toBeGreaterThan(report.memory.available);
    }
  });

  test('report being up soon after systemd does', async () => {
    expect(server.reports.some(({ stage }) => stage === 'up')).toBe(false);
    place.finishBoot();
    for (const id of [1, 2, 3]) {
      expect(await server.until(`that node ${id} is up`, (one) => one.id === id && one.stage === 'up')).toMatchObject({
        system: 'running',
      });
    }
  });

  test('show their view as text and JSON', async () => {
    const { status, stdout } = await runAgent(place, ['status', '--socket', agent(1).socket]);
    expect(status).toBe(0);
    expect(stdout).toMatch(/ is node 1 of cluster farm \(.*openmosix\.map\), stage up, system running\n/);
    expect(stdout).toMatch(/^ID +ADDRESS +STATE +HEARD +LOAD +SPEED +CPUS +FREE MEMORY +FLAGS$/m);
    expect(stdout).toMatch(new RegExp(`^1 +${network}\\.1 +self +- +\\d+ +\\d+ +\\d+ +\\d+/\\d+ MiB +-$`, 'm'));
    expect(stdout).toMatch(
      new RegExp(`^3 +${network}\\.3 +alive +\\d\\.\\d s +\\d+ +\\d+ +\\d+ +\\d+/\\d+ MiB +-$`, 'm'),
    );
    const json: unknown = JSON.parse((await runAgent(place, ['status', '--json', '--socket', agent(1).socket])).stdout);
    expect(json).toMatchObject({
      id: 1,
      members: [
        { id: 1, state: 'self' },
        { id: 2, state: 'alive' },
        { id: 3, state: 'alive' },
      ],
    });
  });

  test('use little memory', () => {
    for (const id of [1, 2, 3]) expect(residentMemory(agent(id))).toBeLessThan(residentMax);
  });

  test('drop and count invalid datagrams', async () => {
    const unknownMachine = createSocket('udp4');
    unknownMachine.bind(0, `${network}.77`);
    await once(unknownMachine, 'listening');
    for (const bytes of [
      Buffer.alloc(0),
      Buffer.from('FARM'),
      Buffer.alloc(1400, 0xff),
      Buffer.from('GET / HTTP/1.0\r\n\r\n'.repeat(4)),
    ]) {
      unknownMachine.send(bytes, port, `${network}.1`);
    }
    await agent(1).until(/^cluster.refused reason=short from=127\S+\.77 /m);
    await agent(1).until(/^cluster.refused reason=gossip.magic from=127\S+\.77 /m);
    unknownMachine.close();
    const { stdout } = await runAgent(place, ['status', '--socket', agent(1).socket]);
    expect(stdout).toMatch(/^datagrams refused: .*short 2, gossip.magic 2$/m);
  });

  test('reject datagrams that have another key, were tampered with or are replayed', async () => {
    const view = async () => {
      const { members } = JSON.parse((await runAgent(place, ['status', '--json', '--socket', agent(1).socket])).stdout);
      // Their speeds may be measured again meanwhile.
      return members.map(({ id, facts }: { id: number; facts: { flags: unknown; version: string; speed: number } }) => [
        id,
        facts.flags,
        facts.version,
        facts.speed > 1,
      ]);
    };
    const before = await view();
    const since = agent(1).output().length;
    const incarnation = server.reports.findLast(({ id }) => id === 1)?.incarnation ?? 0;
    const theirs = server.reports.findLast(({ id }) => id === 2)?.incarnation ?? 0;
    const lie: Gossip = {
      kind: 'leave',
      cluster: 'farm',
      sender: 2,
      recipient: 1,
      incarnation: theirs,
      echo: incarnation,
      sequence: 1,
      subject: 2,
      claims: [{ id: 3, state: 'dead', incarnation: Number.MAX_SAFE_INTEGER - 1, refutation: 9 }],
      entries: [
        {
          id: 2,
          incarnation: theirs,
          refutation: 0,
          beat: 4e9,
          age: 0,
          facts: {
            flags: { ...noFlags, stay: true },
            guests: 0,
            version: '9.9.9',
            speed: 1,
            cpus: 1,
            measures: undefined,
          },
        },
      ],
    };
    const key = gossipKey(Buffer.from('c0ffee00'.repeat(8)));
    const good = encodeGossip(lie, key);
    const changed = Buffer.from(good);
    changed[40]! ^= 1;
    const attacks = [
      ['gossip.key', encodeGossip(lie, gossipKey(Buffer.from('deadbeef'.repeat(8))))],
      ['gossip.key', changed],
      ['address', good], // valid key, but not sent from node 2's address
      ['stranger', encodeGossip({ ...lie, sender: 9, entries: [] }, key)],
    ] as const;
    const liar = createSocket('udp4');
    liar.bind(0, `${network}.78`);
    await once(liar, 'listening');
    for (const [reason, bytes] of attacks) {
      for (let i = 0; i < 5; i += 1) liar.send(bytes, port, `${network}.1`);
      await agent(1).until(new RegExp(`^cluster.refused reason=${reason} `, 'm'), since);
    }
    liar.close();
    expect(await view()).toEqual(before);
    expect(agent(1).output().slice(since)).not.toMatch(/^member\.(dead|left) /m);
  });

  test('keep working during a staggered key rotation', async () => {
    const old = 'c0ffee00'.repeat(8);
    const fresh = 'badc0de5'.repeat(8);
    const since = [1, 2, 3].map((id) => agent(id).output().length);
    for (const keys of [`${old}\n${fresh}\n`, `${fresh}\n${old}\n`, `${fresh}\n`]) {
      const before = [1, 2, 3].map((id) => agent(id).output().length);
      writeFileSync(join(place.path, 'key'), keys);
      for (const id of [1, 2, 3]) await agent(id).until(/^key.read /m, before[id - 1]);
    }
    for (const id of [1, 2, 3])
      expect(
        agent(id)
          .output()
          .slice(since[id - 1]),
      ).not.toMatch(/^member\.(dead|left) /m);
    const { members } = JSON.parse((await runAgent(place, ['status', '--json', '--socket', agent(1).socket])).stdout);
    for (const { age = 0 } of members) expect(age).toBeLessThan(5);
  });

  test('mark a killed agent suspect, then dead, on both peers and the server', async () => {
    const since = server.reports.length;
    const before1 = agent(1).output().length;
    const before2 = agent(2).output().length;
    agent(3).child.kill('SIGKILL');
    expect(await agent(3).ended).toBe('SIGKILL');
    for (const [id, before] of [
      [1, before1],
      [2, before2],
    ] as const) {
      const suspected = await agent(id).until(/^member.suspect id=3 /m, before);
      await agent(id).until(/^member.dead id=3 /m, suspected - 60);
      await server.until(
        `of node ${id} that 3 is dead`,
        (one) => one.id === id && one.members.some((member) => member.id === 3 && member.state === 'dead'),
        since,
      );
    }
  });

  test('readmit it when it restarts', async () => {
    const before = agent(1).output().length;
    const old = Math.max(...server.reports.filter(({ id }) => id === 3).map(({ incarnation }) => incarnation));
    start(3);
    await agent(1).until(/^member.alive id=3 /m, before);
    const back = await server.until(
      'of the new incarnation',
      (one) => one.id === 3 && one.incarnation > old && one.counts.alive === 2,
    );
    // The speed is persisted, so concurrent load cannot lower it.
    expect(back.seen[0]?.facts.speed).toBeGreaterThanOrEqual(
      server.reports.find(({ id }) => id === 3)?.seen[0]?.facts.speed ?? 0,
    );
    expect(agent(3).output()).not.toMatch(/^speed\.measured[\s\S]*^agent\.started/m);
  });

  test('keep running without the server and reconnect', async () => {
    const before = agent(1).output().length;
    await server.close();
    await agent(1).until(/^report.failed .*ECONN(?:REFUSED|RESET)/m, before);
    expect(agent(1).child.exitCode).toBeNull();
    server = await listenForReports(serverPort);
    await agent(1).until(/^report.resumed after=\d+/m, before);
    await server.until('of all three', () => new Set(server.reports.map(({ id }) => id)).size === 3);
  });

  test('reload the map from disk, and keep the old one while the new one is invalid', async () => {
    const before = agent(1).output().length;
    writeMap(`1 ${network}.1\n`);
    const refused = await agent(1).until(
      /^map.refused code=map.invalid reason=".*line 1: .* has 2 fields, not 3/m,
      before,
    );
    writeMap(`1 ${network}.1 3\n200 ${network}.200 55\n300 127.9.0.1 40\n`);
    await agent(1).until(/^map.read .*nodes=98/m, refused);
    const report = await server.until('about the new nodes', (one) => one.id === 1 && one.counts.unknown === 95);
    expect(report.counts.alive).toBe(2);
    expect(report.members).toHaveLength(maxReportedMembers);
    expect(report.members.slice(0, 2)).toMatchObject([
      { id: 2, state: 'alive' },
      { id: 3, state: 'alive' },
    ]);
  });

  test('announce their departure to peers and server within a second of SIGTERM', async () => {
    const before = agent(1).output().length;
    const asked = performance.now();
    agent(2).child.kill('SIGTERM');
    expect(await agent(2).ended).toBe(0);
    expect(performance.now() - asked).toBeLessThan(1000);
    await agent(1).until(/^member.left id=2 /m, before);
    await server.until('that node 2 leaves', (one) => one.id === 2 && one.stage === 'leaving');
    await server.until('of node 1 that 2 has left', (one) => one.id === 1 && one.counts.left === 1);
  });

  test('announce their departure even without a server', async () => {
    await server.close();
    const asked = performance.now();
    agent(3).child.kill('SIGTERM');
    expect(await agent(3).ended).toBe(0);
    expect(performance.now() - asked).toBeLessThan(1000);
    server = await listenForReports(serverPort);
  });

  test('exit when the map changes their identity, so that a restart applies it', async () => {
    writeMap(`7 ${network}.1 1\n`);
    expect(await agent(1).ended).toBe(2);
    expect(agent(1).output()).toMatch(/says that this machine is node 7 at \S+, but it was node 1 at /);
  });
});
