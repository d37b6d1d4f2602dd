// Generates passwords, and decides which passwords and hashes nodes can use.
import { randomInt } from 'node:crypto';

/** The longest password. libxcrypt rejects 512 bytes, and PAM truncates beyond that. */
const maxPasswordBytes = 256;

/** Omits lookalikes (l, 1, i, o, 0), and y and z, which keyboard layouts swap. */
const readable = 'abcdefghjkmnpqrstuvwx23456789';
/** The length of a generated password, which has 58 bits of entropy. */
const generatedLength = 12;

export function makePassword(): string {
  return Array.from({ length: generatedLength }, () => readable[randomInt(readable.length)]).join('');
}

/** Returns why a password is unusable, if it is, without quoting it. */
export function passwordProblem(password: string): string | undefined {
  if (password === '') return 'the password is empty';
  if (/[\p{Cc}\ufffd]/u.test(password)) return 'the password has a character that cannot be typed at a login';
  return Buffer.byteLength(password) > maxPasswordBytes
    ? `the password is longer than ${maxPasswordBytes} bytes`
    : undefined;
}

/** Returns true if both Debian's crypt(3) and farm.yaml support the hash's method. */
export function isUsableHash(hash: string): boolean {
  return /^\$(?:[1567y]|gy|2[aby])\$[!-9;-~]{8,400}$/.test(hash);
}
