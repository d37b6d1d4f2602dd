// The keys that a profile inherits from its ancestors, and that a node may override. Each is declared only here: the
// schema, the fields of `Profile` in camel case, and the lines of `farm node show` follow from `inheritedKeys`.
import * as z from 'zod';
import type { LoaderChoice } from '../boot/plan.ts';
import { inheritedPower, powerSchema } from '../power/setting.ts';
import { type Quota, unlimited } from '../vfs/private/quota.ts';
import { bootActions } from './actions.ts';
import { interfacesSchema } from './devices/interfaces-schema.ts';
import { inheritedEntries } from './devices/named-entries.ts';
import { disksSchema, mountsSchema } from './devices/storage.ts';
import { kernelArgsSchema } from './kernel-args.ts';
import { type FieldName, fieldName } from './key-fields.ts';
import { inheritedOpenmosix, openmosixLines, openmosixSchema } from './openmosix-setting.ts';
import { sizeSchema } from './quantities.ts';

const rootKinds = ['nfs', 'ram', 'stream'] as const;
export type RootKind = (typeof rootKinds)[number];

interface InheritedKey<Schema extends z.ZodType, Value> {
  readonly schema: Schema;
  /** Returns the profile's value from those that are written, the most specific first. */
  inherit(written: readonly z.output<Schema>[]): Value;
  /** Returns what `farm node show` prints, or undefined for no line. By default it prints the value. */
  show?(value: Value): unknown;
}

/** Returns `key` unchanged. It lets TypeScript infer the types of its functions from the schema. */
function merged<Schema extends z.ZodType, Value>(key: InheritedKey<Schema, Value>): InheritedKey<Schema, Value> {
  return key;
}

/** Declares a key whose most specific value wins whole. */
function nearest<Schema extends z.ZodType>(
  schema: Schema,
  byDefault: z.output<Schema>,
  show: (value: z.output<Schema>) => unknown = (value) => value,
): InheritedKey<Schema, z.output<Schema>> {
  return { schema, inherit: ([value = byDefault]) => value, show };
}

const noLine = (): undefined => undefined;

const imageSchema = z.string().regex(/^[a-z0-9][a-z0-9._-]*$/, 'expected an image name such as debian-13');

const loaderSchema = z.enum([
  'auto',
  'ipxe',
  'ipxe-snp',
  'pxelinux',
  'grub',
  'shim',
  'nbi',
] satisfies readonly LoaderChoice[]);

export const quotaObjectSchema = z.strictObject({
  bytes: sizeSchema.optional().meta({ public: true }),
  objects: z.int().min(1).optional().meta({ public: true }),
});
/** `2g`, or `{ bytes: 2g, objects: 100000 }`. */
const quotaSchema = z
  .preprocess((value) => (typeof value === 'object' ? value : { bytes: value }), quotaObjectSchema)
  .meta({ shortForm: { type: ['string', 'number'] } });

