// Tests that only a node's root user can act on its behalf: signatures, replays, faked boots, one-shot actions and the
// reinstall program.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { ipv4 } from '../../src/base/addresses.ts';
import { silentLog } from '../../src/base/log.ts';
import type { HttpRoutes } from '../../src/boot/http/server.ts';
import type { BootAction } from '../../src/boot/plan.ts';
import { scriptTemplate } from '../../src/cli/package.ts';
import { nonceHeader, signatureHeader, signReport } from '../../src/cluster/messages/server/signature.ts';
import { agentProtocol, outdatedHeader } from '../../src/cluster/protocol.ts';
import { initFarm } from '../../src/config/edit/init-farm.ts';
import type { Node } from '../../src/config/farm.ts';
import { imagesSource } from '../../src/image/recipe.ts';
import { BootActions } from '../../src/nodes/machines/action-store.ts';
import { BootTracker } from '../../src/nodes/machines/boot-tracker.ts';
import { bootPlan } from '../../src/nodes/planning.ts';
import { LiveFarm } from '../../src/overlays/live.ts';
import { nodesKey } from '../../src/overlays/values.ts';
import type { DhcpExchange } from '../../src/protocols/dhcp/exchange.ts';
import { createBootDelivery } from '../../src/server/boot-delivery.ts';
import { bootFiles } from '../../src/server/boot-files.ts';
import { confirmBootKey } from '../../src/server/boot-key.ts';
import { farmRoutes, type RouteParts } from '../../src/server/routes.ts';
import { idleReport } from '../cluster/reports.ts';

const mac = '52:54:00:00:00:01';
const image = 'debian-13/0123456789ab';
const bootKey = '0123456789abcdef'.repeat(4);
let now: number;
let top: string;
let live: LiveFarm;
let node: Node;
let bootTracker: BootTracker;
let actions: BootActions;
let routes: HttpRoutes;

function start(servesDhcp = true): void {
  const clock = { now: () => now };
  const images = { current: () => image };
  bootTracker = new BootTracker(live, clock, silentLog, { images, servesDhcp });
  actions = new BootActions(live, silentLog);
  const plan = (of: Node, action?: BootAction) =>
    bootPlan(live.published.farm, of, { images, kernelArgs: [], ordered: () => action });
  const parts = { live, actions, bootTracker, clock };
  const files = bootFiles(live, plan, scriptTemplate());
  routes = farmRoutes({
    admits: async () => true,
    gate: { refusal: () => undefined },
    features: [],
    ...parts,
    page: { has: () => false },
    deliver: createBootDelivery({ ...parts, files }),
  } as unknown as RouteParts).routes;
}

const stop = () => Promise.all([bootTracker.close(), actions.close()]);
const restart = () => stop().then(() => start());
const stage = () => bootTracker.status().nodes[0]?.stage;

function call(target: string, body?: Buffer, headers = {}) {
  const { pathname: path, searchParams: query } = new URL(target, 'http://farm');
  return routes({
    method: body === undefined ? 'GET' : 'POST',
    path,
    query,
    client: node.address,
    headers,
    body,
    isEncrypted: false,
  });
}

function report(state: string, uptime = 100): Buffer {
  return Buffer.from(JSON.stringify({ ...idleReport, incarnation: 9, stage: state, uptime }));
}

/** Sends a report as the agent does. Returns a function that replays it. */
async function sendSigned(body: Buffer, key = nodesKey(live.key)) {
  const send = (nonce: string) =>
    call('/agent/report', body, { [nonceHeader]: nonce, [signatureHeader]: signReport(key, nonce, body) });
  const nonce = (await send(''))?.headers?.[nonceHeader] ?? '';
  await send(nonce);
  return () => send(nonce);
}

/** Returns the URL that the initramfs' own script requests. */
function signedStage(name: string, uptime: string): string {
  writeFileSync(join(top, 'uptime'), `${uptime} 0\n`);
  writeFileSync(join(top, 'boot.key'), `${bootKey}\n`);
  const script = readFileSync(join(imagesSource, 'initramfs/report-stage'), 'utf8').replace(/\/proc|\/run\/farm/g, top);
  const functions = 'wget() { echo "$6"; }; xxd() { busybox xxd "$@"; }';
  return execFileSync(
    'busybox',
    ['sh', '-c', `${functions}\n${script}`, 'sh', 'farm', mac, name, 'Linux 6.12+deb13 & (more)'],
    { encoding: 'utf8' },
  ).trim();
}

