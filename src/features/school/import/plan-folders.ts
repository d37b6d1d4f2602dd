// Gives each class the folder that belongs to its pupils, or else a new one. Pure.
import { classKey } from '../classes.ts';
import {
  hasMostOwners,
  joinsOwners,
  likeness,
  mayKeep,
  mayTake,
  type Roster,
  strangersTo,
  withPupils,
} from '../history/folder-rules.ts';
import type { ClassFolders } from '../history/rosters.ts';

/** A class as the import leaves it. */
export interface NextClass {
  readonly name: string;
  readonly group: string;
  /** The gid before the import; undefined for a new class. */
  readonly gid: number | undefined;
  readonly pupils: readonly number[];
}

export interface FolderOptions {
  /** The `classKey`s of the classes whose folders a new year ends; undefined during the year. */
  readonly ended: ReadonlySet<string> | undefined;
  /** The `classKey`s of the classes that keep their folders, whoever is in them. */
  readonly kept: ReadonlySet<string>;
  /** The uids of the list's people. Somebody who merely stays behind in a class gets no folder of other pupils. */
  readonly listed: ReadonlySet<number>;
  /** Those of them to whom the list gives a class. */
  readonly placed: ReadonlySet<number>;
  /** Those who come from another class of the same year, and so are not next year's pupils. */
  readonly parallel: ReadonlySet<number>;
  /** The list's leavers, with the `classKey` that it gives them. */
  readonly leavers: readonly { readonly uid: number; readonly key: string }[];
}

interface Claim {
  readonly next: NextClass;
  readonly roster: Roster;
  /** Claims are compared by the first number that differs, and the higher one wins. */
  readonly rank: readonly number[];
}

/** A class with more than this likeness to the folder that it works in is not given an older one. */
const settledLikeness = 2 / 3;

/** Returns the classes with their new gids, and all rosters. */
export function planFolders(
  classes: readonly NextClass[],
  folders: ClassFolders,
  options: FolderOptions,
  nextGid: () => number,
) {
  const granted = grant(claimsOf(classes, folders, options));
  const isNewYear = options.ended !== undefined;
  const rosters = new Map(folders.rosters);
  if (isNewYear) for (const roster of rosters.values()) rosters.set(roster.gid, { ...roster, isEnded: true });
  const assigned = classes.map((next) => {
    const { name, group, pupils } = next;
    const former = granted.get(next);
    const gid = former?.gid ?? nextGid();
    // A class that outlasts the year, such as a choir, passes its folder on to its present pupils.
    const hasNewOwners =
      former === undefined ||
      options.kept.has(classKey(name)) ||
      (isNewYear && (mayTake(former, pupils) || joinsOwners(former, pupils, options.placed)));
    rosters.set(
      gid,
      hasNewOwners
        ? { gid, name, owners: pupils, joined: [], isEnded: false }
        : withPupils(former, name, pupils, false),
    );
    return { name, group, gid };
  });
  return { assigned, rosters };
}

function claimsOf(
  classes: readonly NextClass[],
  { rosters, writers }: ClassFolders,
  { ended, kept, listed, placed, parallel, leavers }: FolderOptions,
): readonly Claim[] {
  const endedGids = new Set(classes.filter(({ name }) => ended?.has(classKey(name))).map(({ gid }) => gid));
  const byOwner = new Map<number, Roster[]>();
  for (const roster of rosters.values()) for (const uid of roster.owners) byOwner.getOrInsert(uid, []).push(roster);
  return classes.flatMap((next) => {
    const { name, gid, pupils } = next;
    const own = gid === undefined ? undefined : rosters.get(gid);
    if (own !== undefined && kept.has(classKey(name))) return [{ next, roster: own, rank: [Number.MAX_VALUE] }];
    // Accounts that stay closed still show with which set of pupils a new pupil arrives.
    const closed = leavers
      .filter(({ key, uid }) => key === classKey(name) && !pupils.includes(uid))
      .map(({ uid }) => uid);
    const setFor = (roster: Roster): readonly number[] =>
      strangersTo(roster, pupils).length === 0 ? pupils : [...pupils, ...strangersTo(roster, closed)];
    const hasClaimTo = (roster: Roster): boolean =>
      mayTake(roster, setFor(roster)) || (hasMostOwners(roster, pupils) && joinsOwners(roster, pupils, placed));
    const others = [...new Set(pupils.flatMap((uid) => byOwner.get(uid) ?? []))].filter(
      (roster) =>
        roster !== own &&
        (!roster.isEnded || classKey(roster.name) === classKey(name)) &&
        hasClaimTo(roster) &&
        strangersTo(roster, pupils).every((uid) => listed.has(uid)),
    );
    const stays = (roster: Roster): boolean =>
      mayKeep(roster, setFor(roster)) ||
      joinsOwners(roster, pupils, placed) ||
      (hasMostOwners(roster, pupils) && strangersTo(roster, setFor(roster)).every((uid) => parallel.has(uid)));
    return [...(own !== undefined && stays(own) ? [own] : []), ...others]
      .filter((roster) => !endedGids.has(roster.gid))
      .map((roster) => {
        const isUsed = (writers.get(roster.gid)?.length ?? 0) > 0;
        const fit = likeness(roster, pupils);
        const isSettled = roster === own && isUsed && fit > settledLikeness;
        // A class that takes in a larger one keeps its own folder.
        const isClose = roster === own || mayTake(roster, pupils);
        return {
          next,
          roster,
          rank: [isSettled, isUsed, fit > 0, isClose, fit, roster === own, roster.gid].map(Number),
        };
      });
  });
}

/** Each class gets one folder, and each folder goes to one class. */
function grant(claims: readonly Claim[]): ReadonlyMap<NextClass, Roster> {
  const compare = (one: Claim, other: Claim): number =>
    one.rank.map((value, index) => (other.rank[index] ?? 0) - value).find((difference) => difference !== 0) ?? 0;
  const granted = new Map<NextClass, Roster>();
  const taken = new Set<Roster>();
  for (const { next, roster } of claims.toSorted(compare)) {
    if (granted.has(next) || taken.has(roster)) continue;
    granted.set(next, roster);
    taken.add(roster);
  }
  return granted;
}
