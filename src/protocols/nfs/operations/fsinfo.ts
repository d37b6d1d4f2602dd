// FSSTAT, FSINFO and PATHCONF: free space and limits of the file system and the server. RFC 1813 3.3.18 to 3.3.20.
import { nameMax } from '../../../vfs/tree.ts';
import { inspect, type ProtocolLimits, type Request } from '../request.ts';
import type { FileHandle } from './arguments.ts';
import type { FsinfoResult, FsstatResult, PathconfResult, ServerInfo } from './results.ts';

/** FSF3_LINK, FSF3_SYMLINK, FSF3_HOMOGENEOUS, FSF3_CANSETTIME */
const properties = 0x01 | 0x02 | 0x08 | 0x10;

/** Maximum hard link count, as on ext4. */
const linkMax = 65_000;

/**
 * Sizes that clients use by default, in bytes: large enough for full speed, small enough that one reader does not keep
 * the others waiting.
 */
const preferred = { transfer: 256 * 1024, directory: 64 * 1024 } as const;
const multiple = 4096;

function serverInfo({ transferMax: transfer, fileSizeMax: fileSize }: ProtocolLimits): ServerInfo {
  const usual = Math.min(preferred.transfer, transfer);
  return {
    readMax: transfer,
    readPreferred: usual,
    writeMax: transfer,
    writePreferred: usual,
    multiple,
    directoryPreferred: Math.min(preferred.directory, transfer),
    fileSizeMax: fileSize,
    properties,
  };
}

export function fsstat(request: Request, handle: FileHandle): FsstatResult {
  return inspect(request, handle, ({ tree, user }) => ({ space: tree.space(user.uid) }), 'attributes');
}

export function fsinfo(request: Request, handle: FileHandle): FsinfoResult {
  return inspect(request, handle, () => ({ info: serverInfo(request.limits) }), 'attributes');
}

export function pathconf(request: Request, handle: FileHandle): PathconfResult {
  return inspect(request, handle, () => ({ linkMax, nameMax }), 'attributes');
}
