// The server's one answer to "is this node in use, and by what?". Whatever restarts or switches off nodes unasked uses it.
import { type Use, useDescriptions } from '../../cluster/messages/server/use.ts';
import { isReporting } from './status.ts';
import type { NodeStatus } from './status-response.ts';

/**
 * Returns the ways in which a node is in use, or none if it is idle. They are `Use`s, unless its agent has another
 * protocol. A node that does not report is `unknown`, because it may run its own system, or have lost only its network.
 */
export function usesOf(status: NodeStatus | undefined): readonly string[] {
  return (isReporting(status) ? status?.agent?.uses : undefined) ?? (['unknown'] satisfies Use[]);
}

/** Returns a clause such as "somebody is logged in, and a Slurm job runs there". */
export function describeUses(uses: readonly string[]): string {
  const descriptions = new Map<string, string>(Object.entries(useDescriptions));
  return uses.map((use) => descriptions.get(use) ?? `it is in use (${use})`).join(', and ');
}
