// Lists the packets from a network's nodes that the server's firewall must let in. Pure.
import { type Ipv4, ipv4Any } from '../../base/addresses.ts';
import type { Farm, Network } from '../../config/farm.ts';
import type { Port } from '../../config/feature-settings.ts';
import { featureSettings } from '../../config/features.ts';
import { trustOf } from '../../config/trust.ts';
import { bootingProfiles, sampleAddress, severityIn } from '../booting-nodes.ts';
import type { Packet } from './verdict.ts';

export interface NeededPacket extends Packet {
  /** True if PCs cannot boot without it. */
  readonly isForBoot: boolean;
}

interface NeededPort extends Port {
  readonly isForBoot?: boolean;
}

const tcp = (port: number, isForBoot = false): NeededPort => ({ protocol: 'tcp', port, isForBoot });
const udp = (port: number, isForBoot = false): NeededPort => ({ protocol: 'udp', port, isForBoot });
const both = (port: number): readonly NeededPort[] => [tcp(port), udp(port)];

/** A sample port for TFTP's data: the first of Linux's ip_local_port_range. */
export const transferPort = 32768;

export function neededPackets(farm: Farm, network: Network): readonly NeededPacket[] {
  const { httpPort, tls } = farm;
  const isUsed = severityIn(farm, network) === 'bad';
  const hasNfsRoot = bootingProfiles(farm).some(({ root }) => root === 'nfs');
  const ofFeatures = featureSettings().flatMap((feature) => feature.ports?.(farm, network) ?? []);
  const forAll = [
    // UEFI asks port 4011 only after a proxy's offer.
    ...(network.dhcp === 'off' ? [] : [udp(67, true), udp(4011, network.dhcp === 'proxy')]),
    udp(69, true),
    udp(123),
    tcp(httpPort, true),
    ...(tls === undefined ? [] : [tcp(tls.port)]),
    ...ofFeatures.filter(({ isForNodes }) => isForNodes !== true),
  ];
  // The initramfs mounts the root over TCP, without the port mapper and without locks.
  const forNodes = [
    ...both(111),
    tcp(2049, hasNfsRoot),
    udp(2049),
    ...both(4045),
    ...both(4046),
    ...ofFeatures.filter(({ isForNodes }) => isForNodes === true),
  ];
  const packet = ({ isForBoot = false, ...port }: NeededPort): NeededPacket => ({
    ...packetOf(farm, network, port),
    isForBoot: isForBoot && isUsed,
  });
  const reply = { ...packet(udp(transferPort, !farm.tftp.singlePort)), isReply: true };
  const trust = trustOf(farm);
  const tunnel = trust.tunnel(farm);
  if (tunnel === undefined) return [...[...forAll, ...forNodes].map(packet), reply];
  const inside = { nic: tunnel.nic, destination: trust.serverAddress(network) };
  return [
    ...[...forAll, udp(tunnel.port, true)].map(packet),
    reply,
    ...[tcp(httpPort, true), ...forNodes].map((port) => ({ ...packet(port), ...inside })),
  ];
}

export function packetOf(farm: Farm, network: Network, { protocol, port }: Port): Packet {
  const common = { protocol, port, nic: network.link.interface, isReply: false };
  // A rule for the nodes' subnet does not admit a PC that has no address yet.
  if (port === 67 && network.link.kind === 'direct')
    return { ...common, source: ipv4Any, sourcePort: 68, destination: '255.255.255.255' as Ipv4 };
  return { ...common, source: sampleAddress(farm, network), sourcePort: 1023, destination: network.server };
}
