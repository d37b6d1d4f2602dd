// Derives ssh host keys from the farm secret and caches the public keys in state/ssh-host-keys.
import { createHash } from 'node:crypto';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { systemCode, unlessError } from '../base/errors.ts';
import { stateDirectory } from '../config/directory.ts';
import { type HostKey, hostKeySeed, hostKeyText, publicPoint } from '../config/ssh-keys.ts';

export interface HostKeys {
  readonly of: (node: string) => HostKey;
  /** Caches the keys used, saving the next process 0.4 ms each. */
  readonly save: () => void;
}

/** A seed hash and a public key. Lines from another secret never match. */
const line = /^([0-9a-f]{32}) ([0-9A-Za-z+/]{43}=)$/gm;

export function hostKeys(directory: string, secret: Buffer): HostKeys {
  const path = join(stateDirectory(directory), 'ssh-host-keys');
  const cached = new Map(
    readIfExists(path)
      .matchAll(line)
      .map(([, id = '', point = '']) => [id, point]),
  );
  const used = new Map<string, string>();
  let isNew = false;
  return {
    of: (node) => {
      const seed = hostKeySeed(secret, node);
      const id = createHash('sha256').update(seed).digest('hex').slice(0, 32);
      const known = cached.get(id);
      const point = known ?? publicPoint(seed).toString('base64');
      isNew ||= known === undefined;
      used.set(id, point);
      return hostKeyText(seed, Buffer.from(point, 'base64'));
    },
    save: () => {
      if (isNew) replace(path, [...used].map(([id, point]) => `${id} ${point}\n`).join(''));
    },
  };
}

function readIfExists(path: string): string {
  // The file may belong to another user, such as root. The keys can be derived without it.
  return unlessError(['ENOENT', 'EACCES', 'EPERM'], () => readFileSync(path, 'latin1')) ?? '';
}

/** Ignored write errors: the cache is optional, and read-only commands may lack permission. */
const harmless: readonly (string | undefined)[] = ['EACCES', 'EPERM', 'EROFS', 'ENOSPC', 'EDQUOT'];

function replace(path: string, text: string): void {
  const tempPath = `${path}.${process.pid}`;
  try {
    writeFileSync(tempPath, text, { mode: 0o600 });
    renameSync(tempPath, path);
  } catch (error) {
    if (!harmless.includes(systemCode(error))) throw error;
  }
}
