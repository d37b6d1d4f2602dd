// Sends guests away while somebody sits at this node, and before the machine shuts down. docs/jobs/balancing.md
// The node then has the flags `block` and `expel`, which the balancers of all nodes know; what an administrator has set is kept apart.
import { setTimeout as delay } from 'node:timers/promises';
import { sentence } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import type { AdminFlags } from '../../cluster/entry.ts';
import { watchPresence } from '../machine/presence.ts';
import type { PeopleFirst } from '../settings/openmosix-config.ts';

/** Pause between two looks, in milliseconds. */
const lookEvery = 1000;
/** Longest time for which guests delay a shutdown, in milliseconds. The agent's unit has more in TimeoutStopSec. */
const clearPatience = 90_000;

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
  /** Sends the guests away for good. Settles when `waiting` counts none any more, or when that takes too long. */
  clear(waiting: () => number): Promise<void>;
  close(): void;
}

export function giveWay({ rule, flags, guests, tell, now, log }: GivingWayOptions): GivingWay {
  const presence = rule === undefined ? undefined : watchPresence(rule, { now });
  let isSeated = false;
  let isClearing = false;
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
    flags: () => (isSeated || isClearing ? { ...flags(), block: true, expel: flags().expel || guests() > 0 } : flags()),
    async clear(waiting) {
      isClearing = true;
      tell();
      log('info', 'shutdown.waits', { guests: guests() });
      for (const until = now() + clearPatience; waiting() > 0 && now() < until; ) await delay(lookEvery / 4);
      if (guests() > 0) log('warn', 'shutdown.loses', { guests: guests() });
    },
    close() {
      clearInterval(timer);
      presence?.close();
    },
  };
}
