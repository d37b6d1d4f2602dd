// Tests that `farm dhcp why` matches the server's replies, using recorded DISCOVERs and generated farms.
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { type Ipv4, ipv4, ipv4Any, type Mac, mac, macBytes } from '../../src/base/addresses.ts';
import type { BootPlan } from '../../src/boot/plan.ts';
import { parseFarm } from '../../src/config/config.ts';
import type { Network, Node } from '../../src/config/farm.ts';
import { indexFarm } from '../../src/config/registry.ts';
import { type DhcpQuery, explainDhcp } from '../../src/doctor/explain-dhcp.ts';
import { bootPlan, createDhcpCallbacks } from '../../src/nodes/planning.ts';
import { answerDhcp, type DhcpDecision } from '../../src/protocols/dhcp/answer.ts';
import type { LeaseEntry } from '../../src/protocols/dhcp/leases/lease-entry.ts';
import { LeaseTable } from '../../src/protocols/dhcp/leases/lease-table.ts';
import { startLeaseTime } from '../../src/protocols/dhcp/leases/lease-time.ts';
import { option, readU8 } from '../../src/protocols/dhcp/options.ts';
import { type DhcpPacket, decodePacket, encodePacket } from '../../src/protocols/dhcp/packet.ts';
import { bootClient } from '../../src/protocols/dhcp/pxe.ts';
import { message, pxeRom } from '../protocols/dhcp/packets.ts';
import { goldenPayloads } from '../support/dhcp-goldens.ts';
import { propertyRuns } from '../support/property-seed.ts';

const now = 1_000_000;
const discovers = [encodePacket(message('discover', pxeRom)), ...goldenPayloads()]
  .map(decodePacket)
  .filter(({ op, options }) => op === 'request' && readU8(options, option.messageType) === 1);

/** Recorded DISCOVERs by the kind of client that `farm dhcp why` lists. */
const recorded = new Map(
  [
    ['BIOS, its PXE ROM', 'bios rom'],
    ['BIOS, iPXE', 'bios ipxe'],
    ['BIOS, Etherboot', 'bios etherboot'],
    ['UEFI x64, PXE', 'efi-x64 rom'],
    ['UEFI x64, HTTP boot', 'efi-x64 rom http'],
    ['UEFI x64, iPXE', 'efi-x64 ipxe'],
  ].map(([name = '', kind]) => {
    const found = discovers.find((packet) => {
      const { firmware, loader, http } = bootClient(packet);
      return `${firmware} ${loader}${http ? ' http' : ''}` === kind;
    });
    if (found === undefined) throw new Error(`no DISCOVER of ${kind} was recorded`);
    return [name, found];
  }),
);

const nics = ['52:54:00:00:00:01', '52:54:00:00:00:02', '52:54:00:00:00:03', 'b8:27:eb:00:00:04'].map(mac);
const uuid = '4c4c4544-0035-3010-8054-b4c04f4e4431';
const clientId = Buffer.from('ff00112233', 'hex');
const circuitId = Buffer.from('port 7');

const network = fc.record({
  dhcp: fc.constantFrom('full', 'full', 'full', 'full', 'full', 'full', 'proxy', 'proxy', 'off'),
  dynamic: fc.constantFrom(true, true, true, false),
  unknown: fc.constantFrom('ignore', 'lease', 'lease', 'register', undefined),
});

/**
 * Farms with three networks (the last behind a relay) and four nodes, each with a different kind of identity. The small
 * dynamic ranges are filled to varying degrees.
 */
const farms = fc.record({
  networks: fc.tuple(network, network, network),
  homes: fc.tuple(fc.nat(2), fc.nat(2), fc.nat(2), fc.nat(2)),
  unknown: fc.constantFrom('ignore', 'lease', 'lease', 'register'),
  // `nbi` is omitted: only some iPXE builds load net boot images, and only the real machine can report its build.
  loader: fc.constantFrom('auto', 'ipxe', 'pxelinux', 'grub', 'shim'),
  boot: fc.constantFrom('default', 'local'),
  isBuilt: fc.boolean(),
  leases: fc.array(
    fc.record({ at: fc.nat(2), nic: fc.constantFrom(...nics, mac('52:54:00:00:00:09')), hasEnded: fc.boolean() }),
    { maxLength: 6 },
  ),
});

/** Machines with a MAC address and sometimes other identifiers; most are unregistered. */
const machines = fc
  .tuple(
    fc.constantFrom(...nics),
    fc.constantFrom<Omit<DhcpQuery, 'mac'>>(
      {},
      {},
      {},
      { uuid },
      { clientId },
      { clientId: Buffer.from('01525400000001', 'hex') },
      { circuitId },
      { uuid, clientId, circuitId },
    ),
    fc.constantFrom(
      undefined,
      undefined,
      undefined,
      undefined,
      undefined,
      undefined,
      ...['10.11.0.1', '10.12.0.1', '10.13.0.254', '10.99.0.1'].map(ipv4),
    ),
  )
  .map(([nic, says, relay]): DhcpQuery => ({ mac: nic, ...says, ...(relay === undefined ? {} : { relay }) }));

type Generated = typeof farms extends fc.Arbitrary<infer Value> ? Value : never;

