// Converts Ctrl-C and other termination signals into an AbortSignal, so a command can clean up.
import type { FarmError } from '../base/errors.ts';

export interface InterruptOptions {
  /** Default: SIGINT and SIGTERM. */
  readonly signals?: readonly NodeJS.Signals[];
  /** By default, further signals are ignored. */
  readonly exitOnSecondSignal?: boolean;
}

export interface Interrupts {
  readonly signal: AbortSignal;
  /** Restores default signal handling. */
  close(): void;
}

/**
 * Until `close` is called, termination signals trigger the AbortSignal with `reason` instead of killing the process.
 */
export function openInterrupts(
  reason: FarmError,
  { signals = ['SIGINT', 'SIGTERM'], exitOnSecondSignal = false }: InterruptOptions = {},
): Interrupts {
  const abort = new AbortController();
  const stop = (): void => abort.abort(reason);
  for (const name of signals) {
    if (exitOnSecondSignal) process.once(name, stop);
    else process.on(name, stop);
  }
  return {
    signal: abort.signal,
    close() {
      for (const name of signals) process.off(name, stop);
    },
  };
}
