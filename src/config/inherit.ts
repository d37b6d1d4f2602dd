import type { ValidationIssue } from '../base/validation-errors.ts';
import { didYouMean as meant } from '../base/validation-errors.ts';
import type { Access } from '../protocols/nfs/access.ts';
import { rootAccessSchema } from './access-setting.ts';
import type { FarmOption, Profile } from './farm.ts';
import { featureSettings } from './features.ts';
import { type BootText, type InheritedFields, inheritedFields, inheritedKeyNames } from './inherited-keys.ts';
import type { FarmConfig } from './schema.ts';
import { sharedOwner } from './shared.ts';

type ProfileText = FarmConfig['profiles'][string];

/** The maps whose entries each have an origin. */
const namedKeys = ['interfaces', 'mounts', 'disks'] as const;

/** The keys set directly on one profile or node. */
interface Layer {
  /** `profile gpu`, `node n1` */
  readonly where: string;
  readonly text: BootText;
}

/** Passes the farm's `local_boot` to the profiles that inherit from no other. */
export function withFarmDefaults({ profiles, local_boot }: FarmConfig): FarmConfig['profiles'] {
  const completed = (text: ProfileText): ProfileText =>
    text.inherit === undefined ? { ...text, local_boot: text.local_boot ?? local_boot } : text;
  return Object.fromEntries(Object.entries(profiles).map(([name, text]) => [name, completed(text)]));
}

/** Resolves all profiles, reporting missing parents and cycles. */
export function resolveProfiles(config: FarmConfig): {
  readonly profiles: readonly Profile[];
  readonly issues: readonly ValidationIssue[];
} {
  const errors: ValidationIssue[] = [];
  const profiles: Profile[] = [];
  for (const name of Object.keys(config.profiles)) {
    const line = lineage(name, config.profiles);
    if (typeof line === 'string') errors.push({ path: ['profiles', name, 'inherit'], message: line });
    else profiles.push(profileOf(name, line, config));
  }
  return { profiles, issues: errors };
}

/** Returns a profile followed by its ancestors, or an error message for a missing parent or cycle. */
function lineage(name: string, texts: FarmConfig['profiles']): readonly (readonly [string, ProfileText])[] | string {
  const line: (readonly [string, ProfileText])[] = [];
  for (let at: string | undefined = name; at !== undefined;) {
    const text: ProfileText | undefined = Object.hasOwn(texts, at) ? texts[at] : undefined;
    if (text === undefined) return `there is no profile ${at}${meant(at, Object.keys(texts))}`;
    if (line.some(([known]) => known === at))
      return `it inherits from itself: ${[...line.map(([known]) => known), at].join(' <- ')}`;
    line.push([at, text]);
    at = text.inherit;
  }
  return line;
}

function profileOf(name: string, line: readonly (readonly [string, ProfileText])[], config: FarmConfig): Profile {
  const layers = line.map(([each, text]) => ({ where: `profile ${each}`, text }));
  return {
    name,
    ancestors: line.slice(1).map(([each]) => each),
    tags: [...new Set(line.flatMap(([, text]) => text.tags))],
    options: nearestOptions(line.map(([, text]) => text.options)),
    shared: (nearest(line, 'shared') ?? []).map(({ path, tags, async, ...access }) => ({
      path,
      owner: sharedOwner(path),
      access: accessOf(access),
      tags,
      ...(async && { isAsync: true }),
    })),
    rootAccess: accessOf(nearest(line, 'root_access') ?? defaultRootAccess),
    ...valuesOf(layers),
    ...featureFields(
      line.map(([, text]) => text),
      config,
    ),
  };
}

/** Returns what the features add to a profile. `texts` are the profile and its ancestors, the nearest first. */
function featureFields(texts: readonly Readonly<Record<string, unknown>>[], config: FarmConfig): Partial<Profile> {
  const fields: Partial<Profile> = {};
  for (const feature of featureSettings()) {
    const keys = Object.keys(feature.profileKeys ?? {});
    const values = keys.map((key) => [key, texts.find((text) => text[key] !== undefined)?.[key]]);
    Object.assign(fields, feature.toProfile?.(Object.fromEntries(values), texts, config));
  }
  return fields;
}

/** Without `root_access`, a node has full access to its root. */
const defaultRootAccess = rootAccessSchema.parse({});

function nearest<Key extends 'shared' | 'root_access'>(
  line: readonly (readonly [string, ProfileText])[],
  key: Key,
): ProfileText[Key] {
  return line.find(([, text]) => text[key] !== undefined)?.[1][key];
}

function accessOf({ access, ...rest }: NonNullable<ProfileText['root_access']>): Access {
  return { readOnly: access === 'ro', ...rest };
}

/** Applies a node's overrides to its profile; returns the same object if there are none. */
export function profileFor(node: string, text: BootText, profile: Profile, texts: FarmConfig['profiles']): Profile {
  if (inheritedKeyNames.every((key) => text[key] === undefined)) return profile;
  const layers = [profile.name, ...profile.ancestors].flatMap((name) => {
    const each = texts[name];
    return each === undefined ? [] : [{ where: `profile ${name}`, text: each }];
  });
  return { ...profile, ...valuesOf([{ where: `node ${node}`, text }, ...layers]) };
}

function valuesOf(layers: readonly Layer[]): InheritedFields & Pick<Profile, 'origins'> {
  const origins: Record<string, string> = {};
  for (const key of inheritedKeyNames)
    origins[key] = layers.find(({ text }) => text[key] !== undefined)?.where ?? 'default';
  for (const { where, text } of layers)
    for (const key of namedKeys) for (const name of Object.keys(text[key] ?? {})) origins[`${key}.${name}`] ??= where;
  return { ...inheritedFields(layers.map(({ text }) => text)), origins };
}

/** Returns the most specific DHCP option for each code. */
function nearestOptions(lists: readonly (readonly FarmOption[])[]): readonly FarmOption[] {
  const byCode = new Map<number, FarmOption>();
  for (const option of lists.flat()) if (!byCode.has(option.code)) byCode.set(option.code, option);
  return [...byCode.values()];
}
