// Writes a root file system to disk: file contents under a directory, and everything else into manifest entries.
import { createHash } from 'node:crypto';
import {
  chmodSync,
  chownSync,
  closeSync,
  fchmodSync,
  fchownSync,
  futimesSync,
  lchownSync,
  linkSync,
  mkdirSync,
  openSync,
  rmSync,
  statSync,
  symlinkSync,
  utimesSync,
  writeSync,
} from 'node:fs';
import { join } from 'node:path';
import { FarmError } from '../../base/errors.ts';
import type { Device, Timestamp } from '../../vfs/tree.ts';
import type { ManifestEntry } from '../formats/mtree.ts';
import type { SizeCheck } from './size-limits.ts';

export interface Metadata {
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  readonly mtime: Timestamp;
}

/** Strips other fields, which the writer would otherwise copy into the manifest. */
export function metadataOf({ mode, uid, gid, mtime }: Metadata): Metadata {
  return { mode, uid, gid, mtime };
}

/**
 * When run as root, files get their real owners, so the directory works as a chroot. If another user runs it or owns
 * `images/`, that user owns and can read every file. Set-id bits and device nodes are recorded only in the manifest, to
 * prevent privilege escalation on the server. Paths are root-relative, one character per byte; escaping ones throw
 * `FarmError` `image.path`.
 */
export class RootWriter {
  private readonly directory: string;
  /** Undefined to keep the real owners. */
  private readonly forcedOwner: { readonly uid: number; readonly gid: number } | undefined;
  private readonly byPath = new Map<string, ManifestEntry>();
  private lastInode = 0;
  /** Bytes of all files so far. */
  bytes = 0;

  private readonly checkSize: SizeCheck;

  /** `checkSize` throws if the root grows too large. */
  constructor(directory: string, checkSize: SizeCheck = () => {}) {
    this.checkSize = checkSize;
    this.directory = Buffer.from(directory).toString('latin1');
    mkdirSync(directory, { mode: 0o700 });
    const images = join(directory, '../../..'); // this directory is images/NAME/BUILD/root
    this.forcedOwner = [directory, images].map((path) => statSync(path)).find(({ uid }) => uid !== 0);
  }

  private onDisk(path: string): Buffer {
    return Buffer.from(path === '.' ? this.directory : `${this.directory}/${path}`, 'latin1');
  }

  /** Every parent must be a directory created by this writer, so symlinks cannot redirect a write outside the root. */
  private validateNewPath(path: string): void {
    const parent = path.includes('/') ? path.slice(0, path.lastIndexOf('/')) : '.';
    const bad = path.includes('\0') || path.split('/').some((part) => part === '' || part === '.' || part === '..');
    if (bad || this.byPath.has(path))
      throw new FarmError(
        'image.path',
        `${printable(path)} ${bad ? 'is not a path' : 'occurs twice'} in the root file system`,
      );
    if (parent !== '.' && this.byPath.get(parent)?.kind !== 'directory') {
      throw new FarmError(
        'image.path',
        `${printable(path)} is in ${printable(parent)}, which is not a directory`,
        'if that is a symlink, write the path that it leads to',
      );
    }
  }

  private add(entry: Pick<ManifestEntry, 'path' | 'kind'> & Metadata & Partial<ManifestEntry>): void {
    this.checkSize(this.bytes, this.byPath.size + 1);
    this.byPath.set(entry.path, {
      size: 0,
      target: undefined,
      device: undefined,
      inode: undefined,
      sha256: undefined,
      ...entry,
    });
  }

  entry(path: string): ManifestEntry | undefined {
    return this.byPath.get(path);
  }

  paths(): Iterable<string> {
    return this.byPath.keys();
  }

  has(path: string): boolean {
    return this.byPath.has(path);
  }

  /** Adds a directory or, like tar(1), updates an existing one's metadata. */
  addDirectory(path: string, metadata: Metadata): void {
    if (path !== '.' && this.byPath.get(path)?.kind !== 'directory') {
      this.validateNewPath(path);
      mkdirSync(this.onDisk(path), { mode: 0o700 });
    }
    this.add({ ...metadata, path, kind: 'directory' });
  }

