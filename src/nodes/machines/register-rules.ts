// Rules for `unknown: register`: which machines become nodes, up to a limit and within a window of time. Pure.

import type { Mac } from '../../base/addresses.ts';
import type { BootClient } from '../../protocols/dhcp/pxe.ts';
import { startsFromMedium } from '../../protocols/dhcp/pxe.ts';

/** A farm-wide or per-network `unknown: register` policy. */
export interface RegisterPolicy {
  /**
   * Name of the network that has this policy. Empty for the farm's policy, which applies to all networks without their
   * own.
   */
  readonly scope: string;
  readonly limit: number;
  readonly windowSeconds: number;
  readonly profile: string;
}

/** A machine accepted but not yet in farm.yaml. */
export interface PendingNode {
  readonly mac: Mac;
  readonly network: string;
  readonly scope: string;
  readonly profile: string;
}

interface Window {
  readonly policy: RegisterPolicy;
  /** Milliseconds open, accumulated so that setting the clock back cannot extend the window. */
  readonly elapsed: number;
  /** Number of machines that were accepted. */
  readonly count: number;
  readonly closed: 'time' | 'limit' | undefined;
}

export interface Registration {
  readonly at: number;
  /** Remaining backoff in milliseconds after a failed edit. */
  readonly pause: number;
  readonly windows: ReadonlyMap<string, Window>;
  /** The machines to register, in the order seen. The policy limits their number. */
  readonly pendingNodes: ReadonlyMap<Mac, PendingNode>;
}

export type RegisterEvent =
  /** farm.yaml was reloaded. */
  | { readonly kind: 'published'; readonly policies: readonly RegisterPolicy[]; readonly isNode: (mac: Mac) => boolean }
  | {
      readonly kind: 'seen';
      readonly mac: Mac | undefined;
      readonly network: string;
      readonly scope: string;
      readonly client: BootClient;
    }
  /** Adding failed; each machine is accepted again on its next request. */
  | { readonly kind: 'failed'; readonly pendingNodes: readonly PendingNode[] }
  | { readonly kind: 'tick' };

export interface RegisterOutcome {
  readonly registration: Registration;
  /** The decision about a machine that was seen: accepted now, accepted before, or refused with a reason. */
  readonly verdict?:
    | { readonly kind: 'new' | 'waiting'; readonly pendingNode: PendingNode }
    | { readonly kind: 'no'; readonly why: string };
  readonly closed: readonly {
    readonly policy: RegisterPolicy;
    readonly why: 'time' | 'limit';
    readonly count: number;
  }[];
}

/**
 * The pause after a failed registration. Each attempt parses farm.yaml, so forged requests could overload the server.
 */
const failureBackoffMs = 30_000;

export function noRegistration(now: number): Registration {
  return { at: now, pause: 0, windows: new Map(), pendingNodes: new Map() };
}

/** Returns the state after an event. `now` is in milliseconds, of any clock. */
export function registerStep(before: Registration, event: RegisterEvent, now: number): RegisterOutcome {
  const passed = Math.max(0, now - before.at);
  const aged = new Map(
    [...before.windows].map(([scope, window]) => [scope, settled({ ...window, elapsed: window.elapsed + passed })]),
  );
  const registration = { ...before, at: now, pause: Math.max(0, before.pause - passed), windows: aged };
  const outcome = applyEvent(registration, event);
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

function applyEvent(registration: Registration, event: RegisterEvent): Omit<RegisterOutcome, 'closed'> {
  switch (event.kind) {
    case 'tick':
      return { registration };
    case 'published': {
      const windows = event.policies.map(
        (policy) => [policy.scope, renewed(registration.windows.get(policy.scope), policy)] as const,
      );
      const scopes = new Set(event.policies.map(({ scope }) => scope));
      const pendingNodes = [...registration.pendingNodes].filter(
        ([mac, { scope }]) => !event.isNode(mac) && scopes.has(scope),
      );
      return { registration: { ...registration, windows: new Map(windows), pendingNodes: new Map(pendingNodes) } };
    }
    case 'failed': {
      const pendingNodes = new Map(registration.pendingNodes);
      const windows = new Map(registration.windows);
      for (const { mac, scope } of event.pendingNodes) {
        const window = windows.get(scope);
        if (pendingNodes.delete(mac) && window !== undefined)
          windows.set(scope, {
            ...window,
            count: window.count - 1,
            closed: window.closed === 'limit' ? undefined : window.closed,
          });
      }
      return { registration: { ...registration, pause: failureBackoffMs, windows, pendingNodes } };
    }
    case 'seen':
      return handleSeen(registration, event);
  }
}

/** Reopens the window only if the policy changed, since every added machine reloads farm.yaml. */
function renewed(window: Window | undefined, policy: RegisterPolicy): Window {
  const isSame =
    window !== undefined &&
    (['limit', 'windowSeconds', 'profile'] as const).every((key) => window.policy[key] === policy[key]);
  return isSame ? window : { policy, elapsed: 0, count: 0, closed: undefined };
}

function handleSeen(
  registration: Registration,
  { mac, network, scope, client }: RegisterEvent & { kind: 'seen' },
): Omit<RegisterOutcome, 'closed'> {
  const no = (why: string): Omit<RegisterOutcome, 'closed'> => ({ registration, verdict: { kind: 'no', why } });
  if (mac === undefined) return no('the machine has no MAC address to identify it');
  const waiting = registration.pendingNodes.get(mac);
  if (waiting !== undefined) return { registration, verdict: { kind: 'waiting', pendingNode: waiting } };
  // A BOOTP client does not identify itself and may be a boot ROM.
  if (client.loader === 'none' && !client.bootp && !startsFromMedium(client))
    return no(
      'the request comes from an operating system, and only machines that boot from the network are registered',
    );
  if (registration.pause > 0) return no('adding a machine failed a moment ago; it is tried again');
  const window = registration.windows.get(scope);
  if (window === undefined) return no('this network does not register machines');
  const { policy, closed, count } = window;
  if (closed === 'time') return no(`registering ended ${policy.windowSeconds} s after it began`);
  if (closed === 'limit') return no(`registering ended at its limit of ${count} machines`);
  const pendingNode: PendingNode = { mac, network, scope, profile: policy.profile };
  const windows = new Map(registration.windows).set(scope, settled({ ...window, count: count + 1 }));
  return {
    registration: { ...registration, windows, pendingNodes: new Map(registration.pendingNodes).set(mac, pendingNode) },
    verdict: { kind: 'new', pendingNode },
  };
}
