// Names the nodes that can get shim, and warns until farm.yaml records a choice. Pure.
import { mayGetShim, shimRisk } from '../../boot/loader-choice.ts';
import type { Farm } from '../config/farm.ts';
import { foldNames } from '../config/host-range.ts';
import type { Finding } from './finding.ts';

export function shimFindings({ nodes, autoShim }: Farm): readonly Finding[] {
  const names = nodes.filter(({ profile }) => mayGetShim(profile.loader, autoShim)).map(({ name }) => name);
  if (names.length === 0) return [];
  const finding = { check: 'Secure Boot', says: `${foldNames(names)} can get shim; under Secure Boot, ${shimRisk}` };
  if (autoShim !== undefined) return [{ ...finding, state: 'ok' }];
  const remedy =
    'add `auto_shim: true` to farm.yaml to accept that, or `auto_shim: false` to send shim only to nodes with `loader: shim`';
  return [{ ...finding, state: 'warn', remedy }];
}
