// A node's entries and whiteouts in one directory, indexed to scale to millions of names.
import { firstPrivateId, lastPrivateNumber } from '../base.ts';
import { TextMap } from '../large-maps.ts';
import type { DirectoryEntry, Name, ObjectId } from '../tree.ts';
import type { Origin } from './rows.ts';

/** A whiteout hides the base's entry of the same name. */
export type PrivateEntry = { readonly id: ObjectId; readonly cookie: number } | 'whiteout';

/** A block of entries in cookie order, stored by column. */
interface Run {
  readonly names: Name[];
  readonly ids: ObjectId[];
  readonly cookies: number[];
}

/** Lookups within a run are linear. */
const entriesPerRun = 64;

export class PrivateNames {
  /** The entries in cookie order, split into non-empty blocks. */
  readonly runs: Run[] = [];
  private readonly runOf = new TextMap<Run>();
  /** The origins of the entries and whiteouts that have taken the place of something in the base. */
  origins: Map<Name, Origin> | undefined;
  private hidden: Set<Name> | undefined;

  get whiteouts(): Iterable<Name> {
    return this.hidden ?? [];
  }

  get(name: Name): PrivateEntry | undefined {
    const run = this.runOf.get(name);
    if (run !== undefined) return entryAt(run, run.names.indexOf(name));
    return this.hidden?.has(name) ? 'whiteout' : undefined;
  }

  has(name: Name): boolean {
    return this.get(name) !== undefined;
  }

  set(name: Name, id: ObjectId, cookie: number): void {
    this.delete(name);
    let run = this.runs.at(-1);
    if (run !== undefined && cookie < lastCookie(run)) {
      // Out of order: a compacted journal repeats the changes made during compaction.
      run = this.runs[this.runsBelow(cookie)] ?? run;
      const at = run.cookies.findIndex((other) => other >= cookie);
      run.names.splice(at, 0, name);
      run.ids.splice(at, 0, id);
      run.cookies.splice(at, 0, cookie);
    } else if (run !== undefined && run.names.length < entriesPerRun) {
      run.names.push(name);
      run.ids.push(id);
      run.cookies.push(cookie);
    } else {
      run = { names: [name], ids: [id], cookies: [cookie] };
      this.runs.push(run);
    }
    this.runOf.set(name, run);
  }

  setOrigin(name: Name, origin: Origin | undefined): void {
    if (origin === undefined) return;
    this.origins ??= new Map();
    this.origins.set(name, origin);
  }

  hide(name: Name): void {
    this.delete(name);
    this.hidden ??= new Set();
    this.hidden.add(name);
  }

  delete(name: Name): void {
    this.hidden?.delete(name);
    const run = this.runOf.get(name);
    if (run === undefined) return;
    this.runOf.delete(name);
    if (run.names.length === 1) this.runs.splice(this.runs.indexOf(run, this.runsBelow(lastCookie(run))), 1);
    const at = run.names.indexOf(name);
    for (const column of [run.names, run.ids, run.cookies]) column.splice(at, 1);
  }

  /**
   * Yields entries after `cookie`, newest first. Otherwise a program that replaces or renames files while listing them
   * would never finish.
   */
  *listed(cookie: number): Iterable<DirectoryEntry> {
    const before = mirrorCookie(cookie);
    for (let index = this.runsBelow(before); index >= 0; index--) {
      const run = this.runs[index];
      if (run === undefined) continue;
      for (let at = run.names.length - 1; at >= 0; at--) {
        const { name, id, cookie: own } = entryAt(run, at);
        if (own < before) yield { name, id, cookie: mirrorCookie(own) };
      }
    }
  }

  /** Renumbers the cookies, preserving order. Returns the next free one. */
  renewCookies(): number {
    let cookie = firstPrivateId;
    for (const { cookies } of this.runs) for (let at = 0; at < cookies.length; at++) cookies[at] = cookie++;
    return cookie;
  }

  *[Symbol.iterator](): Iterator<readonly [Name, PrivateEntry]> {
    for (const name of this.whiteouts) yield [name, 'whiteout'];
    for (const run of this.runs) for (const [at, name] of run.names.entries()) yield [name, entryAt(run, at)];
  }

  /** Returns the number of runs whose cookies are all below `cookie`. */
  private runsBelow(cookie: number): number {
    let low = 0;
    let high = this.runs.length;
    while (low < high) {
      const middle = (low + high) >>> 1;
      const run = this.runs[middle];
      if (run !== undefined && lastCookie(run) < cookie) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

function entryAt({ names, ids, cookies }: Run, at: number): DirectoryEntry {
  return { name: names[at] ?? '', id: ids[at] ?? 0, cookie: cookies[at] ?? 0 };
}

function lastCookie({ cookies }: Run): number {
  return cookies[cookies.length - 1] ?? 0;
}

/** Converts between stored and client-visible cookies, which run in opposite directions. */
function mirrorCookie(cookie: number): number {
  return firstPrivateId + (lastPrivateNumber - cookie);
}
