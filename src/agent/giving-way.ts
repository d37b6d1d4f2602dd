// Sends guests away while somebody sits at this node. docs/balancing.md
// The node then has the flags `block` and `expel`, which the balancers of all nodes know; what an administrator has set is kept apart.
import { sentence } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import type { AdminFlags } from '../cluster/entry.ts';
import { watchPresence } from './machine/presence.ts';
import type { PeopleFirst } from './settings/openmosix-config.ts';

/** Pause between two looks, in milliseconds. */
const lookEvery = 1000;

export interface GivingWayOptions {
  /** Undefined if guests stay when somebody sits down. */
  readonly rule: PeopleFirst | undefined;
  /** Returns the flags that an administrator has set. */
  readonly flags: () => AdminFlags;
  readonly guests: () => number;
  /** Tells the cluster that the flags have changed. */
  readonly tell: () => void;
  readonly now: () => number;
  readonly log: Log;
}

export interface GivingWay {
  /** Returns the flags that hold now. */
  flags(): AdminFlags;
  isSeated(): boolean;
  close(): void;
}

export function giveWay({ rule, flags, guests, tell, now, log }: GivingWayOptions): GivingWay {
  const presence = rule === undefined ? undefined : watchPresence(rule, { now });
  let isSeated = false;
  const timer = presence === undefined ? undefined : setInterval(look, lookEvery).unref();

  function look(): void {
    try {
      if (presence === undefined || presence.look() === isSeated) return;
    } catch (error) {
      clearInterval(timer);
      log('error', 'person.unseen', { reason: sentence(error) });
      if (!isSeated) return;
    }
    isSeated = !isSeated;
    if (isSeated) log('info', 'person.came', { guests: guests() });
    else log('info', 'person.left', { guests: guests() });
    tell();
  }

  return {
    isSeated: () => isSeated,
    flags: () => (isSeated ? { ...flags(), block: true, expel: flags().expel || guests() > 0 } : flags()),
    close() {
      clearInterval(timer);
      presence?.close();
    },
  };
}
