// Connects the lock service to the farm: checks access, and releases locks of readdressed or removed nodes.
import type { Ipv4 } from '../base/addresses.ts';
import type { Log } from '../base/log.ts';
import { locksJournal, lostLocksJournal } from '../config/directory.ts';
import type { Obstacle } from '../config/disks/obstacle.ts';
import { firstSharedOwner } from '../config/shared.ts';
import type { FollowedFarm } from '../overlays/live.ts';
import type { NfsExports } from '../protocols/nfs/exports.ts';
import { FileHandles } from '../protocols/nfs/handles.ts';
import { createLockAccessChecks, decodeLockHandle, lockFileIdentity } from '../protocols/nlm/access-checks.ts';
import { type Locks, openLocks } from '../protocols/nlm/server.ts';
import { handleKey } from './handle-key.ts';
import { fenceObstacle } from './limit-obstacles.ts';

/** Notifies former holders of lost locks, so only a file-serving server may call this. Throws as `openLocks`. */
export function openFarmLocks(live: FollowedFarm, key: Buffer, views: NfsExports, log: Log): Locks {
  const handles = new FileHandles(handleKey(key));
  const ownFile = (handle: Buffer, client: Ipv4): string | undefined => {
    const fields = decodeLockHandle(handles, handle);
    if (fields === undefined || fields.owner >= firstSharedOwner) return undefined;
    return live.published.byAddress.get(client)?.id === fields.owner ? lockFileIdentity(fields) : undefined;
  };
  const common = createLockAccessChecks({
    handles,
    exports: views,
    admits: (client) => live.published.byAddress.has(client),
  });
  const locks = openLocks({
    path: locksJournal(live.directory),
    lostPath: lostLocksJournal(live.directory),
    callbacks: {
      ...common,
      // Another process may own the private tree. Only its node can open those files, so allow the lock.
      identify: (handle, client) => ownFile(handle, client) ?? common.identify(handle, client),
      permit: (handle, caller, exclusive) =>
        ownFile(handle, caller.client) === undefined ? common.permit(handle, caller, exclusive) : 'yes',
    },
    log,
  });
  let before = live.published.byAddress;
  live.onPublish(({ byAddress }) => {
    for (const [address, { name }] of before)
      if (byAddress.get(address)?.name !== name) locks.service.release(address, 'its node has moved or left');
    before = byAddress;
  });
  return locks;
}

export function fenceObstacles({ published }: FollowedFarm, { service }: Locks): readonly Obstacle[] {
  return service.fences().flatMap(({ client, uid }) => {
    const node = published.byAddress.get(client);
    return node === undefined ? [] : fenceObstacle(published.farm, node.name, uid);
  });
}

/** Returns `views` for the NFS server: its calls renew lock leases, and fenced users cannot change shared paths. */
export function withLeases(views: NfsExports, { service }: Locks): NfsExports {
  return {
    mount: views.mount,
    paths: views.paths,
    view: (owner, generation, client) => {
      service.renew(client);
      return views.view(owner, generation, client);
    },
    isFenced: (caller, handle) =>
      handle.owner >= firstSharedOwner && service.isFenced(caller, lockFileIdentity(handle)),
    delaysWrite: (client, owner) => owner >= firstSharedOwner && service.delaysWrite(client),
  };
}
