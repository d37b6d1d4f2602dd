// Names the runtime that an import adds to a root without Node.js, Perl or CRIU. Shell scripts repeat these paths.
import { existsSync } from 'node:fs';

/** Its path in a root. Changing the length breaks image/formats/elf-relocation.ts. */
export const runtimeDirectory = 'usr/lib/farm/runtime';

/** Has only the programs that the root lacks, so it comes first in the PATH of farm's own programs. */
export const runtimePrograms = `/${runtimeDirectory}/bin`;

/** Returns the Perl that farm's programs use on this node. */
export function perlPath(): string {
  return existsSync(`${runtimePrograms}/perl`) ? `${runtimePrograms}/perl` : '/usr/bin/perl';
}
