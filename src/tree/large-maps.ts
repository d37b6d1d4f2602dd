// Sharded maps for millions of keys. A single Map rehashes all at once when it grows, blocking the event loop.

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

/** Most maps stay below this and need no hashing. */
const maxUnshardedKeys = 4096;
/** Hash bits that select a shard. */
const hashBits = 8;

/** For string keys. */
export class TextMap<Value> {
  private readonly whole = new Map<string, Value>();
  private parts: readonly Map<string, Value>[] | undefined;

  get(key: string): Value | undefined {
    return this.mapOf(key).get(key);
  }

  set(key: string, value: Value): void {
    this.mapOf(key).set(key, value);
    if (this.whole.size <= maxUnshardedKeys) return;
    this.parts = Array.from({ length: 2 ** hashBits }, () => new Map());
    for (const [known, knownValue] of this.whole) this.mapOf(known).set(known, knownValue);
    this.whole.clear();
  }

  delete(key: string): void {
    this.mapOf(key).delete(key);
  }

  private mapOf(key: string): Map<string, Value> {
    return this.parts?.[hash(key) >>> (32 - hashBits)] ?? this.whole;
  }
}

/** FNV-1a, 32 bits. */
function hash(text: string): number {
  let sum = 0x811c_9dc5 | 0;
  for (let at = 0; at < text.length; at++) sum = Math.imul(sum ^ text.charCodeAt(at), 0x0100_0193);
  return sum;
}
