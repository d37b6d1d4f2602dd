// GETACL and SETACL: read and replace an object's POSIX ACLs, as Linux's nfsd does (fs/nfsd/nfs3acl.c).

import type { AclKind } from '../../../base/disk/system-calls.ts';
import type { AclChange, Attributes, ObjectAcl, PosixAcl } from '../../../vfs/tree.ts';
import { ProgramUnavailable } from '../../rpc/program.ts';
import { checkSetattr } from '../access.ts';
import { modify } from '../modify.ts';
import { inspect, type Request } from '../request.ts';
import { Refusal } from '../status.ts';
import type { FileHandle } from './arguments.ts';

interface GetaclArguments {
  readonly object: FileHandle;
  readonly kinds: readonly AclKind[];
}

export interface SetaclArguments {
  readonly object: FileHandle;
  readonly acls: AclChange;
}

/** In a tree without ACLs, the program is unavailable. Only after that answer does Linux stop asking on a mount. */
function aclOf({ acl, kind }: Attributes): ObjectAcl {
  if (acl !== undefined) return acl;
  throw kind === 'symlink' ? new Refusal('NOTSUPP') : new ProgramUnavailable();
}

/** Needs no permission, like GETATTR. */
export function getacl(request: Request, { object: handle, kinds }: GetaclArguments) {
  return inspect(
    request,
    handle,
    ({ attributes }) => {
      const acl = aclOf(attributes);
      const read = (kind: AclKind): PosixAcl => (kinds.includes(kind) ? acl.read(kind) : []);
      return { acls: { access: read('access'), default: read('default') } };
    },
    'attributes',
  );
}

export function setacl(request: Request, { object: handle, acls }: SetaclArguments) {
  return modify(request, handle, async ({ tree, id, attributes, user }) => {
    aclOf(attributes);
    // An ACL sets the mode, so the rules of chmod(2) apply.
    const decision = checkSetattr(attributes, user, { mode: attributes.mode });
    if ('refused' in decision) throw new Refusal(decision.refused);
    // A directory keeps its set-gid bit, since a client sets the ACLs of each one that it makes under a default ACL.
    const keepsMode = attributes.kind === 'directory' || decision.change.mode === attributes.mode;
    await tree.change(id, { ...(keepsMode ? {} : decision.change), acls });
    return {};
  });
}
