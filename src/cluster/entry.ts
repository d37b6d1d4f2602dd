// Encodes and decodes a node's facts about itself as they travel from member to member; the layout is farm's own.
// openMosix called this an entry of its information vector.
//
//   id u16 | incarnation u64 | refutation u16 | beat u32 | age u32, ms | flags u8 (bits 0-5: the admin flags in their order, bit 6: lends, bit 7: measured)
//   guests u16 | version 3 x u8 | speed u32 | cpus u16
//   measured only: load u32 | utilization u16, 1/10,000 | memory 5 x u32, in 4096-byte pages | rates 4 x u32, in 16 bytes a second | pressure 3 x u16, 1/100 %
//   lenders only: lent memory u32, in pages

import * as z from 'zod/mini';
import type { ByteReader, ByteWriter } from '../base/bytes.ts';
import { WireError } from '../base/errors.ts';
import {
  type InferShape,
  integerIn,
  isTrue,
  nonNegative,
  numberUpTo,
  object,
  optional,
  type Schema,
  textMatching,
} from '../base/json/schemas.ts';
import { maxNodeId } from './map/map-entry.ts';

/** The settings that an administrator can make for a node, as in openMosix's mosctl(1). `expel` sends guests away. */
export interface AdminFlags {
  readonly stay: boolean;
  readonly lstay: boolean;
  readonly block: boolean;
  readonly quiet: boolean;
  readonly nomfs: boolean;
  readonly expel: boolean;
}

/** Names of the flags, in the order of their bits. */
export const flagNames = [
  'stay',
  'lstay',
  'block',
  'quiet',
  'nomfs',
  'expel',
] as const satisfies readonly (keyof AdminFlags)[];

export const noFlags: AdminFlags = {
  stay: false,
  lstay: false,
  block: false,
  quiet: false,
  nomfs: false,
  expel: false,
};

/** Returns the schema of the flags as JSON, in which `each` is that of one flag. */
export function adminFlags(each: Schema<boolean> = isTrue): Schema<AdminFlags> {
  return object({ stay: each, lstay: each, block: each, quiet: each, nomfs: each, expel: each });
}

/** Values that a node measures once per round. */
export const measureFields = {
  /** In openMosix units: 100 is one always-runnable process on one standard CPU. */
  load: nonNegative,
  /** Busy fraction across all CPUs, 0 to 1. */
  utilization: numberUpTo(1),
  /** Bytes of memory. `free` is the kernel's MemAvailable; `usable` is the part of it that a guest may take. */
  memory: object({
    total: nonNegative,
    free: nonNegative,
    usable: nonNegative,
    swapTotal: nonNegative,
    swapFree: nonNegative,
    /** Holds swapped pages of other nodes. Undefined on a node that does not lend. */
    lent: z.optional(nonNegative),
  }),
  /** Bytes per second. */
  rates: object({ networkIn: nonNegative, networkOut: nonNegative, diskRead: nonNegative, diskWrite: nonNegative }),
  /** Pressure, PSI `some avg10`, in percent (Documentation/accounting/psi.rst). */
  pressure: object({ cpu: nonNegative, memory: nonNegative, io: nonNegative }),
};
export type Measures = InferShape<typeof measureFields>;

/** State that a node advertises. */
export const factFields = {
  flags: adminFlags(),
  /** Number of guest processes running here. */
  guests: integerIn(0, 0xffff),
  /** Version of the node's agent. Gossip carries three numbers of at most 255. */
  version: textMatching(/^[\w.+-]{1,32}$/),
  /** Per-CPU speed; the standard CPU is 10,000 (agent/balancing-rules/load.ts). */
  speed: integerIn(1, 2 ** 32),
  /** Online CPUs. */
  cpus: integerIn(1, 65_535),
  /** Undefined if the node has the `quiet` flag set. */
  measures: optional(object(measureFields)),
};
export type NodeFacts = InferShape<typeof factFields>;

/** A versioned snapshot of a node's facts. */
export interface Entry {
  /** Id of the node, 1 to 65535. */
  readonly id: number;
  /** Increases with each agent start. */
  readonly incarnation: number;
  /** Failure claims that the node has refuted in this incarnation. */
  readonly refutation: number;
  /** Heartbeat: the round in which the facts were collected. */
  readonly beat: number;
  /** The sender's estimate of the entry's age, in milliseconds. */
  readonly age: number;
  readonly facts: NodeFacts;
}

