// Merges a machine list into farm.yaml for `farm node import`, adding and updating nodes.
import { FarmError } from '../../base/errors.ts';
import type { Farm, Node } from '../farm.ts';
import { type AddedNodes, addedNodes, insertPlanned, type Planned, planNodes } from './add-nodes.ts';
import { type AppliedSettings, applyImportedSettings, nothingApplied } from './apply-imported-settings.ts';
import { assertDataMovable, moveNodeData, renameSeats } from './change-nodes.ts';
import { isServed } from './control-client.ts';
import { type Displaced, nodesInTheWay, planDisplacement } from './displaced-nodes.ts';
import { type Approve, editFarm } from './edit-config.ts';
import { type Difference, knownMachines, updatedNode } from './known-machines.ts';
import type { NewNode } from './node-allocator.ts';
import { changeNodes, nodesAsWritten, renameNodes } from './nodes-text.ts';
import type { Refusal } from './refusal.ts';

/** An existing node that also appears in the import. `name` is its name before the import. */
export interface KnownNode {
  readonly name: string;
  readonly machine: NewNode;
  readonly differences: readonly Difference[];
}

interface Merge {
  readonly planned: readonly Planned[];
  readonly known: readonly KnownNode[];
  readonly displaced: readonly Displaced[];
  readonly refused: readonly Refusal[];
}

/**
 * `running` names the nodes that must not lose their address to a machine of the list. `onRefused` receives the rejected
 * machines and may throw to abort. Throws `config.*`.
 */
export async function mergeNodes(
  directory: string,
  machines: readonly NewNode[],
  running: ReadonlySet<string>,
  dryRun: boolean,
  approve: Approve,
  onRefused: (refused: readonly Refusal[]) => void,
): Promise<AddedNodes & Omit<Merge, 'planned'> & Pick<AppliedSettings, 'omissions' | 'notes'>> {
  const served = await isServed(directory);
  let merge: Merge = { planned: [], known: [], displaced: [], refused: [] };
  let applied = nothingApplied('');
  const edit = (text: string, farm: Farm): string => {
    merge = planMerge(farm, text, machines, running, served);
    onRefused(merge.refused);
    const byName = new Map([
      ...merge.known.map(({ name, machine }) => [machine.name ?? name, machine] as const),
      ...merge.planned.map(({ entry, machine }) => [entry.name, machine] as const),
    ]);
    applied = applyImportedSettings(insertPlanned(changedText(text, merge), merge.planned), directory, byName);
    return applied.text;
  };
  const edited = await editFarm(directory, edit, dryRun, approve, (write) =>
    renameSeats(directory, newNames(merge.known), write),
  );
  if (!dryRun) moveNodeData(directory, newNames(merge.known));
  const { changes, omissions, notes } = applied;
  const known = merge.known.map((node) => {
    const more = changes.get(node.machine.name ?? node.name) ?? [];
    const differences = more.map(({ path, ...values }) => ({ key: path.join('.'), ...values }));
    return { ...node, differences: [...node.differences, ...differences] };
  });
  const { planned, displaced, refused } = merge;
  return { ...addedNodes(directory, edited, planned), known, displaced, refused, omissions, notes };
}

/** A rejected machine keeps its old values and displaces no node, which requires replanning. */
function planMerge(
  farm: Farm,
  text: string,
  machines: readonly NewNode[],
  running: ReadonlySet<string>,
  served: boolean,
): Merge {
  const written = nodesAsWritten(text);
  const inTheWay = nodesInTheWay(farm.nodes, machines);
  const left = new Set(machines);
  const refused: Refusal[] = [];
  for (;;) {
    const { displaced, blocked } = planDisplacement(farm, [...left], inTheWay, running);
    const round = blocked.size > 0 ? blocked : planRound(farm, written, [...left], displaced, served);
    if ('planned' in round) return { ...round, refused: [...refused, ...round.refused] };
    for (const [listed, refusal] of round) {
      refused.push(refusal);
      left.delete(listed);
    }
  }
}

/**
 * Plans known machines as removed and re-added, so that they can swap addresses. If the plan depends on machines that
 * are rejected, returns those instead.
 */
function planRound(
  farm: Farm,
  written: ReturnType<typeof nodesAsWritten>,
  machines: readonly NewNode[],
  displaced: readonly Displaced[],
  served: boolean,
): Merge | ReadonlyMap<NewNode, Refusal> {
  const placeholders = new Map(displaced.map(({ node, placeholder }) => [node, placeholder]));
  const moved = (node: Node): Node => ({ ...node, address: placeholders.get(node) ?? node.address });
  const nodes = knownMachines(farm.nodes, machines);
  const known = [...nodes].map(([listed, node]) => ({
    listed,
    name: node.name,
    ...updatedNode(moved(node), Object(written[node.name]), listed),
  }));
  // Unchanged nodes go first, so that a conflict is blamed on the changed one.
  const returning = new Set(
    [...known].sort((a, b) => Number(changesUniqueKey(a)) - Number(changesUniqueKey(b))).map(({ machine }) => machine),
  );
  const away = new Set(nodes.values());
  const others = { ...farm, nodes: farm.nodes.filter((node) => !away.has(node)).map(moved) };
  const plan = planNodes(others, [...returning, ...machines.filter((machine) => !nodes.has(machine))]);
  const names = newNames(known);
  const rejected = new Map<NewNode, Refusal>();
  for (const { listed, name, machine } of known) {
    const reasons = plan.refused.get(machine)?.reasons ?? renameErrors(farm.directory, name, names, served);
    if (reasons.length > 0) rejected.set(listed, { place: listed.place, machine: machine.name, reasons });
  }
  if (rejected.size > 0) return rejected;
  const freed = new Set(displaced.map(({ node }) => node.address));
  const displacing = [...plan.refused].filter(([{ address }]) => address !== undefined && freed.has(address));
  if (displacing.length > 0) return new Map(displacing);
  return {
    planned: plan.planned.filter(({ machine }) => !returning.has(machine)),
    known,
    displaced,
    refused: [...plan.refused.values()],
  };
}

function changesUniqueKey({ differences }: KnownNode): boolean {
  return differences.some(({ key }) => ['name', 'id', 'ip', 'mac'].includes(key));
}

function renameErrors(
  directory: string,
  name: string,
  names: ReadonlyMap<string, string>,
  served: boolean,
): readonly FarmError[] {
  const wanted = names.get(name);
  if (wanted === undefined) return [];
  try {
    assertDataMovable(directory, new Map([[name, wanted]]), served, names);
    return [];
  } catch (error) {
    if (!(error instanceof FarmError)) throw error;
    return [error];
  }
}

/** Returns a map from old to new node names. */
export function newNames(known: readonly KnownNode[]): ReadonlyMap<string, string> {
  return new Map(
    known.flatMap(({ name, differences }) =>
      differences.filter(({ key }) => key === 'name').map(({ after }) => [name, String(after)]),
    ),
  );
}

function changedText(text: string, { known, displaced }: Merge): string {
  const placeholders = new Map(displaced.map(({ node, placeholder }) => [node.name, { ip: placeholder }]));
  const changes = known.flatMap(({ name, differences }) => {
    const values = differences.filter(({ key }) => key !== 'name').map(({ key, after }) => [key, after] as const);
    return values.length === 0 ? [] : [[name, Object.fromEntries(values)] as const];
  });
  return renameNodes(changeNodes(changeNodes(text, placeholders), new Map(changes)), newNames(known));
}
