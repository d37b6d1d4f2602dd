// Names a handout in the pupils' homes, so that Maths/week1 and Physics/week1 stay apart.

import { FarmError } from '../../../base/errors.ts';
import type { Components } from '../../../vfs/disk/search.ts';
import type { Lesson } from './lesson.ts';
import { pathDigest, type Receipt } from './receipts.ts';
import { pathText } from './report.ts';

/** The longest name without its suffix, which leaves room for that within NAME_MAX. */
const maxStemBytes = 230;
const maxNamesakes = 500;

/** Shortens a long name between two UTF-8 characters. */
export function withSuffix(name: string, suffix: string): string {
  const stem = name.length > maxStemBytes ? name.slice(0, maxStemBytes).replace(/[\xc0-\xff][\x80-\xbf]*$/, '') : name;
  return `${stem}${suffix}`;
}

/** Returns the name under which the class has got this folder of the teacher. */
export function givenName(lesson: Lesson, path: Components): string | undefined {
  const source = pathDigest(path);
  return candidates(path).find((name) => receiptsOf(lesson, name).some((receipt) => receipt.source === source));
}

/** Throws `FarmError` `handout.folder`. */
export function chooseName(lesson: Lesson, path: Components): string {
  const name = givenName(lesson, path) ?? candidates(path).find((each) => receiptsOf(lesson, each).length === 0);
  if (name !== undefined) return name;
  throw new FarmError('handout.folder', `too many handouts are named like ${pathText(path)}`, 'rename the folder');
}

/** For Physics/week1, these are week1, Physics-week1, week1-2 and so on. */
function candidates(path: Components): readonly string[] {
  const name = path.at(-1) ?? '';
  const withParent = withSuffix(path.slice(-2).join('-').replace(/^\.+/, ''), '');
  const numbered = Array.from({ length: maxNamesakes }, (_, index) => withSuffix(name, `-${index + 2}`));
  return [name, withParent || name, ...numbered];
}

function receiptsOf(lesson: Lesson, name: string): readonly Receipt[] {
  const receipts = lesson.receipts.read(name);
  return lesson.pupils.flatMap(({ uid }) => receipts[uid] ?? []);
}
