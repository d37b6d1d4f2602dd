// The key `nfsd` of farm.yaml: the shared paths that the kernel serves, and what they cannot be combined with.
import * as z from 'zod';
import type { ValidationIssue } from '../../base/validation-errors.ts';
import { type Farm, nfsdPaths } from '../../config/farm.ts';
import { defineSettings, exclusionError } from '../../config/feature-settings.ts';
import { trustOf } from '../../config/trust.ts';
import { nfsdPort } from './plan.ts';

export const settings = defineSettings({
  keys: {
    nfsd: z.array(z.string(), 'expected a list of shared paths, such as [/home]').default([]).meta({ public: true }),
  },
  toFarm: ({ nfsd }, { nfs }) => (nfsd.length === 0 ? {} : { nfs: { ...nfs, nfsdPaths: [...new Set(nfsd)] } }),
  check({ nfsd, ha, reserve }, farm) {
    if (nfsd.length === 0) return [];
    const isWritten = farm.profiles.some(({ shared }) =>
      shared.some(({ path, access }) => nfsd.includes(path) && !access.readOnly),
    );
    const quota = quotaKey(farm);
    const exclusions: readonly (readonly [string, string] | false)[] = [
      ha !== undefined && ['ha', "nfsd's open files and locks would not move to the other server"],
      isWritten && quota !== undefined && [quota, "nfsd does not know farm's quotas; use those of the file system"],
      isWritten && Boolean(reserve) && ['reserve', 'nfsd lets users fill the disk; give the path a disk of its own'],
    ];
    return [
      ...nfsd.flatMap((path, index) => pathErrors(farm, path, index)),
      ...trustOf(farm).refuse('nfsd', 'nfsd cannot limit a node to the users who have logged in there'),
      ...exclusions.flatMap((each) => (each === false ? [] : [exclusionError('nfsd', ...each)])),
    ];
  },
  ports: (farm) => (nfsdPaths(farm).length === 0 ? [] : [{ protocol: 'tcp', port: nfsdPort, isForNodes: true }]),
});

/** Returns the first key that sets a quota. */
function quotaKey({ userQuota, users }: Farm): string | undefined {
  if (Number.isFinite(userQuota)) return 'user_quota';
  const limited = users.find(({ quota }) => Number.isFinite(quota));
  return limited && `users.${limited.name}.quota`;
}

function pathErrors({ profiles }: Farm, path: string, index: number): readonly ValidationIssue[] {
  const entries = profiles.flatMap(({ shared }) => shared.filter((each) => each.path === path));
  const error = (message: string) => [{ path: ['nfsd', index], message }];
  if (entries.length === 0) {
    const known = [...new Set(profiles.flatMap(({ shared }) => shared.map((each) => each.path)))];
    const hint = known.length === 0 ? 'add it there, or remove it here' : `the shared paths are: ${known.join(', ')}`;
    return error(`no profile has ${path} in \`shared\`; ${hint}`);
  }
  return entries.some(({ tags }) => tags)
    ? error(`${path} is shared with \`tags: true\`, but nfsd does not resolve tagged names`)
    : [];
}
