// farm rollout rebuild: builds the images of the profiles with `rebuild: weekly`, and rolls out those that have changed.
import { Command } from 'commander';
import { errorMessage, FarmError } from '../../../base/errors.ts';
import { chownToDirectoryOwner } from '../../../base/files/owner.ts';
import { replaceFile } from '../../../base/files/replace-file.ts';
import { printableLines } from '../../../base/printable.ts';
import { buildWithProgress } from '../../../cli/build-image.ts';
import { currentVersion } from '../../../cli/id-warnings.ts';
import { fetchImageUses } from '../../../cli/images/known-uses.ts';
import { farmDirectory } from '../../../cli/options.ts';
import { loadFarm } from '../../../config/config.ts';
import { stateDirectory } from '../../../config/directory.ts';
import type { Farm } from '../../../config/farm.ts';
import type { Feature } from '../../../feature.ts';
import type { BuiltImage } from '../../../image/manifest.ts';
import { Images, type ImageVersion } from '../../../image-store/images.ts';
import { hasRecipe, makeImageHint } from '../../../image-store/make-image-hint.ts';
import { findImage, storedVersionsOf } from '../../../image-store/stored-images.ts';
import { dropStaged, removeVersion } from '../../../nodes/images/change-images.ts';
import { planRetention } from '../../../nodes/images/image-uses.ts';
import type { Progress } from '../progress.ts';
import { requireProgress, sendRequest } from '../requests.ts';
import { imageOf } from '../rollout.ts';
import { rejectedVersions } from '../rules.ts';
import { weeklyImages } from '../settings.ts';
import { type Rebuild, readRebuilds, readRollouts, rebuildsFile } from '../store.ts';

/** The newest versions stay even if they are unused, as with `farm image gc`. */
const keptCount = 2;

/** Builds an image from its recipe, and stages the version. */
type Build = (directory: string, image: string) => Promise<Pick<BuiltImage, 'name' | 'version'>>;

const buildStaged: Build = (directory, image) => buildWithProgress(directory, image, { link: 'staged' });

export function rebuildCommand(features: readonly Feature[], build = buildStaged): Command {
  return new Command('rebuild')
    .description('do the weekly rebuild now: build the images with `rebuild: weekly`, and start their roll-outs')
    .action(async (_options: unknown, command: Command) => {
      const farm = loadFarm(farmDirectory(command));
      const images = weeklyImages(farm);
      if (images.length === 0) console.log('no node has a profile with `rebuild: weekly`');
      for (const image of images) await rebuildAndRecord(farm, image, features, build);
    });
}

/** The failure of one image does not keep the others from their updates. */
async function rebuildAndRecord(farm: Farm, image: string, features: readonly Feature[], build: Build): Promise<void> {
  const { directory } = farm;
  const stored = (): readonly ImageVersion[] => storedVersionsOf(directory, image).map(({ name }) => name);
  const made = [...(readRebuilds(directory).find((each) => each.image === image)?.made ?? [])];
  let failure: string | undefined;
  try {
    requireRecipe(directory, image);
    refuseOthersRollout(image, made, await requireProgress(directory));
    refuseOthersStaged(directory, image, made);
    await removeUnused(directory, image, made, features);
    const before = stored();
    const built = await build(directory, image);
    const version = `${built.name}/${built.version}`;
    if (!before.includes(version)) made.push(version);
    // A person may have started a roll-out during the build.
    const rollouts = await requireProgress(directory);
    refuseOthersRollout(image, made, rollouts);
    console.log(await rollOut(farm, version, rollouts));
  } catch (error) {
    failure = errorMessage(error);
    if (!(error instanceof FarmError) || error.code === 'image.interrupted') throw error;
    const hint = error.hint === undefined ? '' : `  ${error.hint}\n`;
    process.stderr.write(printableLines(`image ${image}: ${failure}\n${hint}`));
    process.exitCode = 2;
  } finally {
    record(directory, { image, at: Date.now(), error: failure, made: stored().filter((each) => made.includes(each)) });
  }
}

