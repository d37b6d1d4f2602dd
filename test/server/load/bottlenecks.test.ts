// Plays loads through the meter and the record of an NFS process, on a virtual clock.
import { expect, it } from 'vitest';
import type { Bottleneck } from '../../../src/config/disks/bottleneck.ts';
import { sharedOwner } from '../../../src/config/shared.ts';
import { BottleneckRecord, sampleIntervalMs } from '../../../src/server/load/bottleneck-record.ts';
import { PathMeter } from '../../../src/server/load/path-meter.ts';

const home = sharedOwner('/home');
const minuteMs = 60_000;
const hourMs = 60 * minuteMs;

/** A steady load. Changes come in turns, and those of a turn wait for the disk together. */
interface Load {
  readonly busy: number;
  readonly cpu?: number;
  readonly owner?: number;
  readonly turnMs?: number;
  readonly flushMs?: number;
  readonly changes?: number;
  readonly bytesPerChange?: number;
  readonly rootCallsPerTurn?: number;
}

const idle: Load = { busy: 0, changes: 0, turnMs: sampleIntervalMs };
/** A busy loop sees the end of each flush late. */
const busyLoop: Load = { busy: 0.98, flushMs: 20, changes: 8 };
const slowDisk: Load = { busy: 0.3, flushMs: 19, changes: 8 };

class Server {
  now = 0;
  readonly record = new BottleneckRecord();
  readonly announced: Bottleneck[] = [];
  private readonly meter = new PathMeter(() => this.now);

  run(load: Load, durationMs: number): this {
    for (let left = durationMs; left > 0; left -= sampleIntervalMs) {
      for (const end = this.now + sampleIntervalMs; this.now < end;) this.turn(load);
      const busyMs = load.busy * sampleIntervalMs;
      const paths = this.meter.take((owner) => (owner === home ? '/home' : undefined));
      const cpuMs = (load.cpu ?? 1) * busyMs;
      const sample = { durationMs: sampleIntervalMs, busyMs, cpuMs, queuedMs: busyMs - cpuMs, paths };
      this.announced.push(...this.record.add(sample, this.now));
    }
    return this;
  }

  private turn(load: Load): void {
    const { owner = home, turnMs = 20, flushMs = 0, changes = 1, bytesPerChange = 4096, rootCallsPerTurn = 0 } = load;
    for (let node = 0; node < rootCallsPerTurn; node += 1) this.meter.called(node);
    const ends = Array.from({ length: changes }, () => {
      this.meter.called(owner);
      this.meter.wrote(owner, bytesPerChange);
      this.meter.beginFlush(owner)(); // an unstable WRITE
      return this.meter.beginFlush(owner);
    });
    this.now += flushMs;
    for (const end of ends) end();
    this.now += turnMs - flushMs;
  }
}

const bottlenecksOf = (load: Load, durationMs = 2 * minuteMs) => new Server().run(load, durationMs).record.bottlenecks;

it.each<[string, Load, Partial<Bottleneck>]>([
  ['a busy loop, and not the disk', busyLoop, { cause: 'loop', path: '/home', cpuShare: 1 }],
  ['a loop that lacks a CPU', { ...busyLoop, cpu: 0.25 }, { cause: 'loop', cpuShare: 0.25 }],
  ['a shared path beside as many calls of roots', { ...busyLoop, rootCallsPerTurn: 8 }, { path: '/home' }],
  ['roots with nearly all calls', { ...busyLoop, rootCallsPerTurn: 100 }, { cause: 'loop', path: '/' }],
  ['slow flushes, and not the loop', slowDisk, { cause: 'flushes', path: '/home', flushMs: 19 }],
  ['slow flushes of private trees', { ...slowDisk, owner: 7 }, { cause: 'flushes', path: '/' }],
])('it finds %s', (_, load, found) => {
  expect(bottlenecksOf(load)).toMatchObject([{ ...found, seconds: 120, endedAt: 2 * minuteMs }]);
});

it.each<[string, Load]>([
  ['a loop with time to spare', { busy: 0.7, changes: 8 }],
  ['a loop that is busy without calls', { ...idle, busy: 1 }],
  ['many changes that wait together for half of the time', { ...slowDisk, flushMs: 10, changes: 30 }],
  ['a fast disk that always has a change to flush', { busy: 0.7, turnMs: 2, flushMs: 2 }],
  ['flushes that are late because their threads wait for a CPU', { ...slowDisk, busy: 0.8, cpu: 0.1 }],
  ['large files, which wait for their data', { ...slowDisk, bytesPerChange: 8 * 2 ** 20 }],
  ['a disk that hardly answers', { busy: 0, turnMs: sampleIntervalMs, flushMs: sampleIntervalMs }],
])('it finds nothing in %s', (_, load) => {
  expect(bottlenecksOf(load)).toEqual([]);
});

it.each([
  ['loop', busyLoop],
  ['disk', slowDisk],
])('bursts of half a minute are no limit of the %s, also if they recur', (_, load) => {
  const server = new Server();
  for (let burst = 0; burst < 4; burst += 1) server.run(load, 30_000).run(idle, 30_000);
  expect(server.record.bottlenecks).toEqual([]);
});

it('a short pause does not divide a bottleneck, and a long one does', () => {
  const server = new Server().run(busyLoop, minuteMs).run(idle, sampleIntervalMs).run(busyLoop, minuteMs);
  server.run(idle, 5 * minuteMs).run(busyLoop, minuteMs);
  expect(server.record.bottlenecks.map(({ seconds }) => seconds)).toEqual([120, 60]);
  expect(server.announced).toHaveLength(2);
});

it('a bottleneck keeps its time until the next morning, and is then forgotten', () => {
  const server = new Server().run(slowDisk, 2 * minuteMs);
  server.now += 23 * hourMs;
  expect(server.run(idle, minuteMs).record.bottlenecks).toMatchObject([{ seconds: 120, endedAt: 2 * minuteMs }]);
  server.now += hourMs;
  expect(server.run(idle, minuteMs).record.bottlenecks).toEqual([]);
});

it('a wait that spans two samples counts in each for its part', () => {
  let now = 0;
  const meter = new PathMeter(() => now);
  const end = meter.beginFlush(home);
  now = 30;
  expect(meter.take(() => '/home').get('/home')).toMatchObject({ waitingMs: 30, flushes: 0 });
  now = 40;
  end();
  now = 100;
  expect(meter.take(() => '/home').get('/home')).toMatchObject({ waitingMs: 10, flushes: 1, flushMs: 40 });
});
