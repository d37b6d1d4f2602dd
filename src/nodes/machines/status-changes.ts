// Diffs two farm states, for `farm status --watch` without a terminal.

import type { FarmStatus } from './status.ts';
import type { NodeStatus } from './status-response.ts';

export interface StatusChange {
  readonly node: string;
  /** The stage before; undefined for the first state. */
  readonly from?: NodeStatus['stage'] | undefined;
  readonly stage: NodeStatus['stage'] | 'gone' | 'unknown';
  readonly detail?: string;
}

/** Returns the nodes whose stage or detail changed, or all without `before`. Unknown machines are listed once. */
export function statusChanges(before: FarmStatus | undefined, after: FarmStatus): readonly StatusChange[] {
  const known = new Map(before?.nodes.map((node) => [node.name, node]));
  const seen = new Set(before?.unknown.map(({ mac }) => mac));
  const present = new Set(after.nodes.map(({ name }) => name));
  return [
    ...after.nodes.flatMap((node) => changeOf(known.get(node.name), node)),
    ...known
      .keys()
      .filter((name) => !present.has(name))
      .map((node) => ({ node, stage: 'gone' }) as const),
    ...after.unknown
      .filter(({ mac }) => !seen.has(mac))
      .map(({ mac, detail }) => ({ node: mac, stage: 'unknown', ...detailed(detail) }) as const),
  ];
}

function changeOf(before: NodeStatus | undefined, { name, stage, detail }: NodeStatus): readonly StatusChange[] {
  if (before?.stage === stage && before.detail === detail) return [];
  return [{ node: name, from: before?.stage, stage, ...detailed(detail) }];
}

function detailed(detail: string | undefined): Pick<StatusChange, 'detail'> {
  return detail === undefined ? {} : { detail };
}

/** Writes a change as one line: `n1  kernel -> root  mounted`. */
export function changeText({ node, from, stage, detail }: StatusChange): string {
  return [
    node,
    from === undefined || from === stage ? stage : `${from} -> ${stage}`,
    ...(detail === undefined ? [] : [detail]),
  ].join('  ');
}
