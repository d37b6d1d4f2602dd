// Generates SSH host keys and validates user keys: OpenSSH's PROTOCOL.key, RFC 4253 6.6, RFC 8709.

import { createPrivateKey, createPublicKey } from 'node:crypto';
import { noBreakSpace } from '../base/files/plain-spacing.ts';
import { hmac } from '../base/secrets.ts';

export interface HostKey {
  /** The text of /etc/ssh/ssh_host_ed25519_key, without the last line break. */
  readonly private: string;
  /** The text of /etc/ssh/ssh_host_ed25519_key.pub, without a comment. */
  readonly public: string;
}

/** PKCS #8 prefix for a 32-byte Ed25519 private key: RFC 8410 7. */
const pkcs8 = Buffer.from('302e020100300506032b657004220420', 'hex');
const ed25519 = 'ssh-ed25519';
/** OpenSSH pads the private section to the cipher's block size, 8 if unencrypted (PROTOCOL.key). */
const blockBytes = 8;
/** Base64 line length used by ssh-keygen. */
const lineLength = 70;

/** Derives a host key seed from the farm secret, one-way. Keyed by node name, like known_hosts. */
export function hostKeySeed(secret: Buffer, node: string): Buffer {
  return hmac(secret, `ssh host key\0${node}`);
}

/** Derives the 32-byte Ed25519 public key from a seed. */
export function publicPoint(seed: Buffer): Buffer {
  const key = createPrivateKey({ key: Buffer.concat([pkcs8, seed]), format: 'der', type: 'pkcs8' });
  const { x = '' } = createPublicKey(key).export({ format: 'jwk' });
  return Buffer.from(x, 'base64url');
}

/** Encodes the key pair in OpenSSH format. */
export function hostKeyText(seed: Buffer, point: Buffer): HostKey {
  const file = Buffer.from(blankKey);
  for (const at of points) file.set(point, at);
  file.set(seed, seedAt);
  // Two equal check integers verify decryption; without a cipher they need not be random.
  const check = hmac(seed, 'check');
  for (const at of [secretAt, secretAt + 4]) file.set(check.subarray(0, 4), at);
  const text = file.toString('base64');
  let lines = '';
  for (let at = 0; at < text.length; at += lineLength) lines += `${text.slice(at, at + lineLength)}\n`;
  return {
    private: `-----BEGIN OPENSSH PRIVATE KEY-----\n${lines}-----END OPENSSH PRIVATE KEY-----`,
    public: `${ed25519} ${file.toString('base64', publicAt, publicAt + publicBytes)}`,
  };
}

function number(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

/** Encodes a length-prefixed `string` (RFC 4251 5). */
function lengthPrefixed(value: string | Buffer): Buffer {
  const bytes = Buffer.from(value);
  return Buffer.concat([number(bytes.length), bytes]);
}

/** Key template with zeroed seed, point and check, built once for thousands of keys. */
const blank = Buffer.alloc(32);
const publicBlob = Buffer.concat([lengthPrefixed(ed25519), lengthPrefixed(blank)]);
const publicBytes = publicBlob.length;
const beforePublic = Buffer.concat([
  Buffer.from('openssh-key-v1\0'),
  lengthPrefixed('none'),
  lengthPrefixed('none'),
  lengthPrefixed(''),
  number(1),
  number(publicBytes),
]);
const secretPart = Buffer.concat([
  Buffer.alloc(8),
  publicBlob,
  lengthPrefixed(Buffer.concat([blank, blank])),
  lengthPrefixed(''),
]);
const padding = Buffer.from(
  Array.from({ length: (blockBytes - (secretPart.length % blockBytes)) % blockBytes }, (_, index) => index + 1),
);
const blankKey = Buffer.concat([beforePublic, publicBlob, lengthPrefixed(Buffer.concat([secretPart, padding]))]);
const publicAt = beforePublic.length;
const secretAt = publicAt + publicBytes + 4;
const seedAt = secretAt + 8 + publicBytes + 4;
const points: readonly number[] = [publicAt + publicBytes - 32, secretAt + 8 + publicBytes - 32, seedAt + 32];

const keyTypes: readonly string[] = [
  'ssh-ed25519',
  'ssh-rsa',
  'ecdsa-sha2-nistp256',
  'ecdsa-sha2-nistp384',
  'ecdsa-sha2-nistp521',
  'sk-ssh-ed25519@openssh.com',
  'sk-ecdsa-sha2-nistp256@openssh.com',
];

/** Validates an authorized_keys line without options. Returns what was expected, or undefined if valid. */
export function publicKeyProblem(line: string): string | undefined {
  if (/-----BEGIN/.test(line)) return 'a public key, not a private one: use the contents of the file that ends in .pub';
  if (line.includes('\r')) return 'one line, without the carriage return (CR) of a Windows line end';
  if (/\p{Cc}/u.test(line)) return 'one line: use the contents of the file that ends in .pub';
  const [type = '', base64 = ''] = line.split(' ');
  if (noBreakSpace.test(type + base64)) return 'plain spaces between the parts of the key, not no-break spaces';
  const wanted = 'a public key as in ~/.ssh/id_ed25519.pub';
  if (!keyTypes.includes(type)) return `${wanted}: it begins with ${keyTypes.join(', ')}`;
  const blob = Buffer.from(base64, 'base64');
  if (blob.toString('base64') !== base64 || blob.length <= 4 + type.length)
    return `${wanted}: what follows ${type} is cut off or altered`;
  // The key blob starts with the same type, length-prefixed.
  if (!blob.subarray(0, 4 + type.length).equals(lengthPrefixed(type)))
    return `${wanted}: what follows ${type} is not such a key`;
  for (let at = 0; at < blob.length;) {
    const length = at + 4 <= blob.length ? blob.readUInt32BE(at) : blob.length;
    at += 4 + length;
    if (at > blob.length) return `${wanted}: what follows ${type} is cut off or altered`;
  }
  return undefined;
}
