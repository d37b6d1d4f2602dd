// Warns about what an edit of nodes has made wrong: colliding addresses, unknown file servers and overlay files.
import { addressWarnings } from '../../farm/config/addresses/collisions.ts';
import { parseFarm } from '../../farm/config/config.ts';
import type { ConfigWarning } from '../../farm/config/config-warning.ts';
import type { Farm } from '../../farm/config/farm.ts';
import type { EditedConfig } from '../../farm/edit/edit-config.ts';
import { trialOverlay } from '../../farm/published/farm-overlay.ts';
import { unresolvedMounts } from '../../farm/published/unresolved-mounts.ts';
import { printConfigDiff } from '../dry-run.ts';
import { warnOfOverlayErrors } from '../overlay-warnings.ts';
import { builtinOverlays } from '../package.ts';

/** Only overlay errors change the exit status. */
export function warnOfEdit(directory: string, edited: EditedConfig): void {
  warnOfAddresses(edited);
  warnOfOverlayErrors(directory, edited);
}

export function printDryRun(edited: EditedConfig): void {
  printConfigDiff(edited);
  warnOfAddresses(edited);
}

export function printWarning({ says, remedy }: ConfigWarning): void {
  process.stderr.write(`warning: ${says}\n  ${remedy}\n`);
}

/** What was wrong before the edit is left to `farm doctor`. */
function warnOfAddresses({ farm, before: text }: EditedConfig): void {
  const hasMounts = farm.nodes.some(({ profile }) => profile.mounts.length > 0);
  if (!hasMounts && addressWarnings(farm).length === 0) return;
  const before = parseFarm(text, farm.directory);
  const warnings = [...addressWarnings(farm, before), ...nameWarnings(farm)];
  if (warnings.length === 0) return;
  const known = new Set([...addressWarnings(before), ...nameWarnings(before)].map(({ says }) => says));
  for (const warning of warnings) if (!known.has(warning.says)) printWarning(warning);
}

function nameWarnings(farm: Farm): readonly ConfigWarning[] {
  return unresolvedMounts(farm, () => trialOverlay(farm, farm.directory, builtinOverlays).files);
}
