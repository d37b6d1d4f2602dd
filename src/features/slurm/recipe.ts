// Adds Slurm to the images of a farm with `batch`.
import type { Recipe } from '../../image/recipe.ts';
import type { RecipeFile } from '../../image/recipe-file.ts';
import { withPackages } from '../../image/recipe-packages.ts';

/** The server runs slurmctld from the image, because it must be at least as new as every slurmd. */
export const packages: readonly string[] = ['munge', 'slurmd', 'slurm-client', 'slurmctld'];

/** The PAM module for `ssh_needs_job`. Every image gets it, so that the key works without another build. */
const pamPackage = 'libpam-slurm-adopt';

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
  return { ...withPackages(recipe, [...packages, pamPackage]), files: [...files, ...recipe.files] };
}
