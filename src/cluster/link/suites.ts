// Chooses the cipher suite (RFC 8446 B.4) that suits the weaker CPU, since encryption dominates a migration. Without
// AES instructions, AES-128-GCM takes three times as long as ChaCha20-Poly1305; with them, both are fast.
import { createCipheriv } from 'node:crypto';

const aes = { suite: 'TLS_AES_128_GCM_SHA256', cipher: 'aes-128-gcm', keyBytes: 16 } as const;
const chacha = { suite: 'TLS_CHACHA20_POLY1305_SHA256', cipher: 'chacha20-poly1305', keyBytes: 32 } as const;

/** The maximum TLS record size. */
const recordBytes = 16 * 1024;
/** The fastest round counts, to exclude noise. All take a few milliseconds on an old machine. */
const rounds = 8;
/** Below this factor the choice does not matter. */
const minChachaSpeedup = 1.2;

export interface Suites {
  /** Cipher list for tls.connect and tls.createServer. Both suites use SHA-256, which a pre-shared key requires. */
  readonly ciphers: string;
  /** Server side: true to prefer its own cipher order over the client's. */
  readonly honorCipherOrder: boolean;
}

/** Returns this side's TLS settings. ChaCha20 is negotiated if either side prefers it. */
export function tlsSuites(prefersChacha: boolean): Suites {
  const order = prefersChacha ? [chacha, aes] : [aes, chacha];
  return { ciphers: `${order.map(({ suite }) => suite).join(':')}:PSK`, honorCipherOrder: prefersChacha };
}

/** Runs a benchmark, because /proc/cpuinfo flags do not predict the speed of an emulated CPU. */
export function isChachaFaster(now: () => number = () => performance.now()): boolean {
  const record = Buffer.alloc(recordBytes);
  const best = ({ cipher, keyBytes }: typeof aes | typeof chacha): number => {
    let found = Number.POSITIVE_INFINITY;
    for (let round = 0; round < rounds; round += 1) {
      const startedAt = now();
      // The cast only selects one of Node's per-cipher overloads; both ciphers have the same tag length.
      const encryption = createCipheriv(cipher as 'chacha20-poly1305', Buffer.alloc(keyBytes), Buffer.alloc(12), {
        authTagLength: 16,
      });
      encryption.update(record);
      encryption.final();
      found = Math.min(found, now() - startedAt);
    }
    return found;
  };
  return best(aes) > best(chacha) * minChachaSpeedup;
}
