// Tests what the server of a sealed farm gives each agent: its own key, the keys for its peers, and their logins.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import type { Ipv4 } from '../../../src/base/addresses.ts';
import { systemClock } from '../../../src/base/clock.ts';
import { silentLog } from '../../../src/base/log.ts';
import type { HttpRequest } from '../../../src/boot/http/server.ts';
import { builtinOverlays } from '../../../src/cli/package.ts';
import { noFlags } from '../../../src/cluster/entry.ts';
import { commandKey } from '../../../src/cluster/key.ts';
import { decodeCommands } from '../../../src/cluster/messages/server/ctl-commands.ts';
import { readPairKeys } from '../../../src/cluster/messages/server/peers.ts';
import { nonceHeader, signatureHeader, signReport } from '../../../src/cluster/messages/server/signature.ts';
import { parseFarm } from '../../../src/config/config.ts';
import { initFarm } from '../../../src/config/edit/init-farm.ts';
import { mountable } from '../../../src/config/trust.ts';
import { Seal } from '../../../src/features/sealed/seal.ts';
import { server } from '../../../src/features/sealed/server.ts';
import { BootActions } from '../../../src/nodes/machines/action-store.ts';
import { BootTracker } from '../../../src/nodes/machines/boot-tracker.ts';
import { OverlayKeys } from '../../../src/nodes/machines/overlay-keys.ts';
import { LiveFarm } from '../../../src/overlays/live.ts';
import { nodesKey } from '../../../src/overlays/values.ts';
import type { ServerContext } from '../../../src/server/feature-server.ts';
import { farmRoutes, type RouteParts } from '../../../src/server/routes.ts';
import { idleReport } from '../../cluster/reports.ts';

const config = {
  name: 'lab',
  sealed: true,
  networks: { main: { interface: 'eth1', address: '10.11.0.1/24' } },
  nodes: Object.fromEntries(
    [1, 2, 3].map((id) => [`n${id}`, { id, mac: `52:54:00:00:00:0${id}`, ip: `10.11.0.1${id}` }]),
  ),
  groups: { art: { gid: 3000 }, staff: { gid: 3001 } },
  users: { ada: { uid: 2001, groups: ['art', 'sudo'] }, bob: { uid: 2002 } },
};

/** Starts the routes of a farm in which n1 and n2 have booted. */
async function start(sealed = true, trusted?: string) {
  const top = mkdtempSync(join(tmpdir(), 'farm-peer-calls-'));
  const directory = join(top, 'lab');
  initFarm(directory, { interface: 'eth1', address: '10.11.0.1/24' }, []);
  writeFileSync(join(directory, 'farm.yaml'), JSON.stringify({ ...config, sealed, trusted_nodes: trusted }));
  const live = new LiveFarm({ directory, builtinOverlays, programFiles: [], log: silentLog });
  const images = { current: () => undefined };
  const bootTracker = new BootTracker(live, systemClock, silentLog, { images, servesDhcp: true });
  const actions = new BootActions(live, silentLog);
  const seal = new Seal(live, async () => {});
  onTestFinished(async () => {
    await Promise.all([bootTracker.close(), actions.close(), seal.close()]);
    rmSync(top, { recursive: true });
  });
  const tunnels = sealed ? { seal, answer: async () => undefined } : undefined;
  const parts = {
    live,
    actions,
    bootTracker,
    follower: { nodeAt: (client: Ipv4) => live.published.byAddress.get(client) },
    clock: systemClock,
    page: { has: () => false },
    only: [],
    log: silentLog,
  };
  const feature = server.open!(parts as unknown as ServerContext);
  const gate = Object.assign(feature.gate!, { tunnels });
  const { routes } = farmRoutes({
    ...parts,
    gate,
    features: [feature],
    admits: async () => true,
  } as unknown as RouteParts);
  const node = (id: number) => live.published.byName.get(`n${id}`)!;
  const boot = (id: number, key: string) =>
    seal.beginBoot(`n${id}`, { key, address: node(id).address, secureBoot: false }, null);
  await Promise.all([boot(1, 'one'), boot(2, 'two')]);

  function call(id: number, target: string, more: Partial<HttpRequest> = {}) {
    const { pathname: path, searchParams: query } = new URL(target, 'http://farm');
    const from = { client: node(id).address, port: 700, isTunneled: sealed, isEncrypted: false };
    return routes({ method: 'POST', path, query, headers: {}, body: undefined, ...from, ...more });
  }
  async function json(id: number, target: string) {
    const answer = await call(id, target);
    return answer?.kind === 'json' ? answer.value : answer;
  }
  const keyFile = (id: number) => new OverlayKeys(live).of(node(id));
  return { live, bootTracker, seal, node, boot, call, json, keyFile };
}

