// Builds variants of the default image for benchmarks that need more programs on their nodes.
import { existsSync, mkdirSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { farm, makeFarm, top } from '../../test/support/farm-under-test.ts';

/** Returns the root of the image with these Debian packages added. It is built once. */
export function rootWith(name: string, packages: readonly string[]): string {
  const images = join(top, '.farm', `${name}-images`);
  const root = join(images, name, 'current', 'root');
  if (existsSync(root)) return root;
  const directory = makeFarm(`${name}-build`);
  rmSync(join(directory, 'images'));
  mkdirSync(images, { recursive: true });
  symlinkSync(images, join(directory, 'images'));
  farm(directory, 'image', 'recipe', name, '--from', 'debian-13', '--add', ...packages);
  farm(directory, 'image', 'build', name);
  return root;
}
