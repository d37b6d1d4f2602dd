// NFSv3 status codes (nfsstat3, RFC 1813 2.6) and their mapping from tree errors.
import { TreeError, type TreeErrorCode } from '../../vfs/tree.ts';

export const statusNumbers = {
  OK: 0,
  PERM: 1,
  NOENT: 2,
  IO: 5,
  NXIO: 6,
  ACCES: 13,
  EXIST: 17,
  XDEV: 18,
  NODEV: 19,
  NOTDIR: 20,
  ISDIR: 21,
  INVAL: 22,
  FBIG: 27,
  NOSPC: 28,
  ROFS: 30,
  MLINK: 31,
  NAMETOOLONG: 63,
  NOTEMPTY: 66,
  DQUOT: 69,
  STALE: 70,
  REMOTE: 71,
  BADHANDLE: 10001,
  NOT_SYNC: 10002,
  BAD_COOKIE: 10003,
  NOTSUPP: 10004,
  TOOSMALL: 10005,
  SERVERFAULT: 10006,
  BADTYPE: 10007,
  JUKEBOX: 10008,
} as const;

export type Status = keyof typeof statusNumbers;
export type ErrorStatus = Exclude<Status, 'OK'>;

/** The result of a procedure: `union switch (nfsstat3 status)` in RFC 1813. */
export type Outcome<Ok, Failed = unknown> =
  ({ readonly status: 'OK' } & Ok) | ({ readonly status: ErrorStatus } & Failed);

/** Fails a procedure with this status. Trees throw `TreeError` instead. */
export class Refusal extends Error {
  readonly status: ErrorStatus;

  constructor(status: ErrorStatus) {
    // A stack trace would cost more than the call.
    const { stackTraceLimit } = Error;
    Error.stackTraceLimit = 0;
    super(status);
    Error.stackTraceLimit = stackTraceLimit;
    this.name = 'Refusal';
    this.status = status;
  }
}

const statusByTreeError: Readonly<Record<TreeErrorCode, ErrorStatus>> = {
  ACCES: 'ACCES',
  AGAIN: 'JUKEBOX',
  BADNAME: 'INVAL',
  DQUOT: 'DQUOT',
  EXIST: 'EXIST',
  FBIG: 'FBIG',
  INVAL: 'INVAL',
  IO: 'IO',
  ISDIR: 'ISDIR',
  MLINK: 'MLINK',
  NAMETOOLONG: 'NAMETOOLONG',
  NOENT: 'NOENT',
  NOSPC: 'NOSPC',
  NOTDIR: 'NOTDIR',
  NOTEMPTY: 'NOTEMPTY',
  NOTSUPP: 'NOTSUPP',
  PERM: 'PERM',
  ROFS: 'ROFS',
  STALE: 'STALE',
  XDEV: 'XDEV',
};

/** Returns the status for a `Refusal` or `TreeError`; undefined for unexpected errors. */
export function statusOf(error: unknown): ErrorStatus | undefined {
  if (error instanceof Refusal) return error.status;
  return error instanceof TreeError ? statusByTreeError[error.code] : undefined;
}