function dhcp(port: number, vendorClass = 'farm-initramfs', relay?: string): boolean {
  return bootTracker.admitDhcp(
    { mac, relay, client: { vendorClass, loader: 'none', bootp: false } } as DhcpExchange,
    port,
  );
}

async function getsReinstall(): Promise<boolean> {
  const answer = await call('/boot/n1/reinstall');
  expect(answer?.kind).toBe('bytes');
  return answer?.kind === 'bytes' && answer.bytes.includes('password');
}

describe.each(['full', 'proxy', 'off'])('with dhcp: %s', (mode) => {
  beforeEach(() => {
    now = Date.UTC(2026, 0, 1);
    top = mkdtempSync(join(tmpdir(), 'farm-calls-'));
    const directory = join(top, 'lab');
    initFarm(directory, { interface: 'eth1', address: '10.11.0.1/24' }, []);
    const networks = { main: { interface: 'eth1', address: '10.11.0.1/24', dhcp: mode } };
    writeFileSync(
      join(directory, 'farm.yaml'),
      JSON.stringify({ name: 'lab', sealed: false, networks, nodes: { n1: { id: 1, mac, ip: '10.11.0.10' } } }),
    );
    writeFileSync(join(directory, 'overlays/reinstall'), 'password');
    live = new LiveFarm({ directory, builtinOverlays: [top], programFiles: [], log: silentLog });
    node = live.published.farm.nodes[0]!;
    start();
  });
  afterEach(async () => {
    await stop();
    rmSync(top, { recursive: true });
  });

  it.each([
    [agentProtocol, false],
    [undefined, true],
  ])('an agent with the protocol %s is told that it is outdated: %s', async (protocol, isTold) => {
    const body = Buffer.from(JSON.stringify({ ...idleReport, protocol }));
    const send = (nonce: string) =>
      call('/agent/report', body, {
        [nonceHeader]: nonce,
        [signatureHeader]: signReport(nodesKey(live.key), nonce, body),
      });
    const answer = await send((await send(''))?.headers?.[nonceHeader] ?? '');
    expect(answer?.kind).toBe('text');
    expect(outdatedHeader in (answer?.headers ?? {})).toBe(isTold);
  });

  it('unsigned reports are accepted until the node signs; then forgeries and replays are rejected, even after a restart', async () => {
    await call('/agent/report', report('up'));
    expect(stage()).toBe('up');
    const replay = await sendSigned(report('agent'));
    await sendSigned(report('up'));
    for (let round = 0; round < 2; round++) {
      expect([dhcp(1024), dhcp(67, 'farm-initramfs', '10.12.0.1'), dhcp(68, 'dhcpcd')]).toEqual([false, false, true]);
      await call('/boot/n1.ipxe');
      await call('/stage?stage=failed');
      await call('/agent/report', report('leaving'));
      await sendSigned(report('leaving'), Buffer.from('another key'));
      await replay();
      expect([stage(), await getsReinstall()]).toEqual(['up', false]);
      await restart();
    }
    await sendSigned(report('leaving'));
    expect(stage()).toBe('leaving');
  });

  it('a node has its root from the first mount after its key until its next key, also through a restart', async () => {
    const mount = () =>
      bootTracker.mounted({ kind: 'mounted', client: node.address, path: `/${image}`, owner: 1 }, true);
    const hasRoot = () => bootTracker.hasRoot(node.address);
    mount();
    expect(hasRoot()).toBe(false);
    for (let boot = 0; boot < 2; boot++) {
      bootTracker.registeredKey(node, bootKey);
      await call(signedStage('initramfs', '1'));
      expect(hasRoot()).toBe(false);
      mount();
      await call(signedStage('initramfs', '2'));
      await restart();
      expect(hasRoot()).toBe(true);
    }
  });

  it('an unsigned report gets no commands', async () => {
    await sendSigned(report('up'));
    const outcome = bootTracker.orders.submit(1, ['block'], 1);
    expect(await call('/agent/report', report('up'))).toEqual({
      kind: 'text',
      text: expect.stringMatching(/^ignored[^\n]*\n$/),
    });
    await outcome;
  });

  it.each([
    ['key', 'up'],
    ['key.hbs', 'up'],
    ['key$$HOST=n1$$', 'up'],
    ['key$$HOST=n2$$', 'agent'],
  ])('an overlay key signs only for nodes that receive it: %s', async (name, expected) => {
    await sendSigned(report('agent'));
    await sendSigned(report('up'), Buffer.from(bootKey));
    mkdirSync(join(live.directory, 'overlays/root/etc/farm'), { recursive: true });
    writeFileSync(join(live.directory, 'overlays/root/etc/farm', name), `${bootKey}\n`);
    await live.reload();
    await sendSigned(report('up'), Buffer.from(bootKey));
    expect(stage()).toBe(expected);
  });

  it.each<[string, () => unknown]>([
    ['a ROM', () => bootTracker.admitDhcp({ mac, client: { loader: 'rom' } } as DhcpExchange, 68)],
    ['another OS', () => dhcp(68, 'MSFT 5.0')],
    ['a menu request', () => call('/boot/n1.ipxe')],
  ])('%s ends an abandoned boot, and a forged request does not', async (_, abandon) => {
    bootTracker.registeredKey(node, bootKey);
    dhcp(1024, 'dhcpcd');
    dhcp(67, 'dhcpcd', '10.12.0.1');
    expect(await getsReinstall()).toBe(true);
    await abandon();
    expect(await getsReinstall()).toBe(false);
    bootTracker.registeredKey(node, bootKey);
    expect(await getsReinstall()).toBe(true);
  });

  it('proof of a boot expires after an hour', async () => {
    bootTracker.registeredKey(node, bootKey);
    now += 3_600_000;
    expect(await getsReinstall()).toBe(true);
    now += 1;
    expect(await getsReinstall()).toBe(false);
  });

  it('a signed stage is accepted once, and silence does not unlock the reinstall program', async () => {
    bootTracker.registeredKey(node, bootKey);
    expect(await getsReinstall()).toBe(true);
    await call(signedStage('failed', '9.50'));
    await call(signedStage('up', '10.00'));
    await restart();
    now += 3_600_000;
    expect(await getsReinstall()).toBe(false);
    for (const url of [
      signedStage('failed', '9.50'),
      signedStage('up', '11.00').replace('=up', '=failed'),
      '/stage?stage=failed',
    ])
      await call(url);
    expect(stage()).toBe('silent');
    await call(signedStage('leaving', '12.00'));
    expect(stage()).toBe('leaving');
  });

  it('a boot consumes a one-shot action, but a user fetching the menu does not', async () => {
    await sendSigned(report('up'));
    await actions.take({ id: '1', nodes: [mac], action: 'reinstall', once: true }, now);
    await call('/boot/n1.ipxe');
    await sendSigned(report('up'));
    expect(actions.all().get(mac)).toEqual({ once: 'reinstall' });
    if (mode !== 'off') dhcp(68);
    expect(await call('/boot/n1.grub')).toMatchObject({
      text: expect.stringMatching(/action reinstall.*set superusers=""/s),
    });
    now += 30_000;
    await sendSigned(report('up', 29));
    expect(actions.current('n1', now)).toBeUndefined();
  });
});

it('a boot key is confirmed only while the node shows its digest', async () => {
  const server = createServer((socket) => socket.end(`${createHash('sha256').update(bootKey).digest('hex')}  -\n`));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const confirm = (key: string) => confirmBootKey(ipv4('127.0.0.1'), key, { port });
  await confirm(bootKey);
  await expect(confirm('0'.repeat(64))).rejects.toThrow('another key');
  await once(server.close(), 'close');
  await expect(confirm(bootKey)).rejects.toThrow('ECONNREFUSED');
});
