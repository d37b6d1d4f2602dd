// The trust policy that the server last applied, in state/trust. Running nodes have their roots by that policy, so it
// holds until none runs, whatever farm.yaml says.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { FarmError, unlessError } from '../base/errors.ts';
import { chownToDirectoryOwner } from '../base/files/owner.ts';
import { readState } from '../base/files/read-input.ts';
import { replaceFile } from '../base/files/replace-file.ts';
import { stateDirectory } from './directory.ts';
import { trustPolicies } from './features.ts';
import { openTrust } from './trust.ts';

function trustFile(directory: string): string {
  return join(stateDirectory(directory), 'trust');
}

/** Returns undefined if nothing is recorded, or if this user may not read the state. Throws `trust.unknown`. */
export function trustInForce(directory: string): string | undefined {
  const path = trustFile(directory);
  const name = unlessError(['ENOENT', 'ENOTDIR', 'EACCES'], () => readState(path).trim());
  const known = [openTrust, ...trustPolicies()].map((policy) => policy.name);
  if (name === undefined || known.includes(name)) return name;
  throw new FarmError(
    'trust.unknown',
    `${path} must have one of the words ${known.join(', ')}`,
    'switch the nodes off, and delete that file',
  );
}

export function recordTrust(directory: string, name: string): void {
  if (trustInForce(directory) === name) return;
  replaceFile(trustFile(directory), `${name}\n`);
  chownToDirectoryOwner(trustFile(directory), stateDirectory(directory));
}

/** Returns true if a server has ever run in this farm. */
export function hasServed(directory: string): boolean {
  return ['observed', 'leases', 'private'].some((name) => existsSync(join(stateDirectory(directory), name)));
}
