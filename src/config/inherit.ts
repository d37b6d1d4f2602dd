// Resolves inheritance between profiles and nodes. The most specific value wins.
import type * as z from 'zod';
import type { ValidationIssue } from '../base/validation-errors.ts';
import { didYouMean as meant } from '../base/validation-errors.ts';
import { inheritedPower } from '../power/setting.ts';
import type { Access } from '../protocols/nfs/access.ts';
import { type Quota, unlimited } from '../vfs/private/quota.ts';
import { rootAccessSchema } from './access-setting.ts';
import { inheritedEntries } from './devices/named-entries.ts';
import type { FarmOption, Profile } from './farm.ts';
import { featureSettings } from './features.ts';
import { inheritedOpenmosix } from './openmosix-setting.ts';
import type { bootSchema, FarmConfig } from './schema.ts';
import { sharedOwner } from './shared.ts';

type BootText = z.output<typeof bootSchema>;
type ProfileText = FarmConfig['profiles'][string];

const namedKeys = ['interfaces', 'mounts', 'disks'] as const;
/** The parts of these keys are inherited separately. */
const mergedKeys = ['quota', 'power', 'openmosix', ...namedKeys] as const;

/** Defaults for keys set by neither the node nor its profiles. */
const defaults = {
  image: 'debian-13',
  kernel_args: [],
  console_login: false,
  always_on: false,
  root: 'nfs',
  forget: false,
  loader: 'auto',
  boot: 'default',
  local_boot: 'firmware',
} as const satisfies Required<Omit<BootText, (typeof mergedKeys)[number]>>;

const bootKeys = [...mergedKeys, ...(Object.keys(defaults) as (keyof typeof defaults)[])] as const;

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
export function resolveProfiles(texts: FarmConfig['profiles']): {
  readonly profiles: readonly Profile[];
  readonly issues: readonly ValidationIssue[];
} {
  const errors: ValidationIssue[] = [];
  const profiles: Profile[] = [];
  for (const name of Object.keys(texts)) {
    const line = lineage(name, texts);
    if (typeof line === 'string') errors.push({ path: ['profiles', name, 'inherit'], message: line });
    else profiles.push(profileOf(name, line));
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

function profileOf(name: string, line: readonly (readonly [string, ProfileText])[]): Profile {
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
    ...featureFields(line.map(([, text]) => text)),
  };
}

/** Returns what the features add to a profile. `texts` are the profile and its ancestors, the nearest first. */
function featureFields(texts: readonly Readonly<Record<string, unknown>>[]): Partial<Profile> {
  const fields: Partial<Profile> = {};
  for (const feature of featureSettings()) {
    const keys = Object.keys(feature.profileKeys ?? {});
    const values = keys.map((key) => [key, texts.find((text) => text[key] !== undefined)?.[key]]);
    Object.assign(fields, feature.toProfile?.(Object.fromEntries(values)));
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
  if (bootKeys.every((key) => text[key] === undefined)) return profile;
  const layers = [profile.name, ...profile.ancestors].flatMap((name) => {
    const each = texts[name];
    return each === undefined ? [] : [{ where: `profile ${name}`, text: each }];
  });
  return { ...profile, ...valuesOf([{ where: `node ${node}`, text }, ...layers]) };
}

type Values = Omit<Profile, 'name' | 'ancestors' | 'tags' | 'options' | 'shared' | 'rootAccess'>;

function valuesOf(layers: readonly Layer[]): Values {
  const origins: Record<string, string> = {};
  const resolveKey = <Key extends keyof BootText>(key: Key): NonNullable<BootText[Key]> | undefined => {
    const layer = layers.find(({ text }) => text[key] !== undefined);
    origins[key] = layer?.where ?? 'default';
    return layer?.text[key] ?? undefined;
  };
  const image = resolveKey('image') ?? defaults.image;
  const kernelArgs = resolveKey('kernel_args') ?? defaults.kernel_args;
  const consoleLogin = resolveKey('console_login') ?? defaults.console_login;
  const alwaysOn = resolveKey('always_on') ?? defaults.always_on;
  const root = resolveKey('root') ?? defaults.root;
  const forget = forgetOf(resolveKey('forget'));
  const loader = resolveKey('loader') ?? defaults.loader;
  const boot = resolveKey('boot') ?? defaults.boot;
  const localBoot = resolveKey('local_boot') ?? defaults.local_boot;
  for (const key of mergedKeys) resolveKey(key);
  const quota: Quota = {
    bytes: quotaField(layers, 'bytes') ?? unlimited.bytes,
    objects: quotaField(layers, 'objects') ?? unlimited.objects,
  };
  const power = inheritedPower(layers.flatMap(({ text }) => text.power ?? []));
  const openmosix = inheritedOpenmosix(layers.flatMap(({ text }) => text.openmosix ?? []));
  for (const { where, text } of layers)
    for (const key of namedKeys) for (const name of Object.keys(text[key] ?? {})) origins[`${key}.${name}`] ??= where;
  const devices = {
    interfaces: inheritedEntries(layers.map(({ text }) => text.interfaces)),
    mounts: inheritedEntries(layers.map(({ text }) => text.mounts)),
    disks: inheritedEntries(layers.map(({ text }) => text.disks)),
  };
  return {
    image,
    kernelArgs,
    consoleLogin,
    alwaysOn,
    root,
    forget,
    loader,
    boot,
    localBoot,
    quota,
    power,
    openmosix,
    ...devices,
    origins,
  };
}

function forgetOf(text: BootText['forget'] = defaults.forget): Profile['forget'] {
  return text === true ? { except: [] } : text || undefined;
}

/** Each quota field is inherited separately. */
function quotaField(layers: readonly Layer[], key: keyof Quota): number | undefined {
  return layers.find(({ text }) => text.quota?.[key] !== undefined)?.text.quota?.[key];
}

/** Returns the most specific DHCP option for each code. */
function nearestOptions(lists: readonly (readonly FarmOption[])[]): readonly FarmOption[] {
  const byCode = new Map<number, FarmOption>();
  for (const option of lists.flat()) if (!byCode.has(option.code)) byCode.set(option.code, option);
  return [...byCode.values()];
}
