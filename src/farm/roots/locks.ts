// Connects the lock service to the farm: the files that nodes may lock, and locks of nodes that move or leave.
import type { Ipv4 } from '../../base/addresses.ts';
import type { Log } from '../../base/log.ts';
import type { NfsExports } from '../../nfs/exports.ts';
import { FileHandles } from '../../nfs/handles.ts';
import { lockedFields, lockedName, lockQuestions } from '../../nlm/questions.ts';
import { type Locks, openLocks } from '../../nlm/server.ts';
import { locksJournal } from '../config/directory.ts';
import { firstSharedOwner } from '../config/shared.ts';
import type { FollowedFarm } from '../published/live.ts';
import { handleKey } from '../published/values.ts';

/** Opens the lock service. It tells former holders that their locks are lost, so that only a server that serves files may call this. Throws what `openLocks` throws. */
export function openFarmLocks(live: FollowedFarm, key: Buffer, views: NfsExports, log: Log): Locks {
  const handles = new FileHandles(handleKey(key));
  const ownFile = (handle: Buffer, client: Ipv4): string | undefined => {
    const fields = lockedFields(handles, handle);
    if (fields === undefined || fields.owner >= firstSharedOwner) return undefined;
    return live.published.byAddress.get(client)?.id === fields.owner ? lockedName(fields) : undefined;
  };
  const common = lockQuestions({ handles, exports: views, admits: (client) => live.published.byAddress.has(client) });
  const locks = openLocks({
    path: locksJournal(live.directory),
    questions: {
      ...common,
      // Another process may have the node's private tree, and cannot be asked. Only the node itself can open files there, so it may lock them.
      identify: (handle, client) => ownFile(handle, client) ?? common.identify(handle, client),
      permit: (handle, caller, exclusive) => (ownFile(handle, caller.client) === undefined ? common.permit(handle, caller, exclusive) : 'yes'),
    },
    log,
  });
  let before = live.published.byAddress;
  live.onPublish(({ byAddress }) => {
    for (const [address, { name }] of before) if (byAddress.get(address)?.name !== name) locks.service.release(address, 'its node has moved or left');
    before = byAddress;
  });
  return locks;
}
