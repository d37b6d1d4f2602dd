// Estimates the retransmission timeout (RTO): RFC 6298 with Karn's rule, tuned for a LAN.

/** Measurements of one transfer. Times are in milliseconds. */
export interface RoundTrip {
  readonly smoothed: number | undefined;
  readonly variation: number;
  /** The current RTO. */
  readonly wait: number;
  readonly maxWait: number;
}

/**
 * Above a LAN's round trip and jitter. Slower clients raise the estimate, and a spurious retransmission costs only one
 * packet.
 */
const minRtoMs = 20;
/** Below RFC 6298's one second, since this is a LAN and ROMs give up after a few seconds. */
const initialRtoMs = 500;
/** Typical client timeout when none is negotiated. */
const defaultTimeoutSeconds = 5;
/** Overrides longer client timeouts, which would outlast the transfer's idle timeout. */
const maxRtoMs = 12_000;
/** The step to which timeouts are rounded. Rounding lets thousands of transfers share a few timer lists. */
const granularityMs = 10;

/**
 * `timeout` is the negotiated option in seconds (RFC 2349). Early retransmissions come much sooner: curl requests 6 s,
 * which would make lossy transfers take minutes. Late ones exceed it: atftp acknowledges a duplicate once, then waits
 * for its own timer, which every packet resets.
 */
export function firstRoundTrip(timeout: number = defaultTimeoutSeconds): RoundTrip {
  return { smoothed: undefined, variation: 0, wait: initialRtoMs, maxWait: Math.min(timeout * 1200, maxRtoMs) };
}

/** Call only for packets that were not retransmitted (Karn's rule). */
export function withRttSample(before: RoundTrip, elapsedMs: number): RoundTrip {
  if (elapsedMs < 0 || elapsedMs > 60_000) return before; // the clock stepped
  const smoothed = before.smoothed === undefined ? elapsedMs : before.smoothed * (7 / 8) + elapsedMs / 8;
  const variation =
    before.smoothed === undefined
      ? elapsedMs / 2
      : before.variation * (3 / 4) + Math.abs(before.smoothed - elapsedMs) / 4;
  return { smoothed, variation, wait: clampRto(smoothed + 4 * variation, before.maxWait), maxWait: before.maxWait };
}

/**
 * The ACK of a retransmission is not an RTT sample (Karn's rule). But a prompt one shows loss rather than delay, so the
 * backoff is undone. Before the first sample, the RTO is capped at twice its initial value.
 */
export function afterRetransmitAck(before: RoundTrip, elapsedMs: number): RoundTrip {
  if (before.smoothed === undefined) return { ...before, wait: Math.min(before.wait, 2 * initialRtoMs) };
  const usual = before.smoothed + 4 * before.variation;
  return elapsedMs < 0 || elapsedMs > usual + granularityMs
    ? before
    : { ...before, wait: clampRto(usual, before.maxWait) };
}

/** Doubles the RTO (RFC 6298 5.5). */
export function backedOff(before: RoundTrip): RoundTrip {
  return { ...before, wait: clampRto(before.wait * 2, before.maxWait) };
}

function clampRto(wait: number, maxWait: number): number {
  const rounded = Math.ceil(wait / granularityMs) * granularityMs;
  return Math.min(Math.max(rounded, minRtoMs), maxWait);
}
