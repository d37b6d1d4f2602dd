// The key `trusted_nodes` of farm.yaml: the nodes to which a sealed farm moves processes by itself. Pure.
import * as z from 'zod';
import { FarmError } from '../../base/errors.ts';
import type { ValidationIssue } from '../../base/validation-errors.ts';
import type { Farm } from '../../config/farm.ts';
import { everyNode } from '../../config/warnings.ts';
import { type NodeSetFarm, selectNodes } from '../../nodes/select-nodes.ts';

declare module '../../config/farm.ts' {
  interface Farm {
    /** Node ids. */
    readonly trustedNodes: 'all' | readonly number[];
  }
}

const expected = 'write all, or node sets such as "n[1-4]", "@tag" or "%profile"';

export const trustedNodesSchema = z
  .preprocess((value) => (typeof value === 'string' ? [value] : value), z.array(z.string(expected), expected))
  .meta({ shortForm: { type: 'string' } })
  .default([]);

/** A wrong node set is an error, and makes no node trusted. */
export function resolveTrustedNodes(
  sets: readonly string[],
  farm: NodeSetFarm,
): { readonly nodes: Farm['trustedNodes']; readonly issues: readonly ValidationIssue[] } {
  try {
    const ids = selectNodes(farm, sets).map(({ id }) => id);
    return { nodes: sets.includes(everyNode) ? 'all' : ids, issues: [] };
  } catch (error) {
    if (!(error instanceof FarmError)) throw error;
    const hint =
      error.code === 'nodes.missing' ? 'to remove or rename a node, take it out of this key first' : expected;
    return { nodes: [], issues: [{ path: ['trusted_nodes'], message: `${error.message}; ${hint}` }] };
  }
}
