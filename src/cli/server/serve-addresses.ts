// Waits for the server's addresses, so that `farm serve` can move between machines.
import { setTimeout as delay } from 'node:timers/promises';
import type { Log } from '../../base/log.ts';
import type { Farm } from '../../farm/config/farm.ts';
import { ownAddresses, serverAddresses } from '../../standby/addresses.ts';

const pollIntervalMs = 500;

/** Resolves when this machine has all of them. */
export async function waitForAddresses(farm: Farm, log: Log): Promise<void> {
  for (let isFirst = true; ; isFirst = false) {
    const own = await ownAddresses();
    const missing = serverAddresses(farm)
      .map(({ address }) => address)
      .filter((wanted) => !own.some(({ address }) => address === wanted));
    if (missing.length === 0) return;
    if (isFirst) log('info', 'serve.waiting', { addresses: missing });
    await delay(pollIntervalMs);
  }
}
