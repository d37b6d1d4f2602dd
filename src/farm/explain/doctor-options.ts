// Finds DHCP options in farm.yaml for which UEFI firmware would drop a whole reply.
import { firmwareFault } from '../../dhcp/firmware-options.ts';
import { optionName } from '../../dhcp/known-options.ts';
import type { Farm, FarmOption } from '../config/farm.ts';
import type { Finding } from './finding.ts';

/** Returns a finding for each such option, by the place where it stands. */
export function optionFindings({ options, networks, profiles, nodes }: Farm): readonly Finding[] {
  // A profile has the options of those that it inherits from, too: the ancestors are looked at first.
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
      const why = seen.has(option) ? undefined : firmwareFault(option.code, option.value);
      seen.add(option);
      if (why === undefined) return [];
      const key = `${prefix}options.${option.name}`;
      const says = `${key}, ${optionName(option.code)}, is not sent to UEFI firmware, which would drop the whole reply: ${why}`;
      return [{ check: 'DHCP options', state: 'warn', says, remedy: `correct ${key}, or leave it as it is if no PC needs it to boot` }];
    }),
  );
}
