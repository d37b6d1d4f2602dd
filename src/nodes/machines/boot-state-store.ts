// Persists boot stages in the journal state/observed, so that `farm status` works without a server.
//
// The times are those of the wall clock, since commands show them. They move with each step of that clock, so an age
// that is computed from them, such as the length of a silence, is the time that has really passed.
import { join } from 'node:path';
import * as z from 'zod';
import type { Ipv4, Mac } from '../../base/addresses.ts';
import { systemClock, watchSteps } from '../../base/clock.ts';
import { errorMessage, type FarmError } from '../../base/errors.ts';
import { Journal, replayUndamaged } from '../../base/journal/journal.ts';
import type { Log } from '../../base/log.ts';
import { stateDirectory } from '../../config/directory.ts';
import { checkedEntry } from './journal-entry.ts';
import { afterClockStep, bootStages, type Observation, observe, type SeenMachine } from './observed.ts';

/** The size from which the journal is compacted: about one quiet day of a hundred nodes. */
const compactThresholdBytes = 4 << 20;

/** The most unknown machines that are remembered, which bounds the memory under a flood of forged MAC addresses. */
const maxUnknownMachines = 1000;

/** Limits journal writes for reports that change only the timestamp. */
const unchangedJournalIntervalMs = 60_000;

/** The lines of the journal: an observation, or a whole machine, which compaction writes. */
type Entry = Observation | { readonly machine: SeenMachine };

const macSchema = z.custom<Mac>(isText);
const addressSchema = z.custom<Ipv4>(isText).optional();
const stageSchema = z.enum(bootStages);
const detailSchema = z.string().optional();
const observationSchema = z.object({
  mac: macSchema,
  stage: stageSchema,
  at: z.number(),
  address: addressSchema,
  detail: detailSchema,
  hasLostPower: z.boolean().optional(),
});
const machineSchema = z
  .object({
    mac: macSchema,
    stage: stageSchema,
    since: z.number(),
    bootedAt: z.number().optional(),
    lastSeen: z.number(),
    address: addressSchema,
    detail: detailSchema,
    hasLostPower: z.boolean().optional(),
    failedBoots: z.number(),
    reached: z.partialRecord(stageSchema, z.number()),
  })
  .transform(({ bootedAt, address, detail, ...machine }): SeenMachine => ({ ...machine, bootedAt, address, detail }));
const entrySchema: z.ZodType<Entry> = z.union([observationSchema, z.object({ machine: machineSchema })]);

function isText(value: unknown): boolean {
  return typeof value === 'string';
}

export class BootStateStore {
  private readonly machines = new Map<Mac, SeenMachine>();
  private readonly recordedAt = new Map<Mac, number>();
  private readonly journal: Journal<Entry>;
  private readonly log: Log;
  private readonly clockStep: () => number;

  constructor(farmDirectory: string, log: Log, clock = systemClock) {
    this.log = log;
    this.clockStep = watchSteps(clock);
    const path = journalPath(farmDirectory);
    const damaged: FarmError[] = [];
    this.journal = Journal.open<Entry>(
      path,
      (line: unknown) => replay(this.machines, checkedEntry(entrySchema, path, line)),
      (error) => damaged.push(error),
    );
    if (damaged[0] !== undefined) {
      const hint =
        'no action is needed: the boot state of some machines is lost, ' +
        'and the file is rewritten when the server stops';
      log('error', 'observed.damaged', { error: damaged[0].message, lines: damaged.length, remedy: hint });
    }
    // The clock may have been set back while no server ran.
    const now = clock.now();
    for (const [mac, machine] of this.machines)
      if (machine.lastSeen > now) this.machines.set(mac, afterClockStep(machine, now - machine.lastSeen));
  }

  get(mac: Mac): SeenMachine | undefined {
    this.followClock();
    return this.machines.get(mac);
  }

  all(): readonly SeenMachine[] {
    this.followClock();
    return [...this.machines.values()];
  }

  note(observation: Observation): SeenMachine {
    const { mac, at } = observation;
    const before = this.get(mac);
    if (before === undefined && observation.stage === 'seen') this.evictOldestUnknown();
    const machine = observe(before, observation);
    this.machines.set(mac, machine);
    const changed =
      machine.stage !== before?.stage || machine.detail !== before.detail || machine.address !== before.address;
    if (changed || at - (this.recordedAt.get(mac) ?? 0) > unchangedJournalIntervalMs) {
      this.record(observation);
    }
    return machine;
  }

  private followClock(): void {
    const stepMs = this.clockStep();
    if (stepMs === 0) return;
    for (const [mac, machine] of this.machines) this.machines.set(mac, afterClockStep(machine, stepMs));
    this.recordedAt.clear();
  }

  /** A full disk must not prevent booting: the observation then stays in memory only. */
  private record(observation: Observation): void {
    try {
      this.journal.append(observation);
      this.recordedAt.set(observation.mac, observation.at);
      if (this.journal.size > compactThresholdBytes) this.compact();
    } catch (error) {
      this.log('error', 'observed.unkept', { mac: observation.mac, error: errorMessage(error) });
    }
  }

  private evictOldestUnknown(): void {
    const unknownMachines = this.all().filter(({ stage }) => stage === 'seen');
    if (unknownMachines.length < maxUnknownMachines) return;
    const oldest = unknownMachines.reduce((a, b) => (a.lastSeen < b.lastSeen ? a : b));
    this.machines.delete(oldest.mac);
    this.recordedAt.delete(oldest.mac);
  }

  private compact(): void {
    this.journal.compact(this.all().map((machine) => ({ machine })));
  }

  async close(): Promise<void> {
    this.compact();
    await this.journal.close();
  }
}

/** Reads the journal without modifying it. `damaged` has a message per skipped line. */
export function readObserved(farmDirectory: string): {
  readonly machines: readonly SeenMachine[];
  readonly damaged: readonly string[];
} {
  const machines = new Map<Mac, SeenMachine>();
  const path = journalPath(farmDirectory);
  const damaged: string[] = [];
  replayUndamaged<unknown>(
    path,
    (line) => replay(machines, checkedEntry(entrySchema, path, line)),
    ({ message }) => damaged.push(message),
  );
  return { machines: [...machines.values()], damaged };
}

function journalPath(farmDirectory: string): string {
  return join(stateDirectory(farmDirectory), 'observed');
}

function replay(machines: Map<Mac, SeenMachine>, entry: Entry): void {
  if ('machine' in entry) machines.set(entry.machine.mac, entry.machine);
  else machines.set(entry.mac, observe(machines.get(entry.mac), entry));
}
