// Finds pupils, and the machines at which they sit, by a name or a class.
import { folded, hasWords, machinesWith, searchMachines } from '../../../web/browser/search.ts';
import type { Account, RoomMaps } from '../../../web/schemas.ts';
import type { SchoolClassView } from '../page/schemas.ts';

export type Pupil = SchoolClassView['pupils'][number] & { readonly class: string };

interface Found {
  readonly machines: readonly string[];
  readonly pupils: readonly Pupil[];
}

/** As `classKey` on the server: 07A is 7a. */
function foldedClass(name: string): string {
  return folded(name).replace(/^0+(?=\d)| /g, '');
}

export function pupilsOf({ name, pupils }: SchoolClassView): readonly Pupil[] {
  return pupils.map((pupil) => ({ ...pupil, class: name }));
}

/** The whole name of a machine or a class finds only that: 7a is also part of 17a, and of MAC addresses. */
export function searchSchool(text: string, room: RoomMaps, classes: readonly SchoolClassView[]): Found {
  const wanted = folded(text).trim();
  if (room.machines.has(wanted)) return { machines: [wanted], pupils: [] };
  const isWantedClass = (name = ''): boolean => foldedClass(name) === foldedClass(wanted);
  const isClass = classes.some(({ name }) => isWantedClass(name));
  const matches = (account: Account): boolean =>
    isClass ? isWantedClass(account.class) : hasWords(text, [account.login, account.fullName, account.class]);
  // A pupil can be in several classes, while her account names only the main one.
  const matching = classes.flatMap(pupilsOf).filter(matches);
  const pupils = new Map(matching.map((pupil) => [pupil.login, pupil]));
  const isFound = (account: Account): boolean => pupils.has(account.login) || matches(account);
  const machines = isClass ? machinesWith(room, isFound) : searchMachines(text, room, isFound);
  return { machines, pupils: [...pupils.values()] };
}
