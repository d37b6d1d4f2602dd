// When a node's address in farm.yaml follows another DHCP server, and when it must not.
import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, it } from 'vitest';
import { ipv4, mac } from '../../../src/base/addresses.ts';
import { loadFarm, parseFarm } from '../../../src/config/config.ts';
import { indexFarm } from '../../../src/config/registry.ts';
import { configWarnings } from '../../../src/config/warnings.ts';
import { AddressFollower } from '../../../src/nodes/machines/address-follower.ts';

const directory = mkdtempSync(join(tmpdir(), 'farm-follow-'));
afterAll(() => rmSync(directory, { recursive: true }));

const unchanged = ['10.11.0.11', '10.11.0.12'];

/** `running` names the nodes that have signed reports since their last boot. */
function room(running: readonly string[] = [], dhcp = 'proxy', sealed = false) {
  writeFileSync(
    join(directory, 'farm.yaml'),
    `name: lab
sealed: ${sealed}
networks: { main: { interface: eth1, address: 10.11.0.1/24, router: 10.11.0.254, dhcp: ${dhcp} } }
nodes:
  n1: { id: 1, mac: "52:54:00:00:00:01", ip: 10.11.0.11 }
  n2: { id: 2, mac: "52:54:00:00:00:02", ip: 10.11.0.12 }
`,
  );
  const read = () => {
    const farm = loadFarm(directory);
    return { farm, overlay: [], openmosixMap: '', ...indexFarm(farm) };
  };
  const live = {
    directory,
    published: read(),
    readNow: async () => {
      if (!readFileSync(join(directory, 'farm.yaml'), 'utf8').includes('oops')) live.published = read();
    },
  };
  const arp = new Map<string, number>();
  const events: string[] = [];
  const isRunning = ({ name }: { readonly name: string }) => running.includes(name);
  const reporting = new Set<string>();
  const follower = new AddressFollower({
    live,
    sessions: {
      isRunning,
      // Without farm's DHCP, nothing ends the need for a signature but a new boot key.
      requiresSignature: (node) => dhcp === 'off' || isRunning(node),
      seesDhcpOf: () => dhcp !== 'off',
      hasReportedSince: ({ name }) => reporting.has(name),
    },
    machineOf: () => undefined,
    neighbourMac: (address) => mac(`52:54:00:00:00:0${arp.get(address)}`),
    log: (_level, event) => void events.push(event),
    clock: { now: () => 0 },
  });
  return {
    events,
    reporting,
    live,
    follower,
    addresses: () => live.published.farm.nodes.map(({ address }) => address),
    /** The node with this number sends a request from `address`. */
    asks: (node: number, address: string) => {
      arp.set(address, node);
      return follower.admits(ipv4(address));
    },
  };
}

it('a node that is off gives up its address, and gets the freed one', async () => {
  const { asks, addresses } = room();
  expect(await asks(1, '10.11.0.12')).toBe(true);
  expect(addresses()).toEqual(['10.11.0.12', '10.11.0.11']);
});

it('a running node keeps its address, and the other is refused with one warning', async () => {
  const { asks, addresses, events } = room(['n2']);
  expect([await asks(1, '10.11.0.12'), await asks(1, '10.11.0.12')]).toEqual([false, false]);
  expect(addresses()).toEqual(unchanged);
  expect(events).toEqual(['node.not-readdressed']);
});

it('a node that has not booted again is not moved, and never served as another', async () => {
  const { asks, addresses } = room(['n1']);
  expect([await asks(1, '10.11.0.50'), await asks(1, '10.11.0.12')]).toEqual([true, false]);
  expect(addresses()).toEqual(unchanged);
});

it('an unusable address does not hold up a node that boots at the same time', async () => {
  const { asks, addresses, events } = room();
  await Promise.all([asks(1, '10.11.0.254'), asks(2, '10.11.0.52')]);
  expect(addresses()).toEqual(['10.11.0.11', '10.11.0.52']);
  expect(events).toEqual(['node.not-readdressed', 'node.readdressed']);
});

