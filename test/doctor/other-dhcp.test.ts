// What doctor makes of other servers' offers, and when its probe ends.
import { describe, expect, it } from 'vitest';
import { ipv4, mac } from '../../src/base/addresses.ts';
import { parseFarm } from '../../src/config/config.ts';
import { withoutDoctorHint } from '../../src/doctor/finding.ts';
import { missingAddressHint } from '../../src/doctor/network/address-advice.ts';
import { askingOrder } from '../../src/doctor/other-dhcp/farm-probe.ts';
import { dhcpFindings } from '../../src/doctor/other-dhcp/findings.ts';
import { type Offer, readOffer } from '../../src/doctor/other-dhcp/offers.ts';
import { type ProbeRequest, probePacket, requestsOf } from '../../src/doctor/other-dhcp/requests.ts';
import { offerTimeoutMs, Survey } from '../../src/doctor/other-dhcp/survey.ts';
import { overdue } from '../../src/nodes/machines/stuck/problems.ts';
import { isProbeToDrop } from '../../src/protocols/dhcp/discover.ts';
import { addressesValue, option, textValue } from '../../src/protocols/dhcp/options.ts';
import type { DhcpPacket } from '../../src/protocols/dhcp/packet.ts';
import { bootClient } from '../../src/protocols/dhcp/pxe.ts';

const server = ipv4('10.0.0.2');
const router = ipv4('10.0.0.1');
const nic = { addresses: [{ address: server, prefix: 24 }], hasDefaultRoute: true };
const requests = requestsOf([
  { node: 'n1', mac: mac('52:54:00:00:00:01') },
  { node: undefined, mac: mac('02:00:00:00:00:09') },
]);

function networkWith(keys: string) {
  const text = `name: lab\nnetworks:\n  main: { interface: eth0, address: 10.0.0.2/24, ${keys} }\n`;
  return parseFarm(text, '/lab').networks[0]!;
}

type Reply = Partial<Pick<DhcpPacket, 'yiaddr' | 'siaddr' | 'file'>> & { options?: Record<number, Buffer> };
type Router = (request: ProbeRequest) => Reply | undefined;

const lease = {
  yiaddr: ipv4('10.0.0.100'),
  options: { [option.routers]: addressesValue([router]), [option.nameServers]: addressesValue([router]) },
};

const onlyRouter = { [option.routers]: addressesValue([router]) };

function offersOf(answer: Router): readonly Offer[] {
  return requests.flatMap((request) => {
    const reply = answer(request);
    if (reply === undefined) return [];
    const options = new Map(Object.entries(reply.options ?? {}).map(([code, value]) => [Number(code), value]));
    return readOffer({ ...probePacket(request, server, 1, 0), ...reply, op: 'reply', options }, router, request) ?? [];
  });
}

function judge(keys: string, answer: Router, hasRunningNode = false, httpPort = 80) {
  const probe = { kind: 'heard', nodes: ['n1'], offers: offersOf(answer), hasRunningNode } as const;
  return dhcpFindings({ ...networkWith(keys), httpPort }, probe, nic);
}

/** A router that sends each client to its file on the farm's server. */
function naming(files: Partial<Record<ProbeRequest['client'], string>>): Router {
  return ({ client }) => ({ ...lease, siaddr: server, file: files[client] ?? '' });
}
const rightFiles = { bios: 'undionly.kpxe', uefi: 'snponly.efi', ipxe: 'http://10.0.0.2/autoexec.ipxe' };
const withOptions = (texts: Record<number, string>, siaddr = ipv4('0.0.0.0')): Router => {
  const options = Object.fromEntries(Object.entries(texts).map(([code, text]) => [code, textValue(text)]));
  return () => ({ ...lease, siaddr, options: { ...lease.options, ...options } });
};
const onlyStranger: Router = ({ node }) => (node === undefined ? lease : undefined);
const withMask =
  (mask: string, address = '10.0.0.100'): Router =>
  () => ({ yiaddr: ipv4(address), options: { ...lease.options, [option.subnetMask]: addressesValue([ipv4(mask)]) } });
const serverAddressFor =
  (who: string | undefined): Router =>
  ({ node }) =>
    node === who ? { ...lease, yiaddr: server } : lease;

