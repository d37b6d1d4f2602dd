// NFS_ACL version 3, by which clients of NFSv3 read and set POSIX ACLs. It has no RFC; this follows Linux's
// include/uapi/linux/nfsacl.h and fs/nfs_common/nfsacl.c.
import type { ByteReader, ByteWriter } from '../../../base/bytes.ts';
import type { AclKind } from '../../../base/disk/system-calls.ts';
import { WireError } from '../../../base/errors.ts';
import { aclTags, noAclId } from '../../../vfs/disk/acl/posix-acl.ts';
import type { Attributes, PosixAcl } from '../../../vfs/tree.ts';
import { nullProcedure, type Procedure } from '../../rpc/program.ts';
import { getacl, type SetaclArguments, setacl } from '../operations/acl.ts';
import { idempotent, nonIdempotent } from '../procedure.ts';
import type { NfsState } from '../request.ts';
import { statusNumbers } from '../status.ts';
import { readHandle } from './arguments.ts';
import { writePostAttributes } from './attributes.ts';
import { procedure } from './program.ts';

/** The bits of a call's mask that ask for an ACL's entries and for their number, and the flag on each entry's tag. */
const wire = {
  access: { entries: 1, count: 2, flag: 0 },
  default: { entries: 4, count: 8, flag: 0x1000 },
} as const;
const kinds = ['access', 'default'] as const;
const maskBits = 15;
/** NFS_ACL_MAX_ENTRIES */
const maxEntries = 1024;
/** On the wire, an ACL always has a mask. One with only these four entries may stand for a plain mode. */
const minimalEntries = 4;

function readAcl(reader: ByteReader): PosixAcl {
  reader.u32(); // repeats the length
  const at = reader.offset;
  const length = reader.u32();
  if (length > maxEntries) throw new WireError('nfs.acl', at, `an ACL has ${length} entries`);
  const acl = Array.from({ length }, () => {
    const tag = reader.u32() & ~wire.default.flag;
    const id = reader.u32();
    const rights = reader.u32() & 0o7;
    if (tag < 0 || tag > aclTags.other) throw new WireError('nfs.acl', at, `an ACL has the tag ${tag}`);
    return { tag, rights, id: tag === aclTags.user || tag === aclTags.group ? id : noAclId };
  }).sort((a, b) => a.tag - b.tag || a.id - b.id);
  const [, group, mask] = acl;
  const isMinimal = length === minimalEntries && mask?.tag === aclTags.mask && mask.rights === group?.rights;
  return isMinimal ? acl.filter((entry) => entry !== mask) : acl;
}

function readSetacl(reader: ByteReader): SetaclArguments {
  const object = readHandle(reader);
  const mask = reader.u32();
  const given = kinds.map((kind) => [kind, readAcl(reader)] as const);
  return { object, acls: Object.fromEntries(given.filter(([kind]) => (mask & wire[kind].entries) !== 0)) };
}

function writeAcl(writer: ByteWriter, acl: PosixAcl, kind: AclKind, mask: number, { uid, gid }: Attributes): void {
  const [, group] = acl;
  const needsMask = group !== undefined && acl.length < minimalEntries;
  const entries = needsMask ? [...acl.slice(0, 2), { ...group, tag: aclTags.mask }, ...acl.slice(2)] : acl;
  const sent = (mask & wire[kind].entries) === 0 ? [] : entries;
  writer.u32(entries.length);
  writer.u32(sent.length);
  for (const { tag, id, rights } of sent) {
    writer.u32(tag | wire[kind].flag);
    writer.u32(tag === aclTags.owner ? uid : tag === aclTags.owningGroup ? gid : id === noAclId ? 0 : id);
    writer.u32(rights);
  }
}

/** Returns the procedures for one server, by number. */
export function nfsAcl3(state: NfsState): readonly Procedure[] {
  const get = procedure('GETACL', idempotent, {
    read: (reader) => ({ object: readHandle(reader), mask: reader.u32() & maskBits }),
    run: (request, { object, mask }) => {
      const wanted = kinds.filter((kind) => (mask & (wire[kind].entries | wire[kind].count)) !== 0);
      return { result: getacl(request, { object, kinds: wanted }), mask };
    },
    write: (writer, { result, mask }) => {
      writer.u32(statusNumbers[result.status]);
      writePostAttributes(writer, result.attributes);
      if (result.status !== 'OK') return;
      writer.u32(mask);
      for (const kind of kinds) writeAcl(writer, result.acls[kind], kind, mask, result.attributes.attributes);
    },
  });
  const set = procedure('SETACL', nonIdempotent, {
    read: readSetacl,
    run: setacl,
    write: (writer, { status, wcc }) => {
      writer.u32(statusNumbers[status]);
      writePostAttributes(writer, wcc.after);
    },
  });
  return [nullProcedure, get(state), set(state)];
}
