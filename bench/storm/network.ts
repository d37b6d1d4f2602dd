// The room's network: a namespace for the server and for each PC, joined by bridges, with every port shaped by tc(8).
import type { Socket as UdpSocket } from 'node:dgram';
import { existsSync, readFileSync } from 'node:fs';
import { type Ipv4, ipv4, ipv4Bytes, ipv4FromNumber, ipv4Number, type Mac, mac } from '../../src/base/addresses.ts';
import { inParallel } from '../../src/base/in-parallel.ts';
import { run } from '../../src/base/processes.ts';
import { Namespace, type Setns } from './namespace.ts';

export const serverAddress = ipv4('10.11.0.1');
export const prefix = 16;
export const nic = 'eth0';

/** A bridge has at most 1,023 ports, so larger rooms get a chain of bridges. */
const pcsPerBridge = 1000;
/** How long a packet may wait at the switch for a PC's port. */
const switchQueueMs = 100;
const frameBytes = 1514;

export interface Host {
  readonly namespace: Namespace;
  readonly address: Ipv4;
  readonly mac: Mac;
  /** The name of its port at the switch. */
  readonly port: string;
  readonly bridge: number;
}

export class Network {
  readonly server: Host;
  readonly pcs: readonly Host[];
  readonly bitsPerSecond: number;
  private readonly switch: Namespace;
  private readonly bridges: readonly number[];

  constructor(setns: Setns, pcCount: number, bitsPerSecond: number) {
    const host = (address: Ipv4, port: string, bridge: number): Host => ({
      namespace: new Namespace(setns),
      address,
      mac: mac(`52:54:${ipv4Bytes(address).toString('hex').replace(/..\B/g, '$&:')}`),
      port,
      bridge,
    });
    this.bitsPerSecond = bitsPerSecond;
    this.switch = new Namespace(setns);
    this.server = host(serverAddress, 'server', 0);
    this.pcs = Array.from({ length: pcCount }, (_, index) =>
      host(pcAddress(index), `pc${index}`, Math.floor(index / pcsPerBridge)),
    );
    this.bridges = [...new Set(this.pcs.map(({ bridge }) => bridge))];
  }

  async build(): Promise<void> {
    const hosts = [this.server, ...this.pcs];
    // Router solicitations and the like would be flooded to every port.
    for (const namespace of [this.switch, ...this.pcs.map((pc) => pc.namespace)])
      namespace.sysctl('ipv6/conf/default/disable_ipv6', '1');
    this.switch.sysctl('ipv4/conf/all/rp_filter', '0');
    this.switch.sysctl('ipv4/conf/default/rp_filter', '0');
    await this.switch.batch('ip', [...this.bridges.flatMap(bridgeCommands), ...hosts.flatMap(cableCommands)]);
    if (existsSync('/proc/sys/net/bridge')) this.switch.sysctl('bridge/bridge-nf-call-iptables', '0');
    await this.answerArpAtSwitch();
    await this.switch.batch(
      'tc',
      hosts.map(({ port }) => `qdisc add dev ${port} root ${this.tokenBucket()} latency ${switchQueueMs}ms`),
    );
    await inParallel(hosts, 2, (host) => this.configure(host));
    await this.server.namespace.batch('tc', fairQueueCommands(this.pcs));
  }

  /** Receives the broadcasts to a UDP port, on behalf of all PCs. */
  listenToBroadcasts(port: number): Promise<UdpSocket> {
    return this.switch.bindUdp('0.0.0.0', port);
  }

  setLinks(hosts: readonly Host[], state: 'up' | 'down'): Promise<void> {
    return this.switch.batch(
      'ip',
      hosts.map(({ port }) => `link set ${port} ${state}`),
    );
  }

  /** Gives a PC's link a hundredth of the others' speed. */
  async slowDown({ namespace, port }: Host): Promise<void> {
    const shape = `${this.tokenBucket(this.bitsPerSecond / 100)} latency ${switchQueueMs}ms`;
    await this.switch.batch('tc', [`qdisc change dev ${port} root ${shape}`]);
    await namespace.batch('tc', [`qdisc change dev ${nic} root handle 1: ${shape}`]);
  }

  /** Returns the bytes that the server's port has sent so far, with Ethernet, IP and TCP headers. */
  async serverBytes(): Promise<number> {
    const text = await this.server.namespace.inside(() => run('tc', ['-s', '-j', 'qdisc', 'show', 'dev', nic, 'root']));
    const [{ bytes }]: [{ readonly bytes: number }] = JSON.parse(text.toString());
    return bytes;
  }

