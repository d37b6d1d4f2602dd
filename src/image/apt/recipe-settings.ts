// Finds those of a recipe's files that steer apt, dpkg or a package's installation.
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

export function textOf(file: RecipeFile): string {
  return file.kind === 'file' ? file.content.toString() : '';
}

export function setsRecommends(files: readonly RecipeFile[]): boolean {
  return aptSettingsOf(files).some((file) => /^[^#/\n]*Install-Recommends/im.test(textOf(file)));
}

/** apt skips a file in a directory of settings without a word, unless it has no extension or the right one. */
export function isSkipped({ path }: RecipeFile): boolean {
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

/** The lists of commands that apt runs before and after its steps. */
const commandLists = [
  'APT::Update::Pre-Invoke',
  'APT::Update::Post-Invoke',
  'APT::Update::Post-Invoke-Success',
  'APT::Update::Post-Invoke-Stats',
  'APT::Install::Pre-Invoke',
  'APT::Install::Post-Invoke-Success',
  'AptCli::Hooks',
  'DPkg::Pre-Invoke',
  'DPkg::Post-Invoke',
  'DPkg::Pre-Install-Pkgs',
];

/**
 * Returns the file that the server's apt reads last, in place of the root's /etc/apt/apt.conf. It drops the commands of
 * all settings: they are meant for the image, and would run on the server, or before their programs are installed.
 */
export function lastAptSettings(files: readonly RecipeFile[]): string {
  const own = files.filter(({ path }) => path === 'etc/apt/apt.conf').map(textOf);
  return [...own, ...commandLists.map((key) => `#clear ${key};`), ''].join('\n');
}
