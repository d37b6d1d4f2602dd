// The key pair in state/ssh-key, with which `farm ssh` and `farm cp` log in as root. Nodes trust it because `ssh_keys`
// of farm.yaml has its public half.
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { stateDirectory } from '../config/directory.ts';
import { hostKeyText, publicPoint } from '../config/ssh-keys.ts';
import { replaceFile } from './edit-config.ts';

export function loginKeyFile(directory: string): string {
  return join(stateDirectory(directory), 'ssh-key');
}

/**
 * Makes a key pair. `line` is the public half, as authorized_keys has it; `save` writes the private half into a farm.
 */
export function newLoginKey(): { readonly line: string; readonly save: (directory: string) => void } {
  const seed = randomBytes(32);
  const key = hostKeyText(seed, publicPoint(seed));
  return {
    line: `${key.public} state/ssh-key`,
    save: (directory) => replaceFile(loginKeyFile(directory), `${key.private}\n`, 0o600),
  };
}
