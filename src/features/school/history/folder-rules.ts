// Decides whether the pupils of a class are the set to which a folder belongs. Pure.

export interface Roster {
  readonly gid: number;
  /** The class that had the folder last. */
  readonly name: string;
  /** The uids of the pupils with whom the folder began. */
  readonly owners: readonly number[];
  /** The others who have had access. The folder does not stay with them when the owners go. */
  readonly joined: readonly number[];
  /** A new year or an undo has archived the folder. It returns only to a class of the same name. */
  readonly isEnded: boolean;
}

/** Returns those of `pupils` who have never had access to the folder. */
export function strangersTo({ owners, joined }: Roster, pupils: readonly number[]): readonly number[] {
  const known = new Set([...owners, ...joined]);
  return pupils.filter((uid) => !known.has(uid));
}

function ownersAmong({ owners }: Roster, pupils: readonly number[]): number {
  const present = new Set(pupils);
  return owners.filter((uid) => present.has(uid)).length;
}

/**
 * A class keeps its folder while most of the owners are in it or most of it are owners, and new pupils are too few to
 * be next year's class.
 */
export function mayKeep(roster: Roster, pupils: readonly number[]): boolean {
  const owners = ownersAmong(roster, pupils);
  if (roster.owners.length === 0 || owners === pupils.length) return true;
  const strangers = strangersTo(roster, pupils).length;
  if (strangers === 0 && 2 * owners >= roster.owners.length) return true;
  const others = pupils.length - strangers;
  // In a very small class, one or two new pupils are more than a third.
  const areFew = 2 * strangers <= others || strangers === 1 || (strangers === 2 && others > 2);
  return areFew && 2 * owners > Math.min(roster.owners.length, pupils.length);
}

/**
 * Returns true if one list puts the new pupils into a class with the owners, so that they cannot be their successors,
 * however many they are. `placed` has the pupils to whom the list gives a class.
 */
export function joinsOwners(roster: Roster, pupils: readonly number[], placed: ReadonlySet<number>): boolean {
  const owners = ownersAmong(
    roster,
    pupils.filter((uid) => placed.has(uid)),
  );
  const areEnough = 2 * owners >= roster.owners.length || 2 * owners > pupils.length;
  return areEnough && strangersTo(roster, pupils).every((uid) => placed.has(uid));
}

export function hasMostOwners(roster: Roster, pupils: readonly number[]): boolean {
  return 2 * ownersAmong(roster, pupils) > roster.owners.length;
}

/** A folder goes to another class, or leaves the archive, for most of its owners and at most a quarter of new pupils. */
export function mayTake(roster: Roster, pupils: readonly number[]): boolean {
  return hasMostOwners(roster, pupils) && 4 * strangersTo(roster, pupils).length <= pupils.length;
}

/** Returns the Jaccard index of the owners and the class: 1 for the same set, 0 if they have nobody in common. */
export function likeness(roster: Roster, pupils: readonly number[]): number {
  const common = ownersAmong(roster, pupils);
  return common === 0 ? 0 : common / (roster.owners.length + strangersTo(roster, pupils).length);
}

/** Adds a class's pupils. They become owners of an unused folder, or of one that began with a small part of them. */
export function withPupils(roster: Roster, name: string, pupils: readonly number[], isUnused: boolean): Roster {
  const { gid, owners } = roster;
  const joined = [...roster.joined, ...strangersTo(roster, pupils)];
  if (pupils.length === 0 || !(isUnused || joined.length > 2 * owners.length))
    return { gid, name, owners, joined, isEnded: false };
  const present = new Set(pupils);
  return {
    gid,
    name,
    owners: pupils,
    joined: [...owners, ...joined].filter((uid) => !present.has(uid)),
    isEnded: false,
  };
}
