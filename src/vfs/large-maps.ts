// Sharded maps for millions of keys. A single Map rehashes all at once when it grows, blocking the event loop.
import { randomBytes } from 'node:crypto';

/** Consecutive keys that share one array, at 8 bytes per slot whether used or not. */
const keysPerPart = 64;

interface Part<Value> {
  readonly values: (Value | undefined)[];
  size: number;
}

/** For mostly consecutive non-negative integer keys. Safe to modify during iteration. */
export class NumberMap<Value> {
  size = 0;
  private readonly parts = new Map<number, Part<Value>>();
  /** Caches the last part, where the next key usually is. */
  private last: Part<Value> | undefined;
  private lastNumber = -1;

  get(key: number): Value | undefined {
    return this.part(key)?.values[slotOf(key)];
  }

  has(key: number): boolean {
    return this.get(key) !== undefined;
  }

  set(key: number, value: Value): void {
    const part = this.part(key) ?? { values: new Array(keysPerPart).fill(undefined), size: 0 };
    if (part.size === 0) {
      this.parts.set(partOf(key), part);
      this.last = part;
    }
    if (part.values[slotOf(key)] === undefined) {
      part.size += 1;
      this.size += 1;
    }
    part.values[slotOf(key)] = value;
  }

  delete(key: number): void {
    const part = this.part(key);
    if (part?.values[slotOf(key)] === undefined) return;
    part.values[slotOf(key)] = undefined;
    part.size -= 1;
    this.size -= 1;
    if (part.size === 0) this.parts.delete(partOf(key));
  }

  private part(key: number): Part<Value> | undefined {
    const number = partOf(key);
    if (number !== this.lastNumber) this.last = this.parts.get(number);
    this.lastNumber = number;
    return this.last;
  }

  /** Yields the result of `pick` for each entry. */
  private *map<Picked>(pick: (value: Value, key: number) => Picked): Generator<Picked> {
    for (const [number, { values }] of this.parts) {
      for (let slot = 0; slot < keysPerPart; slot++) {
        const value = values[slot];
        if (value !== undefined) yield pick(value, number * keysPerPart + slot);
      }
    }
  }

  keys(): Iterable<number> {
    return this.map((_value, key) => key);
  }

  values(): Iterable<Value> {
    return this.map((value) => value);
  }

  [Symbol.iterator](): Iterator<readonly [number, Value]> {
    return this.map((value, key) => [key, value] as const);
  }
}

function partOf(key: number): number {
  return Math.floor(key / keysPerPart);
}

function slotOf(key: number): number {
  return key & (keysPerPart - 1);
}

/** An open-addressing table with linear probing (Knuth, TAOCP volume 3, 6.4). A hash may occur more than once. */
class HashTable<Value> {
  size = 0;
  private hashes = new Int32Array(16);
  private values: (Value | undefined)[] = new Array(16).fill(undefined);

  find(hash: number, isWanted: (value: Value) => boolean): Value | undefined {
    return this.values[this.slotOf(hash, isWanted)];
  }

  add(hash: number, value: Value): void {
    if (this.size >= this.values.length * maxLoad) this.grow();
    const slot = this.slotOf(hash, never);
    this.hashes[slot] = hash;
    this.values[slot] = value;
    this.size += 1;
  }

  /** Moves later entries into the gap, since a search ends at the first empty slot. */
  delete(hash: number, value: Value): void {
    const { hashes, values } = this;
    const mask = values.length - 1;
    let gap = this.slotOf(hash, (other) => other === value);
    if (values[gap] === undefined) return;
    for (let slot = (gap + 1) & mask; values[slot] !== undefined; slot = (slot + 1) & mask) {
      const moved = hashes[slot] ?? 0;
      if (((slot - moved) & mask) < ((slot - gap) & mask)) continue;
      hashes[gap] = moved;
      values[gap] = values[slot];
      gap = slot;
    }
    values[gap] = undefined;
    this.size -= 1;
  }

  /** Returns the slot of the wanted value, or else the empty one that ends the search. */
  private slotOf(hash: number, isWanted: (value: Value) => boolean): number {
    const mask = this.values.length - 1;
    for (let slot = hash & mask; ; slot = (slot + 1) & mask) {
      const value = this.values[slot];
      if (value === undefined || (this.hashes[slot] === hash && isWanted(value))) return slot;
    }
  }

  private grow(): void {
    const { hashes, values } = this;
    this.hashes = new Int32Array(2 * values.length);
    this.values = new Array(2 * values.length).fill(undefined);
    this.size = 0;
    for (const [slot, value] of values.entries()) if (value !== undefined) this.add(hashes[slot] ?? 0, value);
  }

  *entries(): Iterable<readonly [hash: number, value: Value]> {
    for (const [slot, value] of this.values.entries()) if (value !== undefined) yield [this.hashes[slot] ?? 0, value];
  }
}

const maxLoad = 0.8;
const never = () => false;

/** Most indexes stay below this, and have one table. */
const maxUnshardedKeys = 16_384;
/** Hash bits that select a shard. */
const shardBits = 8;

/** Finds values by a text. It stores only hashes, which saves memory, so the values must know their texts. */
export class TextIndex<Value> {
  private whole = new HashTable<Value>();
  private shards: HashTable<Value>[] | undefined;

  /** `hasKey` tells the wanted value from those whose keys only have the same hash. */
  find(key: string, hasKey: (value: Value) => boolean): Value | undefined {
    const hash = hashOf(key);
    return this.tableOf(hash).find(hash, hasKey);
  }

  add(key: string, value: Value): void {
    const hash = hashOf(key);
    this.tableOf(hash).add(hash, value);
    if (this.shards !== undefined || this.whole.size <= maxUnshardedKeys) return;
    this.shards = Array.from({ length: 2 ** shardBits }, () => new HashTable());
    for (const [known, knownValue] of this.whole.entries()) this.tableOf(known).add(known, knownValue);
    this.whole = new HashTable();
  }

  delete(key: string, value: Value): void {
    const hash = hashOf(key);
    this.tableOf(hash).delete(hash, value);
  }

  private tableOf(hash: number): HashTable<Value> {
    return this.shards?.[hash >>> (32 - shardBits)] ?? this.whole;
  }
}

/** A node chooses its names, and must not be able to give them all one hash. */
const hashSeed = randomBytes(4).readInt32BE(0);

/** FNV-1a, with a shift that lets the high bits reach the low ones, which select the slot. */
function hashOf(text: string): number {
  let sum = hashSeed;
  for (let at = 0; at < text.length; at++) {
    sum = Math.imul(sum ^ text.charCodeAt(at), 0x0100_0193);
    sum ^= sum >>> 15;
  }
  return Math.imul(sum, 0x9e37_79b1);
}
