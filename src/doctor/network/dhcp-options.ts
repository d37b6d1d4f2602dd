// Finds DHCP options in farm.yaml for which UEFI firmware would drop a whole reply.

import type { Farm, FarmOption } from '../../config/farm.ts';
import { uefiRejectionReason } from '../../protocols/dhcp/firmware-options.ts';
import { optionName } from '../../protocols/dhcp/known-options.ts';
import type { Finding } from '../finding.ts';

/** Returns one finding per offending option, with its farm.yaml key. */
export function optionFindings({ options, networks, profiles, nodes }: Farm): readonly Finding[] {
  // Visit ancestors first, so an inherited option is reported where it is defined.
  const oldestFirst = [...profiles].sort((a, b) => a.ancestors.length - b.ancestors.length);
  const scopes: readonly (readonly [string, readonly FarmOption[]])[] = [
    ['', options],
    ...networks.map((each) => [`networks.${each.name}.`, each.options] as const),
    ...oldestFirst.map((each) => [`profiles.${each.name}.`, each.options] as const),
    ...nodes.map((each) => [`nodes.${each.name}.`, each.options] as const),
  ];
  const seen = new Set<FarmOption>();
  return scopes.flatMap(([prefix, list]) =>
    list.flatMap((option): readonly Finding[] => {
      const why = seen.has(option) ? undefined : uefiRejectionReason(option.code, option.value);
      seen.add(option);
      if (why === undefined) return [];
      const key = `${prefix}options.${option.name}`;
      const message = `${key}, ${optionName(option.code)}, is not sent to UEFI firmware, which would drop the whole reply: ${why}`;
      return [
        {
          check: 'DHCP options',
          state: 'warn',
          message,
          hint: `correct ${key}, or leave it as it is if no PC needs it to boot`,
        },
      ];
    }),
  );
}
