// systemd socket activation (sd_listen_fds(3)). A socket's address comes from /proc/net, its interface from its name.
// Services prefer a passed socket, since they may lack the privilege to bind one.
import { readFileSync, readlinkSync } from 'node:fs';
import { endianness } from 'node:os';
import { type Ipv4, ipv4FromBytes } from '../addresses.ts';
import { FarmError } from '../errors.ts';

export interface SocketEndpoint {
  readonly transport: 'tcp' | 'udp';
  readonly address: Ipv4;
  readonly port: number;
  /** The SO_BINDTODEVICE interface. */
  readonly interface?: string | undefined;
}

export interface PassedSocket extends SocketEndpoint {
  readonly descriptor: number;
}

/** Number of the first passed socket: SD_LISTEN_FDS_START. */
const firstDescriptor = 3;

/** A farm needs about ten per network. */
const maxDescriptors = 256;

/** Precedes the interface name in FileDescriptorName= of a socket bound to an interface. */
export const boundSocketPrefix = 'card.';

const hint = 'regenerate the units: farm unit --install --sockets, with --user if the service has one';

/**
 * Returns the sockets passed by systemd. Throws `FarmError` `sockets.passed` unless each is a bound IPv4 TCP or UDP
 * socket.
 */
export function passedSockets(environment: NodeJS.ProcessEnv, pid: number): readonly PassedSocket[] {
  const { LISTEN_PID, LISTEN_FDS, LISTEN_FDNAMES } = environment;
  if (LISTEN_PID !== String(pid) || LISTEN_FDS === undefined) return [];
  const count = Number(LISTEN_FDS);
  if (!/^\d+$/.test(LISTEN_FDS) || count > maxDescriptors)
    throw new FarmError(
      'sockets.passed',
      `LISTEN_FDS is "${LISTEN_FDS}", which is not a valid number of sockets`,
      hint,
    );
  const names = LISTEN_FDNAMES?.split(':') ?? [];
  const bound = boundSockets((transport) => readFileSync(`/proc/self/net/${transport}`, 'latin1'));
  return Array.from({ length: count }, (_, index) => {
    const descriptor = firstDescriptor + index;
    const name = names[index] ?? '';
    const endpoint = bound.get(inodeOf(descriptor));
    if (endpoint === undefined)
      throw new FarmError('sockets.passed', `socket ${name} passed by systemd is not an IPv4 TCP or UDP socket`, hint);
    return {
      ...endpoint,
      descriptor,
      ...(name.startsWith(boundSocketPrefix) ? { interface: name.slice(boundSocketPrefix.length) } : {}),
    };
  });
}

function inodeOf(descriptor: number): string {
  try {
    return /^socket:\[(\d+)\]$/.exec(readlinkSync(`/proc/self/fd/${descriptor}`))?.[1] ?? '';
  } catch (error) {
    throw new FarmError(
      'sockets.passed',
      `systemd did not pass descriptor ${descriptor}, although LISTEN_FDS counts it`,
      hint,
      error,
    );
  }
}

/**
 * Returns the sockets in /proc/net by inode. Column 2 is the address (host byte order) and port in hex; column 10 is
 * the inode.
 */
export function boundSockets(
  table: (transport: SocketEndpoint['transport']) => string,
): ReadonlyMap<string, SocketEndpoint> {
  const found = new Map<string, SocketEndpoint>();
  for (const transport of ['tcp', 'udp'] as const) {
    for (const line of table(transport).split('\n').slice(1)) {
      const columns = line.trim().split(/\s+/);
      const [, address, port] = /^([0-9A-F]{8}):([0-9A-F]{4})$/.exec(columns[1] ?? '') ?? [];
      const inode = columns[9];
      if (address === undefined || port === undefined || inode === undefined || inode === '0') continue;
      const bytes = Buffer.from(address, 'hex');
      found.set(inode, {
        transport,
        address: ipv4FromBytes(endianness() === 'LE' ? bytes.reverse() : bytes),
        port: Number.parseInt(port, 16),
      });
    }
  }
  return found;
}

/** Global, like the process environment it comes from. */
let unclaimed: readonly PassedSocket[] = [];

export function registerPassedSockets(sockets: readonly PassedSocket[]): void {
  unclaimed = sockets;
}

/** Transfers the matching socket's descriptor to the caller, if there is one. */
export function claimPassedSocket(endpoint: SocketEndpoint): number | undefined {
  const found = unclaimed.find((one) => sameEndpoint(one, endpoint));
  unclaimed = unclaimed.filter((one) => one !== found);
  return found?.descriptor;
}

function sameEndpoint(one: SocketEndpoint, other: SocketEndpoint): boolean {
  return (
    one.transport === other.transport &&
    one.address === other.address &&
    one.port === other.port &&
    one.interface === other.interface
  );
}

/** Describes the unclaimed sockets: `udp 0.0.0.0:67 on eth1`. */
export function unclaimedSockets(): readonly string[] {
  return unclaimed.map(
    ({ transport, address, port, interface: nic }) =>
      `${transport} ${address}:${port}${nic === undefined ? '' : ` on ${nic}`}`,
  );
}
