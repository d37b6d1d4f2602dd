// Warns about overlay files broken by an edit of farm.yaml.
import { parseFarm } from '../farm/config/config.ts';
import type { EditedConfig } from '../farm/edit/edit-config.ts';
import { trialOverlay } from '../farm/published/farm-overlay.ts';
import { builtinOverlay } from './package.ts';
import { formatOverlayError } from './text.ts';

/** Sets exit status 2 if there are new errors. The edit is not undone. */
export function warnOfOverlayErrors(directory: string, { farm, before }: EditedConfig): void {
  const now = trialOverlay(farm, directory, builtinOverlay).faults;
  if (now.length === 0) return;
  const known = new Map(
    trialOverlay(parseFarm(before, directory), directory, builtinOverlay).faults.map(({ file, count }) => [
      file,
      count,
    ]),
  );
  const newErrors = now.filter(({ file, count }) => count > (known.get(file) ?? 0));
  if (newErrors.length === 0) return;
  process.stderr.write(
    `farm: farm.yaml was changed, and now files of the overlays cannot be used:\n${newErrors.map(formatOverlayError).join('')}`,
  );
  process.exitCode = 2;
}
