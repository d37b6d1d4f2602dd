// Tests /proc parsing, with samples from real machines and on the local host.
import { cpus, totalmem } from 'node:os';
import { describe, expect, test } from 'vitest';
import {
  parseCpuTime,
  parseDisks,
  parseHardware,
  parseMemory,
  parseNetwork,
  parseOwnGroup,
  parsePressure,
  parseSchedstat,
  parseStalled,
  parseStat,
  parseUptime,
} from '../../../src/agent/machine/proc.ts';
import {
  hardware,
  measure,
  openSampler,
  type ProcReading,
  runnable,
  uptime,
} from '../../../src/agent/machine/sample.ts';
import { followSpeed, measureSpeed, sampleText } from '../../../src/agent/machine/speed.ts';
import type { PersistentState } from '../../../src/agent/settings/persistent-state.ts';
import { defaultRoutesIn } from '../../../src/base/network/default-route.ts';
import { noFlags } from '../../../src/cluster/entry.ts';
import { VirtualTimers } from '../../support/virtual-timers.ts';

describe('/proc', () => {
  test('gives CPU count and times; guest time counts as user, iowait as idle', () => {
    const text =
      'cpu  100 5 50 800 40 3 2 7 60 0\ncpu0 50 2 25 400 20 1 1 3 30 0\ncpu1 50 3 25 400 20 2 1 4 30 0\nintr 5\nprocs_running 3\nprocs_blocked 0\n';
    expect(parseStat(text)).toEqual({ busy: 167, total: 1007, cpus: 2, running: 3 });
  });

  test('gives the CPU wait time', () => {
    expect(
      parseSchedstat(
        'version 15\ntimestamp 4\ncpu0 0 0 0 0 0 0 1000 2000 9\ndomain0 3 1 2\ncpu1 0 0 0 0 0 0 10 20 9\n',
      ),
    ).toBeCloseTo(0.00202);
  });

  test('gives the CPU use and wait time of a cgroup, and the cgroup of this process', () => {
    expect(parseCpuTime('usage_usec 26201\nuser_usec 9000\n')).toBe(26.201);
    expect(
      parseStalled(
        'some avg10=0.00 avg60=0.00 avg300=0.00 total=48051\nfull avg10=0.00 avg60=0.00 avg300=0.00 total=7\n',
      ),
    ).toBe(48.051);
    expect(parseStalled('')).toBe(0);
    expect(parseOwnGroup('0::/system.slice/farm-agent.service\n')).toBe('/system.slice/farm-agent.service');
    expect(parseOwnGroup('4:memory:/x\n0::/\n')).toBeUndefined();
    expect(parseOwnGroup('0::/../elsewhere\n')).toBeUndefined();
  });

  test('gives the memory, the uptime and the hardware', () => {
    const text =
      'MemTotal:        2014008 kB\nMemFree:          100000 kB\nMemAvailable:    1500000 kB\nSwapTotal: 10 kB\nSwapFree:        4 kB\n';
    expect(parseMemory(text)).toEqual({
      total: 2014008 * 1024,
      free: 1500000 * 1024,
      swapTotal: 10240,
      swapFree: 4096,
    });
    expect(parseUptime('350735.47 234388.90\n')).toBe(350735.47);
    expect(
      parseHardware(
        'processor\t: 0\nmodel name\t: Pentium III (Coppermine)\nprocessor\t: 1\nmodel name\t: Pentium III (Coppermine)\n',
      ),
    ).toBe('Pentium III (Coppermine) x 2');
    expect(parseHardware('')).toBe('unknown x 1');
  });

  test('gives byte counts of NICs (without loopback) and whole disks, and the pressure', () => {
    const nics = `Inter-|   Receive                                                |  Transmit
 face |bytes    packets errs drop fifo frame compressed multicast|bytes    packets errs drop fifo colls carrier compressed
    lo: 99999 1 0 0 0 0 0 0 99999 1 0 0 0 0 0 0
  eth0: 1000 7 0 0 0 0 0 0 300 3 0 0 0 0 0 0
enp3s0:50 1 0 0 0 0 0 0 5 1 0 0 0 0 0 0
`;
    expect(parseNetwork(nics)).toEqual({ received: 1050, sent: 305 });
    const disks =
      '   8  0 sda 10 0 100 5 20 0 200 5 0 5 5\n   8  1 sda1 10 0 100 5 20 0 200 5 0 5 5\n 259 0 nvme0n1 1 0 2 0 1 0 4 0\n   7 0 loop0 1 0 9 9 1 0 9 9\n';
    expect(parseDisks(disks)).toEqual({ read: 102 * 512, written: 204 * 512 });
    expect(
      parsePressure(
        'some avg10=30.63 avg60=18.00 avg300=8.69 total=4236550660\nfull avg10=0.00 avg60=0 avg300=0 total=0\n',
      ),
    ).toBe(30.63);
    expect(parsePressure('')).toBe(0);
  });

  test('gives the interface of the default route', () => {
    const route =
      'Iface\tDestination\tGateway\tFlags\tRefCnt\tUse\tMetric\tMask\tMTU\neth1\t00000B0A\t00000000\t0001\t0\t0\t0\t00FFFFFF\t0\neth0\t00000000\t01000B0A\t0003\t0\t0\t0\t00000000\t0\n';
    expect(defaultRoutesIn(route).map(({ nic }) => nic)).toEqual(['eth0']);
    expect(defaultRoutesIn('Iface\tDestination\n')).toEqual([]);
  });

  test('in an unexpected format causes an error that quotes the content', () => {
    expect(() => parseStat('much')).toThrow('/proc/stat has an unexpected format: "much"');
    expect(() => parseMemory('MemTotal: 5 kB\n')).toThrow('/proc/meminfo');
  });
});

