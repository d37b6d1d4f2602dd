// Retries transient registry failures, honouring Retry-After.
import { FarmError } from '../../base/errors.ts';
import { TransientError } from './registry-http.ts';

export interface RetryOptions {
  /** Waits for `time` milliseconds. Throws `signal.reason` if aborted. */
  readonly wait: (time: number, signal: AbortSignal) => Promise<void>;
  readonly signal: AbortSignal;
}

/** Attempts without progress; about 30 s of delay in total. */
const maxAttempts = 6;
const initialDelayMs = 1000;
/** The longest delay, also if Retry-After asks for more. */
const maxDelayMs = 60_000;

/** Retries with exponential backoff. The count resets whenever `progress` increases. */
export async function withRetries<T>(
  { wait, signal }: RetryOptions,
  attempt: () => Promise<T>,
  progress: () => number = () => 0,
): Promise<T> {
  let reached = progress();
  for (let failed = 1; ; failed += 1) {
    try {
      return await attempt();
    } catch (error) {
      signal.throwIfAborted();
      if (!(error instanceof TransientError)) throw error;
      if (progress() > reached) {
        reached = progress();
        failed = 1;
      }
      if (failed === maxAttempts)
        throw new FarmError(
          'registry.unreachable',
          error.message,
          'is the registry reachable from here? Try again later',
          error,
        );
      await wait(
        Math.min(
          maxDelayMs,
          error.retryAfter === undefined ? initialDelayMs * 2 ** (failed - 1) : error.retryAfter * 1000,
        ),
        signal,
      );
    }
  }
}