/** A build from the recipe would take the place of the version that a person is rolling out. Throws `rollout.running`. */
function refuseOthersRollout(image: string, made: readonly ImageVersion[], rollouts: readonly Progress[]): void {
  const { state, version = '', current } = rollouts.find((each) => each.image === image) ?? {};
  if (state !== 'running' || version === current || made.includes(version)) return;
  const hint = `let it finish, or run farm rollout cancel ${image}; then run: farm rollout rebuild`;
  throw new FarmError('rollout.running', `${version} is being rolled out, and a rebuild would replace it`, hint);
}

/** Every build unstages the staged version, which may be a person's work for Monday. Throws `rollout.staged`. */
function refuseOthersStaged(directory: string, image: string, made: readonly ImageVersion[]): void {
  const version = new Images(directory, []).staged(image);
  if (version === undefined || made.includes(version) || wasRejected(directory, version)) return;
  const hint = `run farm rollout start ${image}, or farm image remove ${version}; then run: farm rollout rebuild`;
  throw new FarmError('rollout.staged', `${version} is staged, and a rebuild would replace it`, hint);
}

/** Returns a line that says what has become of the version. */
async function rollOut(
  { directory, nodes }: Farm,
  version: ImageVersion,
  rollouts: readonly Progress[],
): Promise<string> {
  const image = imageOf(version);
  if (isUnchanged(directory, version, rollouts)) return `image ${image} has not changed; no node restarts`;
  if (wasRejected(directory, version)) {
    dropStaged(directory, image);
    return `${version} has failed or was taken back before; to try it again, run: farm rollout start ${version}`;
  }
  const excluded = nodes.flatMap(({ name, profile }) => (profile.rebuildsWeekly === true ? [] : name));
  await sendRequest(directory, { action: 'start', version, excluded });
  return `rolling out ${version}; to follow it, run: farm rollout watch ${image}`;
}

/** A version that has failed, or that the administrator has cancelled or rolled back, must not return each week. */
function wasRejected(directory: string, version: ImageVersion): boolean {
  const image = imageOf(version);
  const { versions, current, previous } = findImage(directory, image);
  // The newest version comes first, and a rollback leaves a previous one that is newer than the current one.
  const newer = versions.find((each) => each.version === current || each.version === previous)?.version;
  const isRolledBack = newer === previous && version === `${image}/${previous}`;
  const latest = readRollouts(directory).find((each) => imageOf(each.version) === image);
  return isRolledBack || rejectedVersions(latest).includes(version);
}

/** Returns true if a build has given the current version, and no other one is on its way to replace that. */
export function isUnchanged(directory: string, version: ImageVersion, rollouts: readonly Progress[]): boolean {
  const image = imageOf(version);
  const isOtherRunning = rollouts.some(
    (each) => each.image === image && each.state === 'running' && each.version !== version,
  );
  return currentVersion(directory, image) === version && !isOtherRunning;
}

/** Throws `recipe.missing`. */
export function requireRecipe(directory: string, image: string): void {
  if (hasRecipe(directory, image)) return;
  const hint = `to make it again, run: ${makeImageHint(directory, image)}`;
  throw new FarmError('recipe.missing', `there is no recipe ${image} to build that image from`, hint);
}

/** Removes the versions of earlier weeks that `farm image gc` would remove, or an unattended server's disk would fill. */
async function removeUnused(
  directory: string,
  image: string,
  made: readonly ImageVersion[],
  features: readonly Feature[],
): Promise<void> {
  if (made.length === 0) return;
  const uses = await fetchImageUses(directory, features);
  for (const { version, why } of planRetention(findImage(directory, image), uses, keptCount)) {
    if (why.length > 0 || !made.includes(`${image}/${version}`)) continue;
    removeVersion(directory, `${image}/${version}`, uses, false);
    console.log(`${image}/${version}: removed`);
  }
}

function record(directory: string, rebuild: Rebuild): void {
  const others = readRebuilds(directory).filter(({ image }) => image !== rebuild.image);
  replaceFile(rebuildsFile(directory), `${JSON.stringify([...others, rebuild])}\n`);
  chownToDirectoryOwner(rebuildsFile(directory), stateDirectory(directory));
}
