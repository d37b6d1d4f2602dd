// The uids and gids that farm.yaml may give.

/** Lower ones belong to the image's system accounts. */
export const firstId = 1000;
export const lastId = 2 ** 31 - 1;

/** 60001 to 65535 are reserved for systemd and `nobody` (systemd's UIDS-GIDS.md). */
export function isReservedId(id: number): boolean {
  return id >= 60_001 && id <= 65_535;
}

export function isUserId(id: number): boolean {
  return id >= firstId && id <= lastId && !isReservedId(id);
}
