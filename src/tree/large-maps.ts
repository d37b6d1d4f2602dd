// Maps for millions of keys, made of small parts: a Map copies all its entries at once when it grows, and no node is served meanwhile.

/** Consecutive numbers that share one array. A number without neighbours takes 8 bytes for each of them. */
const partNumbers = 64;

interface Part<Value> {
  readonly values: (Value | undefined)[];
  size: number;
}

/** A map whose keys are whole numbers from 0 on, most of them consecutive. It may be changed while it is iterated. */
export class NumberMap<Value> {
  size = 0;
  private readonly parts = new Map<number, Part<Value>>();
  /** The part that was looked up last, and its number: the next key is usually in the same. */
  private last: Part<Value> | undefined;
  private lastNumber = -1;

  get(key: number): Value | undefined {
    return this.part(key)?.values[placeOf(key)];
  }

  has(key: number): boolean {
    return this.get(key) !== undefined;
  }

  set(key: number, value: Value): void {
    const part = this.part(key) ?? { values: new Array(partNumbers).fill(undefined), size: 0 };
    if (part.size === 0) {
      this.parts.set(partOf(key), part);
      this.last = part;
    }
    if (part.values[placeOf(key)] === undefined) {
      part.size += 1;
      this.size += 1;
    }
    part.values[placeOf(key)] = value;
  }

  delete(key: number): void {
    const part = this.part(key);
    if (part?.values[placeOf(key)] === undefined) return;
    part.values[placeOf(key)] = undefined;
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
      for (let place = 0; place < partNumbers; place++) {
        const value = values[place];
        if (value !== undefined) yield pick(value, number * partNumbers + place);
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
  return Math.floor(key / partNumbers);
}

function placeOf(key: number): number {
  return key & (partNumbers - 1);
}

/** Keys that a `TextMap` keeps in one Map. Most have no more, and need no hash. */
const unsplitMax = 4096;
/** Bits of the hash that choose the Map for a key when there are more. */
const hashBits = 8;

/** A map whose keys are texts. */
export class TextMap<Value> {
  private readonly whole = new Map<string, Value>();
  private parts: readonly Map<string, Value>[] | undefined;

  get(key: string): Value | undefined {
    return this.mapOf(key).get(key);
  }

  set(key: string, value: Value): void {
    this.mapOf(key).set(key, value);
    if (this.whole.size <= unsplitMax) return;
    this.parts = Array.from({ length: 2 ** hashBits }, () => new Map());
    for (const [known, its] of this.whole) this.mapOf(known).set(known, its);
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
