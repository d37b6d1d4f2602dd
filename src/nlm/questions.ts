// Tells the lock service which file a handle means and who may lock it, by the rules of the NFS server.
import type { Ipv4 } from '../base/addresses.ts';
import { mayRead, mayWrite, userOf } from '../nfs/access.ts';
import type { NfsExports } from '../nfs/exports.ts';
import { type FileHandles, type HandleFields, isOfTree } from '../nfs/handles.ts';
import { bareHandle, filledBytes } from '../nfs/v2/handle.ts';
import type { Caller } from '../rpc/program.ts';
import { TreeError } from '../tree/tree.ts';
import type { LockQuestions } from './dependencies.ts';

interface LockableExports {
  readonly handles: FileHandles;
  readonly exports: NfsExports;
  readonly admits: (client: Ipv4) => boolean;
}

/** Reads a file handle from a call of NLM. Handles of NFS version 2 have zeros at the end. */
export function lockedFields(handles: FileHandles, handle: Buffer): HandleFields | undefined {
  return handles.decode(handle) ?? (handle.length === filledBytes ? handles.decode(bareHandle(handle)) : undefined);
}

/** Returns the name by which the lock service knows a file. */
export function lockedName({ owner, generation, object, series = 0 }: HandleFields): string {
  return `${owner}/${generation}/${object}${series === 0 ? '' : `/${series}`}`;
}

export function lockQuestions({ handles, exports, admits }: LockableExports): LockQuestions {
  const viewed = (handle: Buffer, client: Ipv4) => {
    const fields = lockedFields(handles, handle);
    const served = fields === undefined ? undefined : exports.view(fields.owner, fields.generation, client);
    return fields === undefined || served === undefined || !isOfTree(fields, served.tree) ? undefined : { fields, ...served };
  };
  const permit = (handle: Buffer, { client, credential }: Caller, exclusive: boolean): ReturnType<LockQuestions['permit']> => {
    const found = viewed(handle, client);
    if (found === undefined) return 'stale';
    try {
      const attributes = found.tree.attributes(found.fields.object);
      if (attributes.kind !== 'file') return 'stale';
      if (exclusive && found.access.readOnly) return 'read-only';
      const user = userOf(credential, found.access);
      // A user who may read a file may lock it, as on the Linux server. Otherwise an open file could not be locked after a change of its mode.
      return mayRead(attributes, user) || (exclusive && mayWrite(attributes, user)) ? 'yes' : 'denied';
    } catch (error) {
      if (error instanceof TreeError) return error.code === 'STALE' ? 'stale' : 'denied';
      throw error;
    }
  };
  return {
    admits,
    identify: (handle, client) => {
      const found = viewed(handle, client);
      return found === undefined ? undefined : lockedName(found.fields);
    },
    permit,
  };
}
