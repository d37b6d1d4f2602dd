// Tells what a change of farm.yaml does to a node that was running before it. Pure.
import { type Farm, macsOf, type Node } from '../../config/farm.ts';
import { indexFarm } from '../../config/registry.ts';
import { trustOf } from '../../config/trust.ts';

export interface Disruption {
  /** The change, as in `its address changes`. */
  readonly cause: string;
  /** The consequence, as in `loses its root file system`. */
  readonly effect: string;
  /** True if programs on the node hang or fail. */
  readonly losesFiles: boolean;
}

/**
 * Returns a function that judges a node as it was before the change to `farm`. `movesFiles` is true if a renamed node's
 * private tree is renamed with it, as commands do.
 */
export function disruptionFinder(farm: Farm, movesFiles: boolean): (node: Node) => Disruption | undefined {
  const { byAddress, byName } = indexFarm(farm);
  return (node) => {
    // The server knows a running machine by its address.
    const served = byAddress.get(node.address);
    const named = byName.get(node.name);
    if (served === undefined || (served !== named && served.id !== node.id))
      return cutOff(node, named === undefined ? 'it is removed from farm.yaml' : 'its address changes');
    if (served.network.server !== node.network.server)
      return cutOff(node, "the server's address changes", node.profile.root !== 'ram');
    // A node's tunnel is stored under its name.
    if (served.name !== node.name && !trustOf(farm).trustsAddresses) return cutOff(node, 'its name changes');
    const identity = otherIdentity(node, served, movesFiles);
    return identity?.losesFiles ? identity : (lostAccess(node, served) ?? identity ?? otherMac(node, served));
  };
}

/** File handles hold the id, and the private tree is stored under the name. Shared paths depend on neither. */
function otherIdentity(before: Node, after: Node, movesFiles: boolean): Disruption | undefined {
  if (before.id === after.id && before.name === after.name) return undefined;
  const cause = before.id === after.id ? 'its name changes' : 'its id changes';
  const keepsRoot = before.profile.root !== 'nfs' || (before.id === after.id && movesFiles);
  return keepsRoot ? outOfCluster(cause) : cutOff(before, cause);
}

/** Every address of the farm's networks gets the pieces of a streamed root, so that needs only the server. */
function cutOff({ profile }: Node, cause: string, losesRoot = profile.root === 'nfs'): Disruption {
  if (losesRoot) return { cause, effect: 'loses its root file system', losesFiles: true };
  const paths = profile.shared.map(({ path }) => path);
  if (paths.length === 0) return outOfCluster(cause);
  return { cause, effect: `loses ${paths.join(', ')} and its contact with the server`, losesFiles: true };
}

function outOfCluster(cause: string): Disruption {
  return { cause, effect: 'can no longer report to the server', losesFiles: false };
}

function lostAccess({ profile: before }: Node, { profile: after }: Node): Disruption | undefined {
  const lost = before.shared.map(({ path }) => path).filter((path) => !after.shared.some((each) => each.path === path));
  if (lost.length > 0) return { cause: 'its `shared` changes', effect: `loses ${lost.join(', ')}`, losesFiles: true };
  if (before.root === 'nfs' && after.rootAccess.readOnly && !before.rootAccess.readOnly)
    return { cause: 'its `root_access` changes', effect: 'can no longer write to its root', losesFiles: true };
  return undefined;
}

/** The machine keeps its address and files, but another one would now get them too. */
function otherMac(before: Node, after: Node): Disruption | undefined {
  const had = macsOf(before);
  const has = macsOf(after);
  if (had.length === 0 || has.length === 0 || had.some((mac) => has.includes(mac))) return undefined;
  return {
    cause: 'its MAC address changes',
    effect: 'would share its address and root with the new machine',
    losesFiles: false,
  };
}
