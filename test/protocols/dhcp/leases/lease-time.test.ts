// Tests lease timekeeping across clock steps.
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { advanceLeaseTime, leaseNow, startLeaseTime } from '../../../../src/protocols/dhcp/leases/lease-time.ts';

const hour = 3_600_000;
const year = 8766 * hour;
const noon = 60 * year;

/** The clock error at each hour of uptime, and the total lease time elapsed. */
const cases: readonly { readonly name: string; readonly errors: readonly number[]; readonly passed: number }[] = [
  { name: 'a clock that nobody sets', errors: [0, 0, 0], passed: 2 * hour },
  { name: 'a clock that is set back: time goes on at its pace', errors: [0, -5 * hour, -5 * hour], passed: 2 * hour },
  {
    name: 'a clock that jumps a year and back: no lease lives for a year, time goes on at its pace',
    errors: [0, year, 0, 0],
    passed: year + 3 * hour,
  },
  {
    name: 'a clock that is a year behind for a while: nothing expires by its correction',
    errors: [0, -year, 0, 0],
    passed: 3 * hour,
  },
  {
    name: 'a machine that was suspended for five hours: they count',
    errors: [0, 5 * hour, 5 * hour],
    passed: 7 * hour,
  },
];

describe('lease time', () => {
  it.each(cases)('$name', ({ errors, passed }) => {
    let time = startLeaseTime(noon, 0, undefined);
    for (const [hours, error] of errors.entries())
      time = advanceLeaseTime(time, noon + hours * hour + error, hours * hour);
    expect(leaseNow(time) - noon).toBe(passed);
  });

  it('is monotonic and never loses elapsed time', async () => {
    const look = fc.record({ passed: fc.nat({ max: 1000 }), error: fc.integer({ min: -5000, max: 5000 }) });
    await fc.assert(
      fc.property(fc.array(look), (looks) => {
        let time = startLeaseTime(noon, 0, undefined);
        let elapsed = 0;
        for (const { passed, error } of looks) {
          const before = leaseNow(time);
          elapsed += passed;
          time = advanceLeaseTime(time, noon + elapsed + error, elapsed);
          expect(leaseNow(time)).toBeGreaterThanOrEqual(before + passed);
        }
      }),
    );
  });

  it('includes server downtime', () => {
    expect(leaseNow(startLeaseTime(noon + hour, 0, noon))).toBe(noon + hour);
  });

  it('resumes from the journal if the clock was set back', () => {
    expect(leaseNow(startLeaseTime(noon - year, 0, noon))).toBe(noon);
  });

  it('catches up without expiring leases when a batteryless clock is set after startup', () => {
    const start = startLeaseTime(0, 0, noon);
    const set = advanceLeaseTime(start, noon + hour, 1000);
    expect(leaseNow(set)).toBe(noon + hour);
  });
});
