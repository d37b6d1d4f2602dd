// Notices when a network card is replaced by another one with its name, such as a bridge or a USB card.
import { readFileSync } from 'node:fs';
import { systemCode } from '../base/errors.ts';

/** Pause between two looks at the cards, in milliseconds. ROMs go on asking for half a minute (PXE 2.1). */
const lookInterval = 2000;

export interface CardWatch {
  /** Ends the watch, and waits for a renewal that is under way. */
  close(): Promise<void>;
}

/**
 * Calls `renew` when a card was replaced, and again until that returns true: sockets that are tied to the old card receive nothing, and report no error. `renew` must not
 * throw.
 */
export function watchCards(cards: readonly string[], renew: (card: string) => Promise<boolean>): CardWatch {
  const known = new Map(cards.map((card) => [card, cardIndex(card)]));
  let isClosed = false;
  let renewing: Promise<void> = Promise.resolve();
  const look = async (): Promise<void> => {
    for (const [card, before] of known) {
      const now = cardIndex(card);
      if (isClosed || now === undefined || now === before) continue;
      if (before === undefined || (await renew(card))) known.set(card, now);
    }
  };
  let timer: NodeJS.Timeout;
  const wait = (): void => {
    timer = setTimeout(() => {
      renewing = look();
      void renewing.then(() => (isClosed ? undefined : wait()));
    }, lookInterval).unref();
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

/** Returns the kernel's number of the card, which no later card gets; undefined if there is no such card. */
function cardIndex(card: string): number | undefined {
  try {
    return Number(readFileSync(`/sys/class/net/${card}/ifindex`, 'utf8'));
  } catch (error) {
    // ENODEV: the card was taken away while this was read.
    if (['ENOENT', 'ENODEV', 'EINVAL'].includes(systemCode(error) ?? '')) return undefined;
    throw error;
  }
}
