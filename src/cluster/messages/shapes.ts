// Describes an object of JSON once, by a reader for each field (base/fields.ts). The description gives both the function that checks a value, and its type.
// The server has zod for this; the agent may have no dependencies (docs/decisions/dependencies.md).
import { type Fields, fields, list, malformed, oneOf, perhaps, text, whole } from '../../base/fields.ts';

/** Returns the value of a field. Throws `WireError` `shape`. */
export type FieldReader<Value> = (from: Fields, name: string) => Value;

type Readers = Readonly<Record<string, FieldReader<unknown>>>;

/** The object that these readers make. A field is optional if its reader may return undefined. */
export type Shaped<All extends Readers> = { readonly [Name in keyof All as undefined extends ReturnType<All[Name]> ? never : Name]: ReturnType<All[Name]> } & {
  readonly [Name in keyof All as undefined extends ReturnType<All[Name]> ? Name : never]?: ReturnType<All[Name]>;
};

/** Returns a function that reads an object, without the fields that have no reader or no value. It throws `WireError` `shape`. */
export function shape<All extends Readers>(readers: All): (value: unknown) => Shaped<All> {
  return (value) => {
    const from = fields(value, 'a value');
    const entries = Object.entries(readers).map(([name, read]) => [name, read(from, name)]);
    return Object.fromEntries(entries.filter(([, read]) => read !== undefined));
  };
}

/** Reads a field that is an object itself: by a function that `shape` has made, or by readers for its fields. */
export function inner<Value>(read: (value: unknown) => Value): FieldReader<Value>;
export function inner<All extends Readers>(readers: All): FieldReader<Shaped<All>>;
export function inner(how: ((value: unknown) => unknown) | Readers): FieldReader<unknown> {
  const read = typeof how === 'function' ? how : shape(how);
  return (from, name) => {
    fields(from.get(name), name); // the error names the field
    return read(from.get(name));
  };
}

/** Reads a field that may be absent or null. */
export function optional<Value>(read: FieldReader<Value>): FieldReader<Value | undefined> {
  return (from, name) => perhaps(from, name, read);
}

export function withDefault<Value>(read: FieldReader<Value>, fallback: NoInfer<Value>): FieldReader<Value> {
  return (from, name) => perhaps(from, name, read) ?? fallback;
}

export function wholeIn(least: number, most?: number): FieldReader<number> {
  return (from, name) => whole(from, name, least, most);
}

export function textUpTo(characters: number): FieldReader<string> {
  return (from, name) => text(from, name, characters);
}

export function wordOf<const Word extends string>(words: readonly Word[]): FieldReader<Word> {
  return (from, name) => oneOf(from, name, words);
}

export function listOf<Item>(most: number, read: FieldReader<Item>): FieldReader<readonly Item[]> {
  return (from, name) => list(from, name, most, (item) => read(new Map([[name, item]]), name));
}

/** Reads a field whose value also has to pass a test. `fault` says what is wrong otherwise. */
export function tested<Value>(read: FieldReader<Value>, isRight: (value: Value) => boolean, fault: string): FieldReader<Value> {
  return (from, name) => {
    const value = read(from, name);
    if (isRight(value)) return value;
    throw malformed(name, fault);
  };
}

/** Takes a field as it is, for somebody else to read. */
export const anything: FieldReader<unknown> = (from, name) => from.get(name);
