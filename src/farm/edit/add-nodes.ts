import { complaintsOf, inWords, nearest } from '../../base/complaints.ts';
import { FarmError } from '../../base/errors.ts';
import { parseFarm } from '../config/config.ts';
import { ambiguousName } from '../config/doubts.ts';
import { cardsIdentity, cardsOf, type Farm, identityText, type Node, nameShape, serverName } from '../config/farm.ts';
import { identitiesOf, nameFault } from '../config/fit.ts';
import { keysAt, nodeShape, tagShape } from '../config/schema.ts';
import { type EditedConfig, editConfig } from './edit-config.ts';
import { changeNodes, insertNodes, type NodeChange, type NodeEntry } from './nodes-text.ts';
import type { Refusal } from './refusal.ts';
import type { NewNode } from './taken.ts';
import { isKept, Taken } from './taken.ts';

export interface AddedNodes extends EditedConfig {
  readonly added: readonly Node[];
  /** Names that were given on purpose, under which a node that has left the farm wrote files: the same machine may be back. */
  readonly inheriting: readonly string[];
}

/** Adds all `machines` to farm.yaml or none, or only says what would be added. Throws `node.*`, `config.*`. */
export async function addNodes(directory: string, machines: readonly NewNode[], dryRun = false): Promise<AddedNodes> {
  let planned: readonly Planned[] = [];
  const edit = (text: string): string => {
    const plan = planNodes(parseFarm(text, directory), machines);
    const [refusal] = plan.refused.values();
    if (refusal !== undefined) throw refusal.reasons[0];
    planned = plan.planned;
    return insertPlanned(text, planned);
  };
  const edited = await editConfig(directory, edit, dryRun);
  return addedNodes(directory, edited, planned);
}

export interface Planned {
  readonly machine: NewNode;
  readonly entry: NodeEntry;
}

export function insertPlanned(text: string, planned: readonly Planned[]): string {
  const entries = planned.map(({ entry }) => entry);
  const extras = planned.flatMap(({ entry, machine: { extra } }) => (extra === undefined ? [] : [[entry.name, extra] as const]));
  return changeNodes(insertNodes(text, entries), new Map(extras));
}

export function addedNodes(directory: string, edited: EditedConfig, planned: readonly Planned[]): AddedNodes {
  const names = new Set(planned.map(({ entry }) => entry.name));
  const added = edited.farm.nodes.filter(({ name }) => names.has(name));
  return { ...edited, added, inheriting: added.map(({ name }) => name).filter((name) => isKept(directory, name)) };
}

/** Chooses what the new machines leave open, after all that they name is taken: a machine without an address must not get the one of the next line. */
export function planNodes(farm: Farm, machines: readonly NewNode[]): { readonly planned: readonly Planned[]; readonly refused: ReadonlyMap<NewNode, Refusal> } {
  const taken = new Taken(farm);
  const refused = new Map<NewNode, Refusal>();
  const refuse = (machine: NewNode, reasons: readonly FarmError[]): void => {
    refused.set(machine, { place: machine.place, machine: machine.name ?? identityText(machine), reasons });
  };
  const fitting = machines.filter((machine) => {
    const reasons = [...faultsOf(farm, machine), ...taken.complaints(machine)];
    if (reasons.length > 0) refuse(machine, reasons);
    else taken.add(machine);
    return reasons.length === 0;
  });
  const planned = fitting.flatMap((machine): readonly Planned[] => {
    try {
      const entry = entryOf(machine, taken);
      taken.add(entry);
      return [{ machine, entry }];
    } catch (error) {
      if (!(error instanceof FarmError)) throw error;
      refuse(machine, [error]);
      return [];
    }
  });
  return { planned, refused };
}

function entryOf(machine: NewNode, taken: Taken): NodeEntry {
  const { clientId, uuid, relayPort, profile, tags } = machine;
  const id = machine.id ?? taken.nextFreeId();
  return {
    name: machine.name ?? taken.nextFreeName(id),
    id,
    address: machine.address ?? taken.nextFreeAddress(machine.network),
    profile,
    tags,
    ...cardsIdentity(cardsOf(machine)),
    ...(clientId === undefined ? {} : { clientId }),
    ...(uuid === undefined ? {} : { uuid }),
    ...(relayPort === undefined ? {} : { relayPort }),
  };
}

/** Returns what is wrong with a machine by itself. The check of farm.yaml would find it too, but would name a line that is not in the file yet. */
function faultsOf(farm: Farm, machine: NewNode): readonly FarmError[] {
  const { name, profile, network, tags = [], extra } = machine;
  const faults: FarmError[] = [];
  if (identitiesOf(machine).length === 0)
    faults.push(new FarmError('node.identity', 'nothing says which machine it is', 'give its MAC address, client id, GUID or relay port'));
  if (name !== undefined && !nameShape.test(name))
    faults.push(new FarmError('node.name', `"${name}" is not a host name`, 'use letters, digits and inner hyphens, at most 63'));
  else if (name !== undefined) {
    const ambiguous = ambiguousName(name);
    if (ambiguous !== undefined) faults.push(new FarmError('node.name', ambiguous));
    for (const { message } of nameFault(name, serverName(farm))) faults.push(new FarmError('node.name', message));
  }
  const profiles = farm.profiles.map((known) => known.name);
  if (profile !== undefined && !profiles.includes(profile))
    faults.push(new FarmError('node.profile', `there is no profile ${profile}${nearest(profile, profiles)}`, `profiles of farm.yaml: ${profiles.join(', ')}`));
  const networks = farm.networks.map((known) => known.name);
  if (network !== undefined && !networks.includes(network))
    faults.push(new FarmError('node.network', `there is no network ${network}${nearest(network, networks)}`, `networks of farm.yaml: ${networks.join(', ')}`));
  for (const tag of tags)
    if (!tagShape.test(tag))
      faults.push(new FarmError('node.value', `"${tag}" is not a tag`, 'use letters, digits, dots, hyphens and underscores, at most 63'));
  for (const message of extra === undefined ? [] : extraFaults(extra))
    faults.push(new FarmError('node.value', message, 'docs/reference/farm.yaml.md describes every key'));
  return faults;
}

/** Returns what the schema of farm.yaml says about further keys of a node. */
function extraFaults(extra: NodeChange): readonly string[] {
  const parsed = nodeShape.partial().safeParse(extra, { error: inWords });
  if (parsed.success) return [];
  const issues = parsed.error.issues.map((issue) => ({ ...issue, path: ['nodes', 'n', ...issue.path] }));
  return complaintsOf(issues, keysAt).map(({ path, message }) => `${path.slice(2).join('.')}: ${message}`);
}
