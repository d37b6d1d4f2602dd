// Tests that a store keeps acknowledged data through disk errors and power failures. By default a few points of one
// workload are tried; FARM_FAULTS=3 tries every point of three.
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { seeded } from './balance-simulation.ts';
import { type Call, type Fault, RecordedDisk } from './recorded-disk.ts';

/** Imports the store at run time, so that it uses the recorded disk. */
export interface Workload {
  /**
   * Applies changes, retrying failures, and calls `acknowledge` for each success. Returns a function that closes the
   * store.
   */
  readonly run: (directory: string, acknowledge: () => void) => Promise<() => Promise<void>>;
  /** Opens a copy of the store, and throws unless it has the first `acknowledged` changes. */
  readonly check: (directory: string, acknowledged: number) => Promise<void>;
}

const courses = process.env['FARM_FAULTS'];
const seeds = Array.from({ length: Number(courses ?? 1) }, (_, index) => index + 1);

const faults: readonly (readonly [Call, Fault['code']])[] = [
  ...(['write', 'sync', 'rename', 'close'] as const).flatMap((call) =>
    (['EIO', 'ENOSPC', 'EDQUOT'] as const).map((code) => [call, code] as const),
  ),
  ['truncate', 'EIO'],
  ['open', 'EMFILE'],
];

/** Returns all numbers below `end` in a full run, otherwise a sample. */
function samplePoints(end: number, few: number, random: () => number): readonly number[] {
  return courses !== undefined || end <= few
    ? [...new Array(end).keys()]
    : Array.from({ length: few }, () => Math.floor(random() * end));
}

/** Runs `act`, and once more if it fails: the disk fails only once. */
export async function retryOnce<Result>(act: () => Result | Promise<Result>): Promise<Result> {
  try {
    return await act();
  } catch {
    return act();
  }
}

export function describeFaults(store: string, courseOf: (random: () => number) => Workload, logsInOrder = false): void {
  describe.each(seeds)(`${store}, workload %i`, { timeout: 600_000 }, (seed) => {
    const random = seeded(seed);
    const course = courseOf(random);
    const tried = { cuts: 0, faults: 0 };
    let disk: RecordedDisk;
    let scratch: string;
    let calls: RecordedDisk['calls'];

    const emptied = (name: string): string => {
      rmSync(join(scratch, name), { recursive: true, force: true });
      mkdirSync(join(scratch, name));
      return join(scratch, name);
    };

    /** Runs the workload and returns the disk step count at each acknowledgement. */
    const record = async (fault?: Fault): Promise<readonly number[]> => {
      const ends: number[] = [];
      const directory = emptied('server');
      disk.begin(fault);
      const close = await course.run(directory, () => ends.push(disk.steps.length));
      calls ??= { ...disk.calls };
      expect(disk.isWaiting, `${JSON.stringify(fault)} never came`).toBe(false);
      await close();
      return ends;
    };

    const checkAfter = (steps: number, ends: readonly number[]): Promise<void> => {
      const copy = emptied('copy');
      disk.cut(steps, copy, random);
      return course.check(copy, ends.filter((end) => end <= steps).length);
    };

    beforeAll(async () => {
      scratch = mkdtempSync('/dev/shm/farm-faults-'); // tmpfs suffices, since the disk is simulated
      vi.resetModules();
      disk = new RecordedDisk(join(scratch, 'server'), logsInOrder);
      await record();
    }, 60_000);

    afterAll(() => {
      disk.end();
      vi.resetModules();
      rmSync(scratch, { recursive: true });
      if (courses !== undefined) console.log(`${store}: ${tried.cuts} power failures, ${tried.faults} failed calls`);
    });

    test('a power failure loses nothing that was acknowledged', async () => {
      const ends = await record();
      for (const steps of samplePoints(disk.steps.length + 1, 12, random)) {
        await expect(checkAfter(steps, ends), `after ${steps} steps`).resolves.toBeUndefined();
        tried.cuts += 1;
      }
    });

    test.each(faults)(
      'after a failed %s (%s) the store keeps working, and a later power failure loses nothing',
      async (call, code) => {
        for (const after of samplePoints(calls[call], 1, random)) {
          const checked = record({ call, code, after }).then((ends) => checkAfter(ends.at(-1) ?? 0, ends));
          await checked.catch((cause: unknown) =>
            Promise.reject(new Error(`${call} number ${after} failed`, { cause })),
          );
          tried.faults += 1;
        }
      },
    );
  });
}
