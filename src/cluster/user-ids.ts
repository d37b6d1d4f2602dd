// Decides which uids are those of people, and which of them farm.yaml may give. The ranges are those of systemd's
// UIDS-GIDS.md.

/** The lowest id of a user. Lower ids belong to the image's system accounts. */
export const firstId = 1000;
/** The highest id of farm.yaml. Some programs take higher ones for negative numbers. */
export const lastId = 2 ** 31 - 1;

/** The first and last of the ids that farm.yaml leaves to systemd and `nobody`. */
export const reservedIds = { first: 60_001, last: 65_535 } as const;

/** The uids of guest logins, which systemd leaves unused. src/features/guests/README.md says how they are given out. */
export const guestLoginIds = { first: 60_706, last: 61_183 } as const;

/** The ranges above `firstId` in which no person logs in. */
const impersonalRanges = [
  { first: 60_578, last: 60_705 }, // login screens
  { first: 61_184, last: 65_519 }, // services with DynamicUser
  { first: 65_534, last: 65_535 }, // nobody, and -1 in 16 bits
  { first: 2 ** 32 - 2, last: Number.POSITIVE_INFINITY }, // the same in 32 bits
] as const;

export function isReservedId(id: number): boolean {
  return id >= reservedIds.first && id <= reservedIds.last;
}

/** Returns true for the uids and gids that farm.yaml may give. */
export function isUserId(id: number): boolean {
  return id >= firstId && id <= lastId && !isReservedId(id);
}

/**
 * Returns true unless the uid is that of root, a service or `nobody`. People also come from LDAP, Active Directory and
 * systemd-homed, which give uids that farm.yaml would not.
 */
export function isPersonUid(uid: number): boolean {
  return (
    Number.isInteger(uid) && uid >= firstId && !impersonalRanges.some(({ first, last }) => uid >= first && uid <= last)
  );
}
