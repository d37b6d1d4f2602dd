// The two files through which `farm serve` and `farm nfsd` agree on what the kernel exports.

import { existsSync, realpathSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import * as z from 'zod/mini';
import { FarmError, unlessGone, WireError } from '../../base/errors.ts';
import { readState } from '../../base/files/read-input.ts';
import { replaceFile } from '../../base/files/replace-file.ts';
import { readJson } from '../../base/json/read.ts';
import {
  anyList,
  anyText,
  flag,
  integer,
  object,
  objectParser,
  optional,
  refined,
  text,
  textMatching,
} from '../../base/json/schemas.ts';
import { stateDirectory } from '../../config/directory.ts';
import { sharedPathProblem } from '../../config/shared.ts';

/** The port of the kernel's NFS server, which must match templates/root/etc/fstab. */
export const nfsdPort = 2050;

const address = textMatching(/^\d{1,3}(\.\d{1,3}){3}$/);
const access = object({
  readOnly: flag,
  squash: z.enum(['none', 'root', 'all']),
  anonuid: integer,
  anongid: integer,
  privileged: flag,
});

const planSchema = objectParser(() => ({
  /** The server's addresses. */
  addresses: anyList(address),
  /** The paths that farm's own server leaves to nfsd. One without clients is not exported. */
  paths: anyList(
    object({
      path: refined(anyText, (path) => sharedPathProblem(path) === undefined, 'is no shared path'),
      isAsync: optional(flag),
      clients: anyList(object({ address, access })),
    }),
  ),
}));
/** The paths and clients that nfsd may serve. Only the server writes it. */
export type Plan = ReturnType<typeof planSchema>;

export const emptyPlan: Plan = { addresses: [], paths: [] };

export function planFile(farm: string): string {
  return join(stateDirectory(farm), 'nfsd.json');
}

/** Throws `nfsd.damaged`. */
export function readPlan(farm: string): Plan {
  const json = unlessGone(() => readState(planFile(farm)));
  try {
    return json === undefined ? emptyPlan : readJson(json, planSchema);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    throw new FarmError(
      'nfsd.damaged',
      `${planFile(farm)} is damaged`,
      'restart farm serve, which writes it again',
      error,
    );
  }
}

/** A plan without paths has no file, so that the unit does not start. */
export function writePlan(farm: string, plan: Plan): void {
  if (plan.paths.length > 0) replaceFile(planFile(farm), `${JSON.stringify(plan)}\n`, 0o600);
  else if (existsSync(planFile(farm))) rmSync(planFile(farm));
}

export function pathsOf({ paths }: Plan): readonly string[] {
  return paths.map(({ path }) => path);
}

/** Returns the paths that change their server if the plan's are replaced by `paths`. */
export function switchedPaths(plan: Plan, paths: readonly string[]): readonly string[] {
  const before = pathsOf(plan);
  return [...before, ...paths].filter((path) => before.includes(path) !== paths.includes(path));
}

/** systemd creates it before `farm nfsd` starts, and removes it after nfsd has stopped. */
export const runDirectory = '/run/farm-nfsd';

const claimSchema = objectParser(() => ({ farm: anyText, paths: anyList(text) }));

/** Announces the paths that nfsd may be serving. */
export function writeClaim(run: string, farm: string, paths: readonly string[]): void {
  replaceFile(join(run, 'claim.json'), JSON.stringify({ farm: realpathSync(farm), paths }), 0o644);
}

/** Returns the paths of this farm that nfsd may be serving. */
export function claimedPaths(run: string, farm: string): readonly string[] {
  const json = unlessGone(() => readState(join(run, 'claim.json')));
  const claim = json === undefined ? undefined : readJson(json, claimSchema);
  return claim?.farm === realpathSync(farm) ? claim.paths : [];
}
