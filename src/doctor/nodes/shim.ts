// Names the nodes whose own systems shim can affect. Pure.
import { mayGetShim, shimRisk } from '../../boot/loader-choice.ts';
import type { Farm } from '../../config/farm.ts';
import { foldNames } from '../../config/host-range.ts';
import type { Finding } from '../finding.ts';

export function shimFindings({ nodes, autoShim }: Farm): readonly Finding[] {
  const names = nodes.filter(({ profile }) => mayGetShim(profile.loader, autoShim)).map(({ name }) => name);
  if (names.length === 0) return [];
  return [
    { check: 'Secure Boot', state: 'ok', message: `${foldNames(names)} can get shim; under Secure Boot, ${shimRisk}` },
  ];
}
