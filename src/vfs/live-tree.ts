// A synthetic file system like proc(5), used for /hpc and /mfs: reads generate text, and writes call a function.

import { createHash } from 'node:crypto';
import { LRUCache } from 'lru-cache';
import type { Clock } from '../base/clock.ts';
import { fromMilliseconds, isLater, nextTime } from './timestamp.ts';
import {
  type Attributes,
  type DirectoryEntry,
  type Name,
  type ObjectId,
  type Space,
  type Timestamp,
  type Tree,
  TreeError,
} from './tree.ts';

/** A text file; read-only unless `write` is set. */
export interface LiveFile {
  readonly kind: 'file';
  /** A user who may write the file, in addition to root. */
  readonly owner?: number;
  readonly read: () => string;
  /** Receives all text written since open. A thrown `TreeError` becomes the writer's errno. */
  readonly write?: (text: string) => void;
}

export interface LiveDirectory {
  readonly kind: 'directory';
  readonly names: () => Iterable<Name>;
  /** Returns the object of this name; undefined if there is none. */
  readonly child: (name: Name) => LiveObject | undefined;
}

interface LiveLink {
  readonly kind: 'symlink';
  readonly target: string;
}

export type LiveObject = LiveFile | LiveDirectory | LiveLink;

/**
 * Generated text is reused so that a client's GETATTR and READs agree; on a busy machine they can be 0.5 s apart. Each
 * read extends this, up to `maxSnapshotAgeMs`.
 */
const snapshotTtlMs = 500;
/** Cluster values change every second. */
const maxSnapshotAgeMs = 1000;

/** How long a truncated file stays empty. A write usually follows O_TRUNC, but not after `: > FILE`. */
const truncatedTtlMs = 1000;

/** Enough for a map of 65,535 lines. */
const maxWriteBytes = 4 * 1024 * 1024;

/** A file whose snapshot was evicted counts as changed, which is always safe. */
const maxSnapshots = 4096;

/** The most objects, which is enough for 65,535 nodes with twenty files each. */
const maxObjects = 2 ** 21;

interface LiveInode {
  readonly id: ObjectId;
  readonly path: string;
  readonly parent: ObjectId;
}

/** A file's text or a directory's names, as last served. */
interface Snapshot {
  readonly bytes: Buffer;
  readonly time: Timestamp;
  /** In milliseconds since the epoch. */
  readonly madeAt: number;
  /** Expiry, in milliseconds since the epoch. */
  until: number;
}

const rootId = 1;

export class LiveTree implements Tree {
  readonly root: ObjectId = rootId;
  readonly generation: number;
  private readonly top: LiveDirectory;
  private readonly clock: Clock;
  private readonly named = new Map<ObjectId, LiveInode>([[rootId, { id: rootId, path: '', parent: rootId }]]);
  private readonly ids = new Map<string, ObjectId>([['', rootId]]);
  private readonly shown = new LRUCache<ObjectId, Snapshot>({ max: maxSnapshots });
  /** The latest timestamp assigned. */
  private last: Timestamp;
  private readonly startedAt: Timestamp;

  /** Ids are derived from paths, so mounts survive a restart. Change `generation` when the layout changes. */
  constructor(top: LiveDirectory, generation: number, clock: Clock) {
    this.top = top;
    this.generation = generation;
    this.clock = clock;
    this.startedAt = fromMilliseconds(clock.now());
    this.last = this.startedAt;
  }

  attributes(id: ObjectId): Attributes {
    const object = this.object(id);
    const common = { id, uid: object.kind === 'file' ? (object.owner ?? 0) : 0, gid: 0, device: undefined };
    if (object.kind === 'symlink') {
      const { startedAt } = this;
      return {
        ...common,
        kind: 'symlink',
        mode: 0o777,
        links: 1,
        size: object.target.length,
        atime: startedAt,
        mtime: startedAt,
        ctime: startedAt,
      };
    }
    const { bytes, time } = this.currentSnapshot(id, object);
    const times = { atime: time, mtime: time, ctime: time };
    if (object.kind === 'directory')
      return { ...common, ...times, kind: 'directory', mode: 0o555, links: 2, size: 4096 };
    return {
      ...common,
      ...times,
      kind: 'file',
      mode: object.write === undefined ? 0o444 : 0o644,
      links: 1,
      size: bytes.length,
    };
  }

  lookup(directory: ObjectId, name: Name): ObjectId {
    const object = this.directory(directory);
    if (object.child(name) === undefined) throw new TreeError('NOENT', name);
    return this.idOf(directory, name);
  }

  parent(directory: ObjectId): ObjectId {
    this.directory(directory);
    return this.named.get(directory)?.parent ?? rootId;
  }

  /** Sorted by id, from which cookies are derived. */
  entries(directory: ObjectId, cookie: number): Iterable<DirectoryEntry> {
    const all = [...this.directory(directory).names()].map((name) => ({ name, id: this.idOf(directory, name) }));
    const entries = all.map(({ name, id }) => ({ name, id, cookie: id + 2 })).sort((a, b) => a.cookie - b.cookie);
    return entries.filter((entry) => entry.cookie > cookie);
  }

  readlink(id: ObjectId): string {
    const object = this.object(id);
    if (object.kind !== 'symlink') throw new TreeError('INVAL', 'no symlink');
    return object.target;
  }