it('with dhcp: off, a node is followed once it has been silent', async () => {
  const { asks, addresses } = room(['n2'], 'off');
  await asks(1, '10.11.0.51');
  await asks(2, '10.11.0.52');
  expect(addresses()).toEqual(['10.11.0.51', '10.11.0.12']);
});

it.each([
  ['full', false],
  ['proxy, check_mac: false', false],
  ['proxy', true],
])('with dhcp: %s and sealed: %s, a MAC address changes nothing in farm.yaml', async (dhcp, sealed) => {
  const { asks, addresses } = room([], dhcp, sealed);
  expect(await asks(1, '10.11.0.50')).toBe(true);
  expect(addresses()).toEqual(unchanged);
});

it('a node that cannot be moved still gets its own boot files', async () => {
  const { asks, follower } = room(['n2']);
  await asks(1, '10.11.0.12');
  expect(follower.bootAddress(ipv4('10.11.0.12'))).toBe('10.11.0.11');
});

it.each(['proxy', 'off'])("with dhcp: %s, a stranger at a node's address is refused with one warning", async (dhcp) => {
  const { asks, events, follower } = room([], dhcp);
  expect([await asks(9, '10.11.0.11'), await asks(9, '10.11.0.11')]).toEqual([false, false]);
  expect(follower.bootAddress(ipv4('10.11.0.11'))).toBeUndefined();
  expect(events).toEqual(['node.address-taken']);
  expect(await asks(1, '10.11.0.11')).toBe(true);
});

it.each(['full', 'proxy, check_mac: false'])('with dhcp: %s, the address alone counts', async (dhcp) => {
  expect(await room([], dhcp).asks(9, '10.11.0.11')).toBe(true);
});

it("a running node's other NIC is admitted after the node's next signed report", async () => {
  const { asks, reporting } = room(['n1']);
  expect([await asks(9, '10.11.0.11'), await asks(9, '10.11.0.11')]).toEqual([false, false]);
  reporting.add('n1');
  expect(await asks(9, '10.11.0.11')).toBe(true);
});

it('a farm.yaml that cannot be changed is named as the cause', async () => {
  const { asks, follower } = room();
  appendFileSync(join(directory, 'farm.yaml'), 'oops: [\n');
  await asks(1, '10.11.0.50');
  expect(follower.problemOf('n1')).toMatchObject({
    cause: 'address-not-saved',
    reason: expect.stringContaining('10.11.0.50'),
  });
  expect(follower.problemOf('n2')).toBeUndefined();
});

it.each([
  ['has moved to another subnet', '192.168.1.5/24', '192.168.1.130', ['n1', 'n2']],
  ["has given the server a node's address", '10.11.0.12/24', '10.11.0.130', ['n2']],
])(
  'after the router %s, farm.yaml stays valid, and is corrected at the first boot',
  async (_, server, lease, stale) => {
    const { asks, addresses, live } = room();
    const path = join(directory, 'farm.yaml');
    writeFileSync(path, readFileSync(path, 'utf8').replace('10.11.0.1/24, router: 10.11.0.254', server));
    await live.readNow();
    const staleNodes = () => live.published.farm.nodes.flatMap(({ name, staleAddress }) => (staleAddress ? name : []));
    expect(staleNodes()).toEqual(stale);
    expect(configWarnings(live.published.farm)).toHaveLength(1);
    expect(await asks(2, lease)).toBe(true);
    expect(addresses()[1]).toBe(lease);
    expect(staleNodes()).toEqual([]);
  },
);

it.each(['full', 'proxy, check_mac: false'])('with dhcp: %s, an address outside the network is an error', (dhcp) => {
  room([], dhcp);
  const text = readFileSync(join(directory, 'farm.yaml'), 'utf8').replace('ip: 10.11.0.12', 'ip: 10.99.0.12');
  expect(() => parseFarm(text, directory)).toThrow("is in none of the farm's networks");
});
