// Follows the disk reports of NFS processes into /metrics and the findings of doctor, on a virtual clock.
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { DiskReport } from '../../src/base/disk/disk-queue.ts';
import { diskFindings, mayBeStalling } from '../../src/doctor/disks/stalls.ts';
import { collectDiskActivity, ProcessDisks } from '../../src/server/disk-reports.ts';
import { metricsText } from '../../src/web/metrics.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const names = { directory: '/lab', nodeAt: (address: string) => (address === '' ? undefined : `n${address.slice(8)}`) };
const healthy: DiskReport = {
  device: String(0x10_002c),
  directories: ['/lab/shared/home'],
  jobs: 10,
  waitSeconds: 1,
  pending: 2,
  busySeconds: {},
  recentBusySeconds: {},
  saturation: 0.4,
  stalledSeconds: 0,
};

/** Returns the activity after each process has answered with one report. */
function activityOf(...reports: readonly Partial<DiskReport>[]) {
  const processes = reports.map(() => new ProcessDisks(() => true));
  const activity = collectDiskActivity(processes, names);
  for (const [index, report] of reports.entries()) processes[index]?.receive([{ ...healthy, ...report }]);
  return activity;
}

function busyWith(seconds: Record<string, number>): Partial<DiskReport> {
  return { saturation: 0.9, busySeconds: seconds, recentBusySeconds: seconds };
}

it('metrics merge the processes by device, and name nodes and directories', async () => {
  const activity = await activityOf(
    busyWith({ '10.11.0.1': 3 }),
    { busySeconds: { '10.11.0.1': 1, '': 2 }, directories: ['/lab/shared/home/staff'], stalledSeconds: 2 },
    { device: '45', directories: ['/lab/shared/a"b\\'] },
  );
  const text = metricsText({ farm: 'lab', serving: true, nodes: [], unknown: [] }, 0, activity);
  expect(text).not.toContain('staff');
  expect(text.split('\n')).toEqual(
    expect.arrayContaining([
      'farm_disk_info{device="0:300",directory="shared/home"} 1',
      String.raw`farm_disk_info{device="0:45",directory="shared/a\"b\\"} 1`,
      '# TYPE farm_disk_operations_total counter',
      'farm_disk_operations_total{device="0:300"} 20',
      'farm_disk_saturation_ratio{device="0:300"} 0.9',
      'farm_disk_stalled_seconds{device="0:300"} 2',
      'farm_disk_busy_seconds_total{device="0:300",node="n1"} 4',
      'farm_disk_busy_seconds_total{device="0:300",node=""} 2',
    ]),
  );
});

it('a hung process gets one request, is reported, and leaves its counters to its successor', async () => {
  const sendRequest = vi.fn(() => true);
  const disks = new ProcessDisks(sendRequest);
  disks.receive([healthy]);
  const first = collectDiskActivity([disks], names);
  await vi.advanceTimersByTimeAsync(1500);
  expect(await first).toMatchObject({ disks: [{ jobs: 10, pending: 0 }], unresponsiveSeconds: 1.5 });
  expect(diskFindings(await first, '/lab')).toEqual([]);
  await vi.advanceTimersByTimeAsync(9000);
  expect(diskFindings(await collectDiskActivity([disks], names), '/lab')).toMatchObject([
    { check: 'NFS', state: 'bad' },
  ]);
  expect(sendRequest).toHaveBeenCalledTimes(1);

  disks.processEnded();
  const next = collectDiskActivity([disks], names);
  disks.receive([healthy]);
  expect(await next).toMatchObject({ disks: [{ jobs: 20, pending: 2 }], unresponsiveSeconds: 0 });
});

it.each([
  ['says nothing about a healthy disk', 0, false, []],
  ['watches a short pause', 3, true, []],
  ['reports a stall', 10, false, ['bad']],
])('doctor %s', async (_, stalledSeconds, waits, states) => {
  const activity = await activityOf({ stalledSeconds }, {});
  expect(mayBeStalling(activity)).toBe(waits);
  expect(diskFindings(activity, '/lab').map(({ state }) => state)).toEqual(states);
});

it('doctor names the node that saturates a disk', async () => {
  expect(diskFindings(await activityOf(busyWith({ '': 2, '10.11.0.2': 8 })), '/lab')).toEqual([
    {
      check: 'disk 0:300',
      state: 'warn',
      message:
        'files are slow, because the disk with shared/home is busy 90% of the time; it is used most by n2 (80%), farm serve (20%)',
      hint: expect.stringMatching(/^look on n2 /),
    },
  ]);
});

it('doctor blames no node if several use the disk alike', async () => {
  const [finding] = diskFindings(await activityOf(busyWith({ '10.11.0.1': 5, '10.11.0.2': 6 })), '/lab');
  expect(finding?.hint).toMatch(/^look on this server .* move shared\/home to a faster disk$/);
});
