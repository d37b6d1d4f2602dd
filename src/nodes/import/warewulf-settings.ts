// The settings of a Warewulf node and its profiles. It remembers what was read, so that the rest can be listed.
import type { Fields } from './yaml-fields.ts';

export class Settings {
  private readonly layers: readonly unknown[];
  private readonly children = new Map<string, Settings>();
  private readonly used = new Set<string>();

  /** Later layers override earlier ones. */
  constructor(layers: readonly unknown[]) {
    this.layers = layers.map(withMergeKeys);
  }

  keys(): readonly string[] {
    return [...new Set(this.layers.filter(isFields).flatMap(Object.keys))];
  }

  at(key: string): Settings {
    const child = this.children.getOrInsertComputed(
      key,
      () => new Settings(this.layers.filter(isFields).map((layer) => layer[key])),
    );
    return child;
  }

  /** Returns a single value without counting it as imported. */
  peek(key: string): string | undefined {
    const value = this.at(key).value();
    return value === undefined || typeof value === 'object' ? undefined : String(value);
  }

  /** Returns a single value. A list or a map in its place stays unread. */
  text(key: string): string | undefined {
    const value = this.peek(key);
    if (value !== undefined) this.skip(key);
    return value;
  }

  /** Warewulf joins the lists of all layers. */
  list(key: string): readonly unknown[] {
    this.skip(key);
    return this.at(key).layers.flatMap((layer) => layer ?? []);
  }

  /** Marks keys as dealt with. */
  skip(...keys: readonly string[]): void {
    for (const key of keys) this.used.add(key);
  }

  /** Returns the paths of the values that nobody has read. */
  unread(): readonly (readonly string[])[] {
    if (!isFields(this.value())) return this.value() === undefined ? [] : [[]];
    const keys = this.keys().filter((key) => !this.used.has(key));
    return keys.flatMap((key) =>
      this.at(key)
        .unread()
        .map((path) => [key, ...path]),
    );
  }

  private value(): unknown {
    const value = this.layers.findLast((layer) => (layer ?? '') !== '');
    return value === 'UNDEF' || value === 'UNSET' ? undefined : value;
  }
}

/** Warewulf's YAML parser understands `<<: *anchor`. */
function withMergeKeys(value: unknown): unknown {
  if (!isFields(value) || !('<<' in value)) return value;
  const { '<<': merged, ...own } = value;
  return Object.assign({}, ...[merged].flat().filter(isFields).map(withMergeKeys).toReversed(), own);
}

function isFields(value: unknown): value is Fields {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
