// Hashes the passwords of a list, and reports the progress.

import { hashPasswords } from '../../base/crypt/crypt.ts';
import type { Secret } from '../../users/person.ts';

/** The passwords that are hashed between two reports of the progress. */
const batchSize = 50;

/** Returns the value of `password` in farm.yaml for each secret. */
export async function hashSecrets(
  secrets: readonly Secret[],
  onProgress: (done: number, total: number) => void = () => {},
): Promise<readonly (string | undefined)[]> {
  const passwords = secrets.flatMap((secret) => (secret.kind === 'plain' ? [secret.text] : []));
  const hashes = await hashInBatches(passwords, passwords.length > batchSize ? onProgress : () => {});
  let next = 0;
  return secrets.map((secret) => {
    if (secret.kind === 'none') return undefined;
    return secret.kind === 'hash' ? secret.hash : hashes[next++];
  });
}

async function hashInBatches(
  passwords: readonly string[],
  onProgress: (done: number, total: number) => void,
): Promise<readonly string[]> {
  const hashes: string[] = [];
  onProgress(0, passwords.length);
  while (hashes.length < passwords.length) {
    hashes.push(...(await hashPasswords(passwords.slice(hashes.length, hashes.length + batchSize))));
    onProgress(hashes.length, passwords.length);
  }
  return hashes;
}
