// Limits fuzzing by time: 0.3 s a test, or FUZZ_SECONDS of the environment.
import fc from 'fast-check';

export const fuzzMilliseconds = Number(process.env['FUZZ_SECONDS'] ?? 0.3) * 1000;

/** Options of fc.assert that make as many runs as there is time for. */
export const untilTimeIsUp = {
  numRuns: Number.MAX_SAFE_INTEGER,
  interruptAfterTimeLimit: fuzzMilliseconds,
  markInterruptAsFailure: false,
} as const;

export function untilFuzzed<Value>(arbitrary: fc.Arbitrary<Value>, check: (value: Value) => void): void {
  fc.assert(fc.property(arbitrary, check), untilTimeIsUp);
}

/**
 * Checks cases of an asynchronous property until the time is up or `most` are done, and one at least. Each case runs to
 * its end: fast-check's own time limit leaves a case running in the background, and fails a test whose first case is
 * slow.
 */
export async function assertInTime<Values>(
  property: fc.IAsyncProperty<Values>,
  { milliseconds = fuzzMilliseconds, most = Infinity } = {},
): Promise<void> {
  const until = performance.now() + milliseconds;
  for (let done = 0; done === 0 || (done < most && performance.now() < until); done += 1)
    await fc.assert(property, { numRuns: 1 });
}
