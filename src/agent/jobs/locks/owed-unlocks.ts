// Keeps the unlocks that a home has not heard of because it was given up, and sends them when it is back.
// The keeper there may have outlived whatever kept the home silent.

import { join } from 'node:path';
import { whole } from '../../../base/fields.ts';
import { locksMax } from '../../../cluster/messages/locks.ts';
import { anything, inner, listOf, shape } from '../../../cluster/messages/shapes.ts';
import { jsonIn, replaceFile } from '../job/kept-file.ts';
import { queues } from './queues.ts';

const readOwed = shape({ owed: listOf(locksMax, inner({ home: whole, question: anything })) });

export interface OwedUnlocks {
  add(home: number, question: unknown): void;
  homes(): ReadonlySet<number>;
  /** Sends all that is owed to a home. Throws what `send` throws, and the rest stays owed. */
  settle(home: number, send: (question: unknown) => Promise<unknown>): Promise<void>;
}

/** `directory` is on a tmpfs, so the next agent owes the same. */
export function owedUnlocks(directory: string): OwedUnlocks {
  const file = join(directory, 'owed.json');
  const inOrder = queues();
  let owed = jsonIn(file, readOwed)?.owed ?? [];
  const record = (next: typeof owed): void => {
    owed = next.slice(-locksMax);
    replaceFile(file, JSON.stringify({ owed }));
  };
  return {
    add: (home, question) => record([...owed, { home, question }]),
    homes: () => new Set(owed.map(({ home }) => home)),
    settle: (home, send) =>
      inOrder(String(home), async () => {
        for (const debt of owed.filter((each) => each.home === home)) {
          await send(debt.question);
          record(owed.filter((each) => each !== debt));
        }
      }),
  };
}
