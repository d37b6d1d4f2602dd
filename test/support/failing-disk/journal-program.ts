// Opens the server's journals in a directory, and adds to all of them at once until journal-load.ts kills it.
import { setTimeout as delay } from 'node:timers/promises';
import { journalStores, type Store } from '../journal-stores.ts';
import type { Order, Report } from './journal-load.ts';

const clientsPerStore = 4;
/** Some stores block the event loop at each attempt to rewrite their file, which would starve those that do not. */
const retryMs = 150;
const [directory = ''] = process.argv.slice(2);
const report = (message: Report) => process.send?.(message);

const stores = new Map<string, Store>();
for (const [name, open] of Object.entries(journalStores)) stores.set(name, await open(directory));

async function keepAdding(name: string, store: Store, first: number): Promise<void> {
  for (let number = first; process.connected; number += clientsPerStore) {
    const [{ status }] = await Promise.allSettled([delay(number % 7).then(() => store.add(number))]);
    report({ store: name, number, isAcknowledged: status === 'fulfilled' });
    if (status === 'rejected') await delay(retryMs);
  }
}

process.on('message', (order: Order) => {
  if ('find' in order) {
    const missing = Object.entries(order.find).flatMap(([name, numbers]) =>
      numbers.filter((number) => stores.get(name)?.has(number) !== true).map((number) => `${name}: ${number}`),
    );
    report({ missing });
  } else {
    for (const [name, store] of stores)
      for (let client = 0; client < clientsPerStore; client++) void keepAdding(name, store, order.addFrom + client);
  }
});
report({ opened: [...stores.keys()] });
