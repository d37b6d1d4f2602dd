// Brings a node's private tree in line with its image and farm.yaml, at the moments when those may have changed.
import type { Clock } from '../base/clock.ts';
import { errorMessage } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import type { Farm, Node } from '../config/farm.ts';
import { usersWithPrivateHomes } from '../config/users/private-homes.ts';
import { isManaged } from '../overlays/managed/managed-files.ts';
import type { BootChange } from '../overlays/managed/system-accounts.ts';
import type { LayeredTree } from '../vfs/private/layered-tree.ts';
import type { PrivateStore } from '../vfs/private/private-store.ts';
import { isAtOrBelow, type Root } from '../vfs/private/root.ts';
import type { TreeConflict } from '../vfs/updates/conflicts.ts';
import { forgetChanges, keepMore, keptPaths } from '../vfs/updates/forget.ts';
import { carryOutWaiting } from '../vfs/updates/waiting.ts';

/** A node, and the farm whose users may have their homes in its private tree. */
export interface NodeInFarm {
  readonly farm: Pick<Farm, 'users'>;
  readonly node: Node;
}

export interface OpenTree extends NodeInFarm {
  readonly store: PrivateStore;
  readonly tree: LayeredTree;
}

/** The agent's records, and the notices that users have not read yet. */
const alwaysKept = '/var/lib/farm';

const maxLoggedPaths = 10;

/** Returns the paths that a boot keeps; undefined if the node forgets nothing. */
function exceptions({ farm, node: { profile } }: NodeInFarm): readonly string[] | undefined {
  if (profile.forget === undefined) return undefined;
  const homes = usersWithPrivateHomes(farm.users, profile).map(({ home }) => home);
  return [alwaysKept, ...homes, ...profile.forget.except.map((path) => Buffer.from(path).toString('latin1'))];
}

/**
 * Returns the revert or undo that it has carried out. Never rejects: the node must boot even if the server's disk is
 * full or failing.
 */
export async function settleAtBoot(
  { farm, node, store, tree }: OpenTree,
  clock: Clock,
  log: Log,
): Promise<BootChange | undefined> {
  let change: BootChange | undefined;
  const steps = [
    // The node is booting, so its unlinked files are no longer open.
    () => store.leftOpen.removeFrom(tree),
    async () => {
      change = await revertAtBoot(node.name, store, clock, log);
    },
    // A revert can fail on a full disk, on which this makes room.
    () => forgetAtBoot({ farm, node }, store, clock, log),
  ];
  for (const step of steps) {
    try {
      await step();
    } catch (error) {
      const hint = `check the disk of state/private, and restart ${node.name}`;
      log('error', 'private.unsettled', { node: node.name, error: errorMessage(error), hint });
    }
  }
  return change;
}

export async function forgetAtBoot(of: NodeInFarm, store: PrivateStore, clock: Clock, log: Log): Promise<void> {
  const keptIn = await forgetChanges(store, exceptions(of), clock.now());
  if (keptIn !== undefined) log('info', 'private.set-aside', { node: of.node.name, directory: keptIn });
}

async function revertAtBoot(
  node: string,
  store: PrivateStore,
  clock: Clock,
  log: Log,
): Promise<BootChange | undefined> {
  const done = await carryOutWaiting(store, clock.now());
  if (done === undefined) return undefined;
  const { action, paths, keptIn: directory } = done;
  const left = Buffer.from(done.left.slice(0, maxLoggedPaths).join(' '), 'latin1').toString();
  if (done.lapses)
    log('warn', 'private.lapsed', { node, action, left, hint: 'repeat the command, and restart the node' });
  else log('info', 'private.reverted', { node, action, count: paths.length, left, directory });
  return done;
}

/** Call when farm.yaml may have changed under a running node. */
export function followForget(of: NodeInFarm, store: PrivateStore): Promise<void> {
  return keepMore(store, exceptions(of));
}

/** Returns false for a conflict that the node's next boot ends. */
export function outlastsBoot({ parts }: TreeConflict, root: Root, of: NodeInFarm): boolean {
  const except = exceptions(of);
  const kept = except && keptPaths(root, except);
  return parts.some(
    ({ edit: { path, below } }) =>
      !isManaged(path.slice(1), below) && (kept?.some((top) => isAtOrBelow(path, top)) ?? true),
  );
}
