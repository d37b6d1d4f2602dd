// Evaluates a disk tree's POSIX ACLs, with a cache validated by ctime (src/vfs/disk/README.md).

import { type BigIntStats, fstatSync, readFileSync } from 'node:fs';
import { getSystemErrorName } from 'node:util';
import { type AclKind, readAcl, readAclSync, replaceAcl } from '../../../base/disk/system-calls.ts';
import { CallLoads } from '../../../base/disk/waiting-call.ts';
import { errorMessage, systemCode } from '../../../base/errors.ts';
import { type AclUser, type PosixAcl, TreeError } from '../../tree.ts';
import { fdPath } from '../descriptors.ts';
import { identityOf } from '../object.ts';
import {
  aclOfMode,
  aclPermits,
  decodeAcl,
  encodeAcl,
  isInheritedFrom,
  privateFileAcl,
  withheldBy,
} from './posix-acl.ts';
import { RightsProcess } from './rights-process.ts';

/**
 * `local`: we read the ACLs. `remote`: the directory is an NFS mount, whose server enforces ACLs and may hide them.
 */
export type AclSource = 'local' | 'remote';

/** Runs `act` with a descriptor of the object. */
type WithDescriptor = <Result>(act: (fd: number) => Promise<Result>) => Promise<Result>;

/** An ACL or a byte of rights, and the object's status right after it. */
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
  /** A creation leaves the ACLs of the object and of its directory in the kernel's memory. */
  private readonly keepsNewAcls: boolean;
  private readonly cache = new Map<string, { readonly ctimeNs: bigint; readonly data: string }>();
  /** Each tree has its own process, so that a disk that hangs delays no other. */
  private readonly process = new RightsProcess();
  private readonly loads = new CallLoads<FoundAcl>();
  private cacheBytes = 0;
  private reportedMs = Number.NEGATIVE_INFINITY;

  constructor(source: AclSource, keepsNewAcls: boolean, report: (error: string) => void) {
    this.keepsNewAcls = keepsNewAcls;
    this.source = source;
    this.report = report;
  }

  /** Implements `ObjectAcl.permits`, given a recent `stat` of the object. */
  permits(stat: BigIntStats, open: WithDescriptor, user: AclUser, wanted: number): boolean | undefined {
    if (this.source === 'remote') {
      const ids = [user.isAnyone ? 0 : user.uid, user.gid, ...user.gids];
      return (this.cached(stat, open, ids).data.readUInt8(0) & wanted) === wanted;
    }
    const { data, now } = this.cached(stat, open, 'access');
    const acl = decodeAcl(data);
    if (acl !== undefined) return aclPermits(acl, Number(now.gid), user, wanted);
    // If the ACL was removed after `stat` was taken, the group bits in `stat` are the ACL mask and must not grant
    // access.
    return (Number((stat.mode & ~now.mode) >> 3n) & wanted) === 0 ? undefined : false;
  }

  /** Implements `ObjectAcl.read`, given a recent `stat` of the object. */
  read(stat: BigIntStats, open: WithDescriptor, kind: AclKind): PosixAcl {
    if (kind === 'default' && !stat.isDirectory()) return [];
    const { data, now } = this.cached(stat, open, kind);
    return decodeAcl(data) ?? (kind === 'access' ? aclOfMode(Number(now.mode)) : []);
  }

  /**
   * Returns the permission bits that a default ACL denies to the object that we have just made in `directory`. Its
   * entries are from that same ACL afterwards, since one ACL's mask on another's entries can grant what neither does.
   * `dropped` holds the bits that the kernel cleared at creation, because of an ACL or our umask.
   */
  async inherit(fd: number, stat: BigIntStats, directory: number, dropped = 0): Promise<number> {
    if (this.source === 'remote') return dropped & ~umask();
    const { defaultAcl, isInherited } = await this.inheritance(fd, stat, directory, this.keepsNewAcls);
    if (!isInherited) await replaceAcl(fdPath(fd), encodeAcl(privateFileAcl(defaultAcl))).catch(this.fail);
    return withheldBy(defaultAcl);
  }

  /** Like `inherit`, for an older object. Somebody may have set its ACL, so one that differs stays, and stays masked. */
  async withheld(fd: number, stat: BigIntStats, directory: number): Promise<number> {
    if (this.source === 'remote') return 0;
    const { defaultAcl, isInherited } = await this.inheritance(fd, stat, directory, false);
    return withheldBy(defaultAcl) | (isInherited ? 0 : 0o077);
  }

  private async inheritance(fd: number, stat: BigIntStats, directory: number, isCached: boolean) {
    const read = (of: number, kind: AclKind) => (isCached ? readAclSync : readAcl)(fdPath(of), kind);
    try {
      // A directory has a copy of the default ACL that it was made under.
      if (stat.isDirectory()) return { defaultAcl: decodeAcl(await read(fd, 'default')), isInherited: true };
      const acl = decodeAcl(await read(fd, 'access'));
      const defaultAcl = decodeAcl(await read(directory, 'default'));
      return { defaultAcl, isInherited: isInheritedFrom(acl, defaultAcl) };
    } catch (error) {
      return this.fail(error);
    }
  }

  close(): void {
    this.process.stop();
  }

  /** `wanted` is a kind of ACL, or the uid and gids whose rights are asked for. */
  private cached(stat: BigIntStats, open: WithDescriptor, wanted: AclKind | readonly number[]): FoundAcl {
    const key = `${identityOf(stat)} ${wanted}`;
    const known = this.cache.get(key);
    if (known?.ctimeNs === stat.ctimeNs) return { data: Buffer.from(known.data, 'latin1'), now: stat };
    const isSettled = Math.abs(Date.now() - Number(stat.ctimeMs)) > settledAfterMs;
    // A call reads the ACL again after a chmod(2) or chown(2). With the ctime as key, writes could keep it waiting.
    return this.loads.get(`${key} ${stat.mode} ${stat.uid} ${stat.gid}`, () =>
      open(async (fd) => {
        const data = await (typeof wanted === 'string'
          ? readAcl(fdPath(fd), wanted)
          : this.askRights(fd, wanted)
        ).catch(this.fail);
        const found = { data, now: fstatSync(fd, { bigint: true }) };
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

  private async askRights(fd: number, ids: readonly number[]): Promise<Buffer> {
    const { errno, rights } = await this.process.request(fd, ids);
    if (errno === 0) return Buffer.of(rights);
    const code = getSystemErrorName(-errno);
    throw Object.assign(new Error(code), { code });
  }

  /** Fails the call, because an ACL that cannot be read may deny what the mode allows. */
  private readonly fail = (error: unknown): never => {
    if (systemCode(error) === 'ESTALE') throw new TreeError('STALE');
    if (performance.now() - this.reportedMs > reportEveryMs) {
      this.reportedMs = performance.now();
      this.report(errorMessage(error));
    }
    throw new TreeError('IO', 'an ACL cannot be read', error);
  };
}

/** Reads the umask from /proc, because `process.umask()` briefly changes it. */
function umask(): number {
  return Number.parseInt(/^Umask:\s*(\d+)/m.exec(readFileSync('/proc/self/status', 'latin1'))?.[1] ?? '0', 8);
}
