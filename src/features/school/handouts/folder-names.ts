// Names the two folders that farm makes in homes. A new one is named in the farm's language. One that exists keeps its
// name, so a change of language neither hides it nor makes a second one.
import { unlessError } from '../../../base/errors.ts';
import type { Language, Translated } from '../../../base/language.ts';
import type { Components } from '../../../vfs/disk/search.ts';
import { below } from './source-folder.ts';

/** In a pupil's home; it has a folder for each teacher. The names are ASCII, and also in the script `school-links`. */
export const handoutsNames: Translated = {
  en: 'Handouts',
  de: 'Ausgeteilt',
  fr: 'Distribution',
  es: 'Repartido',
  it: 'Distribuiti',
};

/** In a teacher's home; it has a folder for each class. */
export const collectedNames: Translated = {
  en: 'Collected',
  de: 'Eingesammelt',
  fr: 'Ramassage',
  es: 'Recogido',
  it: 'Raccolti',
};

/** An extended regular expression for each of `collectedNames`. */
export const anyCollectedName: string = `(${Object.values(collectedNames).join('|')})`;

/**
 * Returns the path of `subfolder` in the home's folder with one of `names`. If there are several, as when a pupil has
 * made one for herself, the one that has `subfolder` wins.
 */
export function folderInHome(home: number, names: Translated, language: Language, subfolder: string): Components {
  const candidates = [names[language], ...Object.values(names)];
  const exists = (...path: Components) => unlessError(['ENOENT', 'ENOTDIR'], () => below(home, path, () => true));
  const found = candidates.find((name) => exists(name, subfolder)) ?? candidates.find((name) => exists(name));
  return [found ?? names[language], subfolder];
}
