// Checks roll-outs and weekly rebuilds for `farm doctor` and the web UI.
import { errorMessage, FarmError, systemCode } from '../../base/errors.ts';
import type { Farm } from '../../config/farm.ts';
import type { Finding } from '../../doctor/finding.ts';
import type { DoctorCheck } from '../../feature.ts';
import { hasTimer } from '../../host/systemd/unit-install.ts';
import { Images } from '../../image-store/images.ts';
import { hasRecipe } from '../../image-store/make-image-hint.ts';
import { storedImages } from '../../image-store/stored-images.ts';
import { rebuildFinding, rolloutFinding } from './findings.ts';
import { oldImageFindings } from './old-images.ts';
import { progressOf } from './progress.ts';
import { imageOf } from './rollout.ts';
import { isInForce } from './rules.ts';
import { weeklyImages } from './settings.ts';
import { readRebuilds, readRollouts } from './store.ts';
import { check } from './text.ts';

export const doctor: DoctorCheck = ({ farm, status }) => {
  const now = Date.now();
  return [
    ...unlessUnreadable(() => {
      // The file is read even beside a server, which goes on without a damaged one.
      const stored = storedFindings(farm.directory, now);
      return status.serving ? (status.rollouts ?? []).map((progress) => rolloutFinding(progress, now)) : stored;
    }),
    ...unlessUnreadable(() => rebuildFindings(farm, now)),
    ...oldImageFindings(farm, now),
  ];
};

function storedFindings(directory: string, now: number): readonly Finding[] {
  const images = new Images(directory, []);
  return readRollouts(directory).flatMap((rollout): readonly Finding[] => {
    const current = images.current(imageOf(rollout.version));
    if (!isInForce(rollout, current)) return [];
    if (rollout.state === 'stopped') return [rolloutFinding(progressOf(rollout, current), now)];
    return [{ check, state: 'ok', message: `the roll-out of ${rollout.version} goes on when the server runs` }];
  });
}

function rebuildFindings(farm: Farm, now: number): readonly Finding[] {
  const images = weeklyImages(farm);
  if (images.length === 0) return [];
  const rebuilds = readRebuilds(farm.directory);
  const isTimed = hasTimer(farm.directory, 'rebuild');
  const stored = storedImages(farm.directory);
  const builtAt = (image: string): number | undefined => {
    const { versions, current } = stored.find(({ name }) => name === image) ?? {};
    return versions?.find(({ version }) => version === current)?.built;
  };
  return images.map((image) => {
    const last = rebuilds.find((each) => each.image === image);
    if (!hasRecipe(farm.directory, image)) {
      const message = `image ${image} has no recipe, so it cannot be rebuilt weekly`;
      const hint = `put ${image}.yaml into the farm's directory, or write \`rebuild: never\` into its profiles`;
      return { check: 'rebuild', state: 'warn', message, hint };
    }
    // An earlier rebuild shows that something else runs the command, such as cron.
    if (isTimed || last !== undefined) return rebuildFinding({ image, last, built: builtAt(image), isTimed }, now);
    const message = `farm.yaml asks for a weekly rebuild of image ${image}, but no timer starts it`;
    return { check: 'rebuild', state: 'warn', message, hint: 'as root, run: farm unit --rebuild --install' };
  });
}

/** A file that is damaged, or closed to this user, is a finding of its own. */
function unlessUnreadable(find: () => readonly Finding[]): readonly Finding[] {
  try {
    return find();
  } catch (error) {
    if (!(error instanceof FarmError) && systemCode(error) === undefined) throw error;
    const hint = error instanceof FarmError ? error.hint : 'run farm doctor as root';
    return [{ check, state: 'warn', message: errorMessage(error), hint }];
  }
}
