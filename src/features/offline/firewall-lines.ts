// The lines of a node's state from which templates/usr/lib/farm/offline/firewall.pl makes its rules. Pure.
import { tunnelPort } from '../../cluster/tunnel.ts';
import type { Farm, Node } from '../../config/farm.ts';
import { trustOf } from '../../config/trust.ts';
import { isTeacher } from '../school/teaching.ts';

/** The server asks for each node's state every second, and a school has thousands of users. */
const knownTeachers = new WeakMap<Farm, readonly number[]>();

export function teacherUids(farm: Farm): readonly number[] {
  return knownTeachers.getOrInsertComputed(farm, () => farm.users.filter(isTeacher).map(({ uid }) => uid));
}

export function teacherLine(farm: Farm): string {
  return `teachers ${teacherUids(farm).join(' ')}`;
}

/** Returns the lines that leave the pupils at a node only farm's page and `sites`. */
export function noInternetLines(farm: Farm, node: Node, sites: readonly string[]): readonly string[] {
  const servers = new Set([node.network.server, trustOf(farm).serverAddress(node.network)]);
  return [
    'internet off',
    `sites ${sites.join(' ')}`,
    `servers ${[...servers].join(' ')}`,
    `server-ports ${[farm.httpPort, farm.tls?.port ?? []].flat().join(' ')}`,
    `tunnel-port ${tunnelPort}`,
  ];
}
