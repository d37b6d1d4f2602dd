// Evaluates a disk tree's POSIX ACLs, with a cache validated by ctime (docs/decisions/shared-paths.md).

import { type BigIntStats, fstatSync, readFileSync } from 'node:fs';
import { constants } from 'node:os';
import { getSystemErrorName } from 'node:util';
import { Loads } from '../../../base/disk/waiting-call.ts';
import { errorMessage } from '../../../base/errors.ts';
import { type AclUser, TreeError } from '../../tree.ts';
import { identityOf } from '../object.ts';
import { AclProcess } from './acl-process.ts';
import { aclPermits, decodeAcl, encodeAcl, isInheritedFrom, privateFileAcl, withheldBy } from './posix-acl.ts';

/**
 * `local`: we read the ACLs. `remote`: the directory is an NFS mount whose server enforces ACLs without exposing them.
 */
export type AclSource = 'local' | 'remote';

/** Runs `act` with a descriptor of the object. */
type WithDescriptor = <Result>(act: (fd: number) => Promise<Result>) => Promise<Result>;

/** The helper's answer, and the object's status right after it. */
interface FoundAcl {
  readonly data: Buffer;
  readonly now: BigIntStats;
}

/** The cache is emptied at this size. */
const cacheBytesMax = 4 * 1024 * 1024;
const cacheEntryBytes = 250;
/** Changes within one kernel clock tick share a ctime, so a ctime more recent than this cannot validate the cache. */
const settledAfterMs = 20;
const reportEveryMs = 60_000;

export class DiskAcls {
  private readonly source: AclSource;
  private readonly report: (error: string) => void;
  private readonly cache = new Map<string, { readonly ctimeNs: bigint; readonly data: string }>();
  /** Each tree has its own process, so that a disk that hangs delays no other. */
  private readonly process = new AclProcess();
  private readonly loads = new Loads<FoundAcl>();
  private cacheBytes = 0;
  private reportedMs = Number.NEGATIVE_INFINITY;

  constructor(source: AclSource, report: (error: string) => void) {
    this.source = source;
    this.report = report;
  }

  /** Implements `ObjectAcl.permits`, given a recent `stat` of the object. */
  permits(stat: BigIntStats, open: WithDescriptor, user: AclUser, wanted: number): boolean | undefined {
    if (this.source === 'remote') {
      const ids = [user.isAnyone ? 0 : user.uid, user.gid, ...user.gids];
      return (this.cached(stat, open, 'rights', ids).data.readUInt8(0) & wanted) === wanted;
    }
    const { data, now } = this.cached(stat, open, 'access', []);
    const acl = decodeAcl(data);
    if (acl !== undefined) return aclPermits(acl, Number(now.gid), user, wanted);
    // If the ACL was removed after `stat` was taken, the group bits in `stat` are the ACL mask and must not grant
    // access.
    return (Number((stat.mode & ~now.mode) >> 3n) & wanted) === 0 ? undefined : false;
  }

  /**
   * Returns the permission bits that a default ACL denies to the object that we have just made in `directory`. Its
   * entries are from that same ACL afterwards, since one ACL's mask on another's entries can grant what neither does.
   * `dropped` holds the bits that the kernel cleared at creation, because of an ACL or our umask.
   */
  async inherit(fd: number, stat: BigIntStats, directory: number, dropped = 0): Promise<number> {
    if (this.source === 'remote') return dropped & ~umask();
    const { defaultAcl, isInherited } = await this.inheritance(fd, stat, directory);
    if (!isInherited) await this.request('replace', fd, [encodeAcl(privateFileAcl(defaultAcl)).toString('hex')]);
    return withheldBy(defaultAcl);
  }

  /** Like `inherit`, for an older object. Somebody may have set its ACL, so one that differs stays, and stays masked. */
  async withheld(fd: number, stat: BigIntStats, directory: number): Promise<number> {
    if (this.source === 'remote') return 0;
    const { defaultAcl, isInherited } = await this.inheritance(fd, stat, directory);
    return withheldBy(defaultAcl) | (isInherited ? 0 : 0o077);
  }

  private async inheritance(fd: number, stat: BigIntStats, directory: number) {
    // A directory has a copy of the default ACL that it was made under.
    if (stat.isDirectory()) return { defaultAcl: decodeAcl(await this.request('default', fd)), isInherited: true };
    const both = await this.request('both', fd, [this.process.pathOf(directory)]);
    const end = 4 + both.readUInt32BE(0);
    const defaultAcl = decodeAcl(both.subarray(end));
    return { defaultAcl, isInherited: isInheritedFrom(decodeAcl(both.subarray(4, end)), defaultAcl) };
  }

  close(): void {
    this.process.stop();
  }

  private cached(stat: BigIntStats, open: WithDescriptor, kind: 'access' | 'rights', ids: readonly number[]): FoundAcl {
    const key = [identityOf(stat), ...ids].join(' ');
    const known = this.cache.get(key);
    if (known?.ctimeNs === stat.ctimeNs) return { data: Buffer.from(known.data, 'latin1'), now: stat };
    const isSettled = Math.abs(Date.now() - Number(stat.ctimeMs)) > settledAfterMs;
    // A call reads the ACL again after a chmod(2) or chown(2). With the ctime as key, writes could keep it waiting.
    return this.loads.get(`${key} ${stat.mode} ${stat.uid} ${stat.gid}`, () =>
      open(async (fd) => {
        const found = { data: await this.request(kind, fd, ids), now: fstatSync(fd, { bigint: true }) };
        if (isSettled && found.now.ctimeNs === stat.ctimeNs) this.remember(key, found);
        return found;
      }),
    );
  }

  private remember(key: string, found: FoundAcl): void {
    if (this.cacheBytes > cacheBytesMax) {
      this.cache.clear();
      this.cacheBytes = 0;
    }
    this.cacheBytes += cacheEntryBytes + found.data.length;
    this.cache.set(key, { ctimeNs: found.now.ctimeNs, data: found.data.toString('latin1') });
  }

  private async request(...args: Parameters<AclProcess['request']>): Promise<Buffer> {
    try {
      const { errno, data } = await this.process.request(...args);
      if (errno === 0) return data;
      if (errno !== constants.errno.ESTALE) throw new Error(getSystemErrorName(-errno));
    } catch (error) {
      if (performance.now() - this.reportedMs > reportEveryMs) {
        this.reportedMs = performance.now();
        this.report(errorMessage(error));
      }
      throw new TreeError('IO', 'an ACL cannot be read', error);
    }
    throw new TreeError('STALE');
  }
}

/** Reads the umask from /proc, because `process.umask()` briefly changes it. */
function umask(): number {
  return Number.parseInt(/^Umask:\s*(\d+)/m.exec(readFileSync('/proc/self/status', 'latin1'))?.[1] ?? '0', 8);
}
