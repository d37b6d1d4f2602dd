// Checks farm.yaml by itself: its nodes, its warnings, and the risks that it has chosen. Pure.
import { type Farm, nfsdPaths } from '../config/farm.ts';
import { asyncPaths } from '../config/shared.ts';
import { configWarnings } from '../config/warnings.ts';
import type { Finding } from './finding.ts';

export function nodeCountFindings({ nodes: all, unknown }: Farm): readonly Finding[] {
  if (all.length > 0 || unknown.kind === 'register')
    return [{ check: 'nodes', state: 'ok', message: `${all.length} in farm.yaml` }];
  return [
    {
      check: 'nodes',
      state: 'warn',
      message: 'the farm has no nodes yet',
      hint: 'add a PC with farm add-node MAC, or find new PCs with farm add-node --discover 10',
    },
  ];
}

export function warningFindings(farm: Farm): readonly Finding[] {
  return configWarnings(farm).map(({ stopsBoot, ...warning }) => ({
    check: 'farm.yaml',
    state: stopsBoot ? 'bad' : 'warn',
    ...warning,
  }));
}

/** The risk was chosen, so it is no warning. But nothing on a node shows it, and the next administrator must know. */
export function asyncFindings(farm: Farm): readonly Finding[] {
  return asyncPaths(farm.profiles).map((path) => {
    const seconds = nfsdPaths(farm).includes(path) ? 'about 35' : 'five';
    const message = `set for ${path}, so a power cut loses up to ${seconds} seconds of what users save there`;
    return { check: 'async', state: 'ok', message };
  });
}