const lendsBit = 0x40;
const measuredBit = 0x80;
const u16Max = 0xffff;
const u32Max = 0xffffffff;
const pageBytes = 4096;
const rateUnit = 16;
const bareBytes = 32;
const measuresBytes = 48;
const lentBytes = 4;

/** Returns the number of bytes that `writeEntry` writes. */
export function entryBytes({ measures }: NodeFacts): number {
  if (measures === undefined) return bareBytes;
  return bareBytes + measuresBytes + (measures.memory.lent === undefined ? 0 : lentBytes);
}

/** Holds one entry while it is written. An idle agent spends much of its time on entries, and a view is the quickest way. */
const written = new Uint8Array(bareBytes + measuresBytes + lentBytes);
const out = new DataView(written.buffer);

/** Writes an entry, clamping numbers to their field size. */
export function writeEntry(writer: ByteWriter, entry: Entry): void {
  const { facts } = entry;
  const { measures } = facts;
  const lends = measures?.memory.lent === undefined ? 0 : lendsBit;
  out.setUint16(0, entry.id);
  out.setUint32(2, entry.incarnation / 2 ** 32);
  out.setUint32(6, entry.incarnation % 2 ** 32);
  out.setUint16(10, Math.min(entry.refutation, u16Max));
  out.setUint32(12, entry.beat);
  out.setUint32(16, clampToUint(entry.age, u32Max));
  out.setUint8(20, flagBits(facts.flags) | lends | (measures === undefined ? 0 : measuredBit));
  out.setUint16(21, clampToUint(facts.guests, u16Max));
  written.set(versionBytes(facts.version), 23);
  out.setUint32(26, clampToUint(facts.speed, u32Max));
  out.setUint16(30, clampToUint(facts.cpus, u16Max));
  if (measures !== undefined) writeMeasures(measures);
  writer.put(written.subarray(0, entryBytes(facts)));
}

function writeMeasures({ load, utilization, memory, rates, pressure }: Measures): void {
  out.setUint32(32, clampToUint(load, u32Max));
  out.setUint16(36, clampToUint(utilization * 10_000, u16Max));
  out.setUint32(38, pagesOf(memory.total));
  out.setUint32(42, pagesOf(memory.free));
  out.setUint32(46, pagesOf(memory.usable));
  out.setUint32(50, pagesOf(memory.swapTotal));
  out.setUint32(54, pagesOf(memory.swapFree));
  out.setUint32(58, clampToUint(rates.networkIn / rateUnit, u32Max));
  out.setUint32(62, clampToUint(rates.networkOut / rateUnit, u32Max));
  out.setUint32(66, clampToUint(rates.diskRead / rateUnit, u32Max));
  out.setUint32(70, clampToUint(rates.diskWrite / rateUnit, u32Max));
  out.setUint16(74, clampToUint(pressure.cpu * 100, u16Max));
  out.setUint16(76, clampToUint(pressure.memory * 100, u16Max));
  out.setUint16(78, clampToUint(pressure.io * 100, u16Max));
  out.setUint32(80, pagesOf(memory.lent ?? 0));
}

function pagesOf(bytes: number): number {
  return Math.min(Math.floor(bytes / pageBytes), u32Max);
}

/** Reads an entry. Throws `WireError` `short` or `entry.…`. */
export function readEntry(reader: ByteReader): Entry {
  const { bytes, offset: at } = reader;
  const id = readId(reader);
  const incarnation = readSafeInteger(reader);
  reader.skip(at + bareBytes - reader.offset);
  const view = new DataView(bytes.buffer, bytes.byteOffset + at, reader.end - at);
  const bits = view.getUint8(20);
  const guests = view.getUint16(21);
  const version = `${view.getUint8(23)}.${view.getUint8(24)}.${view.getUint8(25)}`;
  const speed = view.getUint32(26);
  const cpus = view.getUint16(30);
  if (cpus === 0) throw new WireError('entry.cpus', at + 30, `node ${id} has no CPUs`);
  if (speed === 0) throw new WireError('entry.speed', at + 26, `node ${id} without speed`);
  const measures = (bits & measuredBit) === 0 ? undefined : readMeasures(reader, view, (bits & lendsBit) !== 0);
  return {
    id,
    incarnation,
    refutation: view.getUint16(10),
    beat: view.getUint32(12),
    age: view.getUint32(16),
    facts: { flags: flagsOf(bits), guests, version, speed, cpus, measures },
  };
}

