// The rule of a sealed farm that a process goes only to trusted nodes, and to those that its user has named. Root on
// its host can act as that user. Pure. See docs/jobs/sealed.md.
import { FarmError } from '../../../base/errors.ts';
import type { NamedNodes } from './state-files.ts';

/** Undefined stands for all nodes. */
type Nodes = ReadonlySet<number> | undefined;

/** `why` lists at most this many nodes. */
const maxListedNodes = 10;

/** A user names nodes only for her own processes, although her job may contain those of others, as after su. */
export function namedBy(uid: number | undefined, named: NamedNodes | undefined): readonly number[] {
  return named !== undefined && named.uid === uid ? named.nodes : [];
}

export function permittedNodes(trusted: Nodes, named: readonly number[]): Nodes {
  return trusted === undefined || named.length === 0 ? trusted : new Set([...trusted, ...named]);
}

export function inBoth(some: Nodes, others: Nodes): Nodes {
  return some && others ? new Set([...some].filter((node) => others.has(node))) : (some ?? others);
}

export const noPermittedNode = 'the farm is sealed, and no other node that is up is in trusted_nodes of farm.yaml';

const namingHint = (pid: number): string =>
  `migrate ${pid} NODE sends it to any node, but root on that node can then act as its user`;

/** Returns the lines of `why` for a process at home. */
export function describePermitted(permitted: Nodes, home: number, pid: number): readonly string[] {
  if (permitted === undefined) return [];
  const ids = [...permitted].filter((node) => node !== home);
  const listed = ids.length > maxListedNodes ? [...ids.slice(0, maxListedNodes), '...'] : ids;
  return [
    `it may go only to trusted nodes, and to those that its user has named: ${listed.join(', ') || 'none'}`,
    `  ${namingHint(pid)}`,
  ];
}

export function untrustedError(node: number, pid: number): FarmError {
  return new FarmError(
    'process.untrusted',
    `the farm is sealed, and node ${node} is neither in trusted_nodes nor named by the user of process ${pid}`,
    namingHint(pid),
  );
}
