// Offers swap on the server's disk wherever NFS runs.
import type { FeatureServer } from '../../server/feature-server.ts';
import { SwapExports } from './exports.ts';

export const server: FeatureServer = {
  open: ({ live, only, follower, log }) => ({
    startForNodes: async (addresses) =>
      only.includes('nfs') ? new SwapExports(live, follower, addresses, log) : undefined,
  }),
};
