// The upgrade step of 0.7.0 for a farm that has run open. It is taken only when a command asks for it, so that the server
// and all other commands are tried on the farm as it was stored.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

export function takeUpgradeStep(directory) {
  const path = join(directory, 'farm.yaml');
  writeFileSync(path, readFileSync(path, 'utf8').replace(/^name:/m, 'sealed: false\n$&'));
}

/** Returns true if the command that printed `complaint` has asked for the step, and must be repeated. */
export function tookUpgradeStep(directory, complaint) {
  const isAsked = complaint.includes('this farm has run unsealed');
  if (isAsked) takeUpgradeStep(directory);
  return isAsked;
}
