// Turns a recipe's `packages` into what apt needs. Its .deb files become a repository inside the root, so that apt
// resolves everything in one step, also on `base: busybox`.
import { createHash } from 'node:crypto';
import { FarmError } from '../../base/errors.ts';
import { readInput } from '../../base/files/read-input.ts';
import { printable } from '../../base/printable.ts';
import { ProgramError, run } from '../../base/processes.ts';
import { isDebFile, isLeftOut, latestEntries, packageOf } from '../recipe-packages.ts';

export interface PackagePlan {
  /** The arguments of apt-get install. */
  readonly install: readonly string[];
  readonly leftOut: readonly string[];
  /** The packages whose version the recipe chooses, by a number, a suite or a file. */
  readonly chosen: readonly string[];
  readonly architectures: readonly string[];
  /** The files of the repository, by name; none without a .deb. */
  readonly repository: ReadonlyMap<string, Buffer>;
  /** Stanzas of apt_preferences(5). */
  readonly pins: string;
}

interface Deb {
  /** With `:i386` if it is for that architecture. */
  readonly name: string;
  /** Its deb-control(5), without a final newline. */
  readonly control: string;
}

/** The priority with which the recipe's choice of a version beats the pins in its files. */
export const chosenPriority = 32_000;

/** Throws `FarmError` `recipe.invalid` and `file.too-large`. */
export async function planPackages(written: readonly string[], signal: AbortSignal): Promise<PackagePlan> {
  const debs = new Map<string, Deb>();
  for (const path of written.filter(isDebFile)) debs.set(path, await readDeb(path, signal));
  const nameOf = (entry: string) => debs.get(entry)?.name ?? packageOf(entry);
  const entries = latestEntries(written, nameOf);
  const wanted = entries.filter((entry) => !isLeftOut(entry));
  const leftOut = entries.filter(isLeftOut).map(nameOf);
  const used = [...debs].filter(([path]) => wanted.includes(path));
  return {
    install: wanted.map((entry) => debs.get(entry)?.name ?? entry),
    leftOut,
    chosen: wanted.filter((entry) => /[=/]/.test(entry)).map(nameOf),
    architectures: wanted.some((entry) => nameOf(entry).endsWith(':i386')) ? ['amd64', 'i386'] : ['amd64'],
    repository: repositoryOf(used),
    pins: [
      ...used.map(([, { name }]) => `Package: ${name}\nPin: origin ""\nPin-Priority: ${chosenPriority}\n\n`),
      ...leftOut.map((name) => `Package: ${name}\nPin: version *\nPin-Priority: -1\n\n`),
    ].join(''),
  };
}

/** Returns the pattern (apt-patterns(7)) of what mmdebstrap's `minbase` adds to the essential packages, less `leftOut`. */
export function minbasePattern(suite: string, leftOut: readonly string[]): string {
  const conditions = [
    `?or(?archive(^${suite}$),?codename(^${suite}$))`,
    '?architecture(amd64)',
    '?priority(required)',
    '?not(?essential)',
    ...leftOut.map((name) => `?not(?exact-name(${name}))`),
  ];
  return `?narrow(${conditions.join(',')})`;
}

async function readDeb(path: string, signal: AbortSignal): Promise<Deb> {
  const output = await run('dpkg-deb', ['--info', path, 'control'], { signal }).catch((error: unknown) => {
    if (!(error instanceof ProgramError) || signal.aborted) throw error;
    const message = `${path} is not a Debian package: ${printable(error.stderr.join(' '))}`;
    throw new FarmError('recipe.invalid', message, 'download the file again', error);
  });
  // Only the repository can say where the file is, and what it hashes to.
  const control = String(output)
    .replace(/^(Filename|Size|MD5sum|SHA\d+):.*\n?|^\s*\n/gim, '')
    .trim();
  const field = (name: string) => new RegExp(`^${name}:(.*)`, 'im').exec(control)?.[1]?.trim() ?? '';
  const name = field('Package').toLowerCase();
  const architecture = field('Architecture');
  if (!['amd64', 'all', 'i386'].includes(architecture))
    throw new FarmError(
      'recipe.invalid',
      `${path} is a package for the architecture ${JSON.stringify(architecture)}, which nodes cannot run`,
      'download the file for amd64, which vendors also call x64 or x86_64',
    );
  return { name: architecture === 'i386' ? `${name}:i386` : name, control };
}

function repositoryOf(debs: readonly (readonly [path: string, Deb])[]): ReadonlyMap<string, Buffer> {
  const files = new Map<string, Buffer>();
  const index = debs.map(([path, { control }], number) => {
    const content = readInput(path, 'copied');
    files.set(`${number}.deb`, content);
    const sum = createHash('sha256').update(content).digest('hex');
    return `${control}\nFilename: ./${number}.deb\nSize: ${content.length}\nSHA256: ${sum}\n`;
  });
  return debs.length === 0 ? files : files.set('Packages', Buffer.from(index.join('\n')));
}