function farmText({ networks, homes, unknown, loader, boot }: Generated): string {
  const isPossible = (policy: string | undefined, { dhcp, dynamic }: Generated['networks'][number]): boolean =>
    policy === 'ignore' || (dhcp === 'full' && (policy === 'register' || (policy === 'lease' && dynamic)));
  const lines = networks.map((each, index) => {
    const link =
      index === 2 ? 'via: net0, address: 10.13.0.0/24' : `interface: eth${index}, address: 10.${11 + index}.0.1/24`;
    const dynamic = each.dynamic ? `, dynamic: 10.${11 + index}.0.100-10.${11 + index}.0.101` : '';
    const own = isPossible(each.unknown, each) ? `, unknown: ${each.unknown}` : '';
    return `  net${index}: { ${link}, dhcp: ${each.dhcp}, range: 10.${11 + index}.0.10-10.${11 + index}.0.20${dynamic}${own} }`;
  });
  const identities = [
    `mac: "${nics[0]}"`,
    `uuid: ${uuid}`,
    `client_id: "${clientId.toString('hex')}"`,
    `relay_port: { circuit: "${circuitId}" }`,
  ];
  return [
    'name: lab',
    `unknown: ${networks.some((each) => isPossible(unknown, each)) ? unknown : 'ignore'}`,
    'networks:',
    ...lines,
    `profiles: { default: { loader: ${loader}, boot: ${boot} } }`,
    'nodes:',
    ...identities.map(
      (identity, index) =>
        `  n${index + 1}: { id: ${index + 1}, ${identity}, ip: 10.${11 + (homes[index] ?? 0)}.0.${11 + index} }`,
    ),
  ].join('\n');
}

/** Returns the machine's DISCOVER from network `from`, relayed if the server has no interface there. */
function sent(packet: DhcpPacket, machine: DhcpQuery, from: Network | undefined): Buffer {
  const relay = machine.relay ?? (from?.link.kind === 'relayed' ? ipv4('10.13.0.254') : ipv4Any);
  const options = new Map(packet.options);
  options.delete(option.clientIdentifier);
  options.delete(option.clientUuid);
  if (machine.clientId !== undefined) options.set(option.clientIdentifier, machine.clientId);
  if (machine.uuid !== undefined)
    options.set(option.clientUuid, Buffer.from(`00${machine.uuid.replaceAll('-', '')}`, 'hex'));
  if (machine.circuitId !== undefined)
    options.set(option.relayAgentInformation, Buffer.from([1, machine.circuitId.length, ...machine.circuitId]));
  return encodePacket({ ...packet, giaddr: relay, chaddr: macBytes(machine.mac), options });
}

function leaseLines(leases: Generated['leases']): readonly LeaseEntry[] {
  return leases.map(({ at, nic, hasEnded }, index): LeaseEntry => {
    const key = `01${nic.replaceAll(':', '')}`;
    return {
      lease: ipv4(`10.${11 + at}.0.${100 + (index % 2)}`),
      net: `net${at}`,
      key,
      mac: nic,
      at: now - 1000,
      end: hasEnded ? now - 1 : now + 60_000,
    };
  });
}

interface Offer {
  readonly address: Ipv4 | undefined;
  readonly file: string | undefined;
}

function offerOf(reply: DhcpDecision): Offer | undefined {
  if (reply.kind === 'silence') return undefined;
  const { yiaddr } = reply.packet;
  return { address: yiaddr === ipv4Any ? undefined : yiaddr, file: reply.exchange.file };
}

test('farm dhcp why predicts the server’s address, boot file or lack of reply', async () => {
  const seen = new Set<string>();
  await fc.assert(
    fc.property(farms, machines, (generated, machine) => {
      const farm = parseFarm(farmText(generated), '/f');
      const registry = indexFarm(farm);
      const images = { current: (name: string) => (generated.isBuilt ? `${name}/0123456789ab` : undefined) };
      const plan = (node: Node): BootPlan | undefined => bootPlan(farm, node, { images, kernelArgs: [] });
      const register = ({ mac }: { readonly mac?: Mac }) => ({ reason: 'registering', detail: `${mac}` }) as const;
      const callbacks = () => createDhcpCallbacks({ published: { ...registry, farm } }, plan, register);
      const leases = (): LeaseTable => {
        const table = new LeaseTable(() => false);
        for (const line of leaseLines(generated.leases)) table.book.replay(line);
        return table;
      };

      const time = startLeaseTime(now, 0, undefined);
      const why = explainDhcp(
        { farm, registry, callbacks: callbacks(), plan, leases: { table: leases(), time } },
        machine,
      );
      const from = farm.networks.find(({ name }) => name === why.network);
      const server = from?.server ?? ipv4('10.11.0.1');
      const answers = [...recorded].map(([client, packet]) => {
        const context = { server, names: [], callbacks: callbacks(), leases: leases(), now, port: 67 } as const;
        return { client, reply: answerDhcp(decodePacket(sent(packet, machine, from)), context) };
      });

      const offers = answers.flatMap(({ reply }) => offerOf(reply) ?? []);
      const isRegistered = answers.some(({ reply }) => reply.exchange.reason === 'registering');
      expect(why.verdict === 'node' || why.verdict === 'lease').toBe(offers.length > 0);
      expect(why.verdict === 'register').toBe(isRegistered);
      for (const { address } of offers) if (address !== undefined) expect(why.address).toBe(address);
      for (const { client, reply } of answers) {
        const row = why.boot.find((each) => each.client === client || each.client === 'any');
        expect(row?.file, client).toBe(offerOf(reply)?.file);
      }
      seen.add(why.verdict);
    }),
    { numRuns: propertyRuns(100) },
  );
  expect([...seen].sort()).toEqual(['lease', 'node', 'register', 'silence']);
});
