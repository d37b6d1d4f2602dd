// Reads the farm key, the secret that server and nodes share, and derives a key from it for each purpose.
import { FarmError } from '../base/errors.ts';
import { hmac } from '../base/secrets.ts';

/** The shortest key. 32 hex digits are 128 bits, the minimum for HMAC-SHA256. */
const minKeyLength = 32;

/** The largest key file, which is ample for two keys, one per line. */
export const maxKeyFileBytes = 4096;

/** The signing key, plus one more accepted during rotation. */
const maxKeys = 2;

/**
 * Parses a key file with one key per line; the first is the signing key. Throws `FarmError` `key.invalid`, naming
 * `source`.
 */
export function parseFarmKeys(text: string, source: string): readonly [Buffer, ...Buffer[]] {
  const lines = text.split('\n').flatMap((line) => (line.trim() === '' ? [] : [line.trim()]));
  const isKey = (line: string) => line.length >= minKeyLength && /^[\x21-\x7e]+$/.test(line);
  const [first, ...more] = lines.map((line) => Buffer.from(line, 'latin1'));
  if (first !== undefined && lines.length <= maxKeys && text.length <= maxKeyFileBytes && lines.every(isKey))
    return [first, ...more];
  throw new FarmError(
    'key.invalid',
    `${source} holds no farm key`,
    `a key is one word of ${minKeyLength} or more printable characters, the same on all nodes, and a second line may have another that is accepted too; make one with: head -c 32 /dev/urandom | od -An -tx1 | tr -d ' \\n'`,
  );
}

/** Cached because gossip needs its key for every datagram. */
const derived = new WeakMap<Buffer, Map<string, Buffer>>();

/** Derives a 32-byte key per purpose, so that a signature for one purpose is invalid for any other. */
function derivedKey(farmKey: Buffer, purpose: string): Buffer {
  const known = derived.get(farmKey) ?? new Map<string, Buffer>();
  const key = known.get(purpose) ?? hmac(farmKey, purpose);
  derived.set(farmKey, known.set(purpose, key));
  return key;
}

/** Returns the key that signs gossip. */
export function gossipKey(farmKey: Buffer): Buffer {
  return derivedKey(farmKey, 'farm gossip');
}

/** Returns the key that signs the datagrams of discovery. */
export function helloKey(farmKey: Buffer): Buffer {
  return derivedKey(farmKey, 'farm hello');
}

/** Returns the key that signs server commands and the nodes' replies. */
export function commandKey(farmKey: Buffer): Buffer {
  return derivedKey(farmKey, 'farm order');
}

/** Returns the key that authenticates and encrypts the streams between agents. */
export function linkKey(farmKey: Buffer): Buffer {
  return derivedKey(farmKey, 'farm link');
}

/** Returns the key that signs an agent's reports to the server. */
export function reportKey(farmKey: Buffer): Buffer {
  return derivedKey(farmKey, 'farm report');
}

/** Returns the key that encrypts the changes of an overlay on their way to a root in RAM. */
export function overlayKey(farmKey: Buffer): Buffer {
  return derivedKey(farmKey, 'farm overlay');
}

/** Returns the key that signs the server's command to reboot after a take-over. */
export function takeOverKey(farmKey: Buffer): Buffer {
  return derivedKey(farmKey, 'farm take-over');
}

/** Returns the key that signs a sealed node's /mfs file handles. */
export function mfsHandleKey(nodeKey: Buffer): Buffer {
  return derivedKey(nodeKey, 'farm mfs');
}

/** In a sealed farm, the key that this node shares with each other node. It takes the farm key's place between them. */
export interface PairKeys {
  of(node: number): Buffer | undefined;
  /** Registers a listener for a key that was revoked or replaced. */
  onEnded(listener: (node: number) => void): void;
  /** Call when a peer seems to have a newer key. */
  refreshIfDue(): void;
}