const keptPathSchema = z
  .string()
  .regex(/^(\/(?!\.\.?(\/|$))[^/*?\0]+)+\/?$/, 'expected an absolute path without wildcards, such as /var/log');
/** `true`, or `{ except: [/var/log] }`. */
const forgetSchema = z.union([z.boolean(), z.strictObject({ except: z.array(keptPathSchema) })], {
  error: 'expected true, false, or the paths to keep, such as { except: [/var/log] }',
});

const inheritedKeys = {
  /** The image's name under `images/`. */
  image: nearest(imageSchema.meta({ public: true }), 'debian-13'),
  /** Whether the root is mounted by NFS, loaded into memory or streamed. */
  root: nearest(z.enum(rootKinds).meta({ public: true }), 'nfs'),
  /** Present if each boot starts from a clean image, with the paths that it keeps. */
  forget: merged({
    schema: forgetSchema.meta({ public: true }),
    inherit: ([forget]): { readonly except: readonly string[] } | undefined =>
      forget === true ? { except: [] } : forget || undefined,
    show: (forget) => forget && (forget.except.length === 0 || forget),
  }),
  loader: nearest(loaderSchema.meta({ public: true }), 'auto'),
  /** The default boot action. */
  boot: nearest(z.enum(bootActions).meta({ public: true }), 'default'),
  local_boot: nearest(z.enum(['firmware', 'loader']).meta({ public: true }), 'firmware', (way) =>
    way === 'loader' ? way : undefined,
  ),
  /** Arguments that are added to the kernel command line. */
  kernel_args: nearest(kernelArgsSchema.meta({ public: true }), []),
  /** True if root is logged in on the consoles without a password. */
  console_login: nearest(z.boolean().meta({ public: true }), false),
  /** True if nobody switches these nodes off, so that programs may run there without protection. */
  always_on: nearest(z.boolean().meta({ public: true }), false, (isOn) => isOn || undefined),
  /** The limits of the private tree. Each is inherited separately. */
  quota: merged({
    schema: quotaSchema.meta({ public: true }),
    inherit: (quotas): Quota => ({
      bytes: quotas.find(({ bytes }) => bytes !== undefined)?.bytes ?? unlimited.bytes,
      objects: quotas.find(({ objects }) => objects !== undefined)?.objects ?? unlimited.objects,
    }),
    show: noLine,
  }),
  /** How the nodes are switched on and off. */
  power: merged({ schema: powerSchema.meta({ public: true }), inherit: inheritedPower, show: ({ kind }) => kind }),
  openmosix: merged({
    schema: openmosixSchema,
    inherit: inheritedOpenmosix,
    show: (setting) => openmosixLines(setting).map(({ key, value }) => `${key}=${value}`),
  }),
  // `farm node show` gives each entry of these three a line of its own.
  interfaces: merged({ schema: interfacesSchema, inherit: (maps) => inheritedEntries(maps), show: noLine }),
  mounts: merged({ schema: mountsSchema, inherit: (maps) => inheritedEntries(maps), show: noLine }),
  disks: merged({ schema: disksSchema, inherit: (maps) => inheritedEntries(maps), show: noLine }),
};

type Keys = typeof inheritedKeys;

export type InheritedFields = {
  readonly [Key in keyof Keys as FieldName<Key>]: Readonly<ReturnType<Keys[Key]['inherit']>>;
};

const declarations = (Object.keys(inheritedKeys) as (keyof Keys)[]).map((key) => ({
  key,
  field: fieldName(key),
  ...(inheritedKeys[key] as InheritedKey<z.ZodType, unknown>),
}));

export const inheritedKeyNames = declarations.map(({ key }) => key);

/** The keys are optional, since a default would hide an inherited value. */
export const bootSchema = z.strictObject(
  Object.fromEntries(declarations.map(({ key, schema }) => [key, schema.optional()])) as {
    [Key in keyof Keys]: z.ZodOptional<Keys[Key]['schema']>;
  },
);

export type BootText = z.output<typeof bootSchema>;

/** `texts` are a node or a profile and its ancestors, the most specific first. */
export function inheritedFields(texts: readonly BootText[]): InheritedFields {
  const fields: Record<string, unknown> = {};
  for (const { key, field, inherit } of declarations)
    fields[field] = inherit(texts.map((text) => text[key]).filter((value) => value !== undefined));
  // A streamed root always forgets, so it gives way to a `forget` that keeps something and is at least as specific.
  // Otherwise its node forgets also when it boots a version that cannot be streamed, and so has a private tree.
  const { forget } = texts.find((text) => text.forget !== undefined || text.root !== undefined) ?? {};
  const keeps = forget === false || (typeof forget === 'object' && forget.except.length > 0);
  if (fields['root'] === 'stream') Object.assign(fields, keeps ? { root: 'nfs' } : { forget: { except: [] } });
  return fields as InheritedFields;
}

/** Returns the keys and values that `farm node show` prints. */
export function shownValues(fields: InheritedFields): readonly { readonly key: string; readonly value: unknown }[] {
  return declarations
    .map(({ key, field, show }) => ({ key, value: show === undefined ? fields[field] : show(fields[field]) }))
    .filter(({ value }) => value !== undefined);
}
