// Finds the language in which the server addresses the users of an image: that of its LANG (locale.conf(5)).
import { lstatSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Language, languageOfLocale } from '../base/language.ts';
import type { Farm } from '../config/farm.ts';
import { currentRoot } from './file-owners.ts';

/** Returns the language of the image's current version, or English if it is not built. */
export function imageLanguage(directory: string, image: string): Language {
  const text = ['etc/default/locale', 'etc/locale.conf']
    .map((file) => join(currentRoot(directory, image), file))
    // A link could lead to a file of the server.
    .filter((path) => lstatSync(path, { throwIfNoEntry: false })?.isFile())
    .map((path) => readFileSync(path, 'utf8'))
    .join('\n');
  return languageOfLocale(/^LANG=["']?([^"'\s]+)/m.exec(text)?.[1]);
}

/**
 * Returns the language for a text that belongs to no single PC. It is that of most `nodes`, or of most profiles if there
 * are no nodes. English counts only if there is no other, since it is also what an image without a language has.
 */
export function farmLanguage({ directory, nodes, profiles }: Pick<Farm, 'directory' | 'nodes' | 'profiles'>): Language {
  const inUse = nodes.length > 0 ? nodes.map(({ profile }) => profile) : profiles;
  const counts = new Map<Language, number>();
  for (const [image, { length }] of Map.groupBy(inUse, (profile) => profile.image)) {
    const language = imageLanguage(directory, image);
    if (language !== 'en') counts.set(language, (counts.get(language) ?? 0) + length);
  }
  return [...counts].sort(([, a], [, b]) => b - a)[0]?.[0] ?? 'en';
}
