// The checks of `farm doctor` for `trusted_nodes`: where programs migrate, and who could act as their users. Pure.
import type { Farm } from '../../config/farm.ts';
import { foldNames } from '../../config/host-range.ts';
import type { Finding } from '../../doctor/finding.ts';
import type { NodeStatus } from '../../nodes/machines/status-response.ts';
import { isSealed } from './trust.ts';

const check = 'sealed';

export function trustFindings(farm: Farm, statuses: readonly NodeStatus[]): readonly Finding[] {
  const { trustedNodes } = farm;
  if (!isSealed(farm))
    return trustedNodes === 'all' || trustedNodes.length > 0
      ? [
          warning(
            '`trusted_nodes` has no effect, because an unsealed farm trusts all nodes',
            'set `sealed: true`, or remove the key',
          ),
        ]
      : [];
  if (trustedNodes === 'all')
    return [
      warning(
        "with `trusted_nodes: all`, root on any node can attract other users' programs and act as those users",
        'if users can reach the PCs, list only the nodes that are locked away',
      ),
    ];
  const ids = new Set(trustedNodes);
  const trusted = farm.nodes.filter(({ id }) => ids.has(id));
  const message =
    trusted.length === 0
      ? 'no node is in `trusted_nodes`, so programs migrate only where their users send them'
      : `programs migrate by themselves only to the \`trusted_nodes\`: ${namesOf(trusted)}`;
  return [
    { check, state: 'ok', message },
    ...warningAbout(
      trusted.filter(({ profile }) => profile.consoleLogin),
      'the node is trusted, but `console_login` makes anybody at its keyboard root',
      'turn `console_login` off, or take the node out of `trusted_nodes`',
    ),
    ...warningAbout(
      statuses.filter(({ id, seal }) => ids.has(id) && seal?.attested === false),
      "the node is trusted but not attested, so a laptop in its place would get users' programs",
      'enroll it with a TPM, or take it out of `trusted_nodes`',
    ),
  ];
}

type Named = readonly { readonly name: string }[];

const namesOf = (nodes: Named): string => foldNames(nodes.map(({ name }) => name));

const warning = (message: string, hint: string): Finding => ({ check, state: 'warn', message, hint });

function warningAbout(nodes: Named, message: string, hint: string): readonly Finding[] {
  return nodes.length === 0 ? [] : [warning(`${namesOf(nodes)}: ${message}`, hint)];
}
