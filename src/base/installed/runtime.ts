// Names an image's runtime: farm's Node.js, and Perl and CRIU if the root lacks them. Shell scripts repeat these paths.
import { existsSync } from 'node:fs';

/** Its path in a root. It must fit in the place of a path in Perl (image/distros/runtime.ts). */
export const runtimeDirectory = 'usr/lib/farm/runtime';

/** Its programs, which come first in the PATH of farm's own. */
export const runtimePrograms = `/${runtimeDirectory}/bin`;

/** Returns the Perl that farm's programs use on this node. */
export function perlPath(): string {
  return existsSync(`${runtimePrograms}/perl`) ? `${runtimePrograms}/perl` : '/usr/bin/perl';
}
