// Format 1 has state/trust. Up to 0.6.0, a server that started applied `sealed` from farm.yaml at once. That key may have
// been changed for the upgrade, so it is the state that tells how the running nodes have booted.

import { statSync } from 'node:fs';
import { join } from 'node:path';
import { parseDocument } from 'yaml';
import { unlessError } from '../base/errors.ts';
import { readInput } from '../base/files/read-input.ts';
import { configFile, stateDirectory } from '../config/directory.ts';
import { hasServed, recordTrust, trustInForce } from '../config/trust-in-force.ts';
import { readObserved } from '../nodes/machines/boot-state-store.ts';

/** The most by which a step of the clock may date a sealed boot after the record of its tunnel. */
const clockSlackMs = 600_000;

/** A boot that no DHCP request announces is dated by its first call through the tunnel, which comes within this time. */
const firstCallMs = 30_000;

export function recordTrustInForce(directory: string): void {
  const trust = trustInForce(directory) ?? trustOfBootedNodes(directory);
  if (trust !== undefined) recordTrust(directory, trust);
}

/** Returns undefined for a farm that has never served. */
export function trustOfBootedNodes(directory: string): string | undefined {
  if (!hasServed(directory)) return undefined;
  return wasSealed(directory) ? 'sealed' : 'open';
}

/** A server creates state/tunnels when it seals the farm, and writes to it at each sealed boot. */
function wasSealed(directory: string): boolean {
  const tunnels = statSync(join(stateDirectory(directory), 'tunnels'), { throwIfNoEntry: false });
  if (tunnels === undefined) return false;
  const withRoots = readObserved(directory).machines.filter(({ reached }) => reached.root !== undefined);
  // A file that was made after all those boots tells nothing about them, unless it is a copy that has kept its mtime.
  const isNewer = withRoots.length > 0 && withRoots.every(({ bootedAt = 0 }) => bootedAt < tunnels.birthtimeMs);
  if (isNewer && tunnels.mtimeMs >= tunnels.birthtimeMs) return asksForSeal(directory);
  // In a farm that is not meant to be sealed, a later boot shows that a trial of the seal has been taken back.
  const slackMs = asksForSeal(directory) ? clockSlackMs : firstCallMs;
  return withRoots.every(({ bootedAt = 0 }) => bootedAt < tunnels.mtimeMs + slackMs);
}

/** Reads the key alone, because what an absent one means depends on this step. */
function asksForSeal(directory: string): boolean {
  const text = unlessError(['ENOENT'], () => readInput(join(directory, configFile)).toString()) ?? '';
  return parseDocument(text, { uniqueKeys: false }).get('sealed') === true;
}
