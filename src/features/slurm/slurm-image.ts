// Selects the image from which the server runs Slurm.

import { FarmError } from '../../base/errors.ts';
import type { Farm, Node } from '../../farm/config/farm.ts';
import { storedImages } from '../../farm/images/stored-images.ts';
import { packages } from './recipe.ts';

/** The first release that can add nodes without a manual restart of all daemons. */
const oldestRelease = 23.11;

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
      `run farm image build ${used.size === 1 ? [...used].join() : 'NAME'}, which adds Slurm now that farm.yaml has \`batch\`; the Slurm of debian-12 is too old`,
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
