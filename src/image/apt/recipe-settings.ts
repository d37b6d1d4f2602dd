// Finds those of a recipe's files that steer apt, dpkg or a package's installation, and reads their pins.
import { type Locale, localeFiles } from '../locale.ts';
import type { RecipeFile } from '../recipe-file.ts';

const aptSettingsPattern = /^etc\/apt\/(apt\.conf|auth\.conf|preferences)(\.d\/[^/]+)?$/;

/** Returns the files that the build's apt reads. Sources are not among them, since it cannot find their keys. */
export function aptSettingsOf(files: readonly RecipeFile[]): readonly RecipeFile[] {
  return files.filter(({ path }) => aptSettingsPattern.test(path));
}

/**
 * Returns the files that are in place before the packages. Others come later, because a package's script may fail on
 * a configuration whose programs are still missing. So do the locale's, which systemd and debconf would take over.
 */
export function earlyFilesOf(files: readonly RecipeFile[], locale: Locale): readonly RecipeFile[] {
  const late = new Set(['etc/default/locale', ...localeFiles(locale).map(({ path }) => path)]);
  const others = files.filter(({ path }) => /^etc\/(default|dpkg\/dpkg\.cfg\.d)\//.test(path) && !late.has(path));
  return [...aptSettingsOf(files), ...others];
}

function textOf(file: RecipeFile): string {
  return file.kind === 'file' ? file.content.toString() : '';
}

export function setsRecommends(files: readonly RecipeFile[]): boolean {
  return aptSettingsOf(files).some((file) => /^[^#/\n]*Install-Recommends/im.test(textOf(file)));
}

/** apt skips a file in a directory of settings without a word, unless it has no extension or the right one. */
function isSkipped({ path }: RecipeFile): boolean {
  return /\.d\//.test(path) && !/\/[\w:-]+$|preferences\.d\/[\w.:-]+\.pref$|conf\.d\/[\w.:-]+\.conf$/.test(path);
}

/** Names the files in /etc/apt that have no effect on the build. */
export function aptFileWarnings(files: readonly RecipeFile[]): readonly string[] {
  const sources = files.filter(
    (file) => file.path.startsWith('etc/apt/sources.list.d/') && /^\s*(deb\s|URIs:)/im.test(textOf(file)),
  );
  return [
    ...aptSettingsOf(files)
      .filter(isSkipped)
      .map(({ path }) => {
        const extension = path.includes('/preferences.d/') ? '.pref' : '.conf';
        return `apt does not read /${path} of the recipe; give it a name of letters, digits and hyphens that ends in ${extension}`;
      }),
    ...sources.map(
      ({ path }) =>
        `the build takes no packages from /${path} of the recipe; for that, name the repository under repositories:`,
    ),
  ];
}

/** The stanzas of apt_preferences(5) that hold the same packages at certain versions. */
export interface VersionPin {
  readonly path: string;
  /** Names or shell patterns. */
  readonly packages: readonly string[];
  /** Shell patterns. */
  readonly versions: readonly string[];
}

/** The priority of a version that no pin matches. */
const defaultPriority = 500;

export function versionPinsOf(files: readonly RecipeFile[]): readonly VersionPin[] {
  const stanzas = aptSettingsOf(files)
    .filter((file) => file.path.startsWith('etc/apt/preferences') && !isSkipped(file))
    .flatMap((file) =>
      textOf(file)
        .split(/\n\s*\n/)
        .flatMap((stanza) => {
          const field = (name: string) => new RegExp(`^${name}:(.*)`, 'im').exec(stanza)?.[1]?.trim() ?? '';
          const [, version] = /^version\s+([^\s/]+)$/i.exec(field('Pin')) ?? [];
          const isHeld = version !== undefined && Number(field('Pin-Priority')) > defaultPriority;
          return isHeld ? [{ path: file.path, packages: field('Package'), version }] : [];
        }),
    );
  return [...Map.groupBy(stanzas, ({ packages }) => packages)].map(([packages, same]) => ({
    path: same[0]?.path ?? '',
    packages: packages.split(/\s+/).filter((name) => /^[a-z0-9*][a-z0-9.+:*?-]+$/.test(name)),
    versions: same.map(({ version }) => version),
  }));
}
