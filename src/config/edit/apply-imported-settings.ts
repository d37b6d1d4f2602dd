// Adds imported interfaces, mounts, disks and BMCs to nodes, as far as they fit what farm.yaml has.
import { isDeepStrictEqual } from 'node:util';
import { FarmError } from '../../base/errors.ts';
import { parseFarm } from '../config.ts';
import { interfaceAddress } from '../devices/interfaces.ts';
import type { Node } from '../farm.ts';
import { foldNames } from '../host-range.ts';
import { sizeSchema } from '../quantities.ts';
import type { ImportedSetting, Omission } from './imported-settings.ts';
import type { NewNode } from './node-allocator.ts';
import { type Draft, NodeDrafts } from './node-drafts.ts';
import { type NodeChange, updateNodes, type ValueChange, valueChanges } from './nodes-text.ts';

export interface AppliedSettings {
  readonly text: string;
  readonly changes: ReadonlyMap<string, readonly ValueChange[]>;
  readonly omissions: readonly Omission[];
  /** Consequences that the administrator must know. */
  readonly notes: readonly string[];
}

interface Attempt {
  readonly draft: Draft;
  readonly place: string | undefined;
  readonly imported: ImportedSetting;
}

export function nothingApplied(text: string): AppliedSettings {
  return { text, changes: new Map(), omissions: [], notes: [] };
}

/** `machines` are nodes of the farm.yaml `text`, by name. Throws `config.*` only if `text` itself is invalid. */
export function applyImportedSettings(
  text: string,
  directory: string,
  machines: ReadonlyMap<string, NewNode>,
): AppliedSettings {
  if (machines.values().every(({ importedSettings = [] }) => importedSettings.length === 0))
    return nothingApplied(text);
  const drafts = new NodeDrafts(parseFarm(text, directory), text);
  const attempts = drafts.all.flatMap((draft) => {
    const { place, importedSettings = [] } = machines.get(draft.node.name) ?? {};
    return importedSettings.map((imported) => ({ draft, place, imported }));
  });
  const omissions = applyAll(drafts, attempts);
  const changed = drafts.all.filter(({ original, written }) => original !== written);
  const changes = new Map(changed.map(({ node, original, written }) => [node.name, valueChanges(original, written)]));
  try {
    const after = updateNodes(text, new Map(changed.map((draft) => [draft.node.name, draft])));
    return { text: after, changes, omissions, notes: notesOn(changed) };
  } catch (error) {
    if (!(error instanceof FarmError)) throw error;
    const reason = `${error.message}; ${error.hint}`;
    return { ...nothingApplied(text), omissions: attempts.map((attempt) => omissionOf(attempt, reason)) };
  }
}

/** Repeats while a setting is applied, since a VLAN needs its parent first, and an address may become free. */
function applyAll(drafts: NodeDrafts, attempts: readonly Attempt[]): readonly Omission[] {
  for (let pending = attempts; ;) {
    const omissions: Omission[] = [];
    const next = pending.flatMap((attempt) => {
      const { details = {}, ...imported } = attempt.imported;
      const reason = obstacle(attempt.draft, imported) ?? apply(drafts, attempt.draft, imported);
      if (reason !== undefined) {
        omissions.push(omissionOf(attempt, reason));
        return [attempt];
      }
      return Object.entries(details).map(([what, values]) => ({
        ...attempt,
        imported: { ...imported, what: `${what} of ${imported.what}`, values },
      }));
    });
    if (omissions.length === pending.length) return omissions;
    pending = next;
  }
}

function omissionOf({ draft, place, imported }: Attempt, reason: string): Omission {
  return { place, node: draft.node.name, what: imported.what, reason };
}

/** Returns a reason against a setting that validation would accept. */
function obstacle({ node, written }: Draft, { key, name, values }: ImportedSetting): string | undefined {
  const { power, origins } = node.profile;
  if (key === 'power' && power.kind !== name && origins[key] !== 'default')
    return `farm.yaml chooses \`power: ${power.kind}\``;
  if (Object(written[key])[name] === false) return `farm.yaml sets \`${key}.${name}\` to false`;
  if (String(values['from']).startsWith(`${node.network.server}:`))
    return "it comes from farm's own address; add the path to the profile's `shared`";
  return undefined;
}

/** Adds the values that the node neither has nor inherits, or returns the reason against it. */
function apply(drafts: NodeDrafts, draft: Draft, imported: ImportedSetting): string | undefined {
  const { key, name, values } = imported;
  const present = presentValues(draft.node, imported);
  const added: Record<string, unknown> = {};
  for (const [field, value] of Object.entries(values)) {
    const old = present[field];
    const parsed = field === 'swap' ? (sizeSchema.safeParse(value).data ?? value) : value;
    if (value === undefined || isDeepStrictEqual(old, parsed)) continue;
    const merged = mergedValue(field, old, value);
    if (merged === undefined) return `the node keeps its different \`${key}.${name}.${field}\``;
    if (merged !== old) added[field] = merged;
  }
  if (Object.keys(added).length === 0) return undefined;
  // `power: ipmi` and `/data: nas:/data` are short forms.
  const entries = typeof draft.written[key] === 'string' ? {} : Object(draft.written[key]);
  const entry = typeof entries[name] === 'string' ? { from: entries[name] } : entries[name];
  return drafts.set(draft, key, { ...entries, [name]: { ...entry, ...added } });
}

/** Addresses follow the list, as `ip` does, and a route joins the others. Returns undefined for a conflict. */
function mergedValue(field: string, old: unknown, value: unknown): unknown {
  if (old === undefined || (field === 'address' && old !== 'dhcp')) return value;
  if (field !== 'routes' || !Array.isArray(old) || !Array.isArray(value)) return undefined;
  const [route] = value;
  if (old.some((each) => isDeepStrictEqual(each, route))) return old;
  return old.some(({ to }) => to === route.to) ? undefined : [...old, route];
}

function presentValues(node: Node, { key, name }: ImportedSetting): NodeChange {
  if (key === 'power') return node.profile.power;
  if (key !== 'interfaces') return node.profile[key].find((each) => each.name === name) ?? {};
  const setting = node.profile.interfaces.find((each) => each.name === name);
  const own = setting && interfaceAddress(setting, node);
  return { ...setting, address: own === undefined ? setting?.address : `${own.address}/${own.prefix}` };
}

function notesOn(drafts: readonly Draft[]): readonly string[] {
  const changedIn = (key: string): readonly Node[] =>
    drafts.filter(({ original, written }) => original[key] !== written[key]).map(({ node }) => node);
  const note = (nodes: readonly Node[], text: string): readonly string[] =>
    nodes.length === 0 ? [] : [`${foldNames(nodes.map(({ name }) => name))}: ${text}`];
  return [
    ...note(
      changedIn('power').filter(({ profile: { power } }) => !('user' in power && 'password_file' in power)),
      'farm power uses Wake-on-LAN instead of the BMC until `power.ipmi` of the node or its profile has both `user` and `password_file`',
    ),
    ...note(
      changedIn('disks'),
      'the imported `disks` are partitioned at the next boot if they are blank; one with partitions stays unused until you wipe it (farm docs nodes/storage)',
    ),
  ];
}
