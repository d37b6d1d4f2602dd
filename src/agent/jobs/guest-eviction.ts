// Evicts guests while a user is at this machine, and before shutdown. See docs/jobs/balancing.md.
// The node advertises `block` and `expel` to all balancers; flags set by an administrator are stored separately.
import { setTimeout as delay } from 'node:timers/promises';
import { errorMessage } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import type { AdminFlags } from '../../cluster/entry.ts';
import { watchPresence } from '../machine/presence.ts';
import type { UserPriorityRule } from '../settings/openmosix-config.ts';
import { every } from '../ticks.ts';

const presencePollMs = 1000;
/** A node without guests polls once in this many ticks, and before it admits one. The kernel keeps the input until then. */
const ticksWithoutGuests = 5;
/** Maximum shutdown delay. Must be below the unit's TimeoutStopSec. */
const evacuationTimeoutMs = 90_000;

export interface GuestEvictionOptions {
  /** Undefined disables eviction on user presence. */
  readonly rule: UserPriorityRule | undefined;
  /** Returns the flags that an administrator has set. */
  readonly flags: () => AdminFlags;
  readonly guests: () => number;
  /** Announces a flag change to the cluster. */
  readonly announce: () => void;
  readonly now: () => number;
  readonly log: Log;
  /** Default: /dev/input. */
  readonly devices?: string;
}

export interface GuestEviction {
  /** Returns the effective flags. */
  flags(): AdminFlags;
  isSeated(): boolean;
  /** Brings the flags up to date. Call it before admitting a guest. */
  lookForUser(): void;
  /** Evicts guests, and keeps this node's own processes here, for good. Resolves when `waiting` returns 0, or on timeout. */
  evacuate(waiting: () => number): Promise<void>;
  close(): void;
}

export function startGuestEviction(options: GuestEvictionOptions): GuestEviction {
  const { rule, flags, guests, announce, now, log } = options;
  let presence = rule === undefined ? undefined : watchPresence(rule, options);
  let isSeated = false;
  let isEvacuating = false;
  let ticks = 0;
  const stopPolling = every(presencePollMs, () => {
    if (++ticks % ticksWithoutGuests === 0 || guests() > 0) lookForUser();
  });

  function stopWatching(): void {
    stopPolling();
    presence?.close();
    presence = undefined;
  }

  function lookForUser(): void {
    try {
      if (presence === undefined || presence.poll() === isSeated) return;
    } catch (error) {
      stopWatching();
      log('error', 'person.unseen', { reason: errorMessage(error) });
      if (!isSeated) return;
    }
    isSeated = !isSeated;
    if (isSeated) log('info', 'person.came', { guests: guests() });
    else log('info', 'person.left', { guests: guests() });
    announce();
  }

  return {
    isSeated: () => isSeated,
    lookForUser,
    flags() {
      const set = flags();
      if (!isSeated && !isEvacuating) return set;
      return { ...set, block: true, expel: set.expel || guests() > 0, lstay: set.lstay || isEvacuating };
    },
    async evacuate(waiting) {
      isEvacuating = true;
      announce();
      log('info', 'shutdown.waits', { guests: guests() });
      for (const until = now() + evacuationTimeoutMs; waiting() > 0 && now() < until;) await delay(presencePollMs / 4);
      if (guests() > 0) log('warn', 'shutdown.loses', { guests: guests() });
    },
    close: stopWatching,
  };
}
