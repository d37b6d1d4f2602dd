// Records writes below a directory to simulate a power failure at any point, and injects single failures.

import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { dirname, join } from 'node:path';
import { type DiskObject, type Step, writeAfterCut } from './power-cut.ts';

export type Call = 'open' | 'write' | 'truncate' | 'sync' | 'rename' | 'close';

/** The `after`th call of this kind fails with this code, once. */
export interface Fault {
  readonly call: Call;
  readonly after: number;
  readonly code: 'EIO' | 'ENOSPC' | 'EDQUOT' | 'EMFILE';
}

/** These calls are recorded through their blocking forms, so that the steps have the order in which they happened. */
const callbackForms = ['open', 'write', 'ftruncate', 'rename', 'unlink', 'chmod', 'close'] as const;
const ext4Type = 0xef53;
const btrfsType = 0x9123683e;
const real = { ...fs };
const { fstatSync } = fs;
const noCalls: Record<Call, number> = { open: 0, write: 0, truncate: 0, sync: 0, rename: 0, close: 0 };
type Done = (error: Error | null) => void;

export class RecordedDisk {
  readonly steps: Step[] = [];
  /** Number of calls of each kind. */
  calls = { ...noCalls };
  private fault: Fault | undefined;
  private readonly top: string;
  private readonly open = new Map<number, DiskObject>();
  private readonly names = new Map<string, number>();
  private readonly sizes = new Map<number, number>();
  private readonly replaced: object;
  private files = 0;

  private readonly logsInOrder: boolean;

  /**
   * Records until `end`. Affects only modules loaded after this call. With `logsInOrder`, the disk passes for ext4, where
   * a new file's sync covers its name. Otherwise it promises no more than POSIX.
   */
  constructor(top: string, logsInOrder = false) {
    this.top = top;
    this.logsInOrder = logsInOrder;
    const recording = {
      ...Object.fromEntries(callbackForms.map((name) => [name, withCallback(`${name}Sync`)])),
      openSync: (path: string, flags: string | number, mode?: number) =>
        this.opened(resolved(path), flags, () => real.openSync(path, flags, mode)),
      writeSync: (
        fd: number,
        bytes: Buffer,
        from = 0,
        length = bytes.length - from,
        position: number | null = null,
      ) => {
        // A disk that fills up causes a short write, and the next call fails.
        const isShort =
          this.open.has(fd) &&
          from === 0 &&
          length > 1 &&
          this.fault?.call === 'write' &&
          this.fault.code !== 'EIO' &&
          this.fault.after === this.calls.write;
        if (!isShort) this.mayFail('write', fd);
        return this.written(
          fd,
          bytes,
          from,
          real.writeSync(fd, bytes, from, isShort ? length >> 1 : length, position),
          position,
        );
      },
      statfsSync: (path: string) => ({ ...real.statfsSync(path), type: logsInOrder ? ext4Type : btrfsType }),
      // Nothing tells that this disk has a journal, whatever the real one has.
      readFileSync: (...args: Parameters<typeof real.readFileSync>) =>
        String(args[0]).startsWith('/proc/fs/ext4/') ? '' : real.readFileSync(...args),
      chmodSync: (path: string, mode: number) => {
        real.chmodSync(path, mode);
        const of = this.names.get(resolved(path));
        if (of !== undefined) this.steps.push({ kind: 'mode', of, mode });
      },
      fchmodSync: (fd: number, mode: number) => {
        real.fchmodSync(fd, mode);
        const of = this.open.get(fd);
        if (typeof of === 'number') this.steps.push({ kind: 'mode', of, mode });
      },
      // Node.js writes a string without calling `writeSync`.
      writeFileSync: (...[file, data, options]: Parameters<typeof real.writeFileSync>) =>
        real.writeFileSync(
          file,
          typeof file === 'number' && typeof data === 'string' ? Buffer.from(data) : data,
          options,
        ),
      linkSync: (from: string, to: string) => {
        real.linkSync(from, to);
        const file = this.names.get(resolved(from));
        if (file === undefined) return;
        this.names.set(resolved(to), file);
        this.steps.push({ kind: 'name', of: dirname(resolved(to)), name: resolved(to), file });
      },
      unlinkSync: (path: string) => {
        real.unlinkSync(path);
        this.unnamed(resolved(path));
      },
      ftruncateSync: (fd: number, size: number) => {
        real.ftruncateSync(this.mayFail('truncate', fd), size);
        this.resized(fd, size);
      },
      fsyncSync: (fd: number) => this.synced(fd, () => real.fsyncSync(fd)),
      fsync: (fd: number, done: Done) => this.syncedLater(fd, real.fsync, done),
      fdatasync: (fd: number, done: Done) => this.syncedLater(fd, real.fdatasync, done),
      renameSync: (source: string, target: string) => {
        const from = resolved(source);
        const to = resolved(target);
        this.mayFail('rename', from);
        real.renameSync(from, to);
        if (!from.startsWith(this.top)) return;
        this.names.set(to, this.names.get(from) ?? 0);
        this.names.delete(from);
        this.steps.push({ kind: 'rename', of: dirname(from), name: from, to });
      },
      rmSync: (path: string, options: object) => {
        real.rmSync(path, options);
        this.unnamed(path);
      },
      closeSync: (fd: number) => {
        const thing = this.open.get(fd);
        this.open.delete(fd);
        real.closeSync(fd);
        if (thing !== undefined) this.failNow('close');
      },
    };
    this.replaced = Object.fromEntries(Object.entries(real).filter(([name]) => name in recording));
    Object.assign(fs, recording);
    syncBuiltinESMExports();
  }