describe('between two readings a second apart', () => {
  const memory = { total: 1000, free: 500, swapTotal: 0, swapFree: 0 };
  const nothing = { received: 0, sent: 0 };
  const look = (at: number, more: Partial<ProcReading>): ProcReading => ({
    at,
    cpu: { busy: 0, total: 0, cpus: 2, running: 1 },
    waited: 0,
    memory,
    network: nothing,
    disk: { read: 0, written: 0 },
    pressure: { cpu: 1, memory: 2, io: 3 },
    own: { used: 0, waited: 0 },
    ...more,
  });
  const busy = (ticks: number) => ({ busy: ticks, total: 200, cpus: 2, running: 4 });

  test.each<[string, Partial<ProcReading>, number]>([
    ['nobody ran', {}, 0],
    ['one process ran all the time', { cpu: busy(100) }, 1],
    ['two ran and three waited', { cpu: busy(200), waited: 3000 }, 5],
    [
      'the kernel counts no waiting, and four are runnable, this one among them',
      { cpu: busy(200), waited: undefined },
      3,
    ],
    [
      'the kernel counts no waiting, and nobody else is runnable now',
      { cpu: { ...busy(150), running: 1 }, waited: undefined },
      1.5,
    ],
  ])('%s', (_what, more, wanted) => {
    expect(runnable(look(0, {}), look(1000, more))).toBe(wanted);
  });

  test('rates are in bytes per second, and a counter reset yields no rate', () => {
    const before = look(0, { network: { received: 500, sent: 9000 } });
    const now = look(2000, {
      cpu: busy(50),
      network: { received: 2500, sent: 10 },
      disk: { read: 1024, written: 512 },
    });
    expect(measure(before, now, 1, 5000)).toEqual({
      load: 100,
      utilization: 0.25,
      pressure: { cpu: 1, memory: 2, io: 3 },
      memory: { ...memory, usable: 450 },
      rates: { networkIn: 1000, networkOut: 0, diskRead: 512, diskWrite: 256 },
    });
  });
});

