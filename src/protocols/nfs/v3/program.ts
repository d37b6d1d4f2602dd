// The 22 procedures of NFS version 3, by number. RFC 1813 3.3.
import { nullProcedure, type Procedure } from '../../rpc/program.ts';
import { create, mkdir, mknod, symlink } from '../operations/create.ts';
import { fsinfo, fsstat, pathconf } from '../operations/fsinfo.ts';
import { access, getattr, setattr } from '../operations/getattr-setattr.ts';
import { lookup, readlink } from '../operations/lookup.ts';
import { commit, read, readTail, write } from '../operations/read-write.ts';
import { readdir, readdirplus } from '../operations/readdir.ts';
import { link, remove, rename, rmdir } from '../operations/remove-rename-link.ts';
import { idempotent, nonIdempotent, type ProcedureFactory, procedureMaker } from '../procedure.ts';
import type { NfsState } from '../request.ts';
import {
  readAccess,
  readCommit,
  readCreate,
  readDirOpArgs,
  readHandle,
  readLink,
  readMkdir,
  readMknod,
  readRead,
  readReaddir,
  readReaddirplus,
  readRename,
  readSetattr,
  readSymlink,
  readWrite,
} from './arguments.ts';
import {
  listLayout,
  writeAccess,
  writeChange,
  writeCommit,
  writeCreate,
  writeFsinfo,
  writeFsstat,
  writeGetattr,
  writeLink,
  writeLookup,
  writePathconf,
  writeRead,
  writeReaddir,
  writeReaddirplus,
  writeReadlink,
  writeRename,
  writeWrite,
} from './results.ts';

/**
 * Maximum bytes per READ, WRITE or READDIR, as in Linux. UDP is limited to 32 KiB because each message must fit one
 * (fragmented) 64 KiB datagram.
 */
const transferMax = { tcp: 1024 * 1024, udp: 32 * 1024 } as const;

/** The largest offset that a JavaScript number represents exactly. */
const fileSizeMax = Number.MAX_SAFE_INTEGER;

const limits = {
  tcp: { fileSizeMax, transferMax: transferMax.tcp, canDefer: true },
  udp: { fileSizeMax, transferMax: transferMax.udp },
} as const;
export const procedure = procedureMaker((transport) => limits[transport]);

const table: readonly ProcedureFactory[] = [
  /*  0 */ () => nullProcedure,
  /*  1 */ procedure('GETATTR', idempotent, { read: readHandle, run: getattr, write: writeGetattr }),
  /*  2 */ procedure('SETATTR', nonIdempotent, { read: readSetattr, run: setattr, write: writeChange }),
  /*  3 */ procedure('LOOKUP', idempotent, { read: readDirOpArgs, run: lookup, write: writeLookup }),
  /*  4 */ procedure('ACCESS', idempotent, { read: readAccess, run: access, write: writeAccess }),
  /*  5 */ procedure('READLINK', idempotent, { read: readHandle, run: readlink, write: writeReadlink }),
  /*  6 */ procedure('READ', idempotent, { read: readRead, run: read, write: writeRead, tail: readTail }),
  // WRITE is cached too: a delayed duplicate from a dead connection must not overwrite newer data.
  /*  7 */ procedure('WRITE', nonIdempotent, { read: readWrite, run: write, write: writeWrite }),
  /*  8 */ procedure('CREATE', nonIdempotent, { read: readCreate, run: create, write: writeCreate }),
  /*  9 */ procedure('MKDIR', nonIdempotent, { read: readMkdir, run: mkdir, write: writeCreate }),
  /* 10 */ procedure('SYMLINK', nonIdempotent, { read: readSymlink, run: symlink, write: writeCreate }),
  /* 11 */ procedure('MKNOD', nonIdempotent, { read: readMknod, run: mknod, write: writeCreate }),
  /* 12 */ procedure('REMOVE', nonIdempotent, { read: readDirOpArgs, run: remove, write: writeChange }),
  /* 13 */ procedure('RMDIR', nonIdempotent, { read: readDirOpArgs, run: rmdir, write: writeChange }),
  /* 14 */ procedure('RENAME', nonIdempotent, { read: readRename, run: rename, write: writeRename }),
  /* 15 */ procedure('LINK', nonIdempotent, { read: readLink, run: link, write: writeLink }),
  /* 16 */ procedure('READDIR', idempotent, { read: readReaddir, run: readdir(listLayout), write: writeReaddir }),
  /* 17 */ procedure('READDIRPLUS', idempotent, {
    read: readReaddirplus,
    run: readdirplus(listLayout),
    write: writeReaddirplus,
  }),
  /* 18 */ procedure('FSSTAT', idempotent, { read: readHandle, run: fsstat, write: writeFsstat }),
  /* 19 */ procedure('FSINFO', idempotent, { read: readHandle, run: fsinfo, write: writeFsinfo }),
  /* 20 */ procedure('PATHCONF', idempotent, { read: readHandle, run: pathconf, write: writePathconf }),
  /* 21 */ procedure('COMMIT', idempotent, { read: readCommit, run: commit, write: writeCommit }),
];

/** Returns the procedures for one server, by number. */
export function nfs3(state: NfsState): readonly Procedure[] {
  return table.map((bind) => bind(state));
}
