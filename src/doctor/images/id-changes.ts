// Reports the accounts whose uid or gid differs between the image version that nodes had and the one that they get.
import { join } from 'node:path';
import { errorMessage, FarmError, systemCode } from '../../base/errors.ts';
import { printable } from '../../base/printable.ts';
import { imagesDirectory } from '../../config/directory.ts';
import type { Farm } from '../../config/farm.ts';
import { foldNames } from '../../config/host-range.ts';
import { Images, type ImageVersion } from '../../image-store/images.ts';
import type { NodeStatus } from '../../nodes/machines/status-response.ts';
import { accountsOf } from '../../overlays/file-owners.ts';
import type { Finding } from '../finding.ts';

const check = 'account ids';
const asRoot = 'run farm doctor as root';

const hint =
  'files in shared paths, mounts and local disks keep the old numbers, so chown those that these accounts own. ' +
  "In a node's private tree, ids below 1000 follow the account's name at the next boot, unless the node has its own /etc/passwd or /etc/group";

/** Returns a phrase for each account with another id, and for each dropped account whose id another one has. */
function changesOf(kind: string, before: ReadonlyMap<string, number>, after: ReadonlyMap<string, number>): string[] {
  return [...before].flatMap(([name, id]) => {
    const now = after.get(name);
    if (now !== undefined) return now === id ? [] : [`${kind} ${name} ${id} -> ${now}`];
    const successor = [...after].find(([other, otherId]) => otherId === id && before.get(other) !== id)?.[0];
    return successor === undefined ? [] : [`${kind} ${name} is gone and ${successor} has its id ${id}`];
  });
}

/** Compares two versions. One that has been deleted has no accounts. */
export function idChangeFindings(
  farm: string,
  from: ImageVersion,
  to: ImageVersion,
  nodes: readonly string[],
): readonly Finding[] {
  const accounts = (version: ImageVersion) => accountsOf(join(imagesDirectory(farm), version, 'root'));
  try {
    const before = accounts(from);
    const after = accounts(to);
    const changes = (['user', 'group'] as const).flatMap((kind) => changesOf(kind, before[kind], after[kind]));
    if (changes.length === 0) return [];
    const whose = nodes.length === 0 ? '' : ` for ${foldNames(nodes)}`;
    const message = `ids change${whose} from image ${from} to ${to}: ${printable(changes.join(', '))}`;
    return [{ check, state: 'warn', message, hint }];
  } catch (error) {
    if (systemCode(error) === undefined) throw error;
    const message = `the accounts of ${from} and ${to} were not compared: ${errorMessage(error)}`;
    return [{ check, state: 'warn', message, hint: asRoot }];
  }
}

/** Returns the version that each node gets at its next boot. */
export function nextVersions({ directory, nodes }: Pick<Farm, 'directory' | 'nodes'>): Map<string, ImageVersion> {
  const images = new Images(directory, []);
  const byImage = new Map<string, ImageVersion | undefined>();
  return new Map(
    nodes.flatMap(({ name, profile: { image } }) => {
      if (!byImage.has(image)) byImage.set(image, images.current(image));
      const version = byImage.get(image);
      return version === undefined ? [] : [[name, version]];
    }),
  );
}

/** Returns one finding for all nodes that go between the same two versions. The maps have nodes' names as keys. */
export function nodeIdChangeFindings(
  farm: string,
  before: ReadonlyMap<string, ImageVersion>,
  after: ReadonlyMap<string, ImageVersion>,
): readonly Finding[] {
  const switches = new Map<string, { from: ImageVersion; to: ImageVersion; nodes: string[] }>();
  for (const [node, to] of after) {
    const from = before.get(node) ?? to;
    if (from === to) continue;
    const found = switches.getOrInsertComputed(`${from} ${to}`, () => ({ from, to, nodes: [] }));
    found.nodes.push(node);
  }
  return [...switches.values()].flatMap(({ from, to, nodes }) => idChangeFindings(farm, from, to, nodes));
}

/** Compares the version that each node booted last with its next one. A node without an NFS root tells it while it runs. */
export function pendingIdChangeFindings(
  farm: Farm,
  statuses: readonly NodeStatus[],
  recordedVersions: (farm: string) => ReadonlyMap<string, ImageVersion>,
): readonly Finding[] {
  const booted = new Map<string, ImageVersion>();
  try {
    const recorded = recordedVersions(farm.directory);
    for (const { name, profile } of farm.nodes) {
      const version = recorded.get(name);
      if (version !== undefined && profile.root === 'nfs') booted.set(name, version);
    }
  } catch (error) {
    if (!(error instanceof FarmError) && systemCode(error) === undefined) throw error;
    return [{ check, state: 'warn', message: `they were not checked: ${errorMessage(error)}`, hint: asRoot }];
  }
  for (const { name, agent } of statuses)
    if (agent?.image !== undefined && !booted.has(name)) booted.set(name, agent.image);
  return nodeIdChangeFindings(farm.directory, booted, nextVersions(farm));
}
