// Adds each node's next boot to the status, once the features have added their claims on it.
import type { Node } from '../../config/farm.ts';
import { type FarmStatus, isReporting } from '../machines/status.ts';
import type { BootVersions } from './boot-versions.ts';
import type { BootCircumstances } from './next-boot.ts';

/** Sets `nextBoot`, and `nextImage` of the nodes that would get another version if they restarted. */
export function withNextBoots(
  status: FarmStatus,
  byName: ReadonlyMap<string, Node>,
  versions: Pick<BootVersions, 'nextBoot'>,
  circumstancesOf: (node: Node) => BootCircumstances,
): FarmStatus {
  const nodes = status.nodes.map((node) => {
    const configured = byName.get(node.name);
    if (configured === undefined) return node;
    const nextBoot = versions.nextBoot(configured, { ...circumstancesOf(configured), claims: node });
    const running = isReporting(node) ? node.agent?.image : undefined;
    const isOutdated = running !== undefined && running !== nextBoot.version;
    return { ...node, nextBoot, ...(isOutdated && { nextImage: nextBoot.version }) };
  });
  return { ...status, nodes };
}
