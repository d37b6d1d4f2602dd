// Rules for `unknown: register`: which machines become nodes, up to a limit and within a window of time. Pure.

import type { Mac } from '../../base/addresses.ts';
import type { BootClient } from '../../dhcp/pxe.ts';
import { startsFromMedium } from '../../dhcp/pxe.ts';

/** One `unknown: register` of farm.yaml, of the farm or of a network. */
export interface RegisterPolicy {
  /** Name of the network that has this policy. Empty for the farm's policy, which applies to all networks without their own. */
  readonly scope: string;
  readonly limit: number;
  readonly windowSeconds: number;
  readonly profile: string;
}

/** A machine that is to become a node, and is not in farm.yaml yet. */
export interface Newcomer {
  readonly mac: Mac;
  readonly network: string;
  readonly scope: string;
  readonly profile: string;
}

interface Window {
  readonly policy: RegisterPolicy;
  /** Milliseconds for which the window has been open. They are added up, so that a clock that is set back does not keep the window open. */
  readonly elapsed: number;
  /** Number of machines that were accepted. */
  readonly count: number;
  readonly closed: 'time' | 'limit' | undefined;
}

export interface Registration {
  readonly at: number;
  /** Milliseconds for which no machine is accepted, because farm.yaml could not be changed. */
  readonly pause: number;
  readonly windows: ReadonlyMap<string, Window>;
  /** Machines that are to become nodes, in the order seen. The limits of the policies bound their number. */
  readonly newcomers: ReadonlyMap<Mac, Newcomer>;
}

export type RegisterEvent =
  /** farm.yaml was read: its policies now, and the machines that are nodes now. */
  | { readonly kind: 'published'; readonly policies: readonly RegisterPolicy[]; readonly isNode: (mac: Mac) => boolean }
  | { readonly kind: 'seen'; readonly mac: Mac | undefined; readonly network: string; readonly scope: string; readonly client: BootClient }
  /** The machines could not be added. Each is accepted again when it asks again. */
  | { readonly kind: 'failed'; readonly newcomers: readonly Newcomer[] }
  | { readonly kind: 'tick' };

export interface RegisterOutcome {
  readonly registration: Registration;
  /** The decision about a machine that was seen: accepted now, accepted before, or refused with a reason. */
  readonly verdict?: { readonly kind: 'new' | 'waiting'; readonly newcomer: Newcomer } | { readonly kind: 'no'; readonly why: string };
  readonly closed: readonly { readonly policy: RegisterPolicy; readonly why: 'time' | 'limit'; readonly count: number }[];
}

/** Milliseconds without attempts after a failure. Each attempt reads and checks farm.yaml, and many forged machines must not keep the server busy. */
const pauseAfterFailure = 30_000;

export function noRegistration(now: number): Registration {
  return { at: now, pause: 0, windows: new Map(), newcomers: new Map() };
}

/** Returns the state after an event. `now` is in milliseconds, of any clock. */
export function registerStep(before: Registration, event: RegisterEvent, now: number): RegisterOutcome {
  const passed = Math.max(0, now - before.at);
  const aged = new Map([...before.windows].map(([scope, window]) => [scope, settled({ ...window, elapsed: window.elapsed + passed })]));
  const registration = { ...before, at: now, pause: Math.max(0, before.pause - passed), windows: aged };
  const outcome = react(registration, event);
  const closed = [...outcome.registration.windows].flatMap(([scope, { policy, closed: why, count }]) => {
    const was = before.windows.get(scope);
    return why === undefined || (was?.closed !== undefined && was.policy === policy) ? [] : [{ policy, why, count }];
  });
  return { ...outcome, closed };
}

function settled(window: Window): Window {
  if (window.closed !== undefined) return window;
  const { policy, count, elapsed } = window;
  if (count >= policy.limit) return { ...window, closed: 'limit' };
  return elapsed >= policy.windowSeconds * 1000 ? { ...window, closed: 'time' } : window;
}

function react(registration: Registration, event: RegisterEvent): Omit<RegisterOutcome, 'closed'> {
  switch (event.kind) {
    case 'tick':
      return { registration };
    case 'published': {
      const windows = event.policies.map((policy) => [policy.scope, renewed(registration.windows.get(policy.scope), policy)] as const);
      const scopes = new Set(event.policies.map(({ scope }) => scope));
      const newcomers = [...registration.newcomers].filter(([mac, { scope }]) => !event.isNode(mac) && scopes.has(scope));
      return { registration: { ...registration, windows: new Map(windows), newcomers: new Map(newcomers) } };
    }
    case 'failed': {
      const newcomers = new Map(registration.newcomers);
      const windows = new Map(registration.windows);
      for (const { mac, scope } of event.newcomers) {
        const window = windows.get(scope);
        if (newcomers.delete(mac) && window !== undefined)
          windows.set(scope, { ...window, count: window.count - 1, closed: window.closed === 'limit' ? undefined : window.closed });
      }
      return { registration: { ...registration, pause: pauseAfterFailure, windows, newcomers } };
    }
    case 'seen':
      return see(registration, event);
  }
}

/** Keeps the window of a policy that is the same as before, and opens one for a new or changed policy. farm.yaml changes with every machine that is added. */
function renewed(window: Window | undefined, policy: RegisterPolicy): Window {
  const isSame = window !== undefined && (['limit', 'windowSeconds', 'profile'] as const).every((key) => window.policy[key] === policy[key]);
  return isSame ? window : { policy, elapsed: 0, count: 0, closed: undefined };
}

function see(registration: Registration, { mac, network, scope, client }: RegisterEvent & { kind: 'seen' }): Omit<RegisterOutcome, 'closed'> {
  const no = (why: string): Omit<RegisterOutcome, 'closed'> => ({ registration, verdict: { kind: 'no', why } });
  if (mac === undefined) return no('it has no MAC address to be known by');
  const waiting = registration.newcomers.get(mac);
  if (waiting !== undefined) return { registration, verdict: { kind: 'waiting', newcomer: waiting } };
  // A BOOTP client does not tell what it is: it may be a boot ROM.
  if (client.loader === 'none' && !client.bootp && !startsFromMedium(client))
    return no('an operating system asks: only machines that boot from the network are registered');
  if (registration.pause > 0) return no('adding a machine failed a moment ago; it is tried again');
  const window = registration.windows.get(scope);
  if (window === undefined) return no('nothing is registered here');
  const { policy, closed, count } = window;
  if (closed === 'time') return no(`registering ended ${policy.windowSeconds} s after it began`);
  if (closed === 'limit') return no(`registering ended with ${count} machines, its limit`);
  const newcomer: Newcomer = { mac, network, scope, profile: policy.profile };
  const windows = new Map(registration.windows).set(scope, settled({ ...window, count: count + 1 }));
  return { registration: { ...registration, windows, newcomers: new Map(registration.newcomers).set(mac, newcomer) }, verdict: { kind: 'new', newcomer } };
}