  read(id: ObjectId, offset: number, target: Buffer): number {
    return this.currentSnapshot(id, this.file(id)).bytes.subarray(offset).copy(target);
  }

  write(id: ObjectId, offset: number, bytes: Buffer): void {
    const { write } = this.file(id);
    if (write === undefined) throw new TreeError('ACCES', 'this file is read-only');
    const end = offset + bytes.length;
    if (end > maxWriteBytes) throw new TreeError('FBIG', `${end} bytes`);
    const before = this.shown.peek(id)?.bytes ?? Buffer.alloc(0);
    if (offset > before.length) throw new TreeError('INVAL', `${offset} bytes are missing before what was written`);
    const text = Buffer.concat([before.subarray(0, offset), bytes]);
    // A write can affect any file, so drop all snapshots.
    this.shown.clear();
    write(text.toString('utf8'));
    // Serve the written text briefly, so that the next chunk can append to it. The regenerated text gets a later mtime,
    // invalidating client caches.
    this.storeSnapshot(id, text, snapshotTtlMs);
  }

  change(id: ObjectId, change: { readonly size?: number }): void {
    if (change.size === undefined) {
      this.object(id);
      return; // ignore times and modes, so that programs copying files do not fail
    }
    const { write } = this.file(id);
    if (write === undefined) throw new TreeError('ACCES', 'this file is read-only');
    if (change.size === 0) this.storeSnapshot(id, Buffer.alloc(0), truncatedTtlMs);
  }

  create(): never {
    throw new TreeError('PERM', 'entries of this directory cannot be changed');
  }

  link(): never {
    throw new TreeError('PERM', 'entries of this directory cannot be changed');
  }

  remove(): never {
    throw new TreeError('PERM', 'entries of this directory cannot be changed');
  }

  removeDirectory(): never {
    throw new TreeError('PERM', 'entries of this directory cannot be changed');
  }

  rename(): never {
    throw new TreeError('PERM', 'entries of this directory cannot be changed');
  }

  /** Returns zeros, because nothing is stored. */
  space(): Space {
    return { totalBytes: 0, freeBytes: 0, totalObjects: this.named.size, freeObjects: 0 };
  }

  stable(): Promise<void> {
    return Promise.resolve();
  }

  commit(): Promise<void> {
    return Promise.resolve();
  }

  private object(id: ObjectId): LiveObject {
    const named = this.named.get(id);
    if (named === undefined) throw new TreeError('STALE', `no object ${id}`);
    if (id === rootId) return this.top;
    const parent = this.object(named.parent);
    const object =
      parent.kind === 'directory' ? parent.child(named.path.slice(named.path.lastIndexOf('/') + 1)) : undefined;
    if (object === undefined) throw new TreeError('STALE', named.path);
    return object;
  }

  private directory(id: ObjectId): LiveDirectory {
    const object = this.object(id);
    if (object.kind !== 'directory') throw new TreeError('NOTDIR', `${id} is a ${object.kind}`);
    return object;
  }

  private file(id: ObjectId): LiveFile {
    const object = this.object(id);
    if (object.kind === 'directory') throw new TreeError('ISDIR', `${id} is a directory`);
    if (object.kind !== 'file') throw new TreeError('INVAL', `${id} is a ${object.kind}`);
    return object;
  }

  /** Returns the id of an existing name. It is a hash of the path. */
  private idOf(parent: ObjectId, name: Name): ObjectId {
    const path = `${this.named.get(parent)?.path ?? ''}/${name}`;
    const known = this.ids.get(path);
    if (known !== undefined) return known;
    if (this.named.size >= maxObjects) throw new TreeError('NOSPC', `more than ${maxObjects} objects`);
    for (let salt = 0; ; salt += 1) {
      const id = createHash('sha256').update(`${path}\0${salt}`).digest().readUInt32BE(0) >>> 1;
      if (id <= rootId || this.named.has(id)) continue;
      this.named.set(id, { id, path, parent });
      this.ids.set(path, id);
      return id;
    }
  }

  /** A directory's snapshot is its list of names, used only for its timestamp. */
  private currentSnapshot(id: ObjectId, object: LiveFile | LiveDirectory): Snapshot {
    const shown = this.shown.peek(id);
    const now = this.clock.now();
    if (shown !== undefined && now < shown.until && now >= shown.madeAt) {
      shown.until = Math.max(shown.until, Math.min(now + snapshotTtlMs, shown.madeAt + maxSnapshotAgeMs));
      return shown;
    }
    const text = object.kind === 'file' ? object.read() : [...object.names()].join('/');
    return this.storeSnapshot(id, Buffer.from(text, 'utf8'), snapshotTtlMs);
  }

  private storeSnapshot(id: ObjectId, bytes: Buffer, duration: number): Snapshot {
    const before = this.shown.peek(id);
    const time = before?.bytes.equals(bytes) === true ? before.time : this.now();
    const madeAt = this.clock.now();
    const shown = { bytes, time, madeAt, until: madeAt + duration };
    this.shown.set(id, shown);
    return shown;
  }

  /** Strictly increasing, so that caching clients notice every change. */
  private now(): Timestamp {
    const now = fromMilliseconds(this.clock.now());
    this.last = isLater(now, this.last) ? now : nextTime(this.last);
    return this.last;
  }
}
