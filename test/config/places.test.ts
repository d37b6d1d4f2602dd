// Tests how nodes are identified from their requests, and the replies to unknown machines.
import { describe, expect, it, test } from 'vitest';
import { ipv4, mac } from '../../src/base/addresses.ts';
import { BootNics } from '../../src/config/boot-nics.ts';
import { parseFarm } from '../../src/config/config.ts';
import { identifyNode, type PlacementContext, placeClient } from '../../src/config/places.ts';
import { indexFarm } from '../../src/config/registry.ts';
import type { DhcpClientIdentity, Placement } from '../../src/protocols/dhcp/callbacks.ts';
import type { BootClient } from '../../src/protocols/dhcp/pxe.ts';

const text = `name: lab
domain: farm.lan
options: { ntp-servers: 10.11.0.1, 252: of the farm }
networks:
  main:
    interface: eth1
    address: 10.11.0.1/24
    range: 10.11.0.10-10.11.0.99
    dynamic: 10.11.0.100-10.11.0.199
    router: 10.11.0.150
    name_servers: [10.11.0.151]
    lease_time: 2h
    unknown: lease
    options: { 252: of the network }
  ignoring: { via: main, address: 10.12.0.0/24, range: 10.12.0.10-10.12.0.99, router: 10.12.0.1 }
  registering: { via: main, address: 10.13.0.0/24, range: 10.13.0.10-10.13.0.99, unknown: register }
  foreign: { interface: eth2, address: 10.14.0.1/24, dhcp: proxy }
profiles:
  default: { options: { time-servers: 10.11.0.5 } }
nodes:
  bymac: { id: 1, mac: "52:54:00:00:00:01", ip: 10.11.0.10, options: { 252: of the node } }
  byid: { id: 2, client_id: "00:aa:bb", ip: 10.11.0.11 }
  byuuid: { id: 3, uuid: 4c4c4544-0035-3010-8054-b4c04f4e4431, ip: 10.11.0.12 }
  circuit: { id: 4, relay_port: { circuit: eth0/4 }, ip: 10.12.0.14 }
  both: { id: 5, relay_port: { circuit: eth0/4, remote: switch2 }, ip: 10.12.0.15 }
  there: { id: 6, relay_port: { circuit: eth0/4, relay: 10.12.0.9 }, ip: 10.12.0.16 }
  booted: { id: 7, mac: "52:54:00:00:00:07", uuid: 99999999-0035-3010-8054-b4c04f4e4431, ip: 10.11.0.17 }
`;

const rom: BootClient = {
  firmware: 'bios',
  loader: 'rom',
  http: false,
  pxe: true,
  bootp: false,
  architectures: [0],
  features: new Set(),
};
const system: BootClient = { ...rom, loader: 'none', pxe: false };
const uuid = '4c4c4544-0035-3010-8054-b4c04f4e4431';
const swapped = '44454c4c-3500-1030-8054-b4c04f4e4431';
const unknownMachine = mac('52:54:00:99:99:99');

function environment(yaml = text, nicInUse: PlacementContext['nicInUse'] = () => undefined): PlacementContext {
  const farm = parseFarm(yaml, '/f');
  return {
    farm,
    registry: indexFarm(farm),
    bootNics: new BootNics(),
    nicInUse,
    register: (_client, network) => ({ reason: 'registering', detail: network.name }),
  };
}

function client(more: Partial<DhcpClientIdentity>): DhcpClientIdentity {
  return { link: ipv4('10.11.0.1'), client: rom, ...more };
}

function verdict(placement: Placement): string {
  if (placement.kind === 'host') return `${placement.host.name} ${placement.host.address}`;
  return placement.kind === 'pool' ? `pool ${placement.pool.first}` : placement.reason;
}

