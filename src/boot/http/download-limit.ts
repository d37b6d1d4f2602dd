// Finds how many downloads must run at once to fill the network, by hill climbing on their total rate. Pure.
// The NIC's speed cannot tell: the bottleneck may be an uplink, and firmware is often slower than its link.

/** Fills a gigabit port with clients of 100 Mbit/s. More would delay the first PCs and take bandwidth from NFS. */
export const minDownloads = 16;
const maxDownloads = 1024;

const stepFactor = 1.5;
/** A step up must raise the rate by this factor. A lower value takes more bandwidth from NFS and follows noise. */
const minGain = 1.15;

export interface RateSample {
  /** The limit during the measurement. */
  readonly limit: number;
  readonly bytesPerSecond: number;
}

/** Returns the limit to try next: a higher one if the higher of the last two was worth it, otherwise a lower one. */
export function nextLimit(previous: RateSample | undefined, latest: RateSample): number {
  const raised = Math.min(maxDownloads, Math.round(latest.limit * stepFactor));
  const lowered = Math.max(minDownloads, Math.round(latest.limit / stepFactor));
  if (previous === undefined || previous.limit === latest.limit) return latest.limit < maxDownloads ? raised : lowered;
  const [fewer, more] = previous.limit < latest.limit ? [previous, latest] : [latest, previous];
  return more.bytesPerSecond >= fewer.bytesPerSecond * minGain ? raised : lowered;
}
