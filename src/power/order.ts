// The orders that a node's power can be given, and their outcomes.
import { FarmError, sentence } from '../base/errors.ts';

export type PowerOrder = 'on' | 'off' | 'shutdown' | 'cycle' | 'status';

/** State of a node's power; `unknown` if nothing on the way to the machine can tell. */
export type PowerState = 'on' | 'off' | 'unknown';

export type PowerOutcome =
  | { readonly kind: 'state'; readonly state: PowerState; readonly detail?: string }
  /** The machine was told; an order `status` tells what came of it. */
  | { readonly kind: 'told'; readonly detail: string }
  | { readonly kind: 'failed'; readonly reason: string; readonly remedy?: string };

export function failedBy(error: unknown): PowerOutcome {
  return { kind: 'failed', reason: sentence(error), ...(error instanceof FarmError && error.hint !== undefined ? { remedy: error.hint } : {}) };
}

/**
 * Returns the step that carries out `order` on a machine in this state; `nothing` if there is nothing to do. A machine that is off is switched on instead of
 * cycled: most controllers refuse to cycle it.
 */
export function stepFor(order: Exclude<PowerOrder, 'status'>, state: PowerState): 'on' | 'off' | 'shutdown' | 'cycle' | 'nothing' {
  if (state === 'unknown') return order;
  switch (order) {
    case 'on':
      return state === 'on' ? 'nothing' : 'on';
    case 'off':
    case 'shutdown':
      return state === 'off' ? 'nothing' : order;
    case 'cycle':
      return state === 'off' ? 'on' : 'cycle';
  }
}