describe('a node', () => {
  const circuitId = Buffer.from('eth0/4');
  const remoteId = Buffer.from('switch2');

  test('whose client id is 01 and a MAC address is recognized when that NIC sends no id', () => {
    const { registry } = environment(text.replace('00:aa:bb', `01:${unknownMachine}`));
    expect(identifyNode(registry, { mac: unknownMachine })?.node.name).toBe('byid');
  });

  test.each<[string, Partial<DhcpClientIdentity>, string]>([
    ['its MAC address', { mac: mac('52:54:00:00:00:01') }, 'bymac 10.11.0.10'],
    ['its client id, with any NIC', { mac: unknownMachine, clientId: Buffer.from('00aabb', 'hex') }, 'byid 10.11.0.11'],
    [
      'its client id over InfiniBand, without a MAC address (RFC 4390)',
      { clientId: Buffer.from('00aabb', 'hex') },
      'byid 10.11.0.11',
    ],
    ['its GUID', { mac: unknownMachine, uuid }, 'byuuid 10.11.0.12'],
    ['its GUID in the other byte order', { mac: unknownMachine, uuid: swapped }, 'byuuid 10.11.0.12'],
    ["a MAC address before another node's GUID", { mac: mac('52:54:00:00:00:01'), uuid }, 'bymac 10.11.0.10'],
    [
      "a MAC address before another node's client id",
      { mac: mac('52:54:00:00:00:01'), clientId: Buffer.from('00aabb', 'hex') },
      'bymac 10.11.0.10',
    ],
    [
      'a client id before a GUID',
      { mac: unknownMachine, clientId: Buffer.from('00aabb', 'hex'), uuid: swapped },
      'byid 10.11.0.11',
    ],
    ['a GUID before its relay port', { mac: unknownMachine, uuid, circuitId }, 'byuuid 10.11.0.12'],
    [
      'its relay port',
      { mac: unknownMachine, circuitId, remoteId: Buffer.from('other'), relay: ipv4('10.12.0.1') },
      'circuit 10.12.0.14',
    ],
    [
      'both ids of the port before one',
      { mac: unknownMachine, circuitId, remoteId, relay: ipv4('10.12.0.1') },
      'both 10.12.0.15',
    ],
    [
      'the port of the named relay before the same port of any relay',
      { mac: unknownMachine, circuitId, relay: ipv4('10.12.0.9') },
      'there 10.12.0.16',
    ],
    [
      'a second NIC by the GUID that its node has beside its MAC address',
      { mac: unknownMachine, uuid: '99999999-0035-3010-8054-b4c04f4e4431' },
      'booted 10.11.0.17',
    ],
    [
      'nothing, if only the remote id is its own',
      { mac: unknownMachine, remoteId, link: ipv4('10.12.0.1') },
      'unknown-machine',
    ],
    [
      'its MAC address in another network, too, where the DHCP rules refuse its address',
      { mac: mac('52:54:00:00:00:01'), link: ipv4('10.99.0.1') },
      'bymac 10.11.0.10',
    ],
  ])('is recognised by %s', (_, fields, expected) => {
    expect(verdict(placeClient(client(fields), environment()))).toBe(expected);
  });

  it('is recognised by a non-unique vendor GUID only if it has no other identity', () => {
    const factory = '03000200-0400-0500-0006-000700080009';
    const asked = client({ mac: mac('52:54:00:aa:00:01'), uuid: factory });
    expect(
      verdict(placeClient(asked, environment(text.replace('99999999-0035-3010-8054-b4c04f4e4431', factory)))),
    ).toBe('pool 10.11.0.100');
    expect(verdict(placeClient(asked, environment(text.replace(uuid, factory))))).toBe('byuuid 10.11.0.12');
  });

  it('is recognised by its NIC once its ROM has sent the GUID, which no OS sends', () => {
    const context = environment();
    const nic = mac('52:54:00:aa:00:01');
    expect(verdict(placeClient(client({ mac: nic, client: system }), context))).toBe('pool 10.11.0.100');
    expect(verdict(placeClient(client({ mac: nic, uuid }), context))).toBe('byuuid 10.11.0.12');
    expect(verdict(placeClient(client({ mac: nic, client: system }), context))).toBe('byuuid 10.11.0.12');
  });

  it('is recognised by its latest NIC only', () => {
    const context = environment();
    const old = mac('52:54:00:aa:00:01');
    const fresh = mac('52:54:00:aa:00:02');
    placeClient(client({ mac: old, uuid }), context);
    placeClient(client({ mac: fresh, uuid }), context);
    expect(verdict(placeClient(client({ mac: old, client: system }), context))).toBe('pool 10.11.0.100');
    expect(verdict(placeClient(client({ mac: fresh, client: system }), context))).toBe('byuuid 10.11.0.12');
  });

  it('is not recognised by the NIC of a machine plugged into its relay port', () => {
    const context = environment();
    placeClient(
      client({
        mac: unknownMachine,
        circuitId: Buffer.from('eth0/4'),
        relay: ipv4('10.12.0.1'),
        link: ipv4('10.12.0.1'),
      }),
      context,
    );
    expect(verdict(placeClient(client({ mac: unknownMachine, link: ipv4('10.12.0.1') }), context))).toBe(
      'unknown-machine',
    );
  });
});

