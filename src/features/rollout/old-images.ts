// Names the images that nothing has rebuilt for a long time, for `farm doctor`.
import { canBuildImages } from '../../base/installed/packages.ts';
import type { Farm } from '../../config/farm.ts';
import type { Finding } from '../../doctor/finding.ts';
import { hasRecipe, makeImageHint } from '../../image-store/make-image-hint.ts';
import { storedImages } from '../../image-store/stored-images.ts';
import { weeklyImages } from './settings.ts';

const dayMs = 86_400_000;

/** The age from which an image counts as old. Debian collects its updates in a point release about every two months. */
const oldDays = 60;

/**
 * These are no warnings: an image may be frozen on purpose, or come from an offline mirror that has nothing newer. An
 * image with `rebuild: weekly` has a finding of its own.
 */
export function oldImageFindings(farm: Pick<Farm, 'directory' | 'nodes'>, now: number): readonly Finding[] {
  const { directory, nodes } = farm;
  const weekly = weeklyImages(farm);
  const used = new Set(nodes.map(({ profile }) => profile.image));
  return storedImages(directory).flatMap(({ name, versions, current }): readonly Finding[] => {
    const version = versions.find((each) => each.version === current);
    if (!used.has(name) || weekly.includes(name) || version?.manifest === undefined) return [];
    const days = Math.floor((now - version.built) / dayMs);
    if (days < oldDays) return [];
    const message = `image ${name} was made ${days} days ago, so it lacks the security updates since then`;
    const once = `to update it, run: ${makeImageHint(directory, name)}`;
    const hint =
      hasRecipe(directory, name) && canBuildImages()
        ? `${once}; or let farm do that every week (farm docs images/rollout#weekly-updates)`
        : once;
    return [{ check: 'rebuild', state: 'ok', message, hint }];
  });
}
