// Adds Slurm to the images of a farm with `batch`, and selects the image from which the server runs it.
import { FarmError } from '../base/errors.ts';
import type { Farm, Node } from '../farm/config/farm.ts';
import { storedImages } from '../farm/images/stored-images.ts';
import type { Recipe } from '../image/recipe.ts';
import type { RecipeFile } from '../image/recipe-file.ts';

/** The server runs slurmctld from the image, because it must be at least as new as every slurmd. */
const packages: readonly string[] = ['munge', 'slurmd', 'slurm-client', 'slurmctld'];

/** The first release that can add nodes without a manual restart of all daemons. */
const oldestRelease = 23.11;

/** By default the packages would enable their daemons and embed a random munge key in the downloadable image. */
const files: readonly RecipeFile[] = [
  ...['munge', 'slurmd', 'slurmctld'].map(
    (name): RecipeFile => ({
      path: `etc/systemd/system/multi-user.target.wants/${name}.service`,
      kind: 'symlink',
      target: '/dev/null',
    }),
  ),
  { path: 'etc/munge/munge.key', kind: 'file', content: Buffer.alloc(0), mode: 0o600 },
];

/** Busybox recipes are unchanged, since they have no systemd to start slurmd. */
export function withSlurm(recipe: Recipe): Recipe {
  if (recipe.base !== 'packages') return recipe;
  const named = new Set(recipe.packages.map((name) => name.replace(/[=/].*/, '')));
  return {
    ...recipe,
    packages: [...recipe.packages, ...packages.filter((name) => !named.has(name))],
    files: [...files, ...recipe.files],
  };
}

export interface SlurmImages {
  /** The image with the newest Slurm: `debian-13/4f2a90cc1b7e`. */
  readonly version: string;
  /** Directory of that version. */
  readonly directory: string;
  /** Slurm's release in it, such as 24.11. */
  readonly release: number;
  /** The nodes whose image has a Slurm that is new enough. */
  readonly nodes: readonly Node[];
}

/** Checks the current images of all profiles and nodes. Throws `batch.image` if none has a recent enough Slurm. */
export function slurmImages(farm: Pick<Farm, 'directory' | 'profiles' | 'nodes'>): SlurmImages {
  const used = new Set([...farm.profiles, ...farm.nodes.map(({ profile }) => profile)].map(({ image }) => image));
  const suitable = storedImages(farm.directory).flatMap(({ name, versions, current }) => {
    const found = versions.find(({ version }) => version === current);
    const has = found?.manifest?.packages ?? {};
    const release = Number.parseFloat(has['slurmctld'] ?? '');
    const isSuitable = used.has(name) && packages.every((each) => each in has) && release >= oldestRelease;
    return found !== undefined && isSuitable
      ? [{ name, version: `${name}/${current}`, directory: found.directory, release }]
      : [];
  });
  const [newest] = suitable.toSorted((one, other) => other.release - one.release);
  if (newest === undefined) {
    throw new FarmError(
      'batch.image',
      `no image of this farm has Slurm ${oldestRelease} or newer: ${[...used].join(', ')}`,
      'farm image build adds it, now that farm.yaml has `batch`; the Slurm of debian-12 is too old',
    );
  }
  const { version, directory, release } = newest;
  return {
    version,
    directory,
    release,
    nodes: farm.nodes.filter(({ profile }) => suitable.some(({ name }) => name === profile.image)),
  };
}
