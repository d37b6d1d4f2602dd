// Tests which requests consume a one-shot boot action: TFTP, HTTP, and DHCP for ROMs without menus.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { type Ipv4, ipv4, mac } from '../../src/base/addresses.ts';
import { silentLog } from '../../src/base/log.ts';
import type { HttpResponse } from '../../src/boot/http/responses.ts';
import { type BootAction, nextBoot } from '../../src/boot/plan.ts';
import { scriptTemplate } from '../../src/cli/package.ts';
import { initFarm } from '../../src/config/edit/init-farm.ts';
import type { Node } from '../../src/config/farm.ts';
import { BootActions } from '../../src/nodes/machines/action-store.ts';
import { BootTracker } from '../../src/nodes/machines/boot-tracker.ts';
import { FirmwareBoots } from '../../src/nodes/machines/firmware-boots.ts';
import { bootPlan } from '../../src/nodes/planning.ts';
import { LiveFarm } from '../../src/overlays/live.ts';
import type { DhcpExchange } from '../../src/protocols/dhcp/exchange.ts';
import type { BootClient } from '../../src/protocols/dhcp/pxe.ts';
import { createBootDelivery, type DeliverBootFile, trackDhcpReplies } from '../../src/server/boot-delivery.ts';
import { bootFiles } from '../../src/server/boot-files.ts';
import { farmRoutes, type RouteParts } from '../../src/server/routes.ts';

const pc1 = '52:54:00:00:00:01';
const pc2 = '52:54:00:00:00:02';
const text = `name: lab
networks:
  main: { interface: eth1, address: 10.11.0.1/24 }
  office: { interface: eth2, address: 10.12.0.1/24, dhcp: proxy }
nodes:
  n1: { id: 1, mac: "${pc1}", ip: 10.11.0.10 }
  n2: { id: 2, mac: "${pc2}", ip: 10.12.0.10 }
`;
const server = ipv4('10.11.0.1');
const n1 = ipv4('10.11.0.10');
const laptop = ipv4('10.11.0.200');

let now = 0;
const clock = { now: () => now };
const seconds = (count: number) => {
  now += count * 1000;
};
let top: string;
let actions: BootActions;
let handed: DeliverBootFile;
let http: (path: string, client: Ipv4) => Promise<HttpResponse | undefined>;
/** Returns the boot file in the DHCP reply. Like the server, it replies first and then records the reply. */
let dhcp: (client: BootClient, event: DhcpExchange['event']) => string | undefined;

beforeEach(() => {
  now = Date.UTC(2026, 0, 1);
  top = mkdtempSync(join(tmpdir(), 'farm-handed-'));
  const directory = join(top, 'lab');
  initFarm(directory, { interface: 'eth1', address: '10.11.0.1/24' }, []);
  writeFileSync(join(directory, 'farm.yaml'), text);
  const live = new LiveFarm({ directory, builtinOverlays: [top], programFiles: [], log: silentLog });
  const bootTracker = new BootTracker(live, clock, silentLog, {
    images: { current: () => undefined },
    servesDhcp: true,
  });
  actions = new BootActions(live, silentLog);
  const plan = (node: Node, action?: BootAction) =>
    bootPlan(live.published.farm, node, {
      images: { current: () => 'debian-13/0123456789ab' },
      kernelArgs: [],
      ordered: ({ name }) => action ?? actions.current(name, now),
    });
  handed = createBootDelivery({ files: bootFiles(live, plan, scriptTemplate()), actions, bootTracker, live, clock });
  const routes = farmRoutes({
    admits: async () => true,
    gate: { refusal: () => undefined },
    features: [],
    page: { has: () => false },
    live,
    actions,
    bootTracker,
    deliver: handed,
    clock,
  } as unknown as RouteParts).routes;
  http = (path, client) =>
    routes({ method: 'GET', path, query: new URLSearchParams(), client } as Parameters<typeof routes>[0]);
  const noteAnswer = trackDhcpReplies({ actions, bootTracker, live, clock }, new FirmwareBoots(actions, clock));
  dhcp = (client, event) => {
    const node = live.published.byName.get('n1');
    const boot = node === undefined ? undefined : plan(node);
    const file = boot === undefined ? undefined : nextBoot(client, boot);
    const host = {
      name: 'n1',
      address: n1,
      subnet: { address: server, prefix: 24 },
      server,
      routers: [],
      nameServers: [],
      leaseSeconds: 60,
      options: [],
    };
    const exchange: DhcpExchange = { event, asked: '', client, mac: mac(pc1), host };
    noteAnswer(exchange, bootTracker.recordDhcp(exchange).boots);
    return file?.kind === 'tftp' ? file.file : undefined;
  };
});
afterEach(async () => {
  await actions.close();
  rmSync(top, { recursive: true });
});

