// Sends guests away while somebody sits at this node, and before the node is shut down. docs/balancing.md
// Both show as the flags `block` and `expel`, which the balancers of all nodes know; what an administrator has set is kept apart.
import { setTimeout as delay } from 'node:timers/promises';
import { sentence } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import type { AdminFlags } from '../cluster/entry.ts';
import { watchPresence } from './machine/presence.ts';
import { isStopping } from './machine/system.ts';
import type { PeopleFirst } from './settings/openmosix-config.ts';

/** Pause between two looks, and longest time that a shutdown waits for guests to leave, in milliseconds. farm-agent.service allows for it. */
const [lookEvery, shutdownPatience] = [1000, 90_000];

export interface GivingWayOptions {
  /** Undefined if guests stay when somebody sits down. */
  readonly rule: PeopleFirst | undefined;
  /** Returns the flags that an administrator has set. */
  readonly flags: () => AdminFlags;
  /** Returns the number of guests; `movable`: of those that nothing holds here. */
  readonly guests: (movable?: 'movable') => number;
  /** Tells the cluster that the flags have changed. */
  readonly tell: () => void;
  readonly now: () => number;
  readonly log: Log;
}

export interface GivingWay {
  /** Returns the flags that hold now. */
  flags(): AdminFlags;
  isSeated(): boolean;
  /** Ends the looks. If the machine is being shut down, settles when the guests have left. */
  close(): Promise<void>;
}

export function giveWay({ rule, flags, guests, tell, now, log }: GivingWayOptions): GivingWay {
  const presence = rule === undefined ? undefined : watchPresence(rule, { now });
  let [isSeated, isShutDown] = [false, false];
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
    flags: () => (isSeated || isShutDown ? { ...flags(), block: true, expel: flags().expel || guests() > 0 } : flags()),
    async close() {
      clearInterval(timer);
      presence?.close();
      if (guests('movable') === 0 || !(await isStopping())) return;
      isShutDown = true;
      tell();
      for (const end = now() + shutdownPatience; guests('movable') > 0 && now() < end; ) await delay(lookEvery / 4);
      log('info', 'guests.sent', { left: guests() });
    },
  };
}
