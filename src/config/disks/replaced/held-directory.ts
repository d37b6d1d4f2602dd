// Holds a directory open, and notices when its path leads elsewhere: a disk was mounted over it or unmounted, it was
// renamed, or a symlink was changed. The descriptor keeps the former directory within reach, so that the server can
// compare the two, and an administrator can copy from it (src/roots/README.md#replaced-directories).
import {
  type BigIntStats,
  closeSync,
  constants,
  fstatSync,
  openSync,
  readFileSync,
  statfsSync,
  statSync,
} from 'node:fs';
import { stat } from 'node:fs/promises';
import { closeAsync } from '../../../base/disk/async-fs.ts';
import { tryWriting } from '../../../base/disk/disk-failure.ts';
import { isRemoteStorage } from '../../../base/disk/remote-storage.ts';
import { hasCode, systemCode, unlessError } from '../../../base/errors.ts';
import { O_PATH } from '../../../vfs/disk/descriptors.ts';
import { identityOf } from '../../../vfs/disk/object.ts';
import { below, type Comparison, compareEntry, firstDifference } from './compare-copy.ts';

/** Why the server does not use what is at the path now. */
export type Replacement =
  | { readonly kind: 'unexamined' }
  | { readonly kind: 'absent' }
  /** `path` is a byte string. */
  | { readonly kind: 'differs'; readonly path: string }
  /** The former disk has failed, and what is there now is not that disk. */
  | { readonly kind: 'failed' };

const absentCodes = ['ENOENT', 'ENOTDIR', 'ELOOP'];

export class HeldDirectory {
  readonly path: string;
  /** Undefined while the path leads to the directory that is held. */
  replacement: Replacement | undefined;
  /** Another server or program must answer for the directory, so that any look at it can wait. */
  readonly isRemote: boolean;
  private readonly held: BigIntStats;
  private fd: number | undefined;

  /** Throws system errors. */
  constructor(path: string) {
    this.path = path;
    const fd = openSync(path, O_PATH | constants.O_DIRECTORY);
    try {
      this.held = fstatSync(fd, { bigint: true });
      this.isRemote = isRemoteStorage(statfsSync(path).type);
    } catch (error) {
      closeSync(fd);
      throw error;
    }
    this.fd = fd;
  }

  get identity(): string {
    return identityOf(this.held);
  }

  /** Leads to the directory that is held, also from other processes. Undefined after `close`. */
  get ownPath(): string | undefined {
    return this.fd === undefined ? undefined : `/proc/${process.pid}/fd/${this.fd}`;
  }

  /**
   * Costs one system call. The kernel keeps the path of an open directory cached, so that call waits for no local disk.
   * A remote directory has the result of the last `isInPlace` instead. Throws system errors.
   */
  isInPlaceNow(): boolean {
    if (this.isRemote) return this.replacement === undefined;
    // Only `isInPlace` ends a replacement, so that a change is never let through while a copy is being compared.
    return (
      this.replacement === undefined && this.note(unlessError(absentCodes, () => statSync(this.path, { bigint: true })))
    );
  }

  /** A disk that fails to answer leaves things as they were, and so does a `close` during the look. */
  async isInPlace(): Promise<boolean> {
    const { fd } = this;
    let found: BigIntStats | undefined;
    try {
      found = await stat(this.path, { bigint: true });
    } catch (error) {
      if (systemCode(error) === undefined) throw error;
      if (!hasCode(error, absentCodes)) return this.replacement === undefined;
    }
    return this.fd === fd ? this.note(found) : this.replacement === undefined;
  }

  private note(found: BigIntStats | undefined): boolean {
    const isSame = this.fd !== undefined && found?.dev === this.held.dev && found.ino === this.held.ino;
    this.replacement = isSame ? undefined : (this.replacement ?? { kind: 'unexamined' });
    return isSame;
  }

  /**
   * Returns true if what is at the path can take this directory's place: a complete copy, or the disk that has failed.
   * Otherwise `replacement` says why not.
   */
  async isSuperseded(options: Pick<Comparison, 'includes' | 'onMatch' | 'signal'>): Promise<boolean> {
    const found = await stat(this.path, { bigint: true }).catch(() => undefined);
    const hasFailed = await this.hasFailed();
    if (found?.isDirectory() !== true) {
      this.replacement = { kind: hasFailed ? 'failed' : 'absent' };
      return false;
    }
    // A disk that returns has another device number, but its directories have the same inode and birth time.
    if (hasFailed && identityOf(found) === identityOf(this.held)) return true;
    const path = await this.difference(options);
    if (path !== undefined) {
      this.replacement = hasFailed ? { kind: 'failed' } : { kind: 'differs', path };
      return false;
    }
    const now = await stat(this.path, { bigint: true }).catch(() => undefined);
    return now?.dev === found.dev && now.ino === found.ino;
  }

  private async hasFailed(): Promise<boolean> {
    const { ownPath } = this;
    return ownPath === undefined || ['errors', 'read-only'].includes(await tryWriting(ownPath));
  }

  /** Compares this directory with what is at its path. Undefined after `close`. */
  comparison(options: Pick<Comparison, 'includes' | 'onMatch' | 'signal'>): Comparison | undefined {
    const original = this.ownPath;
    return original === undefined ? undefined : { ...options, original, copy: this.path, device: this.held.dev };
  }

  private async difference(options: Pick<Comparison, 'includes' | 'onMatch' | 'signal'>): Promise<string | undefined> {
    const { replacement } = this;
    const comparison = this.comparison(options);
    if (comparison === undefined) return '/';
    // Reading both directories again is pointless while the last difference remains.
    const last = replacement?.kind === 'differs' ? replacement.path : undefined;
    if (last !== undefined && (await stat(below(comparison.original, last)).catch(() => undefined)) !== undefined)
      if ((await compareEntry(comparison, last)) === 'differs') return last;
    return firstDifference(comparison);
  }

  /** Returns true if the directory's disk was unmounted, and lives on only through descriptors (proc_pid_fdinfo(5)). */
  isUnmounted(): boolean {
    if (this.fd === undefined) return true;
    const [, id] = /^mnt_id:\s*(\d+)/m.exec(readFileSync(`/proc/self/fdinfo/${this.fd}`, 'latin1')) ?? [];
    return !`\n${readFileSync('/proc/self/mountinfo', 'latin1')}`.includes(`\n${id} `);
  }

  /** Closing the last descriptor of an unmounted disk waits for that disk. */
  async close(): Promise<void> {
    const { fd } = this;
    this.fd = undefined;
    if (fd !== undefined) await closeAsync(fd);
  }
}
