// Tests how soon a node notices its user. A file simulates the keyboard.
import { appendFileSync, mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { type GuestEviction, startGuestEviction } from '../../../src/agent/jobs/guest-eviction.ts';
import { noFlags } from '../../../src/cluster/entry.ts';

function afterKeyPress(guests: number): GuestEviction {
  vi.useFakeTimers();
  const devices = mkdtempDisposableSync(join(tmpdir(), 'farm-input-'));
  const eviction = startGuestEviction({
    rule: { hours: undefined, awayAfter: 60_000 },
    flags: () => noFlags,
    guests: () => guests,
    announce() {},
    now: Date.now,
    log() {},
    devices: devices.path,
  });
  onTestFinished(() => {
    eviction.close();
    devices.remove();
    vi.useRealTimers();
  });
  appendFileSync(join(devices.path, 'event0'), Buffer.alloc(24).fill(1, 16, 17));
  return eviction;
}

test.each([
  [1, 1000],
  [0, 5000],
])('a node with %i guests notices a key within %i ms', (guests, ms) => {
  const eviction = afterKeyPress(guests);
  vi.advanceTimersByTime(ms);
  expect(eviction.flags()).toMatchObject({ block: true, expel: guests > 0 });
});

test('a node notices a key at once when it is about to admit a guest', () => {
  const eviction = afterKeyPress(0);
  eviction.lookForUser();
  expect(eviction.flags().block).toBe(true);
});
