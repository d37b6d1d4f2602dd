// The network namespace in which the roots of jobs are mounted, and the agent's sockets in it.
// The kernel asks port 111 of an NFS server for its lock manager, and on the node's own network that port is rpcbind's. network_namespaces(7)

import { spawn } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { Socket as Datagrams } from 'node:dgram';
import { once } from 'node:events';
import { existsSync, statfsSync, writeFileSync } from 'node:fs';
import { Server, type Socket } from 'node:net';
import { type Ipv4, ipv4, ipv4FromNumber, ipv4Number } from '../../../base/addresses.ts';
import { FarmError } from '../../../base/errors.ts';
import { run } from '../../../base/processes.ts';
import { portmapPort } from '../../../rpc/portmap/mappings.ts';

/** The address of the roots that all jobs of a home share. It is the first of 127.128.0.0/9, all of which lead to the agent. */
export const sharedAddress = ipv4('127.128.0.1');

export function ownAddress(): Ipv4 {
  return ipv4FromNumber(ipv4Number(sharedAddress) + randomInt(1, 2 ** 23 - 2));
}

/** Returns the address in the options of an NFS mount if that mount is a root whose locks the home keeps. */
export function rootAddressIn(options: string): string | undefined {
  return /(?:^|,)addr=(127\.(?:12[89]|1[3-9]\d|2\d\d)\.\d+\.\d+)/.exec(options)?.[1];
}

/** Numbers of sendmsg(2) and mount(2), for which Perl's base has no names: asm/unistd.h. */
const calls: Readonly<Record<string, readonly [number, number]>> = { x64: [46, 165], ia32: [370, 21], arm64: [211, 40] };
const [sendCall = -1, mountCall = -1] = calls[process.arch] ?? [];

/** Type of the file system of namespaces: statfs(2). */
const namespaces = 0x6e73_6673;
/** Longest run of each program, in milliseconds. A mount waits for the home's first answer. */
const patience = 30_000;

/**
 * Makes the sockets, and sends them to the agent as a child of Node.js would, which takes a second longer to start on an old machine. The route has no source
 * address, so each connection comes from the address that it goes to: the agent sees which root calls, and its own calls come from that root's server. The
 * network is set up by rtnetlink(7), because an image need not have ip(8).
 */
const socketsScript = /* perl */ String.raw`use Socket;
my ($send, $port) = map { $_ + 0 } @ARGV;
socket(my $kernel, 16, SOCK_RAW, 0) or die "netlink: $!\n";
sub configure {
  my ($what, $type, $flags, $body) = @_;
  my $answer;
  syswrite($kernel, pack("L S S x8 a*", 16 + length $body, $type, $flags, $body)) && sysread($kernel, $answer, 999) or die "$what: $!\n";
  $! = -unpack("x16 l", $answer);
  die "$what: $!\n" if $! != 0;
}
configure("ip link set lo up", 16, 0x5, pack("x4 l L L", 1, 1, 1));
configure("ip route replace local 127.128.0.0/9 dev lo", 24, 0x505, pack("C8 x4 S S C4 S S l", AF_INET, 9, 0, 0, 255, 3, 254, 2, 8, 1, 127, 128, 0, 0, 8, 4, 1));
open(my $agent, "+<&=", 3) or die "the agent: $!\n";
sub hand_over {
  my ($socket, $kind) = @_;
  my $text = qq({"cmd":"NODE_HANDLE",$kind,"msg":0}\n);
  my $piece = pack("P L!", $text, length $text);
  my $rights = pack("L! i i i x![L!]", length pack("L! i3"), SOL_SOCKET, SCM_RIGHTS, fileno $socket);
  my $message = pack("L! L! P L! P L! L!", 0, 0, $piece, 1, $rights, length $rights, 0);
  syscall($send, 3, $message, 0) > 0 or die "sendmsg: $!\n";
  <$agent>;
}
socket(my $listener, AF_INET, SOCK_STREAM, 0) or die "socket: $!\n";
setsockopt($listener, SOL_SOCKET, SO_REUSEADDR, 1);
bind($listener, pack_sockaddr_in($port, INADDR_ANY)) && listen($listener, 128) or die "port $port: $!\n";
socket(my $datagrams, AF_INET, SOCK_DGRAM, 0) or die "socket: $!\n";
bind($datagrams, pack_sockaddr_in(0, INADDR_ANY)) or die "bind: $!\n";
hand_over($datagrams, '"type":"dgram.Socket","dgramType":"udp4"');
hand_over($listener, '"type":"net.Server"');`;

/**
 * Mounts over its own root directory, without devices. From there the kernel's lock manager cannot reach /run/rpcbind.sock, where it would register in place
 * of the one that the shared paths need.
 */
const mountScript = /* perl */ String.raw`my ($mount, $at, $source, $options, $top, $kind) = (@ARGV, "/", "nfs");
chroot $at or die "$at: $!\n";
syscall($mount + 0, $source, $top, $kind, 4, $options) == 0 or die "$!\n";`;

export interface Sockets {
  /** Listens on port 111 of all addresses. */
  readonly listener: Server;
  readonly datagrams: Datagrams;
}

/** Returns true if an agent of this boot has made the namespace whose file is `network`. */
export function hasNetwork(network: string): boolean {
  return existsSync(network) && statfsSync(network).type === namespaces;
}

/** Opens the sockets. Makes the namespace if necessary, which outlives the agent. Throws `FarmError` `root.network`. */
export async function openSockets(network: string, accept: (connection: Socket) => void): Promise<Sockets> {
  const isMade = hasNetwork(network);
  if (!isMade) writeFileSync(network, '');
  const words = [`--net=${network}`, 'perl', '-e', socketsScript, '--', String(sendCall), String(portmapPort)];
  const child = spawn(isMade ? 'nsenter' : 'unshare', words, { stdio: ['ignore', 'ignore', 'pipe', 'ipc'], timeout: patience });
  const handles: unknown[] = [];
  let said = '';
  // The listener accepts from the moment of its arrival, and after a restart of the agent the kernel is calling already.
  child.on('message', (_, handle) => handles.push(handle instanceof Server ? handle.on('connection', accept) : handle));
  child.stderr?.on('data', (chunk: Buffer) => {
    said += chunk;
  });
  await once(child, 'close');
  const [listener, datagrams] = [handles.find((each) => each instanceof Server), handles.find((each) => each instanceof Datagrams)];
  if (listener !== undefined && datagrams !== undefined) return { listener, datagrams };
  for (const each of [listener, datagrams]) each?.close();
  throw new FarmError(
    'root.network',
    `the network for the roots of jobs cannot be made: ${said.trim()}`,
    'it needs root, and a kernel with network namespaces',
  );
}

/** Mounts `path` of the agent, which has opened its sockets, at the directory `at`. Throws `FarmError` `program.failed`. */
export async function mountIn(network: string, at: string, address: string, path: string, options: string): Promise<void> {
  const all = `${options},addr=${address},port=${portmapPort},mountport=${portmapPort}`;
  await run('nsenter', [`--net=${network}`, 'perl', '-e', mountScript, '--', String(mountCall), at, `${address}:${path}`, all], {
    signal: AbortSignal.timeout(patience),
  });
}
