// Processes go to their files: what is measured, and which files two nodes have in common.
import { describe, expect, test } from 'vitest';
import { delegationWords, ownDirectories } from '../../../../src/agent/jobs/adoption/common-files.ts';
import { computed } from '../../../../src/agent/jobs/adoption/computing.ts';
import { transfersBetween } from '../../../../src/agent/jobs/adoption/guests.ts';
import { type FileCounters, fileTraffic, trafficRatio } from '../../../../src/agent/jobs/proc/file-traffic.ts';

const megabyte = 1e6;

/** Each file is given by its node, its position in MB, and whether it can be delegated. */
function counters(megabytes: number, ...files: readonly (readonly [number, number, boolean?])[]): FileCounters {
  const entries = files.map(([node, position, isDelegable = true], index) => {
    return [String(index), { node, position: position * megabyte, isDelegable }] as const;
  });
  return { bytes: megabytes * megabyte, files: new Map(entries) };
}

describe("a process's traffic", () => {
  const before = counters(100, [3, 100]);
  const interval = { self: 1, elapsedMs: 2000, usedMs: 200, needsDelegation: true };

  test.each([
    ['is the time that it does not compute while it reads', counters(124, [3, 124]), { node: 3, ratio: 0.9 }],
    ['includes what it writes to that node', counters(124, [3, 112], [3, 12]), { node: 3, ratio: 0.9 }],
    ['belongs to the node that gets most bytes', counters(124, [3, 101], [2, 23]), { node: 2, ratio: 0.9 }],
    ['follows it to the start of the file', counters(124, [3, 20]), { node: 3, ratio: 0.9 }],
    ['is small if it sleeps between small reads', counters(100.4, [3, 100.4]), { node: 3, ratio: 0.1 }],
    ['is none if it passes the data on to a pipe', counters(148, [3, 124]), undefined],
    ['is none if it only seeks', counters(100, [3, 900]), undefined],
    ['is none if the file would be used at home', counters(124, [3, 124, false]), undefined],
  ])('%s', (_, now, expected) => {
    expect(fileTraffic(before, now, interval)).toEqual(expected);
  });

  test.each([
    ['is all its waiting if it never sleeps', 5400, 0.8],
    ['excludes the time in which it waits for a CPU', 7000, 0.1],
    ['is small once it is found asleep', undefined, 0.1],
  ])('over a slow link %s', (_, runnableMs, ratio) => {
    const now = { ...counters(100.4, [3, 100.4]), runnableMs };
    expect(fileTraffic({ ...before, runnableMs: 5000 }, now, interval)).toEqual({ node: 3, ratio });
  });

  test.each([
    ['is the time that its transfers take over a slow link', 1600, 0.8],
    ['is small if they are quick', 10, 0.1],
  ])('as a guest %s', (_, dataMs, ratio) => {
    const idle = { pid: 7, cpuMs: 0, overheadMs: 0, memory: 0, dataBytes: 0, dataMs: 0, dataNode: 0, linkBytes: 0 };
    const transfers = transfersBetween(idle, { ...idle, dataBytes: 0.4 * megabyte, dataMs });
    expect(trafficRatio({ ...transfers, ...interval })).toBe(ratio);
  });

  test('of a self-contained job counts any file, and holds it on the node that has it', () => {
    const there = { self: 3, elapsedMs: 2000, usedMs: 2000, needsDelegation: false };
    expect(fileTraffic(before, counters(500, [3, 500, false]), there)).toEqual({ node: 3, ratio: 0.95 });
  });

  test.each([
    ['makes it a candidate although it hardly computes', 1, { data: { node: 3, ratio: 0.9 }, steady: 2000 }],
    ['does not count on the node that has the file', 3, { data: undefined, steady: 0 }],
  ])('%s', (_, self, expected) => {
    const first = computed(undefined, { start: 5, used: 0, waited: 0, transfers: before }, 2000, self);
    const now = { start: 5, used: 200, waited: 0, transfers: counters(124, [3, 124]) };
    expect(computed(first, now, 2000, self)).toMatchObject(expected);
  });
});

describe('the directories that two nodes have in common', () => {
  const mounts = (...more: readonly string[]): string =>
    [
      '20 1 0:20 / / rw - nfs 10.11.0.1:/debian/7 rw',
      '21 20 0:21 / /mfs rw - nfs 127.0.0.1:/mfs rw',
      '22 20 0:22 / /tmp rw - tmpfs tmpfs rw',
      '23 20 0:20 /var /srv rw - nfs 10.11.0.1:/debian/7/var rw',
      '24 20 0:24 / /home rw - nfs 10.11.0.1:/home rw',
      '25 21 0:24 / /mfs/1/home rw - nfs 10.11.0.1:/home rw',
      '26 20 0:26 / /two\\040words rw - nfs 10.11.0.1:/words rw',
      ...more,
    ].join('\n');
  const data = (source: string): string => `27 20 0:27 / /data rw - nfs4 ${source} rw`;
  const home = { id: 1, directories: ownDirectories('/debian/7', mounts(data('10.11.0.1:/data'))) };

  test.each([
    ['the same image and shared paths', '/debian/7', '10.11.0.1:/data', '/mfs 1 3 /usr /home /data'],
    ['another version of the image', '/debian/8', '10.11.0.1:/data', '/mfs 1 3 - /home /data'],
    ["another server's files under the same name", '/debian/7', '10.11.0.2:/data', '/mfs 1 3 /usr /home'],
  ])('with %s', (_, image, source, words) => {
    const guest = { id: 3, directories: ownDirectories(image, mounts(data(source))) };
    expect(delegationWords(home, guest).join(' ')).toBe(words);
  });
});
