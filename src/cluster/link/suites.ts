// Chooses the cipher suite between two agents: the one that suits the weaker processor (RFC 8446 B.4).
// A processor without AES instructions needs three times as long for AES-128-GCM as for ChaCha20-Poly1305, and a move is mostly encryption. A processor with
// AES instructions is quick at both.
import { createCipheriv } from 'node:crypto';

const aes = { suite: 'TLS_AES_128_GCM_SHA256', cipher: 'aes-128-gcm', keyBytes: 16 } as const;
const chacha = { suite: 'TLS_CHACHA20_POLY1305_SHA256', cipher: 'chacha20-poly1305', keyBytes: 32 } as const;

/** Size of the measured record, the largest of TLS. */
const recordBytes = 16 * 1024;
/**
 * Number of measurements, of which the fastest counts: other work of the machine only makes a measurement slower. Together they take some milliseconds on an
 * old machine.
 */
const rounds = 8;
/** ChaCha20 has to be faster by this factor to be preferred: near the border both are equally good. */
const worth = 1.2;

export interface Suites {
  /** Cipher list for tls.connect and tls.createServer. Both suites use SHA-256, which a pre-shared key requires. */
  readonly ciphers: string;
  /** Setting of the side that is called: true if its own order of ciphers counts, false if the caller's does. */
  readonly honorCipherOrder: boolean;
}

/** Returns the settings of one side. Two sides with such settings use ChaCha20 if either of them prefers it. */
export function tlsSuites(prefersChacha: boolean): Suites {
  const order = prefersChacha ? [chacha, aes] : [aes, chacha];
  return { ciphers: `${order.map(({ suite }) => suite).join(':')}:PSK`, honorCipherOrder: prefersChacha };
}

/** Returns true if ChaCha20 is faster on this processor. It is measured, because the flags in /proc/cpuinfo do not tell how fast an emulated processor is. */
export function isChachaFaster(now: () => number = () => performance.now()): boolean {
  const record = Buffer.alloc(recordBytes);
  const best = ({ cipher, keyBytes }: typeof aes | typeof chacha): number => {
    let found = Number.POSITIVE_INFINITY;
    for (let round = 0; round < rounds; round += 1) {
      const began = now();
      // Node's types have one signature for each cipher; the length of the tag is the same for both.
      const encryption = createCipheriv(cipher as 'chacha20-poly1305', Buffer.alloc(keyBytes), Buffer.alloc(12), { authTagLength: 16 });
      encryption.update(record);
      encryption.final();
      found = Math.min(found, now() - began);
    }
    return found;
  };
  return best(aes) > best(chacha) * worth;
}
