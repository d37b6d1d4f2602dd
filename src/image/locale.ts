// Resolves an image's language, keyboard and time zone, and generates /etc/default/locale, /etc/default/keyboard
// (keyboard(5)) and /etc/localtime (localtime(5)).
import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { FarmError } from '../base/errors.ts';
import type { RecipeFile } from './recipe-file.ts';

/**
 * A recipe's locale keys. Each is a literal value, `server` for the server's setting, or undefined for the
 * distribution's default.
 */
export interface LocaleKeys {
  readonly language?: string | undefined;
  readonly keyboard?: string | undefined;
  readonly timezone?: string | undefined;
}

export interface Locale {
  /** Name of a locale without its character set, such as `de_DE`; undefined for C, which is English. */
  readonly language: string | undefined;
  /** Comma-separated XKB layouts with optional variants: `de`, `ch(fr)`. */
  readonly keyboard: string | undefined;
  readonly timezone: string | undefined;
}

export const localePatterns = {
  language: /^(C|[a-z]{2,3}_[A-Z]{2}(@[a-z]+)?)$/,
  keyboard: /^[a-z]+(\([\w-]+\))?(,[a-z]+(\([\w-]+\))?)*$/,
  timezone: /^[A-Z][\w+-]*(\/[\w+-]+)*$/,
} as const;

/**
 * Replaces each `server` value with the setting of the system rooted at `top`. Throws `recipe.invalid` if that setting
 * cannot be parsed.
 */
export function resolveLocale(keys: LocaleKeys, top = '/'): Locale {
  const value = (key: keyof LocaleKeys, ofServer: (top: string) => string | undefined): string | undefined => {
    const found = keys[key] === 'server' ? ofServer(top) : keys[key];
    if (found === undefined || localePatterns[key].test(found)) return found;
    throw new FarmError(
      'recipe.invalid',
      `the ${key} of this server, ${JSON.stringify(found)}, is not valid for an image`,
      `set ${key}: in a recipe`,
    );
  };
  const language = value('language', serverLanguage);
  return {
    language: language === 'C' ? undefined : language,
    keyboard: value('keyboard', serverKeyboard),
    timezone: value('timezone', serverTimezone),
  };
}

/** The first file that sets the variable wins. */
function readShellVariable(top: string, files: readonly string[], name: string): string | undefined {
  const texts = files
    .map((file) => join(top, file))
    .flatMap((path) => (existsSync(path) ? [readFileSync(path, 'utf8')] : []));
  return texts
    .map((text) => new RegExp(`^${name}=["']?([^"'\\s]+)`, 'm').exec(text)?.[1])
    .find((found) => found !== undefined);
}

function serverLanguage(top: string): string | undefined {
  // Strip the character set and `@euro`, since images always use UTF-8.
  return readShellVariable(top, ['etc/default/locale', 'etc/locale.conf'], 'LANG')
    ?.replace(/\.[^@]*|@euro$/g, '')
    .replace(/^POSIX$/, 'C');
}

function serverKeyboard(top: string): string | undefined {
  const list = (name: string) =>
    readShellVariable(top, ['etc/default/keyboard', 'etc/vconsole.conf'], name)?.split(',');
  const variants = list('XKBVARIANT') ?? [];
  return list('XKBLAYOUT')
    ?.map((layout, index) => ((variants[index] ?? '') === '' ? layout : `${layout}(${variants[index]})`))
    .join(',');
}

function serverTimezone(top: string): string | undefined {
  const path = join(top, 'etc/localtime');
  return existsSync(path) ? /\/zoneinfo\/(?:posix\/)?(.+)$/.exec(realpathSync(path))?.[1] : undefined;
}

/** Returns the value of LANG for a language: `de_DE.UTF-8`, `sr_RS.UTF-8@latin`. */
export function localeName(language: string): string {
  return language.replace(/(@.*)?$/, '.UTF-8$1');
}

/** Returns translation directory names, most specific first: `pt_BR`, `pt`. */
export function languageNames(language: string): readonly string[] {
  return [
    ...new Set([language, language.replace(/_[A-Z]+/, ''), language.replace(/@.*/, ''), language.replace(/_.*/, '')]),
  ];
}

/**
 * Returns the packages that may hold the translation of a program: `firefox-esr-l10n` gives `firefox-esr-l10n-pt-br`
 * and `firefox-esr-l10n-pt`.
 */
export function translationPackages(stem: string, language: string): readonly string[] {
  return languageNames(language.replace(/@.*/, '')).map((name) => `${stem}-${name.toLowerCase().replace('_', '-')}`);
}

export function localeFiles({ language, keyboard, timezone }: Locale): readonly RecipeFile[] {
  const file = (path: string, text: string): RecipeFile => ({
    path,
    kind: 'file',
    content: Buffer.from(text),
    mode: 0o644,
  });
  return [
    // PAM reads the first file, and systemd the second.
    ...(language === undefined
      ? []
      : ['etc/default/locale', 'etc/locale.conf'].map((path) => file(path, `LANG=${localeName(language)}\n`))),
    ...(keyboard === undefined ? [] : [file('etc/default/keyboard', keyboardText(keyboard))]),
    ...(timezone === undefined
      ? []
      : [{ path: 'etc/localtime', kind: 'symlink', target: `/usr/share/zoneinfo/${timezone}` } as const]),
  ];
}

function keyboardText(keyboard: string): string {
  const parts = keyboard.split(',').map((each) => each.split(/[()]/));
  const column = (index: number): string => parts.map((part) => part[index] ?? '').join(',');
  return `XKBMODEL="pc105"\nXKBLAYOUT="${column(0)}"\nXKBVARIANT="${column(1)}"\nXKBOPTIONS="${parts.length > 1 ? 'grp:alt_shift_toggle' : ''}"\n`;
}
