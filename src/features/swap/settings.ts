// The key `swap` of farm.yaml: where nodes put the memory that they lack.
import * as z from 'zod';
import { nbdPort } from '../../cluster/messages/swap.ts';
import { defineSettings, exclusionError } from '../../config/feature-settings.ts';
import { sizeSchema } from '../../config/quantities.ts';
import { trustOf } from '../../config/trust.ts';

declare module '../../config/farm.ts' {
  interface Farm {
    /** `server` and `peers` are bytes per node; 0 is off. */
    readonly swap: { readonly zram: boolean; readonly server: number; readonly peers: number };
  }
}

const swapSizeSchema = sizeSchema.refine(
  (bytes) => bytes >= 16 * 1024 ** 2 && bytes % 1024 ** 2 === 0,
  'expected whole megabytes, at least 16m',
);
const swapSchema = z.strictObject({
  zram: z.boolean().default(true).meta({ public: true }),
  server: swapSizeSchema.optional().meta({ public: true }),
  peers: swapSizeSchema.optional().meta({ public: true }),
});

export const settings = defineSettings({
  keys: { swap: swapSchema.default({ zram: true }) },
  maps: { swap: swapSchema },
  toFarm: ({ swap: { zram, server = 0, peers = 0 } }) => ({ swap: { zram, server, peers } }),
  check: ({ swap, ha }, farm) => [
    ...(swap.peers !== undefined
      ? trustOf(farm).refuse('swap.peers', 'root on a lender could damage the memory of other nodes')
      : []),
    ...(ha !== undefined && swap.server !== undefined
      ? [exclusionError('ha', 'swap.server', 'a failover would lose the swapped pages; use `swap.peers`')]
      : []),
  ],
  templateValues: ({ swap }) => ({ swap: { ...swap, network: swap.server + swap.peers > 0 } }),
  ports: ({ swap }) => (swap.server > 0 ? [{ protocol: 'tcp', port: nbdPort, isForNodes: true }] : []),
});
