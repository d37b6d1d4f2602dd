// What a client may expect of one object after a failure. An acknowledged change leaves one possible value, and a failed
// or unanswered one adds a possibility.
import { deepStrictEqual, ok } from 'node:assert';
import type { Nfs3Client } from '../nfs3-client.ts';

/** A file consists of slots, each filled with one byte. Two slots share a block. */
export const slotBytes = 6144;
export const slotCount = 8;

export class Possible<Value> {
  private values: Set<Value>;

  constructor(value: Value) {
    this.values = new Set([value]);
  }

  get isCertain(): boolean {
    return this.values.size === 1;
  }

  has(value: Value): boolean {
    return this.values.has(value);
  }

  /** Call before sending a change, and call the result when it is acknowledged. */
  change(value: Value): () => void {
    this.values.add(value);
    return () => {
      this.values = new Set([value]);
    };
  }

  /** Throws unless all of `found` is possible. Nothing else is possible afterwards. */
  check(what: string, found: Iterable<Value>): void {
    const values = new Set(found);
    ok(
      [...values].every((value) => this.has(value)),
      `an acknowledged change is lost: ${what} is ${[...values].join(' and ')}, not ${[...this.values].join(' or ')}`,
    );
    this.values = values;
  }
}

export interface Entry {
  readonly directory: Buffer;
  readonly name: string;
}

export class Expected {
  readonly label: string;
  readonly kind: 'file' | 'directory' | 'symlink';
  readonly handle: Buffer;
  readonly slots: readonly Possible<number>[];
  readonly mode: Possible<number>;
  /** Whether each entry leads to this object. */
  readonly entries = new Map<Entry, Possible<boolean>>();
  readonly exists = new Possible(true);

  /** A symlink's target is its label. */
  constructor(label: string, kind: Expected['kind'], handle: Buffer, mode: number, filledWith = 0) {
    this.label = label;
    this.kind = kind;
    this.handle = handle;
    this.mode = new Possible(mode);
    this.slots = Array.from({ length: slotCount }, () => new Possible(filledWith));
  }

  /** The object's entries; none while one of them is in doubt. */
  get names(): readonly Entry[] {
    const entries = [...this.entries];
    if (!entries.every(([, isThere]) => isThere.isCertain)) return [];
    return entries.flatMap(([entry, isThere]) => (isThere.has(true) ? [entry] : []));
  }

  at(entry: Entry): Possible<boolean> {
    const isThere = this.entries.get(entry) ?? new Possible(false);
    this.entries.set(entry, isThere);
    return isThere;
  }

  /** Uses the handle first, as a program with an open file does: a LOOKUP could tell the server where the file is. */
  async check(client: Nfs3Client): Promise<void> {
    const { label, handle } = this;
    const { status, attributes } = await client.getattr(handle);
    ok(status === 0 || this.exists.has(false), `a handle is not valid: ${label} gives status ${status}`);
    this.exists.check(`the existence of ${label}`, [status === 0]);
    for (const [{ directory, name }, isThere] of this.entries) {
      const found = await client.lookup(directory, name);
      isThere.check(`the name ${name} of ${label}`, [found.handle?.equals(handle) === true]);
    }
    if (attributes === undefined) return;
    ok(this.names.length > 0, `an acknowledged change is lost: ${label} has no name`);
    this.mode.check(`the mode of ${label}`, [attributes.mode]);
    if (this.kind === 'symlink') deepStrictEqual((await client.readlink(handle)).target, label);
    if (this.kind === 'file') await this.checkData(client);
  }

  private async checkData(client: Nfs3Client): Promise<void> {
    const { data } = await client.read(this.handle, 0, slotCount * slotBytes);
    ok(data, `${this.label} cannot be read`);
    const padded = Buffer.concat([data], slotCount * slotBytes);
    for (const [index, slot] of this.slots.entries()) {
      const bytes = padded.subarray(index * slotBytes, (index + 1) * slotBytes);
      const isUniform = bytes.subarray(1).equals(bytes.subarray(0, -1));
      slot.check(`slot ${index} of ${this.label}`, isUniform ? bytes.subarray(0, 1) : bytes);
    }
  }
}