describe('pair keys', () => {
  it('are equal on both sides, exist for booted nodes only, and change with a boot', async () => {
    const { json, boot } = await start();
    const keysOf = async (id: number, known = '') => readPairKeys(await json(id, `/agent/pair-keys?known=${known}`));
    const { stamp, keys = [] } = await keysOf(1);
    expect(keys.map(({ id }) => id)).toEqual([2]);
    expect((await keysOf(2)).keys).toEqual([{ id: 1, key: keys[0]?.key }]);
    expect(await keysOf(1, stamp)).toEqual({ stamp });
    await boot(2, 'next');
    expect((await keysOf(1, stamp)).keys).toEqual([{ id: 2, key: expect.not.stringMatching(keys[0]!.key) }]);
  });
});

it("logins are those of the named node, with farm.yaml's groups", async () => {
  const { json, seal } = await start();
  await seal.logIn('n2', 2001);
  expect(await json(1, '/agent/logins?id=2')).toEqual({ logins: [{ uid: 2001, gid: 2001, groups: [3000] }] });
  for (const id of ['1', '9', 'x']) expect(await json(1, `/agent/logins?id=${id}&obeys-trust`)).toEqual({ logins: [] });
});

it.each([
  [undefined, { trusted: [] }],
  ['n[2-3]', { trusted: [2, 3] }],
  ['all', { trustsAll: true }],
])('with trusted_nodes: %s, an agent is told %j', async (trusted, told) => {
  const { json } = await start(true, trusted);
  expect(await json(1, '/agent/pair-keys')).toEqual({ stamp: expect.any(String), keys: expect.any(Array), ...told });
});

it.each(['/agent/pair-keys', '/agent/logins?id=2'])('%s answers only root, through a tunnel', async (path) => {
  const { call } = await start();
  for (const more of [{ port: 1024 }, { port: undefined }, { isTunneled: false }])
    expect(await call(1, path, more)).toMatchObject({ status: 403 });
  expect(await (await start(false)).call(1, path)).toMatchObject({ status: 403 });
});

describe('/etc/farm/key', () => {
  const facts = { flags: noFlags, guests: 0, version: '0.3.0', speed: 1, cpus: 1 };
  const body = Buffer.from(
    JSON.stringify({
      ...idleReport,
      incarnation: 9,
      seen: [1, 2].map((id) => ({ id, state: id === 1 ? 'alive' : 'dead', age: 0, facts })),
    }),
  );

  async function report({ call, bootTracker, node }: Awaited<ReturnType<typeof start>>, key: Buffer) {
    const nonce = bootTracker.sessions.nonce(node(1));
    return call(1, '/agent/report', {
      body,
      headers: { [nonceHeader]: nonce, [signatureHeader]: signReport(key, nonce, body) },
    });
  }

  it('is the same on all nodes of an unsealed farm', async () => {
    const { live, keyFile } = await start(false);
    expect([keyFile(1), keyFile(2)]).toEqual([[nodesKey(live.key)], [nodesKey(live.key)]]);
  });

  it("signs a sealed node's reports and commands, and no other node's", async () => {
    const farm = await start();
    const own = farm.keyFile(1)[0]!;
    const other = farm.keyFile(2)[0]!;
    const done = farm.bootTracker.orders.submit(1, ['block']);
    const answer = await report(farm, own);
    const text = answer?.kind === 'text' ? answer.text : '';
    expect(() => decodeCommands(text, [commandKey(other)])).toThrow('not signed with the key');
    const [{ number = 0 } = {}] = decodeCommands(text, [commandKey(own)]);
    farm.bootTracker.orders.take(1, [{ number, status: 0, out: '', complaint: '' }]);
    expect(await done).toMatchObject({ kind: 'done' });
    for (const key of [other, nodesKey(farm.live.key)]) expect(await report(farm, key)).toMatchObject({ status: 403 });
  });

  it('does not let a sealed node report on others', async () => {
    const farm = await start();
    await report(farm, farm.keyFile(1)[0]!);
    expect(farm.bootTracker.status().nodes.map(({ cluster }) => cluster?.state)).toEqual([
      'alive',
      undefined,
      undefined,
    ]);
  });
});

it('a sealed farm exports no checkpoints', () => {
  expect(['sealed', 'open'].map((trust) => mountable({ shared: [] }, { trust, nfs: { processes: 1 } }).length)).toEqual(
    [0, 1],
  );
});

it.each([{ home_lost: 'restart' }, { discover: true }])('a sealed farm refuses openmosix: %o', (openmosix) => {
  const nodes = { n1: { ...config.nodes['n1'], openmosix } };
  expect(() => parseFarm(JSON.stringify({ ...config, nodes }), '/srv/lab')).toThrow(
    /`sealed` and .* n1 would need .*`sealed: false`, you declare/,
  );
});
