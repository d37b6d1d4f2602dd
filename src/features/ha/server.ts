// Waits for the server's addresses, so that `farm serve` can move between machines.

import { setTimeout as delay } from 'node:timers/promises';
import type { Log } from '../../base/log.ts';
import { loadFarm } from '../../config/config.ts';
import type { Farm } from '../../config/farm.ts';
import { serverAddresses } from '../../host/server-addresses.ts';
import type { FeatureServer } from '../../server/feature-server.ts';
import { ownAddresses } from '../standby/addresses.ts';

const pollIntervalMs = 500;

export const server: FeatureServer = {
  async guard({ directory, options, log }) {
    if (options['waitForAddress'] !== true) return undefined;
    await waitForAddresses(loadFarm(directory), log);
    return undefined;
  },
};

/** Resolves when this machine has all of them. */
async function waitForAddresses(farm: Farm, log: Log): Promise<void> {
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
