// The arguments with which mmdebstrap(1) installs the language of a recipe, and refuses a language, keyboard or time zone that the distribution lacks.
import { languageNames, localeName, translationPackages } from '../locale.ts';
import type { Recipe } from '../recipe.ts';

// Run when everything is installed, outside the chroot, with the root as $1. An empty variable is a key that the recipe does not have.
const hook = /* sh */ `
set -eu
: "\${language=}" "\${locale=}" "\${layouts=}" "\${timezone=}"
lacks() { echo "E: there is no $1; $2" >&2; exit 1; }
if [ -n "$language" ]; then
  [ -f "$1/usr/share/i18n/locales/$language" ] || lacks "language $language" "/usr/share/i18n/SUPPORTED of the package locales lists them"
  chroot "$1" localedef -i "$language" -f UTF-8 "$locale"
fi
for layout in $layouts; do
  [ -f "$1/usr/share/X11/xkb/symbols/$layout" ] || lacks "keyboard $layout" "xkeyboard-config(7) lists them"
done
[ -z "$timezone" ] || [ -f "$1/usr/share/zoneinfo/$timezone" ] || lacks "time zone $timezone" "timedatectl list-timezones lists them"
`;

/** These arguments have to follow those for `exclude`: dpkg obeys the last pattern that matches a path. */
export function localeArguments({ locale: { language, keyboard, timezone }, translations }: Recipe): readonly string[] {
  const layouts = keyboard?.replace(/\(.*?\)/g, '').replaceAll(',', ' ');
  const values = Object.entries({ language, locale: language && localeName(language), layouts, timezone }).filter(([, value]) => value !== undefined);
  if (values.length === 0) return [];
  return [
    ...(language === undefined ? [] : languageArguments(language, translations)),
    ...(keyboard === undefined ? [] : ['--include=xkb-data']),
    ...(timezone === undefined ? [] : ['--include=tzdata']),
    `--customize-hook=${values.map(([name, value]) => `${name}='${value}'\n`).join('')}${hook}`,
  ];
}

function languageArguments(language: string, translations: readonly string[]): readonly string[] {
  // A pattern may match nothing, which a name may not (apt-patterns(7)).
  const patterns = translations.flatMap((stem) => translationPackages(stem, language)).map((name) => `?exact-name(${name})`);
  return [
    `--include=?or(${['?exact-name(locales)', ...patterns].join(',')})`,
    ...['locale.alias', ...languageNames(language).map((name) => `${name}/*`)].map((path) => `--dpkgopt=path-include=/usr/share/locale/${path}`),
  ];
}
