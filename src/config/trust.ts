// Chooses a farm's trust policy, and defines the open farm, which trusts its network and its nodes.
import { type Farm, nfsdPaths, type Profile } from './farm.ts';
import { trustPolicies } from './features.ts';
import type { NodeTrust } from './node-trust.ts';
import { checkpointsShared, type SharedPath } from './shared.ts';

export const openTrust: NodeTrust = {
  name: 'open',
  trustsAddresses: true,
  checksLogins: false,
  commonPaths: [checkpointsShared],
  kernelModules: [],
  refuse: () => [],
  serverAddress: ({ server }) => server,
  tunnel: () => undefined,
  ownKey: () => undefined,
  accountForNodes: (user) => user,
  believes: () => true,
  callerChecks: () => undefined,
};

export function trustOf({ trust }: Pick<Farm, 'trust'>): NodeTrust {
  const policy = trust === openTrust.name ? openTrust : trustPolicies().find(({ name }) => name === trust);
  if (policy === undefined) throw new Error(`no feature has the trust policy ${trust}`);
  return policy;
}

/** Returns the open accounts that cannot log in, because the server checks all logins and they have no password. */
export function usersWithoutLogin(farm: Pick<Farm, 'trust' | 'users'>): Farm['users'] {
  return trustOf(farm).checksLogins
    ? farm.users.filter(({ password, locked }) => password === undefined && !locked)
    : [];
}

/** Returns the shared paths that nodes of this profile may mount from farm's own server. */
export function mountable(
  { shared }: Pick<Profile, 'shared'>,
  farm: Pick<Farm, 'trust' | 'nfs'>,
): readonly SharedPath[] {
  const ofProfile = shared.filter(({ path }) => !nfsdPaths(farm).includes(path));
  return [...ofProfile, ...trustOf(farm).commonPaths, ...(farm.nfs.extraPaths ?? [])];
}
