// The `power:` setting of farm.yaml. A profile can hold common values and each node its address.
import * as z from 'zod';

const bmcKeys = {
  /** Address of the baseboard management controller, with a port if it is not the usual one. */
  address: z
    .string()
    .regex(
      /^[a-z0-9]([a-z0-9.-]{0,251}[a-z0-9])?(:\d{1,5})?$/i,
      'expected the address or the name of the management controller',
    )
    .optional(),
  user: z
    .string()
    .regex(/^[!-~]{1,64}$/, 'expected a user name of the management controller, without blanks')
    .optional(),
  password_file: z.string().min(1).optional(),
};
const wolSchema = z.strictObject({});
/** Privilege levels of an IPMI session, the highest first. */
export const privileges = ['administrator', 'operator', 'user'] as const;
const ipmiSchema = z.strictObject({
  ...bmcKeys,
  privilege: z.enum(privileges).optional(),
  /** Number of the cipher suite. Suite 0 checks no password. */
  cipher: z.int().min(1).max(17).optional().meta({ public: true }),
});
const redfishSchema = z.strictObject({
  ...bmcKeys,
  system: z
    .string()
    .regex(/^[\w.~-]{1,64}$/, 'expected the Id of a computer system, such as "1"')
    .optional(),
  ca: z.string().min(1).optional(),
  insecure: z.boolean().optional().meta({ public: true }),
});

const powerObjectSchema = z.strictObject({
  wol: wolSchema.optional(),
  ipmi: ipmiSchema.optional(),
  redfish: redfishSchema.optional(),
});

/** Used to report unknown keys. */
export const powerSchemasByPath = {
  power: powerObjectSchema,
  'power.wol': wolSchema,
  'power.ipmi': ipmiSchema,
  'power.redfish': redfishSchema,
};

/** Schema of `wol`, or of `{ ipmi: { address: 10.9.0.1, user: admin, password_file: bmc-password } }`. */
export const powerSchema = z
  .preprocess((value) => (typeof value === 'string' ? { [value]: {} } : value), powerObjectSchema)
  .meta({ shortForm: { enum: Object.keys(powerObjectSchema.shape) } })
  .transform(({ wol, ipmi, redfish }, context): Power => {
    const settings = [
      ...(wol === undefined ? [] : [{ kind: 'wol' } as const]),
      ...(ipmi === undefined ? [] : [{ kind: 'ipmi', ...ipmi } as const]),
      ...(redfish === undefined ? [] : [{ kind: 'redfish', ...redfish } as const]),
    ];
    const [power] = settings;
    if (power !== undefined && settings.length === 1) return power;
    context.addIssue({ code: 'custom', message: 'expected one of wol, ipmi, redfish' });
    return z.NEVER;
  });

/**
 * Settings for each method. Missing keys are reported only when a power command runs, or a newly registered node would
 * invalidate farm.yaml.
 */
export type IpmiPower = { readonly kind: 'ipmi' } & Readonly<z.output<typeof ipmiSchema>>;
export type RedfishPower = { readonly kind: 'redfish' } & Readonly<z.output<typeof redfishSchema>>;
export type Power = { readonly kind: 'wol' } | IpmiPower | RedfishPower;

/** Merges settings, most specific first. The first decides the kind; keys are inherited only within that kind. */
export function inheritedPower(settings: readonly Power[]): Power {
  const [nearest] = settings;
  if (nearest === undefined) return { kind: 'wol' };
  let whole: Power = nearest;
  for (const each of settings) if (each.kind === nearest.kind) whole = { ...each, ...whole };
  return whole;
}
