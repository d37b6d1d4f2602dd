// Tells which files of the overlays a change of farm.yaml has made unusable, for the commands that change it.
import { parseFarm } from '../farm/config/config.ts';
import type { EditedConfig } from '../farm/edit/edit-config.ts';
import { trialOverlay } from '../farm/published/farm-overlay.ts';
import { builtinOverlay } from './package.ts';
import { faultText } from './text.ts';

/** Warns of files of the overlays that a change of farm.yaml has made unusable. The exit status is 2 then, although the change stays. */
export function warnOfFaults(directory: string, { farm, before }: EditedConfig): void {
  const now = trialOverlay(farm, directory, builtinOverlay).faults;
  if (now.length === 0) return;
  const known = new Map(trialOverlay(parseFarm(before, directory), directory, builtinOverlay).faults.map(({ file, count }) => [file, count]));
  const news = now.filter(({ file, count }) => count > (known.get(file) ?? 0));
  if (news.length === 0) return;
  process.stderr.write(`farm: farm.yaml was changed, and now files of the overlays cannot be used:\n${news.map(faultText).join('')}`);
  process.exitCode = 2;
}