/** `view` starts with the entry. */
function readMeasures(reader: ByteReader, view: DataView, lends: boolean): Measures {
  const at = reader.offset;
  reader.skip(measuresBytes + (lends ? lentBytes : 0));
  const memory = {
    total: view.getUint32(38) * pageBytes,
    free: view.getUint32(42) * pageBytes,
    usable: view.getUint32(46) * pageBytes,
    swapTotal: view.getUint32(50) * pageBytes,
    swapFree: view.getUint32(54) * pageBytes,
  };
  if (memory.free > memory.total || memory.usable > memory.total || memory.swapFree > memory.swapTotal)
    throw new WireError('entry.memory', at + 6, 'more memory free than there is');
  return {
    load: view.getUint32(32),
    utilization: view.getUint16(36) / 10_000,
    memory: lends ? { ...memory, lent: view.getUint32(80) * pageBytes } : memory,
    rates: {
      networkIn: view.getUint32(58) * rateUnit,
      networkOut: view.getUint32(62) * rateUnit,
      diskRead: view.getUint32(66) * rateUnit,
      diskWrite: view.getUint32(70) * rateUnit,
    },
    pressure: { cpu: view.getUint16(74) / 100, memory: view.getUint16(76) / 100, io: view.getUint16(78) / 100 },
  };
}

export function readId(reader: ByteReader): number {
  const id = reader.u16();
  if (id < 1 || id > maxNodeId) throw new WireError('entry.id', reader.offset - 2, `${id} is not a node id`);
  return id;
}

/** Reads a 64-bit number that JavaScript can hold exactly. */
export function readSafeInteger(reader: ByteReader): number {
  const value = reader.u32() * 2 ** 32 + reader.u32();
  if (!Number.isSafeInteger(value)) throw new WireError('entry.range', reader.offset - 8, `${value} is too large`);
  return value;
}

/** Writes such a number without the cost of a BigInt. */
export function writeSafeInteger(writer: ByteWriter, value: number): void {
  writer.u32(Math.floor(value / 2 ** 32));
  writer.u32(value % 2 ** 32);
}

/** The bits of the flags that have been written. Nearly all are those of `flagsByBits`. */
const bitsByFlags = new WeakMap<AdminFlags, number>();

function flagBits(flags: AdminFlags): number {
  const known = bitsByFlags.get(flags);
  if (known !== undefined) return known;
  const bits = flagNames.reduce((sum, name, bit) => sum | (flags[name] ? 1 << bit : 0), 0);
  bitsByFlags.set(flags, bits);
  return bits;
}

/** The 64 combinations, made once each. */
const flagsByBits: AdminFlags[] = [];

function flagsOf(bits: number): AdminFlags {
  const index = bits & ~(lendsBit | measuredBit);
  flagsByBits[index] ??= flagsWhere((name) => (bits & (1 << flagNames.indexOf(name))) !== 0);
  return flagsByBits[index];
}

/** Builds flags from a predicate. */
export function flagsWhere(has: (name: keyof AdminFlags) => boolean): AdminFlags {
  return {
    stay: has('stay'),
    lstay: has('lstay'),
    block: has('block'),
    quiet: has('quiet'),
    nomfs: has('nomfs'),
    expel: has('expel'),
  };
}

/** The version that was last written. Nearly always, all entries have the same. */
let lastVersion = { text: '', bytes: Uint8Array.of(0, 0, 0) };

/** Reads `1.2.3-beta` as [1, 2, 3]. */
function versionBytes(text: string): Uint8Array {
  if (text !== lastVersion.text) {
    const [major = 0, minor = 0, patch = 0] = text.split(/[.+-]/, 3).map((part) => clampToUint(Number(part), 255));
    lastVersion = { text, bytes: Uint8Array.of(major, minor, patch) };
  }
  return lastVersion.bytes;
}

function clampToUint(value: number, max: number): number {
  return Number.isFinite(value) && value > 0 ? Math.min(Math.round(value), max) : 0;
}
