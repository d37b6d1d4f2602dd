// Limits fuzzing to 0.3 s per test, or $FUZZ_SECONDS.
import * as fc from 'fast-check';

export const fuzzMilliseconds = Number(process.env['FUZZ_SECONDS'] ?? 0.3) * 1000;

/** fc.assert options to run until the time limit. */
export const untilTimeIsUp = {
  numRuns: Number.MAX_SAFE_INTEGER,
  plugins: [fc.interruptAfterTimeLimit(fuzzMilliseconds)],
} as const;

export async function untilFuzzed<Value>(arbitrary: fc.Arbitrary<Value>, check: (value: Value) => void): Promise<void> {
  await fc.assert(fc.property(arbitrary, check), untilTimeIsUp);
}

/**
 * Checks an async property at least once, until the time limit or `most` cases. Each case runs to completion, whereas
 * fast-check's own limit abandons a running case and fails if the first one is slow.
 */
export async function assertInTime<Values>(
  property: fc.Property<Values>,
  { milliseconds = fuzzMilliseconds, most = Infinity } = {},
): Promise<void> {
  const until = performance.now() + milliseconds;
  const { seed = 1 } = fc.readConfigureGlobal();
  for (let done = 0; done === 0 || (done < most && performance.now() < until); done += 1)
    await fc.assert(property, { numRuns: 1, seed: seed + done });
}
