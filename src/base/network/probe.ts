// Results, timeout and retry for address conflict probes, shared by arp.ts and ping.ts.
import type { Ipv4, Mac } from '../addresses.ts';
import type { FarmError } from '../errors.ts';

export type ProbeVerdict =
  | { readonly kind: 'silent' }
  | { readonly kind: 'answered'; readonly by?: Mac }
  /** The probe could not be sent. */
  | { readonly kind: 'unknown' };

export interface ProberOptions {
  readonly onOpen: () => void;
  /** Called when the socket fails to open or is lost. The next attempt is in `retryMilliseconds`. */
  readonly onLost: (error: FarmError, retryMilliseconds: number) => void;
}

export interface AddressProber {
  /** Settles after the first try, when `onOpen` or `onLost` has been called. */
  readonly tried: Promise<void>;
  readonly isOpen: boolean;
  /** Checks whether an address is in use. Always resolves, within 500 ms. */
  probe(address: Ipv4): Promise<ProbeVerdict>;
  /** Closes the socket; pending probes resolve as `unknown`. Idempotent. */
  close(): Promise<void>;
}

/**
 * Per attempt; there are two in case a frame is lost. A LAN host replies in milliseconds, a sleeping one in a few
 * hundred.
 */
const replyTimeoutMs = 250;

interface PendingProbe {
  readonly verdict: Promise<ProbeVerdict>;
  readonly end: (verdict: ProbeVerdict) => void;
}

/** Tracks probes in flight. `send` returns false on failure. */
export class PendingProbes {
  private readonly send: (address: Ipv4) => boolean;
  private readonly pending = new Map<Ipv4, PendingProbe>();

  constructor(send: (address: Ipv4) => boolean) {
    this.send = send;
  }

  probe(address: Ipv4): Promise<ProbeVerdict> {
    const known = this.pending.get(address);
    if (known !== undefined) return known.verdict;
    if (!this.send(address)) return Promise.resolve({ kind: 'unknown' });
    let timer: NodeJS.Timeout | undefined;
    const { promise: verdict, resolve: settle } = Promise.withResolvers<ProbeVerdict>();
    const end = (value: ProbeVerdict): void => {
      clearTimeout(timer);
      this.pending.delete(address);
      settle(value);
    };
    timer = setTimeout(() => {
      if (!this.send(address)) return end({ kind: 'unknown' });
      timer = setTimeout(() => end({ kind: 'silent' }), replyTimeoutMs);
    }, replyTimeoutMs);
    this.pending.set(address, { verdict, end });
    return verdict;
  }

  /** Resolves the pending probe for an address, if any. */
  settle(address: Ipv4, verdict: ProbeVerdict): void {
    this.pending.get(address)?.end(verdict);
  }

  abandon(): void {
    for (const { end } of [...this.pending.values()]) end({ kind: 'unknown' });
  }
}
