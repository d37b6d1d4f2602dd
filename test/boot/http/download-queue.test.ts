// Tests the order of large downloads, and their number, on a simulated port.
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { ipv4 } from '../../../src/base/addresses.ts';
import { systemClock } from '../../../src/base/clock.ts';
import { minDownloads } from '../../../src/boot/http/download-limit.ts';
import { DownloadQueue, trickleBytes } from '../../../src/boot/http/download-queue.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const pc = (index: number) => ipv4(`10.0.${index >> 8}.${index & 255}`);
const joinAll = (queue: DownloadQueue, count: number) =>
  Array.from({ length: count }, (_, index) => queue.join(pc(index)));

it('a free slot goes to the earliest waiting download', () => {
  const queue = new DownloadQueue(systemClock);
  const downloads = joinAll(queue, minDownloads + 2);
  expect(queue.waitingClients()).toEqual([pc(minDownloads), pc(minDownloads + 1)]);
  downloads[3]?.leave();
  downloads[3]?.leave();
  expect(queue.waitingClients()).toEqual([pc(minDownloads + 1)]);
});

it('a client keeps its position for five downloads, and then goes to the end', () => {
  const queue = new DownloadQueue(systemClock);
  let [download] = joinAll(queue, minDownloads + 2);
  const waits = Array.from({ length: 5 }, () => {
    download?.leave();
    download = queue.join(pc(0));
    return queue.waitingClients().includes(pc(0));
  });
  expect(waits).toEqual([false, false, false, false, true]);
});

it('a client that returns after a minute goes to the end', () => {
  const queue = new DownloadQueue(systemClock);
  joinAll(queue, minDownloads + 1)[0]?.leave();
  vi.setSystemTime(Date.now() + 60_000);
  queue.join(pc(0));
  expect(queue.waitingClients()).toEqual([pc(0)]);
});

it('a waiting download may send its headers at once, and is released when its client leaves', async () => {
  const queue = new DownloadQueue(systemClock);
  joinAll(queue, minDownloads);
  const download = queue.join(pc(99));
  expect(await download.next(0)).toEqual({ maxBytes: trickleBytes, isTrickle: true });
  const pending = download.next(trickleBytes);
  download.leave();
  expect((await pending).isTrickle).toBe(true);
  expect(queue.waitingClients()).toEqual([]);
});

const stepMs = 10;
const gigabit = 125_000_000;

/**
 * Each PC fetches a kernel and an initramfs, at most at its rate in bytes per second, and pending writes share the
 * port fairly. Returns the times at which they finish, in seconds.
 */
async function bootRoom(rates: readonly number[], portRate = gigabit) {
  const queue = new DownloadQueue(systemClock);
  const writes = new Set<{ left: number; readonly rate: number; readonly done: () => void }>();
  const finished = new Map<number, number>();
  const startedAt = Date.now();
  let longestSilenceMs = 0;
  let mostRunning = 0;
  let joined = 0;
  async function boot(rate: number, index: number): Promise<void> {
    for (let left of [3_000_000, 1_500_000]) {
      const download = queue.join(pc(index));
      joined += 1;
      for (let sent = 0; left > 0; left -= sent) {
        const askedAt = Date.now();
        const { maxBytes, isTrickle } = await download.next(sent);
        longestSilenceMs = Math.max(longestSilenceMs, Date.now() - askedAt);
        sent = Math.min(left, maxBytes, 131_072);
        if (!isTrickle) await new Promise<void>((done) => writes.add({ left: sent, rate, done }));
      }
      download.leave();
      joined -= 1;
    }
    finished.set(index, (Date.now() - startedAt) / 1000);
  }
  rates.forEach((rate, index) => void boot(rate, index));
  const alive = rates.filter((rate) => rate > 0).length;
  for (let steps = 0; steps < 10_000 && finished.size < alive; steps += 1) {
    await vi.advanceTimersByTimeAsync(stepMs);
    const moving = [...writes].filter(({ rate }) => rate > 0);
    for (const write of moving) {
      write.left -= (Math.min(write.rate, portRate / moving.length) * stepMs) / 1000;
      if (write.left <= 0 && writes.delete(write)) write.done();
    }
    mostRunning = Math.max(mostRunning, joined - queue.waitingClients().length);
  }
  expect(finished.size).toBe(alive);
  return { finished, lastAt: Math.max(...finished.values()), longestSilenceMs, mostRunning };
}

it('on a full port, PCs finish in order, few run at once, and none is left silent', async () => {
  const { finished, lastAt, longestSilenceMs, mostRunning } = await bootRoom(Array(100).fill(gigabit), gigabit / 5);
  const idealSeconds = (100 * 4_500_000) / (gigabit / 5);
  expect(lastAt).toBeLessThan(idealSeconds * 1.15);
  expect(finished.get(0)).toBeLessThan(idealSeconds / 3);
  expect(finished.get(40)).toBeLessThan(idealSeconds * 0.7);
  expect(mostRunning).toBeLessThanOrEqual(3 * minDownloads);
  expect(longestSilenceMs).toBeLessThanOrEqual(2000);
});

it('more downloads run if the clients are too slow to fill the port', async () => {
  const { lastAt } = await bootRoom(Array(200).fill(1_000_000));
  const secondsAtMinimum = (200 / minDownloads) * 4.5;
  expect(lastAt).toBeLessThan(secondsAtMinimum / 4);
});

it('stalled clients at the head of the queue do not block it', async () => {
  const { lastAt } = await bootRoom([...Array(60).fill(0), ...Array(10).fill(gigabit)]);
  expect(lastAt).toBeLessThan(5);
});
