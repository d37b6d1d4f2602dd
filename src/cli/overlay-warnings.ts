// Warns about overlay files broken by an edit of farm.yaml.
import { parseFarm } from '../config/config.ts';
import type { EditedConfig } from '../config/edit/edit-config.ts';
import type { Farm } from '../config/farm.ts';
import { type FarmOverlay, trialOverlay } from '../overlays/farm-overlay.ts';
import { formatOverlayError } from './text.ts';

/** Sets exit status 2 if there are new errors. The edit is not undone. */
export function warnOfOverlayErrors(directory: string, { farm, before }: EditedConfig): void {
  const now = ownFaults(farm, directory);
  if (now.length === 0) return;
  const known = new Map(ownFaults(parseFarm(before, directory), directory).map(({ file, count }) => [file, count]));
  const newErrors = now.filter(({ file, count }) => count > (known.get(file) ?? 0));
  if (newErrors.length === 0) return;
  process.stderr.write(
    `farm: farm.yaml was changed, and now files of the overlays cannot be used:\n${newErrors.map(formatOverlayError).join('')}`,
  );
  process.exitCode = 2;
}

/** Leaves out the built-in templates, which suit every valid farm, and take longer to compile than an edit takes. */
function ownFaults(farm: Farm, directory: string): FarmOverlay['faults'] {
  return trialOverlay(withSampleUsers(farm), directory, []).faults;
}

/** The most users with the same keys for whom a template is tried. */
const maxUsersOfOneKind = 200;

/** Thins out a large school. A template fails for the values that a user lacks, so users with the same keys are alike. */
function withSampleUsers(farm: Farm): Farm {
  const counts = new Map<string, number>();
  const omitted = new Set<string>();
  for (const { name, fullName, password, mustChangePassword, locked, expires, quota, groups, sshKeys } of farm.users) {
    const kind = [fullName, password, mustChangePassword, locked, expires, quota, groups[0], sshKeys[0]]
      .map((value) => value === undefined)
      .join();
    const count = (counts.get(kind) ?? 0) + 1;
    counts.set(kind, count);
    if (count > maxUsersOfOneKind) omitted.add(name);
  }
  const isKept = ({ name }: { readonly name: string }): boolean => !omitted.has(name);
  return { ...farm, users: farm.users.filter(isKept), groups: farm.groups.filter(isKept) };
}