describe('the findings', () => {
  it("judge and advise the script's URL by `http_port`", () => {
    const url = 'http://10.0.0.2:8080/autoexec.ipxe';
    expect(judge('dhcp: off', naming(rightFiles), false, 8080).at(-1)).toMatchObject({
      state: 'bad',
      message: expect.stringContaining("farm's HTTP port is 8080"),
      hint: expect.stringContaining(url),
    });
    expect(judge('dhcp: off', naming({ ...rightFiles, ipxe: url }), false, 8080).at(-1)?.state).toBe('ok');
  });

  it.each<[string, string, Router]>([
    ['dhcp: full', 'nobody answers', () => undefined],
    ['dhcp: full', 'a router ignores the nodes', onlyStranger],
    ['dhcp: proxy', 'a router names itself as next server, but no file', () => ({ ...lease, siaddr: router })],
    ['dhcp: proxy', "a lease has the farm's netmask", withMask('255.255.255.0')],
    ['dhcp: proxy', 'a router knows only the nodes', ({ node }) => (node === undefined ? undefined : lease)],
    ['dhcp: proxy', "a router names farm's own files", naming(rightFiles)],
    ['dhcp: off', "a router names farm's own files", naming(rightFiles)],
    [
      'dhcp: off, name_servers: [10.0.0.1]',
      'a lease has no name server',
      (r) => ({ ...naming(rightFiles)(r), options: onlyRouter }),
    ],
  ])('are all ok with %s if %s', (keys, _, answer) => {
    expect(new Set(judge(keys, answer).map(({ state }) => state))).toEqual(new Set(['ok']));
  });

  it.each<[string, Router, RegExp]>([
    ['dhcp: full', () => lease, /^bad .*10\.0\.0\.1 offers n1 the address 10\.0\.0\.100 -> .*`dhcp: proxy`/],
    ['internet: true', () => lease, /^bad .*`dhcp: proxy` in network main, in place of `internet`/],
    ['dhcp: full', () => ({ yiaddr: ipv4('192.168.1.9') }), /^bad .* -> give the farm a switch or VLAN/],
    ['unknown: register, range: 10.0.0.10-10.0.0.20', onlyStranger, /^warn .*farm competes with it/],
    ['dhcp: proxy', serverAddressFor('n1'), /^bad .*offers n1 the address 10\.0\.0\.2, which is this server's own/],
    ['dhcp: proxy', serverAddressFor(undefined), /^warn .*offers a new PC the address 10\.0\.0\.2, which is this/],
    ['dhcp: full', ({ node }) => (node === undefined ? { yiaddr: server } : undefined), /^warn .*this server's own/],
    ['dhcp: proxy', withMask('255.255.254.0'), /^warn the netmask .* is \/23.* -> .*`address: 10\.0\.0\.2\/23`/],
    ['dhcp: proxy', withMask('255.255.254.0', '10.0.1.9'), /^bad .*outside .* -> .*`address: 10\.0\.0\.2\/23`/],
    ['dhcp: proxy', withMask('255.255.255.192'), /^warn the netmask .* is \/26.* -> .* move `range`/],
    ['dhcp: proxy', onlyStranger, /^bad .*gives none to n1/],
    ['dhcp: proxy', ({ client }) => (client === 'system' ? lease : undefined), /^bad .*gives a boot ROM no address/],
    [
      'dhcp: proxy',
      () => ({ ...lease, yiaddr: ipv4('10.0.1.9') }),
      /^bad .*outside the farm's network 10\.0\.0\.0\/24/,
    ],
    ['dhcp: proxy', () => ({ ...lease, options: onlyRouter }), /^warn .*name server.* -> set `name_servers`/],
    [
      'dhcp: proxy, router: 10.0.0.1, name_servers: [10.0.0.1]',
      () => ({ ...lease, options: {} }),
      /^warn .*names no router/,
    ],
    ['dhcp: proxy', withOptions({ 66: '10.0.0.5', 67: 'wds\x1b[2J.com\0' }), /^bad .*wds\?\[2J\.com on 10\.0\.0\.5,/],
    ['dhcp: proxy', withOptions({ 60: 'PXEClient' }), /^bad .*the PXE server 10\.0\.0\.1/],
    ['dhcp: proxy', naming({ ipxe: 'http://10.0.0.5/fog.php' }), /^bad .*loads iPXE, .*fog\.php/],
    ['dhcp: off', () => lease, /^bad a PC gets no boot file -> write `dhcp: proxy`/],
    ['dhcp: off', withOptions({ 66: server, 67: 'snponly.efi' }, router), /^bad .*prefer next-server to option 66/],
    ['dhcp: off', withOptions({ 66: 'boot.lan', 67: 'pxelinux.0' }), /^warn .*only if boot\.lan is this server/],
    ['dhcp: off', withOptions({ 67: 'undionly.kpxe' }, server), /^bad .*loads itself.*UEFI PC .* cannot run/],
    ['dhcp: off', withOptions({ 67: 'snponly.efi' }, server), /^warn a BIOS PC .* cannot run; a UEFI PC/],
  ])('with %s name one fault (%#)', (keys, answer, expected) => {
    const faults = judge(keys, answer).filter(({ state }) => state !== 'ok');
    const lines = faults.map(({ state, message, hint }) => `${state} ${message} -> ${hint}`);
    expect(lines).toEqual([expect.stringMatching(expected)]);
    expect(lines[0]).not.toContain('dhcp: full');
  });

  it('name a full pool if only the node gets an address', () => {
    const [finding] = judge('dhcp: proxy', ({ node }) => (node === undefined ? undefined : lease));
    expect(finding?.message).toMatch(/pool is full, or it ignores unknown machines/);
  });

  it('doubt every boot after silence, unless a node is up', () => {
    expect(judge('dhcp: proxy', () => undefined)).toMatchObject([{ state: 'warn', mayStopEveryBoot: true }]);
    expect(judge('dhcp: proxy', () => undefined, true).map((each) => each.mayStopEveryBoot)).toEqual([undefined]);
  });
});

it('asks first as a stuck node, then as one that has never booted, and last as a running one', () => {
  const nodes = [
    { name: 'running', stage: 'up' },
    { name: 'shut-down', stage: 'leaving' },
    { name: 'new', stage: 'off' },
    { name: 'stuck', stage: 'dhcp', problem: { cause: 'no-address', reason: '' } },
  ] as const;
  expect(askingOrder({ serving: true, nodes })).toEqual(['stuck', 'new', 'shut-down', 'running']);
});

it.each<Parameters<typeof overdue>[2]>([
  { kind: 'offered', file: 'undionly.kpxe', hasAddress: false, isIpxe: false },
  { kind: 'missing', file: 'old.efi' },
])('doctor does not recommend itself for a node that is stuck after %j', (step) => {
  const network = 'main: { interface: eth0, address: 10.0.0.2/24, dhcp: proxy }';
  const farm = parseFarm(
    `name: lab\nnetworks:\n  ${network}\nnodes:\n  n1: { id: 1, ip: 10.0.0.9, client_id: "01:02" }\n`,
    '/lab',
  );
  const hint = overdue(farm, farm.nodes[0]!, step)?.hint;
  expect(hint).toMatch(/farm doctor$/);
  expect(withoutDoctorHint({ check: 'nodes', state: 'warn', message: '', hint }).hint).toMatch(/other findings$/);
});

describe('the requests', () => {
  it('look like those of the two ROMs, iPXE and Linux', () => {
    const clients = requests.slice(0, 4).map((request) => bootClient(probePacket(request, server, 1, 0)));
    expect(clients.map(({ firmware, loader }) => `${firmware}/${loader}`)).toEqual([
      'bios/rom',
      'efi-x64/rom',
      'bios/ipxe',
      'bios/none',
    ]);
  });

  it('are all dropped by their own farm, and by another one unless they are those of Linux', () => {
    const answeredBy = (farm: string) =>
      requests.filter((request) => !isProbeToDrop(probePacket(request, server, 1, 0), (address) => address === farm));
    expect(answeredBy(server)).toEqual([]);
    expect(answeredBy(router).map(({ client }) => client)).toEqual(['system', 'system']);
  });
});

describe('a survey', () => {
  const [offer] = offersOf(() => lease);
  function surveyWith(options: { expectsServer?: boolean; endsAtFirstServer?: boolean }, answered: number, atMs = 0) {
    const survey = new Survey({ expectsServer: false, endsAtFirstServer: false, ...options });
    survey.ask(requests);
    for (const request of requests.slice(0, answered)) survey.hear(request, offer!, atMs);
    return survey;
  }

  it('waits longer for a server that is expected', () => {
    expect(surveyWith({}, 0).isOver(offerTimeoutMs)).toBe(true);
    expect(surveyWith({ expectsServer: true }, 0).isOver(offerTimeoutMs)).toBe(false);
  });

  it('waits for the second ping of a server that has answered one machine', () => {
    expect([6100, 3000 + offerTimeoutMs].map((ms) => surveyWith({}, 4, 3000).isOver(ms))).toEqual([false, true]);
  });

  it('waits for a slower second server, unless one is enough', () => {
    expect(surveyWith({}, requests.length).isOver(3100)).toBe(false);
    expect(surveyWith({ endsAtFirstServer: true }, requests.length).isOver(1)).toBe(true);
  });
});

it.each([
  ['dhcp: full', [], /^run ip addr add 10\.0\.0\.2\/24 dev eth0/],
  ['dhcp: proxy', [], /only if 10\.0\.0\.2 is outside the router's pool/],
  [
    'dhcp: full',
    [{ address: ipv4('10.9.0.7'), prefix: 16, isLease: true }],
    /`address: 10\.9\.0\.7\/16`.* move `range`/,
  ],
])('with %s and the addresses %j, the hint for a missing address fits', (keys, addresses, expected) => {
  expect(missingAddressHint(networkWith(keys), { addresses })).toMatch(expected);
});
