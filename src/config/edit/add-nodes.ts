import { FarmError } from '../../base/errors.ts';
import { describeZodIssue, didYouMean, toValidationIssues } from '../../base/validation-errors.ts';
import { identitiesOf, nodeNameErrors } from '../consistency.ts';
import { type Farm, hostLabelPattern, identityFromMacs, identityText, macsOf, type Node, serverName } from '../farm.ts';
import { keysAt, nodeSchema, tagNamePattern } from '../schema.ts';
import { ambiguousName } from '../warnings.ts';
import { type EditedFarm, editFarm } from './edit-config.ts';
import type { NewNode } from './node-allocator.ts';
import { hasPrivateTree, NodeAllocator } from './node-allocator.ts';
import { changeNodes, insertNodes, type NodeChange, type NodeEntry } from './nodes-text.ts';
import type { Refusal } from './refusal.ts';

export interface AddedNodes extends EditedFarm {
  readonly added: readonly Node[];
  /** Explicitly given names that inherit a removed node's files; it may be the same machine. */
  readonly inheriting: readonly string[];
  readonly skipped: Planned['skipped'];
}

/** Adds all `machines` or none. Throws `node.*`, `config.*`. */
export async function addNodes(directory: string, machines: readonly NewNode[], dryRun = false): Promise<AddedNodes> {
  let planned: readonly Planned[] = [];
  const edit = (text: string, farm: Farm): string => {
    const plan = planNodes(farm, machines);
    const [refusal] = plan.refused.values();
    if (refusal !== undefined) throw refusal.reasons[0];
    planned = plan.planned;
    return insertPlanned(text, planned);
  };
  const edited = await editFarm(directory, edit, dryRun);
  return addedNodes(directory, edited, planned);
}

export interface Planned {
  readonly machine: NewNode;
  readonly entry: NodeEntry;
  /** Notes on the ids and addresses that it would have had, but for another machine. */
  readonly skipped: readonly string[];
}

export function insertPlanned(text: string, planned: readonly Planned[]): string {
  const entries = planned.map(({ entry }) => entry);
  const extras = planned.flatMap(({ entry, machine: { extra } }) =>
    extra === undefined ? [] : [[entry.name, extra] as const],
  );
  return changeNodes(insertNodes(text, entries), new Map(extras));
}

export function addedNodes(directory: string, edited: EditedFarm, planned: readonly Planned[]): AddedNodes {
  const names = new Set(planned.map(({ entry }) => entry.name));
  const added = edited.farm.nodes.filter(({ name }) => names.has(name));
  return {
    ...edited,
    added,
    skipped: planned.flatMap(({ skipped }) => skipped),
    inheriting: added.map(({ name }) => name).filter((name) => hasPrivateTree(directory, name)),
  };
}

/** Reserves all explicit values before allocating, so that no machine gets a later entry's address. */
export function planNodes(
  farm: Farm,
  machines: readonly NewNode[],
): { readonly planned: readonly Planned[]; readonly refused: ReadonlyMap<NewNode, Refusal> } {
  const taken = new NodeAllocator(farm);
  const refused = new Map<NewNode, Refusal>();
  const refuse = (machine: NewNode, reasons: readonly FarmError[]): void => {
    refused.set(machine, { place: machine.place, machine: machine.name ?? identityText(machine), reasons });
  };
  const accepted = machines.filter((machine) => {
    const reasons = [...validateMachine(farm, machine), ...taken.conflicts(machine)];
    if (reasons.length > 0) refuse(machine, reasons);
    else taken.add(machine);
    return reasons.length === 0;
  });
  const planned = accepted.flatMap((machine): readonly Planned[] => {
    try {
      taken.skipped.clear();
      const entry = entryOf(machine, taken);
      taken.add(entry);
      return [{ machine, entry, skipped: [...taken.skipped] }];
    } catch (error) {
      if (!(error instanceof FarmError)) throw error;
      refuse(machine, [error]);
      return [];
    }
  });
  return { planned, refused };
}

function entryOf(machine: NewNode, taken: NodeAllocator): NodeEntry {
  const { clientId, uuid, relayPort, profile, tags } = machine;
  const id = machine.id ?? taken.nextFreeId(profile);
  return {
    name: machine.name ?? taken.nextFreeName(id),
    id,
    address: machine.address ?? taken.nextFreeAddress(machine.network, machine.avoided),
    profile,
    tags,
    ...identityFromMacs(macsOf(machine)),
    ...(clientId === undefined ? {} : { clientId }),
    ...(uuid === undefined ? {} : { uuid }),
    ...(relayPort === undefined ? {} : { relayPort }),
  };
}

/** Validates one machine early; farm.yaml validation would cite a line that does not exist yet. */
function validateMachine(farm: Farm, machine: NewNode): readonly FarmError[] {
  const { name, profile, network, tags = [], extra } = machine;
  const errors: FarmError[] = [];
  if (identitiesOf(machine).length === 0)
    errors.push(
      new FarmError(
        'node.identity',
        'the new node has nothing that identifies its machine',
        'give its MAC address, client id, GUID or relay port',
      ),
    );
  if (name !== undefined && !hostLabelPattern.test(name))
    errors.push(
      new FarmError('node.name', `"${name}" is not a host name`, 'use letters, digits and inner hyphens, at most 63'),
    );
  else if (name !== undefined) {
    const ambiguous = ambiguousName(name);
    if (ambiguous !== undefined) errors.push(new FarmError('node.name', ambiguous));
    for (const { message } of nodeNameErrors(name, serverName(farm))) errors.push(new FarmError('node.name', message));
  }
  const profiles = farm.profiles.map((known) => known.name);
  if (profile !== undefined && !profiles.includes(profile))
    errors.push(
      new FarmError(
        'node.profile',
        `there is no profile ${profile}${didYouMean(profile, profiles)}`,
        `profiles of farm.yaml: ${profiles.join(', ')}`,
      ),
    );
  const networks = farm.networks.map((known) => known.name);
  if (network !== undefined && !networks.includes(network))
    errors.push(
      new FarmError(
        'node.network',
        `there is no network ${network}${didYouMean(network, networks)}`,
        `networks of farm.yaml: ${networks.join(', ')}`,
      ),
    );
  for (const tag of tags)
    if (!tagNamePattern.test(tag))
      errors.push(
        new FarmError(
          'node.value',
          `"${tag}" is not a tag`,
          'use letters, digits, dots, hyphens and underscores, at most 63',
        ),
      );
  for (const message of extra === undefined ? [] : extraKeyErrors(extra))
    errors.push(new FarmError('node.value', message, 'for every key, see: farm docs reference/farm.yaml'));
  return errors;
}

/** Validates a node's extra keys against the schema. */
function extraKeyErrors(extra: NodeChange): readonly string[] {
  const parsed = nodeSchema.partial().safeParse(extra, { error: describeZodIssue });
  if (parsed.success) return [];
  const issues = parsed.error.issues.map((issue) => ({ ...issue, path: ['nodes', 'n', ...issue.path] }));
  return toValidationIssues(issues, keysAt).map(({ path, message }) => `${path.slice(2).join('.')}: ${message}`);
}
