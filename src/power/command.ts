// Power commands and their outcomes.
import { errorMessage, FarmError } from '../base/errors.ts';

/** `off` cuts the power, as in ipmitool and xCAT; `shutdown` presses the button. */
export type PowerCommand = 'on' | 'off' | 'shutdown' | 'cycle' | 'status';

/** `unknown` if the state cannot be determined. */
export type PowerState = 'on' | 'off' | 'unknown';

export type PowerOutcome =
  | { readonly kind: 'state'; readonly state: PowerState; readonly detail?: string }
  /** The command was sent; `status` shows its effect. */
  | { readonly kind: 'told'; readonly detail: string }
  | { readonly kind: 'failed'; readonly reason: string; readonly remedy?: string };

export function failedOutcome(error: unknown): PowerOutcome {
  return {
    kind: 'failed',
    reason: errorMessage(error),
    ...(error instanceof FarmError && error.hint !== undefined ? { remedy: error.hint } : {}),
  };
}

/** Returns the step needed in this state, since many BMCs reject a redundant action, or cycling a PC that is off. */
export function stepFor(
  command: Exclude<PowerCommand, 'status'>,
  state: PowerState,
): 'on' | 'off' | 'shutdown' | 'cycle' | 'nothing' {
  if (state === 'unknown') return command;
  switch (command) {
    case 'on':
      return state === 'on' ? 'nothing' : 'on';
    case 'off':
    case 'shutdown':
      return state === 'off' ? 'nothing' : command;
    case 'cycle':
      return state === 'off' ? 'on' : 'cycle';
  }
}
