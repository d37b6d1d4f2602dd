// Decides which paths a starting server gives to nfsd. A switch takes a path from all nodes that have it mounted, so it
// needs the consent of `farm unit --install`, which has checked that none runs.
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { unlessGone } from '../../base/errors.ts';
import { replaceFile } from '../../base/files/replace-file.ts';
import { sharedStateDirectory, stateDirectory } from '../../config/directory.ts';
import { type Farm, nfsdPaths } from '../../config/farm.ts';
import { type Plan, pathsOf, switchedPaths } from './plan.ts';

function consentFile(farm: string): string {
  return join(stateDirectory(farm), 'nfsd-switch');
}

/** The consent is for exactly these paths. */
function consentText(farm: Farm): string {
  return `${JSON.stringify(nfsdPaths(farm).toSorted())}\n`;
}

/** Lets the next server switch to the `nfsd` of this farm. */
export function giveConsent(farm: Farm): void {
  replaceFile(consentFile(farm.directory), consentText(farm), 0o644);
}

export function endConsent(farm: string): void {
  rmSync(consentFile(farm), { force: true });
}

/**
 * Returns nfsd's paths as they must stay; undefined if farm.yaml can apply. No node can have a path from farm's own
 * server if that has never opened it, nor from nfsd unless `hasUnit`.
 */
export function pathsToKeep(farm: Farm, plan: Plan, hasUnit: boolean): readonly string[] | undefined {
  const wanted = nfsdPaths(farm);
  const isShared = (path: string) => farm.profiles.some(({ shared }) => shared.some((each) => each.path === path));
  const inUse = switchedPaths(plan, wanted).filter((path) =>
    pathsOf(plan).includes(path) ? hasUnit && isShared(path) : existsSync(sharedStateDirectory(farm.directory, path)),
  );
  if (inUse.length === 0) return undefined;
  if (unlessGone(() => readFileSync(consentFile(farm.directory), 'utf8')) === consentText(farm)) return undefined;
  return [...wanted.filter((path) => !inUse.includes(path)), ...inUse.filter((path) => !wanted.includes(path))];
}
