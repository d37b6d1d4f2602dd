// Lists this machine's established IPv4 TCP connections, also those that only the kernel holds: proc_net(5).
import { readFile } from 'node:fs/promises';
import { endianness } from 'node:os';
import { type Ipv4, ipv4FromBytes } from '../addresses.ts';

export interface TcpConnection {
  readonly localPort: number;
  readonly remoteAddress: Ipv4;
  readonly inode: string;
}

const established = '01';

export async function tcpConnections(): Promise<readonly TcpConnection[]> {
  const lines = (await readFile('/proc/self/net/tcp', 'latin1')).split('\n');
  return lines.flatMap((line) => {
    const [, local = '', remote = '', state, , , , , , inode = ''] = line.trim().split(/\s+/);
    if (state !== established) return [];
    const bytes = Buffer.from(remote.slice(0, 8), 'hex');
    const remoteAddress = ipv4FromBytes(endianness() === 'LE' ? bytes.reverse() : bytes);
    return [{ localPort: Number.parseInt(local.slice(9), 16), remoteAddress, inode }];
  });
}
