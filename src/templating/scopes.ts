// Decides how often a template is rendered, and with which values.

type Named = object & { readonly name: string };

/** Values available to all templates of a farm. */
export interface RenderContext {
  readonly farm: object;
  /** User-defined variables. In per-node templates the node's `vars` replace them. */
  readonly vars?: object;
  readonly nodes: readonly (Named & { readonly vars?: object; readonly interfaces?: readonly Named[] })[];
  readonly networks?: readonly Named[];
  readonly users?: readonly Named[];
  readonly groups?: readonly Named[];
  /** Supplementary group memberships. */
  readonly memberships?: readonly { readonly user: string; readonly group: string }[];
}

/** The kinds of item for which a template can be repeated. */
export type Loop = 'node' | 'interface' | 'network' | 'user' | 'group' | 'membership';

/** Returns undefined for a template that is rendered once. */
export function loopOf(name: string): Loop | undefined {
  const [, word] = /\{\{[^}]*\b(user|group|membership)\./.exec(name) ?? [];
  if (word === 'user' || word === 'group' || word === 'membership') return word;
  if (name.includes('{{interface.')) return 'interface';
  if (name.includes('{{network.')) return 'network';
  return name.includes('{{') ? 'node' : undefined;
}

const listOfLoop: Readonly<Record<Loop, keyof RenderContext>> = {
  node: 'nodes',
  interface: 'nodes',
  network: 'networks',
  user: 'users',
  group: 'groups',
  membership: 'memberships',
};

/** Returns the parts of the context that decide a template's scopes, and what they add to the common values. */
export function scopeInputs(name: string): readonly (keyof RenderContext)[] {
  const loop = loopOf(name);
  if (loop !== undefined) return [listOfLoop[loop]];
  // A tag may name a node, whose scope the template then gets.
  return name.includes('$$') ? ['nodes'] : [];
}

/**
 * Values for one rendering, with a label for error messages. Shared by all templates, since there may be 10,000 nodes.
 */
export interface Scope {
  readonly values: object;
  readonly who: string;
  readonly node?: string;
}

/** Returns a function that gives the scopes of a loop. It makes them when they are first asked for. */
export function scopesOf({
  farm,
  vars = {},
  nodes,
  networks = [],
  users = [],
  groups = [],
  memberships = [],
}: RenderContext): (loop: Loop | 'all') => readonly Scope[] {
  const common = { farm, vars, nodes, networks, users, groups, memberships };
  const makers: Record<Loop | 'all', () => readonly Scope[]> = {
    all: () => [{ values: common, who: 'for all nodes' }],
    node: () =>
      nodes.map((node) => ({
        values: { ...common, vars: node.vars ?? vars, node },
        who: `for node ${node.name}`,
        node: node.name,
      })),
    interface: () =>
      nodes.flatMap((node) =>
        (node.interfaces ?? []).map((each) => ({
          values: { ...common, vars: node.vars ?? vars, node, interface: each },
          who: `for interface ${each.name} of node ${node.name}`,
        })),
      ),
    network: () => networks.map((network) => ({ values: { ...common, network }, who: `for network ${network.name}` })),
    user: () => users.map((user) => ({ values: { ...common, user }, who: `for user ${user.name}` })),
    group: () => groups.map((group) => ({ values: { ...common, group }, who: `for group ${group.name}` })),
    membership: () =>
      memberships.map((membership) => ({
        values: { ...common, membership },
        who: `for ${membership.user} in group ${membership.group}`,
      })),
  };
  const made = new Map<Loop | 'all', readonly Scope[]>();
  return (loop) => made.getOrInsertComputed(loop, makers[loop]);
}
