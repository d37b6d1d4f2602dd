// Chooses the machines of a list that become nodes, by `--only` and `--exclude` of `farm node import`.
import { type Ipv4, inNetwork, ipv4Number, parseCidr, parseIpv4, parseMac } from '../../base/addresses.ts';
import { FarmError } from '../../base/errors.ts';
import { printable } from '../../base/printable.ts';
import type { NewNode } from '../../config/edit/node-allocator.ts';
import { identityText } from '../../config/farm.ts';
import { expandNames, foldNames } from '../../config/host-range.ts';
import { globMatches } from '../../vfs/tags/glob.ts';
import { hostName } from './host-names.ts';
import type { Imported, ListedNode, RefusedMachine } from './imported.ts';

type Machine = Partial<ListedNode>;
type Matcher = (machine: Machine) => boolean;

const termsHint =
  'write names (pc1, pc[01-20], pc*), @tag, MAC addresses (52:54:00:*), IP addresses, ranges of them (10.0.0.20-10.0.0.60) or subnets (10.0.0.0/24), with commas between them';

/**
 * Returns the chosen machines, with the notes and omissions of this step alone. Throws `import.empty` if a term matches
 * nothing, so that a typo cannot make a node of a printer.
 */
export function chooseMachines(list: Imported, only: readonly string[], exclude: readonly string[]): Imported {
  const all = [...list.nodes, ...list.refused.map(valuesOf)];
  const wanted = matchersOf('--only', only, all);
  const unwanted = matchersOf('--exclude', exclude, all);
  const isChosen: Matcher = (machine) =>
    (wanted.length === 0 || wanted.some((matches) => matches(machine))) &&
    !unwanted.some((matches) => matches(machine));
  const nodes = list.nodes.filter(isChosen);
  const refused = list.refused.filter((refusal) => isChosen(valuesOf(refusal)));
  if (nodes.length + refused.length === 0)
    throw new FarmError('import.empty', '--exclude leaves no machine of the list', 'exclude fewer machines');
  const others = all.filter((machine) => !isChosen(machine));
  const notes: string[] = [];
  if (list.kind !== undefined && only.length + exclude.length === 0 && all.length > 1)
    notes.push(`note: ${list.kind} may include printers and phones; --only and --exclude choose the machines`);
  return {
    nodes: list.kind === 'leases' ? withoutSharedNames(nodes, notes) : nodes,
    refused,
    notes,
    ignored: others.length === 0 ? [] : [`not chosen (${others.length}): ${labelsOf(others)}`],
  };
}

function valuesOf({ listed, machine, place }: RefusedMachine): Machine {
  return listed ?? { name: machine, place };
}

function labelsOf(machines: readonly Machine[]): string {
  const names = machines.flatMap(({ name }) => name ?? []);
  const nameless = machines.filter(({ name }) => name === undefined);
  return [
    ...(names.length === 0 ? [] : [foldNames(names)]),
    ...nameless.map(({ mac, address, place }) => mac ?? address ?? place ?? 'a machine'),
  ].join(',');
}

function matchersOf(option: string, values: readonly string[], machines: readonly Machine[]): readonly Matcher[] {
  // A comma in brackets belongs to a range of names.
  const terms = values.flatMap((value) => value.split(/,(?![^[]*\])/)).map((term) => printable(term.trim()));
  return terms.map((term) => {
    const matches = matcherOf(term);
    if (term === '' || !machines.some(matches))
      throw new FarmError('import.empty', `${option} "${term}" matches no machine of the list`, termsHint);
    return matches;
  });
}

function matcherOf(term: string): Matcher {
  if (term.startsWith('@')) return ({ tags = [] }) => tags.includes(term.slice(1));
  const hasAddress = addressTest(term);
  if (hasAddress !== undefined) return ({ address }) => address !== undefined && hasAddress(address);
  const patterns = expandNames(term.toLowerCase());
  const names = new Set(patterns.map(hostName));
  const globs = patterns.filter((pattern) => /[*?]/.test(pattern));
  const macPattern = parseMac(term) ?? (term.includes(':') ? term.toLowerCase() : '');
  return ({ name = '', mac, otherMacs = [], address = '' }) =>
    (name !== '' && names.has(name.toLowerCase())) ||
    globs.some((glob) =>
      /^\d+\./.test(glob) ? globMatches(glob, address) : globMatches(hostName(glob), name.toLowerCase()),
    ) ||
    [mac, ...otherMacs].some((nic) => nic !== undefined && globMatches(macPattern, nic));
}

/** Parses an address, a range or a subnet. */
function addressTest(term: string): ((address: Ipv4) => boolean) | undefined {
  const subnet = parseCidr(term);
  if (subnet !== undefined) return (address) => inNetwork(subnet, address);
  const ends = term.split('-').map(parseIpv4);
  const first = ends[0];
  const last = ends.at(-1);
  if (first === undefined || last === undefined || ends.length > 2) return undefined;
  return (address) => ipv4Number(first) <= ipv4Number(address) && ipv4Number(address) <= ipv4Number(last);
}

/** None of the machines keeps a shared name, so that the result does not depend on the order of the leases. */
function withoutSharedNames(machines: readonly NewNode[], notes: string[]): readonly NewNode[] {
  const counts = new Map<string, number>();
  for (const { name = '' } of machines) counts.set(name.toLowerCase(), (counts.get(name.toLowerCase()) ?? 0) + 1);
  return machines.map((machine) => {
    const name = machine.name?.toLowerCase();
    if (name === undefined || (counts.get(name) === 1 && name !== 'localhost')) return machine;
    notes.push(
      `${machine.place}: ${identityText(machine)} shares the name ${machine.name} with other machines, so farm chooses one`,
    );
    return { ...machine, name: undefined };
  });
}
