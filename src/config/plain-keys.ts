// The top-level keys of farm.yaml whose values `Farm` has as they are, each in a field of its name in camel case.
import * as z from 'zod';
import { type FieldName, fieldName } from './key-fields.ts';
import { sshKeySchema, userQuotaSchema } from './users/accounts.ts';

export const portSchema = z.int().min(1).max(65_535);

export const plainKeys = {
  /** The DNS domain; empty if there is none. */
  domain: z
    .string()
    .regex(/^([a-z0-9-]{1,63}(\.[a-z0-9-]{1,63})*)?$/i, 'expected a domain name such as farm.lan')
    .default(''),
  http_port: portSchema.default(80).meta({ public: true, needsRestart: true }),
  /** Whether `loader: auto` tries shim. */
  auto_shim: z.boolean().default(false).meta({ public: true }),
  /** Public keys authorized for root on nodes, in authorized_keys format. */
  ssh_keys: z.array(sshKeySchema).default([]),
  /** Default user quota per shared path, in bytes; undefined or infinite means unlimited. */
  user_quota: userQuotaSchema.optional().meta({ public: true }),
};

type PlainKeys = typeof plainKeys;

export type PlainFields = { readonly [Key in keyof PlainKeys as FieldName<Key>]: Readonly<z.output<PlainKeys[Key]>> };

/** `config` has passed the schema. */
export function plainFields(config: Readonly<Record<string, unknown>>): PlainFields {
  return Object.fromEntries(Object.keys(plainKeys).map((key) => [fieldName(key), config[key]])) as PlainFields;
}
