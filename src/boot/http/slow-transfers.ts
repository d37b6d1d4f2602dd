// Detects stalled downloads and uploads from their progress between two checks.

/** The time between two checks of progress, which is long enough for a boot ROM that pauses to decompress. */
export const progressCheckIntervalMs = 120_000;

/** The least progress between two checks. Downloads advance in whole chunks, from 64 KiB under load up to 1 MiB. */
export const minBytesPerCheck = 65_536;

export interface TransferProgress {
  /** Bytes transferred so far. */
  readonly moved: number;
  /** Value of `moved` at the previous check, if any. */
  readonly seen: number | undefined;
}

/** A transfer that started after the previous check is never too slow. */
export function isTooSlow({ moved, seen }: TransferProgress, minBytes: number): boolean {
  return seen !== undefined && moved - seen < minBytes;
}