  /**
   * A real switch floods in hardware; here each broadcast would cost a copy for every PC. So PC ports get no broadcasts
   * (`proxy_arp`), and the bridges answer ARP from these entries.
   */
  private async answerArpAtSwitch(): Promise<void> {
    const entries = this.bridges.flatMap((bridge) => [this.server, ...this.pcs].map((host) => ({ bridge, host })));
    await this.switch.batch('ip', [
      ...this.pcs.map(({ port }) => `link set ${port} type bridge_slave proxy_arp on proxy_arp_wifi on`),
      ...entries.map(({ bridge, host }) => `neighbour add ${host.address} lladdr ${host.mac} dev br${bridge}`),
    ]);
    await this.switch.batch(
      'bridge',
      entries.map(({ bridge, host }) => `fdb replace ${host.mac} dev ${portTowards(host, bridge)} master static`),
    );
  }

  private async configure({ namespace, address }: Host): Promise<void> {
    // The host's choice must not matter, and Reno is the one that every namespace may use.
    namespace.sysctl('ipv4/tcp_congestion_control', 'reno');
    // One run must not learn from the run before.
    namespace.sysctl('ipv4/tcp_no_metrics_save', '1');
    await namespace.batch('ip', [
      `address add ${address}/${prefix} dev ${nic}`,
      'link set lo up',
      // A bucket splits a larger packet into frames, and a timer for each would cost more CPU time than all else.
      `link set ${nic} up gso_max_segs ${this.burstFrames()}`,
    ]);
    await namespace.batch('tc', [
      `qdisc add dev ${nic} root handle 1: ${this.tokenBucket()} limit ${1000 * frameBytes}`,
    ]);
  }

  /** The frames of a millisecond of the port, and at least a few. */
  private burstFrames(bitsPerSecond = this.bitsPerSecond): number {
    return Math.max(3, Math.round(bitsPerSecond / 8 / 1000 / frameBytes));
  }

  /** The extra frame allows for the rounding of tc. */
  private tokenBucket(bitsPerSecond = this.bitsPerSecond): string {
    return `tbf rate ${Math.round(bitsPerSecond)}bit burst ${(this.burstFrames(bitsPerSecond) + 1) * frameBytes}`;
  }
}

export function receivedBytes({ namespace }: Host): number {
  const counters = namespace.inside(() => readFileSync('/proc/thread-self/net/dev', 'latin1'));
  return Number(new RegExp(`${nic}:\\s*(\\d+)`).exec(counters)?.[1]);
}

/** Skips addresses that end in 0 or 255. */
function pcAddress(index: number): Ipv4 {
  const perBlock = 250;
  const block = 1 + Math.floor(index / perBlock);
  return ipv4FromNumber(ipv4Number(serverAddress) + block * 256 + (index % perBlock));
}

function bridgeCommands(bridge: number): string[] {
  const own = [`link add br${bridge} up type bridge mcast_snooping 0`];
  if (bridge === 0) return own;
  return [
    ...own,
    `link add previous${bridge} type veth peer name next${bridge - 1}`,
    `link set previous${bridge} master br${bridge} up`,
    `link set next${bridge - 1} master br${bridge - 1} up`,
  ];
}

function cableCommands({ namespace, mac: address, port, bridge }: Host): string[] {
  return [
    `link add ${port} type veth peer name ${nic} address ${address} netns ${namespace.path}`,
    `link set ${port} master br${bridge} up`,
  ];
}

function portTowards(host: Host, bridge: number): string {
  if (host.bridge === bridge) return host.port;
  return host.bridge < bridge ? `previous${bridge}` : `next${bridge}`;
}

/**
 * Serves the PCs in turn, much as Debian's default fq_codel does, which not every kernel has. The classes limit
 * nothing; the token bucket above them does.
 */
function fairQueueCommands(pcs: readonly Host[]): string[] {
  const filter = `filter add dev ${nic} parent 2: prio 1 protocol ip`;
  const queueCommands = ({ address }: Host, index: number): string[] => {
    const id = `2:${(index + 1).toString(16)}`;
    const bucket = (ipv4Number(address) & 0xff).toString(16);
    return [
      `class add dev ${nic} parent 2: classid ${id} htb rate 100gbit burst 1m cburst 1m quantum ${frameBytes}`,
      `${filter} u32 ht 3:${bucket}: match ip dst ${address} flowid ${id}`,
    ];
  };
  return [
    `qdisc add dev ${nic} parent 1:1 handle 2: htb`,
    `${filter} handle 3: u32 divisor 256`,
    `${filter} u32 match u32 0 0 hashkey mask 0xff at 16 link 3:`,
    ...pcs.flatMap(queueCommands),
  ];
}
