// Verifies that a boot key was sent by root on the node, which must serve the key's SHA-256 on a privileged port. The
// server connects back because busybox cannot choose a request's source port, and nginx would hide it.
import { createHash } from 'node:crypto';
import { connect, type TcpNetConnectOpts } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import type { Ipv4 } from '../base/addresses.ts';
import { systemCode } from '../base/errors.ts';

/** The port on which images/initramfs/init.d/reports.sh listens while it registers its key. */
const proofPort = 913;
const digestLength = 64;
const timeoutMs = 4000;

/** The initramfs starts its listener and its request at the same time, so the first connections may be refused. */
const maxAttempts = 6;
const retryDelayMs = 250;

interface Connection {
  readonly port?: number;
  /** The server's address to connect from. */
  readonly from?: Ipv4 | undefined;
}

/** Rejects unless the machine at `address` serves the digest of `key`. */
export async function confirmBootKey(
  address: Ipv4,
  key: string,
  { port = proofPort, from }: Connection = {},
): Promise<void> {
  const signal = AbortSignal.timeout(timeoutMs);
  for (let attempt = 1; ; attempt++) {
    try {
      if (
        (await readDigest({ host: address, port, localAddress: from, signal })) ===
        createHash('sha256').update(key).digest('hex')
      )
        return;
      throw new Error(`${address}:${port} shows the digest of another key`);
    } catch (error) {
      if (signal.aborted) throw new Error(`${address}:${port} did not answer within ${timeoutMs} ms`);
      if (systemCode(error) !== 'ECONNREFUSED' || attempt === maxAttempts) throw error;
      await delay(retryDelayMs);
    }
  }
}

async function readDigest(options: TcpNetConnectOpts): Promise<string> {
  let text = '';
  for await (const chunk of connect(options)) {
    text += chunk;
    if (text.length >= digestLength) break;
  }
  return text.slice(0, digestLength);
}