  async addFile(
    path: string,
    metadata: Metadata,
    content: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  ): Promise<void> {
    this.validateNewPath(path);
    const hash = createHash('sha256');
    let size = 0;
    const fd = openSync(this.onDisk(path), 'wx', 0o600);
    try {
      for await (const chunk of content) {
        this.checkSize(this.bytes + chunk.length, this.byPath.size);
        hash.update(chunk);
        for (let done = 0; done < chunk.length;) done += writeSync(fd, chunk, done);
        size += chunk.length;
        this.bytes += chunk.length;
      }
      const { uid, gid } = this.forcedOwner ?? metadata;
      fchownSync(fd, uid, gid);
      fchmodSync(fd, this.forcedOwner === undefined ? metadata.mode & 0o777 : (metadata.mode & 0o777) | 0o600);
      futimesSync(fd, metadata.mtime.seconds, metadata.mtime.seconds);
    } finally {
      closeSync(fd);
    }
    this.add({ ...metadata, path, kind: 'file', size, sha256: hash.digest('hex') });
  }

  addSymlink(path: string, metadata: Metadata, target: string): void {
    this.validateNewPath(path);
    symlinkSync(Buffer.from(target, 'latin1'), this.onDisk(path));
    const { uid, gid } = this.forcedOwner ?? metadata;
    lchownSync(this.onDisk(path), uid, gid);
    this.add({ ...metadata, path, kind: 'symlink', size: target.length, target, mode: 0o777 });
  }

  /** Adds a device node, fifo or socket, which exists in the manifest only. */
  addSpecial(
    path: string,
    metadata: Metadata,
    kind: 'block' | 'character' | 'fifo' | 'socket',
    device: Device | undefined,
  ): void {
    this.validateNewPath(path);
    this.add({ ...metadata, path, kind, device });
  }

  /** Adds a hard link. */
  addLink(path: string, to: string): void {
    this.validateNewPath(path);
    const first = this.byPath.get(to);
    if (first === undefined || first.kind === 'directory')
      throw new FarmError('image.path', `${printable(path)} is a link to ${printable(to)}, which is not there`);
    const inode = first.inode ?? ++this.lastInode;
    if (first.kind === 'file' || first.kind === 'symlink') linkSync(this.onDisk(to), this.onDisk(path));
    this.byPath.set(to, { ...first, inode });
    this.byPath.set(path, { ...first, inode, path });
  }

  /** Removes anything but a directory; does nothing if the path does not exist. */
  remove(path: string): void {
    const entry = this.byPath.get(path);
    if (entry === undefined) return;
    if (entry.kind === 'directory')
      throw new FarmError(
        'image.path',
        `${printable(path)} is a directory in the root file system`,
        'name a file in it',
      );
    rmSync(this.onDisk(path), { force: true });
    this.byPath.delete(path);
  }

  /** Creates the missing parent directories of `path`, owned by root. */
  addParents(path: string, mtime: Timestamp): void {
    for (let slash = path.indexOf('/'); slash > 0; slash = path.indexOf('/', slash + 1)) {
      if (!this.byPath.has(path.slice(0, slash)))
        this.addDirectory(path.slice(0, slash), { mode: 0o755, uid: 0, gid: 0, mtime });
    }
  }

  /**
   * Applies directory modes and times, and returns all entries. Done last, since a mode may forbid writing and writes
   * change the times.
   */
  finish(): ManifestEntry[] {
    for (const entry of [...this.byPath.values()].reverse()) {
      if (entry.kind !== 'directory') continue;
      const { uid, gid } = this.forcedOwner ?? entry;
      chownSync(this.onDisk(entry.path), uid, gid);
      chmodSync(
        this.onDisk(entry.path),
        this.forcedOwner === undefined ? entry.mode & 0o1777 : (entry.mode & 0o1777) | 0o700,
      );
      utimesSync(this.onDisk(entry.path), entry.mtime.seconds, entry.mtime.seconds);
    }
    return [...this.byPath.values()];
  }
}

function printable(path: string): string {
  return JSON.stringify(`/${Buffer.from(path, 'latin1').toString()}`);
}