const order = (machine: string, action: BootAction) =>
  actions.take({ id: `${now}`, nodes: [machine], action, once: true }, now);

/** Returns the action in the menu that this address gets for the node. */
async function menu(node: string, client: Ipv4): Promise<string | undefined> {
  const body = await handed(`boot/${node}.ipxe`, client);
  return body?.kind === 'text' ? /, action (\w+)/.exec(body.text)?.[1] : undefined;
}

describe('a one-shot action in a menu', () => {
  it('is shown to any client, but consumed only by the node', async () => {
    await order(pc1, 'shell');
    for (const client of [laptop, server, ipv4('10.12.0.10')]) expect(await menu('n1', client)).toBe('shell');
    actions.note('n1', 'began', now);
    expect(await menu('n1', n1)).toBe('shell');
    actions.note('n1', 'began', now);
    expect(await menu('n1', n1)).toBe('default');
  });

  it('is consumed from any address if another server assigns the addresses', async () => {
    await order(pc2, 'shell');
    expect(await menu('n2', ipv4('10.12.0.77'))).toBe('shell');
    actions.note('n2', 'began', now);
    expect(await menu('n2', ipv4('10.12.0.77'))).toBe('default');
  });

  it('is not consumed by an HTTP request for the net boot image, which would lack the command line', async () => {
    await order(pc1, 'shell');
    expect(await http('/boot/n1.nbi', n1)).toMatchObject({ kind: 'error', status: 404 });
    actions.note('n1', 'began', now);
    expect(actions.current('n1', now)).toBe('shell');
  });
});

describe('a one-shot disk boot, for a ROM without menus', () => {
  const etherboot: BootClient = {
    firmware: 'bios',
    loader: 'etherboot',
    http: false,
    pxe: false,
    bootp: false,
    architectures: [],
    features: new Set(),
  };
  const bootp: BootClient = { ...etherboot, loader: 'none', bootp: true };
  const image = 'boot/n1.nbi';
  /** Etherboot uses the values in the ACK. */
  const boot = () => {
    dhcp(etherboot, 'dhcp.offer');
    return dhcp(etherboot, 'dhcp.ack');
  };

  it('is consumed by the ACK, and stays the same across retries within a boot', async () => {
    await order(pc1, 'local');
    expect([dhcp(etherboot, 'dhcp.offer'), dhcp(etherboot, 'dhcp.offer')]).toEqual([undefined, undefined]);
    for (let again = 0; again < 10; again += 1) {
      expect(boot()).toBeUndefined();
      seconds(30);
    }
    seconds(60);
    expect(boot()).toBe(image);
    seconds(300);
    expect(boot()).toBe(image);
  });

  it('is consumed by the BOOTP reply, and stays the same until ten minutes pass without a request', async () => {
    await order(pc1, 'local');
    expect([dhcp(bootp, 'bootp.reply'), dhcp(bootp, 'bootp.reply')]).toEqual([undefined, undefined]);
    seconds(601);
    expect(dhcp(bootp, 'bootp.reply')).toBe(image);
  });

  it("is not consumed by an operating system's DHCP request", async () => {
    await order(pc1, 'local');
    dhcp({ ...bootp, bootp: false }, 'dhcp.ack');
    seconds(601);
    expect(boot()).toBeUndefined();
  });
});
