// Adds Slurm to the images of a farm with `batch`, and finds the image from which the server runs Slurm, too.
import { FarmError } from '../base/errors.ts';
import type { Farm, Node } from '../farm/config/farm.ts';
import { storedImages } from '../farm/images/stored-images.ts';
import type { Recipe } from '../image/recipe.ts';
import type { RecipeFile } from '../image/recipe-file.ts';

/** slurmctld is for the server, whose own Slurm may be older than that of the nodes: slurmctld must be the newest of all. */
const packages: readonly string[] = ['munge', 'slurmd', 'slurm-client', 'slurmctld'];

/** The first release that takes new nodes without a restart of all daemons by hand. */
const oldestRelease = 23.11;

/** The packages would start their daemons at every boot, and give all who fetch the image one munge key, which is another in each build. */
const files: readonly RecipeFile[] = [
  ...['munge', 'slurmd', 'slurmctld'].map(
    (name): RecipeFile => ({ path: `etc/systemd/system/multi-user.target.wants/${name}.service`, kind: 'symlink', target: '/dev/null' }),
  ),
  { path: 'etc/munge/munge.key', kind: 'file', content: Buffer.alloc(0), mode: 0o600 },
];

/** Returns the recipe with Slurm. A recipe of busybox stays as it is: it has no systemd that could start slurmd. */
export function withSlurm(recipe: Recipe): Recipe {
  if (recipe.base !== 'packages') return recipe;
  const named = new Set(recipe.packages.map((name) => name.replace(/[=/].*/, '')));
  return { ...recipe, packages: [...recipe.packages, ...packages.filter((name) => !named.has(name))], files: [...files, ...recipe.files] };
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

/** Looks at the current images of all profiles and nodes. Throws `batch.image` if none has a Slurm that is new enough. */
export function slurmImages(farm: Pick<Farm, 'directory' | 'profiles' | 'nodes'>): SlurmImages {
  const used = new Set([...farm.profiles, ...farm.nodes.map(({ profile }) => profile)].map(({ image }) => image));
  const fit = storedImages(farm.directory).flatMap(({ name, versions, current }) => {
    const found = versions.find(({ version }) => version === current);
    const has = found?.manifest?.packages ?? {};
    const release = Number.parseFloat(has['slurmctld'] ?? '');
    const isFit = used.has(name) && packages.every((each) => each in has) && release >= oldestRelease;
    return found !== undefined && isFit ? [{ name, version: `${name}/${current}`, directory: found.directory, release }] : [];
  });
  const [newest] = fit.toSorted((one, other) => other.release - one.release);
  if (newest === undefined) {
    throw new FarmError(
      'batch.image',
      `no image of this farm has Slurm ${oldestRelease} or newer: ${[...used].join(', ')}`,
      'farm image build adds it, now that farm.yaml has `batch`; the Slurm of debian-12 is too old',
    );
  }
  const { version, directory, release } = newest;
  return { version, directory, release, nodes: farm.nodes.filter(({ profile }) => fit.some(({ name }) => name === profile.image)) };
}