  /** Resets the recording for an emptied directory, and arms `fault`. */
  begin(fault: Fault | undefined): void {
    this.steps.length = 0;
    this.calls = { ...noCalls };
    for (const known of [this.open, this.names, this.sizes]) known.clear();
    this.fault = fault;
  }

  /** Records a file that was on the disk before the recording. */
  adopt(path: string): void {
    const bytes = real.readFileSync(path);
    const fd = fs.openSync(path, 'r');
    this.written(fd, bytes, 0, bytes.length, 0);
    for (const of of [this.open.get(fd) ?? 0, dirname(path)])
      this.steps.push({ kind: 'synced', of, end: this.steps.length });
    fs.closeSync(fd);
  }

  private unnamed(path: string): void {
    if (this.names.delete(path)) this.steps.push({ kind: 'name', of: dirname(path), name: path, file: undefined });
  }

  /** True if an injected fault is still pending. */
  get isWaiting(): boolean {
    return this.fault !== undefined;
  }

  end(): void {
    Object.assign(fs, this.replaced);
    syncBuiltinESMExports();
  }

  private failNow(call: Call): void {
    this.calls[call] += 1;
    if (this.fault?.call !== call || this.calls[call] <= this.fault.after) return;
    const { code } = this.fault;
    this.fault = undefined;
    throw Object.assign(new Error(`${code}: made to fail, ${call}`), { code });
  }

  private mayFail<Target extends number | string>(call: Call, target: Target): Target {
    if (typeof target === 'string' ? target.startsWith(this.top) : this.open.has(target)) this.failNow(call);
    return target;
  }

  private opened(path: string, flags: string | number, act: () => number): number {
    const isOurs = path.startsWith(this.top);
    if (isOurs) this.failNow('open');
    const fd = act();
    if (!isOurs) return fd;
    if (fstatSync(fd).isDirectory()) {
      this.open.set(fd, path);
      return fd;
    }
    let file = this.names.get(path);
    if (file === undefined) {
      file = ++this.files;
      this.names.set(path, file);
      this.steps.push({ kind: 'name', of: dirname(path), name: path, file, mode: fstatSync(fd).mode });
    }
    this.open.set(fd, file);
    if (typeof flags === 'string' && flags.startsWith('w')) this.resized(fd, 0);
    return fd;
  }

  private written(fd: number, bytes: Buffer, from: number, count: number, position: number | null): number {
    const of = this.open.get(fd);
    if (typeof of !== 'number') return count;
    const at = position ?? this.sizes.get(of) ?? 0;
    this.steps.push({ kind: 'write', of, at, bytes: Buffer.from(bytes.subarray(from, from + count)) });
    this.sizes.set(of, Math.max(this.sizes.get(of) ?? 0, at + count));
    return count;
  }

  private resized(fd: number, size: number): void {
    const of = this.open.get(fd);
    if (typeof of !== 'number') return;
    this.steps.push({ kind: 'resize', of, size });
    this.sizes.set(of, size);
  }

  private synced(fd: number, act: () => void): void {
    const of = this.open.get(fd);
    const end = this.steps.length;
    if (of === undefined) {
      act();
      return;
    }
    try {
      this.failNow('sync');
      act();
      this.steps.push({ kind: 'synced', of, end });
      this.syncName(of);
    } catch (error) {
      if (typeof of === 'number') this.steps.push({ kind: 'lost', of, end });
      throw error;
    }
  }

  private syncedLater(fd: number, sync: (fd: number, done: Done) => void, done: Done): void {
    const of = this.open.get(fd);
    const end = this.steps.length;
    sync(fd, (error) => {
      let failure = error;
      try {
        if (of !== undefined) this.failNow('sync');
      } catch (made) {
        failure = made instanceof Error ? made : error;
      }
      if (of !== undefined && (failure === null || typeof of === 'number'))
        this.steps.push({ kind: failure === null ? 'synced' : 'lost', of, end });
      if (of !== undefined && failure === null) this.syncName(of);
      done(failure);
    });
  }

  private syncName(file: DiskObject): void {
    const made = this.steps.findIndex((step) => step.kind === 'name' && step.file === file);
    const directory = this.steps[made]?.of;
    if (this.logsInOrder && directory !== undefined) this.steps.push({ kind: 'synced', of: directory, end: made + 1 });
  }

  /**
   * Writes to `to` the disk state after a power failure at step `count`. A prefix of each object's unsynced steps
   * survives; `random` (0 to 1) chooses its length.
   */
  cut(count: number, to: string, random: () => number): void {
    writeAfterCut(this.steps.slice(0, count), (path) => join(to, path.slice(this.top.length)), random);
  }
}

/** Resolves a path under /proc/self/fd, which shared trees use to reach their files. */
function resolved(path: string | Buffer): string {
  return String(path).replace(/^\/proc\/self\/fd\/\d+/, (link) => fs.readlinkSync(link));
}

function withCallback(name: `${(typeof callbackForms)[number]}Sync`) {
  return (...args: unknown[]): void => {
    const done = args.pop() as (error: unknown, result?: unknown) => void;
    try {
      setImmediate(done, null, Reflect.apply(fs[name], fs, args));
    } catch (error) {
      setImmediate(done, error);
    }
  };
}
