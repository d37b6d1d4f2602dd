// Words the troubles of nodes with opening hours, for `farm status`, doctor and the web UI.
import { foldNames } from '../../config/host-range.ts';
import type { StatusProblem } from '../../nodes/machines/status.ts';

export const hoursCheck = 'opening hours';

/** `error` tells why farm could not even give the order. */
export type Trouble =
  { readonly kind: 'asleep'; readonly error: string | undefined } | { readonly kind: 'awake'; readonly error: string };

/** Returns one problem for all nodes with the same trouble. */
export function hoursProblems(troubles: ReadonlyMap<string, Trouble>): readonly StatusProblem[] {
  const groups = new Map<string, { readonly trouble: Trouble; readonly nodes: string[] }>();
  for (const [node, trouble] of troubles) {
    const group = groups.getOrInsertComputed(JSON.stringify(trouble), () => ({ trouble, nodes: [] }));
    group.nodes.push(node);
  }
  return [...groups.values()].map(({ trouble, nodes }) => {
    const names = foldNames(nodes);
    const { message, hint } = describe(trouble, names);
    return { check: hoursCheck, reason: `${names}: ${message}`, hint, nodes, isUrgent: true };
  });
}

function describe(trouble: Trouble, names: string): { readonly message: string; readonly hint: string } {
  switch (trouble.kind) {
    case 'asleep':
      return trouble.error === undefined
        ? {
            message: 'did not wake for the opening hours',
            hint: `unless the PC runs its own system, check its cables and Wake-on-LAN in its firmware, then run: farm power on '${names}'`,
          }
        : {
            message: `cannot be woken for the opening hours: ${trouble.error}`,
            hint: `to see what to do, run: farm power on '${names}'`,
          };
    case 'awake':
      return {
        message: `cannot be switched off after hours: ${trouble.error}`,
        hint: `farm tries again every minute; to try now, run: farm power off '${names}' --if-idle`,
      };
  }
}
