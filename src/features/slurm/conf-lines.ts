// Parses the KEY=VALUE lines and host lists of an administrator's Slurm files: slurm.conf(5), gres.conf(5). Pure.
import { FarmError } from '../../base/errors.ts';
import { expandNames } from '../../config/host-range.ts';

export type Setting = readonly [key: string, value: string | number];

/** The settings of one line, in order. As in Slurm, the case of a key does not matter, and its last value counts. */
export class Settings implements Iterable<Setting> {
  private readonly byKey: ReadonlyMap<string, Setting>;

  constructor(settings: Iterable<Setting> = []) {
    this.byKey = new Map([...settings].map((setting) => [setting[0].toLowerCase(), setting]));
  }

  /** Returns true if the line begins with one of these keys, which says what it defines. */
  defines(...keys: readonly string[]): boolean {
    const first = this.byKey.keys().next().value;
    return keys.some((key) => key.toLowerCase() === first);
  }

  hasAny(...keys: readonly string[]): boolean {
    return keys.some((key) => this.byKey.has(key.toLowerCase()));
  }

  get(key: string): string | undefined {
    return this.byKey.get(key.toLowerCase())?.[1].toString();
  }

  /** Returns undefined also for a value such as `UNLIMITED`. */
  number(key: string): number | undefined {
    const [, digits, kilo] = /^(\d+)(k)?$/i.exec(this.get(key) ?? '') ?? [];
    return digits === undefined ? undefined : Number(digits) * (kilo === undefined ? 1 : 1024);
  }

  with(settings: Iterable<Setting>): Settings {
    return new Settings([...this, ...settings]);
  }

  only(...keys: readonly string[]): Settings {
    return new Settings(keys.map((key) => this.byKey.get(key.toLowerCase())).filter((each) => each !== undefined));
  }

  without(...keys: readonly string[]): Settings {
    const dropped = this.only(...keys);
    return new Settings([...this].filter(([key]) => !dropped.hasAny(key)));
  }

  [Symbol.iterator](): Iterator<Setting> {
    return this.byKey.values();
  }

  toString(): string {
    return [...this]
      .map(([key, value]) => (/^\S+$/.test(`${value}`) ? `${key}=${value}` : `${key}="${value}"`))
      .join(' ');
  }
}

export interface ConfLine {
  /** File name and line number: `slurm.conf:3`. */
  readonly place: string;
  /** The values are without their quotes, but keep their backslashes. */
  readonly settings: Settings;
}

/** Returns the lines of the file `name`, with those of the `files` that it includes. Throws `batch.conf`. */
export function confLines(
  files: ReadonlyMap<string, string>,
  name: string,
  seen = new Set([name]),
): readonly ConfLine[] {
  return joinedLines(name, files.get(name) ?? '').flatMap((line) => {
    const included = /^include\s+(?:\.\/|\/etc\/slurm\/)?(\S+)$/i.exec(line.text)?.[1];
    if (included === undefined) return { place: line.place, settings: settingsOf(line) };
    if (!files.has(included))
      throw lineError(line, `batch/conf has no file ${included}`, 'put the file directly into batch/conf');
    if (seen.has(included)) throw lineError(line, `${included} is included twice`, 'remove the line');
    return confLines(files, included, seen.add(included));
  });
}

interface TextLine {
  readonly place: string;
  readonly text: string;
}

/** Drops comments and empty lines, and joins a line that ends in a backslash with the next. */
function joinedLines(name: string, content: string): readonly TextLine[] {
  const lines: TextLine[] = [];
  let text = '';
  let first = 1;
  for (const [index, raw] of `${content}\n`.split('\n').entries()) {
    const part = raw.replace(/(?<!\\)#.*/s, '').trimEnd();
    text += part.replace(/\\$/, '');
    if (part.endsWith('\\')) continue;
    if (text.trim() !== '') lines.push({ place: `${name}:${first}`, text: text.trim() });
    text = '';
    first = index + 2;
  }
  return lines;
}

function settingsOf(line: TextLine): Settings {
  const pairs = [...line.text.matchAll(/([\w.]+)\s*=\s*(?:"([^"]*)"|(\S+))(?:\s+|$)/gy)];
  const rest = line.text.slice(pairs.reduce((length, [pair]) => length + pair.length, 0));
  if (rest !== '')
    throw lineError(line, `expected KEY=VALUE, not "${rest.slice(0, 60)}"`, 'put a value that has spaces in quotes');
  return new Settings(pairs.map(([, key = '', quoted, plain = '']) => [key, quoted ?? plain]));
}

export interface CompletedLine extends ConfLine {
  /** The settings that stand in the line itself. */
  readonly written: Settings;
}

/**
 * Returns the lines that begin with `key`, each with the values of the `key=DEFAULT` lines before it, and the defaults
 * that hold at the end. Slurm itself would not pass on all of them.
 */
export function withDefaults(
  lines: readonly ConfLine[],
  key: string,
): { readonly lines: readonly CompletedLine[]; readonly defaults: Settings } {
  const completed: CompletedLine[] = [];
  let defaults = new Settings();
  for (const { place, settings } of lines.filter((line) => line.settings.defines(key))) {
    if (settings.get(key)?.toUpperCase() === 'DEFAULT') defaults = defaults.with(settings);
    else completed.push({ place, settings: defaults.with(settings), written: settings });
  }
  return { lines: completed, defaults: defaults.without(key) };
}

/** Expands a value such as `n[1-3,5],gpu1`. A missing key gives no names. Throws `batch.conf`. */
export function listedNames(line: ConfLine, key: string): readonly string[] {
  const patterns = line.settings.get(key)?.match(/(?:\[[^\]]*\]|[^,\s])+/g) ?? [];
  try {
    return patterns.flatMap(expandNames);
  } catch (error) {
    if (!(error instanceof FarmError)) throw error;
    throw lineError(line, error.message, 'write ranges as n[1-20] or n[01-20,33]');
  }
}

/** Joins lists that are separated by commas, and drops repeated entries. */
export function joinLists(...lists: readonly (string | undefined)[]): string {
  const entries = lists.flatMap((list) => list?.match(/(?:\[[^\]]*\]|[^,])+/g) ?? []);
  return [...new Set(entries)].join(',');
}

export function lineError({ place }: Pick<ConfLine, 'place'>, problem: string, hint: string): FarmError {
  return new FarmError('batch.conf', `the old configuration stays, because of batch/conf/${place}: ${problem}`, hint);
}
