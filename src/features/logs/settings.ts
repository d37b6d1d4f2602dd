// The key `node_logs` of farm.yaml.
import * as z from 'zod';
import { FarmError } from '../../base/errors.ts';
import type { Farm } from '../../config/farm.ts';
import { defineSettings } from '../../config/feature-settings.ts';
import { sizeSchema } from '../../config/quantities.ts';
import { trustOf } from '../../config/trust.ts';

declare module '../../config/farm.ts' {
  interface Farm {
    /** `limit` is in bytes per node. Undefined if nodes send no messages. */
    readonly nodeLogs: { readonly limit: number } | undefined;
  }
}

export const netconsolePort = 6666;

const limitSchema = sizeSchema.refine(
  (bytes) => bytes >= 64 * 1024 && bytes <= 64 * 1024 ** 2,
  'expected a size from 64k to 64m',
);
const mapSchema = z.strictObject({ limit: limitSchema.prefault('1m') });
const schema = z
  .preprocess((value) => (value === true ? {} : value === false ? undefined : value), mapSchema.optional())
  .meta({ shortForm: { type: 'boolean' } });

export const settings = defineSettings({
  keys: { node_logs: schema.optional().meta({ public: true }) },
  maps: { node_logs: mapSchema },
  toFarm: ({ node_logs: nodeLogs }) => ({ nodeLogs }),
  templateValues: (farm) => ({ nodeLogs: farm.nodeLogs !== undefined, netconsole: usesNetconsole(farm) }),
  ports: (farm) => (usesNetconsole(farm) ? [{ protocol: 'udp', port: netconsolePort, isForNodes: true }] : []),
});

/** netconsole writes straight to the NIC, so it cannot use a tunnel. */
export function usesNetconsole(farm: Farm): boolean {
  return farm.nodeLogs !== undefined && trustOf(farm).trustsAddresses;
}

/** Throws `log.off`. */
export function requireNodeLogs({ nodeLogs }: Farm): void {
  if (nodeLogs !== undefined) return;
  throw new FarmError(
    'log.off',
    'the nodes of this farm do not send their messages to the server',
    'write `node_logs: true` into farm.yaml, and restart the nodes',
  );
}