describe('a node of one CPU', () => {
  /** Returns a function that lets a second pass, in which the counters grow by its argument, and samples it. */
  function node() {
    const sums = { seconds: 0, busyTicks: 0, waitedMs: 0, received: 0, sectors: 0 };
    const read = (path: string): string => {
      const { seconds, busyTicks, waitedMs, received, sectors } = sums;
      const files: Record<string, string> = {
        '/proc/stat': `cpu  ${busyTicks} 0 0 ${100 * seconds - busyTicks}\ncpu0 0\n`,
        '/proc/meminfo': 'MemTotal: 8 kB\nMemAvailable: 4 kB\nSwapTotal: 0 kB\nSwapFree: 0 kB\n',
        '/proc/net/dev': `eth0: ${received} 0 0 0 0 0 0 0 0\n`,
        '/proc/schedstat': `cpu0 0 0 0 0 0 0 0 ${waitedMs * 1e6} 0\n`,
        '/proc/diskstats': `8 0 sda 0 0 ${sectors} 0 0 0 0\n`,
      };
      return files[path] ?? '';
    };
    const sampler = openSampler(0, read);
    return (more: Partial<typeof sums>) => {
      for (const [name, value] of Object.entries({ ...more, seconds: 1 })) sums[name as keyof typeof sums] += value;
      return sampler.sample(1000 * sums.seconds, 10_000);
    };
  }

  test('reads its disks every five seconds while it is calm, and gives their true rate', () => {
    const second = node();
    const rates = Array.from({ length: 6 }, () => second({ busyTicks: 2, sectors: 2 }).rates.diskRead);
    expect(rates).toEqual([0, 0, 0, 0, 1024, 1024]);
  });

  test('shows all its load in the second in which work arrives', () => {
    const second = node();
    for (let calm = 0; calm < 3; calm++) second({ busyTicks: 2 });
    expect(second({ busyTicks: 100, waitedMs: 2000 }).load).toBe(300);
  });

  test('is not calm while it uses the network', () => {
    expect(node()({ received: 500_000, sectors: 2 }).rates).toMatchObject({ networkIn: 500_000, diskRead: 1024 });
  });
});

test('the values of this machine agree with those of Node.js', () => {
  const sampler = openSampler(0);
  const { memory, load } = sampler.sample(1000, 10_000);
  expect(sampler.cpus()).toBe(cpus().length);
  expect(Math.abs(memory.total - totalmem())).toBeLessThan(2 ** 20);
  expect(memory.free).toBeLessThanOrEqual(memory.total);
  expect(load).toBeGreaterThanOrEqual(0);
  expect(uptime()).toBeGreaterThan(0);
  expect(hardware()).toMatch(/ x \d+$/);
});

describe('the speed', () => {
  const none: PersistentState = {
    incarnation: 1,
    speed: undefined,
    flags: noFlags,
    gateways: 0,
    discoveredId: undefined,
  };

  async function speeds(measured: number[], kept: PersistentState['speed']): Promise<readonly (number | undefined)[]> {
    let state: PersistentState = { ...none, speed: kept };
    const timers = new VirtualTimers();
    const set = (change: Partial<PersistentState>): void => {
      state = { ...state, ...change };
    };
    const end = followSpeed({
      state: { get: () => state, set, settled: () => Promise.resolve() },
      log: () => {},
      measure: () => measured.shift() ?? 1,
      after: (ms, run) => timers.after(ms, run),
    });
    const seen = [state.speed?.value];
    for (const until of [10_000, 100_000]) {
      await timers.pass(until);
      seen.push(state.speed?.value);
    }
    end();
    return seen;
  }

  test('is the best of several measurements, since interference only lowers it', async () => {
    expect(await speeds([302, 6600, 6700, 6500, 7700], undefined)).toEqual([302, 6600, 7700]);
  });

  test('is kept across restarts, and can only rise', async () => {
    expect(await speeds([302, 6600, 9000], { value: 8000, hardware: hardware(), set: false })).toEqual([
      8000, 9000, 9000,
    ]);
    expect(await speeds([302, 6600, 9000], { value: 80_000, hardware: 'another', set: false })).toEqual([
      302, 9000, 9000,
    ]);
  });

  test("is the administrator's value, if set", async () => {
    expect(await speeds([302, 6600, 9000], { value: 5, hardware: 'any', set: true })).toEqual([5, 5, 5]);
  });
});

test('the yardstick source is fixed, and yields a speed on this machine', () => {
  const text = sampleText();
  expect(text).toHaveLength(65_536);
  expect(text.subarray(0, 40).toString()).toMatch(/^[a-z]+\d+ [a-z]+\d+ /);
  expect(measureSpeed()).toBeGreaterThan(100);
});
