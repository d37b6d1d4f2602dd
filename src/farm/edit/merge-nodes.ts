// Merges a machine list into farm.yaml for `farm node import`, adding and updating nodes.
import { FarmError } from '../../base/errors.ts';
import type { Farm } from '../config/farm.ts';
import { type AddedNodes, addedNodes, insertPlanned, type Planned, planNodes } from './add-nodes.ts';
import { assertDataMovable, moveNodeData } from './change-nodes.ts';
import { isServed } from './control-client.ts';
import { type Approve, editFarm } from './edit-config.ts';
import { type Difference, knownMachines, updatedNode } from './known-machines.ts';
import type { NewNode } from './node-allocator.ts';
import { changeNodes, nodesAsWritten, renameNodes } from './nodes-text.ts';
import type { Refusal } from './refusal.ts';
import { nothingTaken, type TakenOffers, takeOffers } from './take-offers.ts';

/** An existing node that also appears in the import. `name` is its name before the import. */
export interface KnownNode {
  readonly name: string;
  readonly machine: NewNode;
  readonly differences: readonly Difference[];
}

interface Merge {
  readonly planned: readonly Planned[];
  readonly known: readonly KnownNode[];
  readonly refused: readonly Refusal[];
}

/** `onRefused` receives the rejected machines and may throw to abort. Throws `config.*`. */
export async function mergeNodes(
  directory: string,
  machines: readonly NewNode[],
  dryRun: boolean,
  approve: Approve,
  onRefused: (refused: readonly Refusal[]) => void,
): Promise<AddedNodes & Omit<Merge, 'planned'> & Pick<TakenOffers, 'omissions' | 'notes'>> {
  const served = await isServed(directory);
  let merge: Merge = { planned: [], known: [], refused: [] };
  let taken = nothingTaken('');
  const edit = (text: string, farm: Farm): string => {
    merge = planMerge(farm, text, machines, served);
    onRefused(merge.refused);
    const byName = new Map([
      ...merge.known.map(({ name, machine }) => [machine.name ?? name, machine] as const),
      ...merge.planned.map(({ entry, machine }) => [entry.name, machine] as const),
    ]);
    taken = takeOffers(insertPlanned(changedText(text, merge.known), merge.planned), directory, byName);
    return taken.text;
  };
  const edited = await editFarm(directory, edit, dryRun, approve);
  if (!dryRun) moveNodeData(directory, newNames(merge.known));
  const { changes, omissions, notes } = taken;
  const known = merge.known.map((node) => {
    const more = changes.get(node.machine.name ?? node.name) ?? [];
    const differences = more.map(({ path, ...values }) => ({ key: path.join('.'), ...values }));
    return { ...node, differences: [...node.differences, ...differences] };
  });
  return { ...addedNodes(directory, edited, merge.planned), known, refused: merge.refused, omissions, notes };
}

/**
 * Plans known machines as removed and re-added, so that they can swap addresses. A rejected one keeps its old values,
 * which requires replanning.
 */
function planMerge(farm: Farm, text: string, machines: readonly NewNode[], served: boolean): Merge {
  const written = nodesAsWritten(text);
  const left = new Set(machines);
  const refused: Refusal[] = [];
  for (;;) {
    const nodes = knownMachines(farm.nodes, [...left]);
    const known = [...nodes].map(([listed, node]) => ({
      listed,
      name: node.name,
      ...updatedNode(node, Object(written[node.name]), listed),
    }));
    // Unchanged nodes go first, so that a conflict is blamed on the changed one.
    const returning = new Set(
      [...known]
        .sort((a, b) => Number(changesUniqueKey(a)) - Number(changesUniqueKey(b)))
        .map(({ machine }) => machine),
    );
    const away = new Set(nodes.values());
    const others = { ...farm, nodes: farm.nodes.filter((node) => !away.has(node)) };
    const plan = planNodes(others, [...returning, ...[...left].filter((machine) => !nodes.has(machine))]);
    const names = newNames(known);
    const count = left.size;
    for (const { listed, name, machine } of known) {
      const reasons = plan.refused.get(machine)?.reasons ?? renameErrors(farm.directory, name, names, served);
      if (reasons.length === 0) continue;
      refused.push({ place: listed.place, machine: machine.name, reasons });
      left.delete(listed);
    }
    if (left.size < count) continue;
    return {
      planned: plan.planned.filter(({ machine }) => !returning.has(machine)),
      known,
      refused: [...refused, ...plan.refused.values()],
    };
  }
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

function changedText(text: string, known: readonly KnownNode[]): string {
  const changes = known.flatMap(({ name, differences }) => {
    const values = differences.filter(({ key }) => key !== 'name').map(({ key, after }) => [key, after] as const);
    return values.length === 0 ? [] : [[name, Object.fromEntries(values)] as const];
  });
  return renameNodes(changeNodes(text, new Map(changes)), newNames(known));
}
