// Explains why apt, which has read the archives, cannot install the recipe's packages.
import { FarmError } from '../../base/errors.ts';
import { printable } from '../../base/printable.ts';
import type { PackagePlan } from './package-plan.ts';

/** A line of apt's list of unmet dependencies; only a package's first line has its name. */
const unmetPattern = /^ +(\S+ : )?(Pre-?Depends|Depends|Conflicts|Breaks): /;

/** The most unmet dependencies that a message lists. */
const maxUnmet = 12;

/** Returns undefined if mmdebstrap's output has another cause. */
export function packageFailure(
  lines: readonly string[],
  { leftOut, architectures }: Pick<PackagePlan, 'leftOut' | 'architectures'>,
): FarmError | undefined {
  const found = (pattern: RegExp) => lines.map((line) => pattern.exec(line)).find((match) => match !== null) ?? [];
  const [, suite, absent] = found(/^E: Release '(.*)' for '(.*)' was not found/);
  if (absent !== undefined)
    return new FarmError(
      'image.packages',
      `packages: in the recipe has ${absent}/${suite}, but no repository with that suite has the package`,
      `add ${suite} under repositories:, or write only ${absent}`,
    );
  const [, refused = ''] = found(/^E: Package '(\S+)' has no installation candidate/);
  if (leftOut.includes(refused))
    return new FarmError(
      'image.packages',
      `the recipe leaves out ${refused}, which its language, keyboard or timezone needs`,
      `remove ${refused}- from packages:`,
    );
  const unmet = lines.filter((line) => unmetPattern.test(line));
  if (unmet.length === 0) return undefined;
  const quote = unmet.slice(0, maxUnmet).map((line) => `\n  ${printable(line.slice(1))}`);
  return new FarmError(
    'image.packages',
    `apt cannot install the recipe's packages:${quote.join('')}`,
    unmetHint(unmet.join(' ').split(' '), leftOut, architectures),
  );
}

function unmetHint(words: readonly string[], leftOut: readonly string[], architectures: readonly string[]): string {
  const needed = leftOut.filter((name) => words.includes(name));
  if (needed.length > 0)
    return `the recipe leaves out ${needed.join(', ')}; take that back, or also leave out the packages that need it`;
  if (!architectures.includes('i386') && words.some((word) => word.includes('i386')))
    return 'for 32-bit packages, add libc6:i386 to packages: in the recipe';
  const omissions = leftOut.length === 0 ? '' : `, and what it leaves out (${leftOut.join(', ')})`;
  return `check that the packages are made for this release, and that the recipe has their components: and repositories:; also check its versions and pins${omissions}`;
}
