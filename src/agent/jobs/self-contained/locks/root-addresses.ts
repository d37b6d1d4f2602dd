// The server addresses of job roots, in their private network. NLM tells the mounts apart by them.
import { randomInt } from 'node:crypto';
import { type Ipv4, ipv4, ipv4FromNumber, ipv4Number } from '../../../../base/addresses.ts';

/** Server address of the root mounts shared by a home node's jobs. All of 127.128.0.0/9 reaches the agent. */
export const sharedAddress = ipv4('127.128.0.1');

export function randomRootAddress(): Ipv4 {
  return ipv4FromNumber(ipv4Number(sharedAddress) + randomInt(1, 2 ** 23 - 2));
}

/** Extracts the address from NFS mount options if the mount is a job root with forwarded locks. */
export function rootAddressIn(options: string): string | undefined {
  return /(?:^|,)addr=(127\.(?:12[89]|1[3-9]\d|2\d\d)\.\d+\.\d+)/.exec(options)?.[1];
}
