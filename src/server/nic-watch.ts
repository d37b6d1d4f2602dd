// Detects when an interface, such as a bridge or USB NIC, is recreated under the same name.
import { readFileSync } from 'node:fs';
import { unlessError } from '../base/errors.ts';

/** The time between two looks at the NICs. Boot ROMs retry for half a minute (PXE 2.1). */
const pollIntervalMs = 2000;

export interface NicWatch {
  /** Stops polling and waits for a running renewal. */
  close(): Promise<void>;
}

/**
 * Calls `renew` after a NIC is replaced, until it returns true: sockets bound to the old NIC silently receive nothing.
 * `renew` must not throw.
 */
export function watchNics(nics: readonly string[], renew: (nic: string) => Promise<boolean>): NicWatch {
  const known = new Map(nics.map((nic) => [nic, interfaceIndex(nic)]));
  let isClosed = false;
  let renewing: Promise<void> = Promise.resolve();
  const poll = async (): Promise<void> => {
    for (const [nic, before] of known) {
      const now = interfaceIndex(nic);
      if (isClosed || now === undefined || now === before) continue;
      if (before === undefined || (await renew(nic))) known.set(nic, now);
    }
  };
  let timer: NodeJS.Timeout;
  const wait = (): void => {
    timer = setTimeout(() => {
      renewing = poll();
      void renewing.then(() => (isClosed ? undefined : wait()));
    }, pollIntervalMs).unref();
  };
  wait();
  return {
    close: () => {
      isClosed = true;
      clearTimeout(timer);
      return renewing;
    },
  };
}

/** Returns the ifindex, which is not reused; undefined if the NIC is missing. */
function interfaceIndex(nic: string): number | undefined {
  // ENODEV: the NIC was removed during the read.
  return unlessError(['ENOENT', 'ENODEV', 'EINVAL'], () =>
    Number(readFileSync(`/sys/class/net/${nic}/ifindex`, 'utf8')),
  );
}
