// The entries of a recipe's `packages`. They are written as the arguments of apt-get install.
import * as z from 'zod';

// Package names follow Debian policy 5.6.1.
const namePattern = /^[a-z0-9][a-z0-9.+-]*[a-z0-9.+]([=/][A-Za-z0-9.+:~-]+)?$/;
const entryPattern = /^[a-z0-9][a-z0-9.+-]*[a-z0-9.+](:i386|:amd64)?(-|=[A-Za-z0-9.+:~*-]+|\/[A-Za-z0-9.+:~-]+)?$/;

const expectedName = 'expected the name of a Debian package';

/** A package's name, perhaps with `=VERSION` or `/SUITE`. */
export const packageNameSchema = z.string().regex(namePattern, expectedName);

export const packageEntrySchema = z.string().superRefine((entry, context) => {
  const message = entryProblem(entry);
  if (message !== undefined) context.addIssue({ code: 'custom', message });
});

/** Returns undefined for a valid entry. */
export function entryProblem(entry: string): string | undefined {
  if (entry.includes('://')) return 'expected a file, not an address; save the .deb beside the recipe';
  if (isDebFile(entry) || entryPattern.test(entry)) return undefined;
  const [, unwanted] = /^[-!^]([a-z0-9][a-z0-9.+-]+)$/.exec(entry) ?? [];
  if (unwanted !== undefined) return `to leave a package out, write the minus after its name: ${unwanted}-`;
  return `${expectedName}, or one of NAME=VERSION, NAME/SUITE, NAME:i386, ./FILE.deb, and NAME- to leave it out`;
}

export function isDebFile(entry: string): boolean {
  return entry.endsWith('.deb');
}

export function isLeftOut(entry: string): boolean {
  return /^[^=/]+-$/.test(entry);
}

/** Returns the package of an entry as apt calls it, such as `vim` or `libc6:i386`. A file stands for itself. */
export function packageOf(entry: string): string {
  return isDebFile(entry) ? entry : entry.replace(/[=/].*|-$/, '').replace(/:amd64$/, '');
}

/**
 * Keeps one entry for each package. A later one wins, but a bare name does not undo the choice of a version or a file.
 * `nameOf` returns an entry's package.
 */
export function latestEntries(entries: readonly string[], nameOf = packageOf): string[] {
  const chosen = new Map<string, string>();
  for (const entry of entries) {
    const name = nameOf(entry);
    const earlier = chosen.get(name);
    if (entry === name && !isDebFile(entry) && earlier !== undefined && !isLeftOut(earlier)) continue;
    chosen.delete(name);
    chosen.set(name, entry);
  }
  return [...chosen.values()];
}

/** Adds the packages that a feature needs. What the recipe says about one of them stays. */
export function withPackages<Recipe extends { readonly packages: readonly string[] }>(
  recipe: Recipe,
  packages: readonly string[],
): Recipe {
  const named = new Set(recipe.packages.map(packageOf));
  return { ...recipe, packages: [...recipe.packages, ...packages.filter((name) => !named.has(name))] };
}