describe('a node with several NICs', () => {
  const first = mac('52:54:00:00:00:01');
  const second = mac('52:54:00:00:00:02');
  const third = mac('52:54:00:00:00:03');
  const yaml = text.replace(
    'mac: "52:54:00:00:00:01"',
    'mac: ["52:54:00:00:00:01", "52:54:00:00:00:02", "52:54:00:00:00:03"]',
  );
  const initramfs: BootClient = { ...system, vendorClass: 'farm-initramfs' };
  const inRegistering = ipv4('10.13.0.77');

  test.each<[string, Partial<DhcpClientIdentity>, ReturnType<typeof mac> | undefined, string]>([
    ['boots with any', { mac: second }, first, 'bymac 10.11.0.10'],
    ['goes on in its initramfs with any', { mac: third, client: initramfs }, first, 'bymac 10.11.0.10'],
    ['goes on with the NIC that has the address', { mac: second, client: system }, second, 'bymac 10.11.0.10'],
    [
      'has its address on the NIC that asks first, if it boots from its disk',
      { mac: third, client: system },
      undefined,
      'bymac 10.11.0.10',
    ],
    [
      'never has its address on a second one, but another for a time',
      { mac: first, client: system },
      second,
      'pool 10.11.0.100',
    ],
    [
      'gets none where strangers get none',
      { mac: first, client: system, link: ipv4('10.12.0.1') },
      second,
      'second-card',
    ],
    ['does not become two nodes', { mac: first, client: system, link: inRegistering }, second, 'second-card'],
  ])('%s', (_, fields, inUse, expected) => {
    expect(
      verdict(
        placeClient(
          client(fields),
          environment(yaml, () => inUse),
        ),
      ),
    ).toBe(expected);
  });
});

describe('unknown machines', () => {
  test.each([
    ['lease, where there is a dynamic range', '10.11.0.1', 'pool 10.11.0.100'],
    ['are ignored by default', '10.12.0.1', 'unknown-machine'],
    ['are registered', '10.13.0.77', 'registering'],
    ['get nothing where another server gives addresses', '10.14.0.1', 'unknown-machine'],
    ['get nothing in networks that are not the farm’s', '10.99.0.1', 'no-network'],
  ])('%s', (_, link, expected) => {
    expect(verdict(placeClient(client({ mac: unknownMachine, link: ipv4(link) }), environment()))).toBe(expected);
  });

  it('get no address in lease mode if their network has no dynamic range', () => {
    const context = environment(text.replace('domain: farm.lan', 'domain: farm.lan\nunknown: lease'));
    expect(verdict(placeClient(client({ mac: unknownMachine, link: ipv4('10.12.0.1') }), context))).toBe('no-pool');
  });

  it('are named in the reason for a refusal', () => {
    expect(
      placeClient(
        client({ mac: unknownMachine, uuid: swapped.replace('b4', 'b5'), link: ipv4('10.12.0.1') }),
        environment(),
      ),
    ).toMatchObject({
      detail: `no node has the MAC address ${unknownMachine} or the GUID ${swapped.replace('b4', 'b5')}`,
    });
  });

  it('never get the address of a server, router or name server', () => {
    const placement = placeClient(client({ mac: unknownMachine }), environment());
    if (placement.kind !== 'pool') throw new Error(placement.kind);
    const { pool } = placement;
    expect(pool).toMatchObject({
      first: '10.11.0.100',
      last: '10.11.0.199',
      leaseSeconds: 7200,
      subnet: { address: '10.11.0.0', prefix: 24 },
    });
    const taken = ['10.11.0.1', '10.11.0.10', '10.11.0.150', '10.11.0.151', '10.11.0.0', '10.11.0.255'];
    expect([...taken, '10.11.0.100', '10.11.0.199'].filter((address) => pool.isReserved(ipv4(address)))).toEqual(taken);
  });
});

describe('the reply to a machine', () => {
  const describePlacement = (placement: Placement): string[] => {
    if (placement.kind === 'nobody') throw new Error(placement.reason);
    const { options } = placement.kind === 'host' ? placement.host : placement.pool.host;
    return options.map(({ code, value }) => `${code} ${code === 252 ? value.toString() : value.join('.')}`);
  };

  it('takes each option from the most specific of farm, network, profile and node', () => {
    const context = environment();
    expect(describePlacement(placeClient(client({ mac: mac('52:54:00:00:00:01') }), context))).toEqual([
      '4 10.11.0.5',
      '42 10.11.0.1',
      '252 of the node',
    ]);
    expect(describePlacement(placeClient(client({ mac: mac('52:54:00:00:00:07') }), context))).toEqual([
      '4 10.11.0.5',
      '42 10.11.0.1',
      '252 of the network',
    ]);
    expect(describePlacement(placeClient(client({ mac: unknownMachine }), context))).toEqual([
      '42 10.11.0.1',
      '252 of the network',
    ]);
  });

  it('has the server address that the machine can reach, and infinite leases for nodes', () => {
    const placement = placeClient(client({ mac: unknownMachine, circuitId: Buffer.from('eth0/4') }), environment());
    expect(placement).toMatchObject({
      host: {
        server: '10.11.0.1',
        subnet: { address: '10.12.0.0', prefix: 24 },
        routers: ['10.12.0.1'],
        domain: 'farm.lan',
        leaseSeconds: Number.POSITIVE_INFINITY,
      },
    });
  });

  it('changes when the farm changes', () => {
    const nic = mac('52:54:00:00:00:07');
    placeClient(client({ mac: nic }), environment());
    expect(placeClient(client({ mac: nic }), environment(text.replace('farm.lan', 'new.lan')))).toMatchObject({
      host: { domain: 'new.lan' },
    });
  });
});
