// Warns about what an edit of nodes has made wrong: colliding addresses, unknown file servers, disks and overlays.
import { addressWarnings } from '../../farm/config/addresses/collisions.ts';
import type { ConfigWarning } from '../../farm/config/config-warning.ts';
import { diskNameWarnings } from '../../farm/config/devices/disk-names.ts';
import type { Farm } from '../../farm/config/farm.ts';
import type { EditedFarm } from '../../farm/edit/edit-config.ts';
import { trialOverlay } from '../../farm/published/farm-overlay.ts';
import { unresolvedMounts } from '../../farm/published/unresolved-mounts.ts';
import { printConfigDiff } from '../dry-run.ts';
import { warnOfOverlayErrors } from '../overlay-warnings.ts';
import { builtinOverlays } from '../package.ts';
import { printWarnings } from '../print-warnings.ts';

/** Only overlay errors change the exit status. */
export function warnOfEdit(directory: string, edited: EditedFarm): void {
  warnOfAddresses(edited);
  warnOfDiskNames(edited);
  warnOfOverlayErrors(directory, edited);
}

export function printDryRun(edited: EditedFarm): void {
  printConfigDiff(edited);
  warnOfAddresses(edited);
  warnOfDiskNames(edited);
}

/** Problems that are older than the edit are left to `farm doctor`. */
function warnOfAddresses({ farm, previous }: EditedFarm): void {
  const warnings = [...addressWarnings(farm, previous), ...nameWarnings(farm)];
  if (warnings.length === 0) return;
  const known = new Set([...addressWarnings(previous), ...nameWarnings(previous)].map(({ message }) => message));
  printWarnings(warnings.filter(({ message }) => !known.has(message)));
}

function warnOfDiskNames({ farm, previous }: EditedFarm): void {
  printWarnings(diskNameWarnings(farm, previous));
}

function nameWarnings(farm: Farm): readonly ConfigWarning[] {
  return unresolvedMounts(farm, () => trialOverlay(farm, farm.directory, builtinOverlays).files);
}
