// Chooses whether the bytes for another node are deflated, by trying both ways in turn.
// Nothing has to be known about the network.

/** Bytes that each way is tried with: some tenths of a second on Fast Ethernet, and enough to fill the kernel's buffers. */
const trial = 4 * 2 ** 20;
/**
 * Bytes that go the better way before the other one is tried again, because memory differs from place to place. A busy moment can make deflating look good,
 * so deflating is tried again sooner.
 */
const longRuns = { plain: 256 * 2 ** 20, deflated: 32 * 2 ** 20 } as const;
/** Factor by which deflating has to be faster, because it takes processor time that others may want. */
const worth = 1.2;

/** Speed from which deflating is not tried, in bytes a millisecond: twice Fast Ethernet. A trial on a faster network only makes the job stand longer. */
const fastEnough = 25_000;

type Way = 'deflated' | 'plain';

export interface Weighing {
  readonly way: Way;
  /** Bytes that go this way before the choice is made again. */
  readonly length: number;
  /** Measured speeds, in bytes a millisecond. */
  readonly rates: Readonly<Partial<Record<Way, number>>>;
  readonly isFirst?: true;
}

/** The first way: small memories go as they are, because deflating takes longer than sending on most networks, and the job stands still meanwhile. */
export const notWeighed: Weighing = { way: 'plain', length: trial, rates: {}, isFirst: true };

/** Returns true if the stretch is over. Deflating ends at once if the bytes do not shrink. */
export function isOver({ way, length }: Weighing, { plain, sent }: { plain: number; sent: number }): boolean {
  return plain >= length || (way === 'deflated' && sent * worth > plain);
}

/** Chooses the next way after a stretch: `plain` bytes were sent as `sent` bytes in `spent` milliseconds, with the time of the network. */
export function weighed({ way, length, rates, isFirst }: Weighing, { plain, sent, spent }: { plain: number; sent: number; spent: number }): Weighing {
  // Deflating gains nothing if the bytes do not shrink, whatever the clock says.
  const rate = way === 'deflated' && sent * worth > plain ? 0 : plain / Math.max(1, spent);
  if (way === 'plain' && rate >= fastEnough) return { way, length: longRuns.deflated, rates: { plain: rate } };
  // The first stretch also fills the kernel's buffers, and so seems up to twice as fast as the network is.
  if (isFirst === true) return { way, length: trial, rates };
  const other = way === 'plain' ? 'deflated' : 'plain';
  const { [other]: otherRate } = rates;
  if (otherRate === undefined || length > trial) return { way: other, length: trial, rates: { [way]: rate } };
  const isBetter = way === 'deflated' ? rate > otherRate * worth : rate * worth >= otherRate;
  const next = isBetter ? way : other;
  return { way: next, length: longRuns[next], rates: { [way]: rate, [other]: otherRate } };
}
