// Image keys and signatures: RSA PKCS #1 v1.5 with SHA-256 (RFC 8017 8.2), which nodes can verify with busybox dc.

import { createPrivateKey, createPublicKey, createSign, generateKeyPairSync, type KeyObject, sign } from 'node:crypto';
import { createReadStream, existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { errorMessage, FarmError, systemCode } from '../base/errors.ts';
import { chownToDirectoryOwner } from '../base/files/owner.ts';
import { withPlainSpacing } from '../base/files/plain-spacing.ts';
import { readInput } from '../base/files/read-input.ts';
import { createSecretFile } from '../base/files/replace-file.ts';

/**
 * The size of the key, which gives 128-bit security (NIST SP 800-57). dc verifies it in seconds even on old machines.
 */
const modulusBits = 3072;

/** Path of the key's public part in the initramfs. */
export const publicKeyPath = 'etc/farm/image.modulus';

export const signatureSuffix = '.sig';

/** Reads the key in `path`; undefined if there is none. Throws `FarmError` `image.key`. */
export function readImageKey(path: string): KeyObject | undefined {
  let text: string;
  try {
    text = withPlainSpacing(readInput(path, 'settings').toString());
  } catch (error) {
    if (systemCode(error) === 'ENOENT') return undefined;
    throw new FarmError(
      'image.key',
      `the image key ${path} cannot be read: ${errorMessage(error)}`,
      "run the command as the key's owner, or as root",
      error,
    );
  }
  try {
    const key = createPrivateKey(text);
    const { modulusLength, publicExponent } = key.asymmetricKeyDetails ?? {};
    if (key.asymmetricKeyType === 'rsa' && modulusLength === modulusBits && publicExponent === 65_537n) return key;
  } catch (error) {
    throw new FarmError(
      'image.key',
      `${path} is not a private key: ${errorMessage(error)}`,
      'restore it from a backup',
      error,
    );
  }
  throw new FarmError(
    'image.key',
    `${path} is not an RSA key of ${modulusBits} bits with exponent 65537`,
    'restore it from a backup, or remove it and sign again',
  );
}

/** The key is readable only by the directory's owner, as whom the server signs. Throws if the file exists. */
export function generateImageKey(path: string): KeyObject {
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: modulusBits, publicExponent: 65_537 });
  createSecretFile(path, privateKey.export({ type: 'pkcs8', format: 'pem' }));
  chownToDirectoryOwner(path, dirname(path));
  return privateKey;
}

/** Deterministic, and verifiable with `openssl dgst -sha256 -verify`. */
export function signBytes(key: KeyObject, bytes: Buffer): Buffer {
  return sign('sha256', bytes, key);
}

/** Returns the public key's modulus in upper-case hex, which is all that a verifier needs. */
export function publicModulus(key: KeyObject): string {
  const { n = '' } = createPublicKey(key).export({ format: 'jwk' });
  return Buffer.from(n, 'base64url').toString('hex').toUpperCase();
}

/**
 * Returns true if the initramfs is signed with `key`, or there is neither key nor signature. An initramfs containing
 * the key accepts only signed files.
 */
export async function isSignedWith(key: KeyObject | undefined, versionDirectory: string): Promise<boolean> {
  const initramfs = join(versionDirectory, 'initramfs');
  const signature = `${initramfs}${signatureSuffix}`;
  const isSigned = existsSync(signature);
  return key === undefined
    ? !isSigned
    : isSigned && readInput(signature, 'settings').equals(await signFile(key, initramfs));
}

/** Returns the signature of a file of any size. */
export async function signFile(key: KeyObject, path: string): Promise<Buffer> {
  const signer = createSign('sha256');
  for await (const chunk of createReadStream(path)) signer.update(chunk);
  return signer.sign(key);
}
