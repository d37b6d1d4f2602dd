// The key `fallback` of farm.yaml.
import * as z from 'zod';
import { defineSettings } from '../../config/feature-settings.ts';
import { parseDuration } from '../../config/quantities.ts';

declare module '../../config/farm.ts' {
  interface Farm {
    /** Undefined if the farm has `fallback: false`. */
    readonly fallback: { readonly deadlineSeconds: number } | undefined;
  }
}

const deadlineError = 'expected a duration from 1m to 1d, such as 10m';

const deadlineSchema = z.union([z.string(), z.number()], { error: deadlineError }).transform((value, context) => {
  const seconds = parseDuration(value);
  if (seconds !== undefined && seconds >= 60 && seconds <= 86_400) return seconds;
  context.addIssue({ code: 'custom', message: deadlineError });
  return z.NEVER;
});
const mapSchema = z.strictObject(
  { deadline: deadlineSchema.prefault('10m').meta({ public: true }) },
  {
    error: ({ code }) =>
      code === 'invalid_type' ? 'expected true, false, or a map such as { deadline: 30m }' : undefined,
  },
);
const schema = z
  .preprocess((value) => (value === true ? {} : value === false ? undefined : value), mapSchema.optional())
  .meta({ shortForm: { type: 'boolean' } });

export const settings = defineSettings({
  keys: { fallback: schema.prefault(true).meta({ public: true }) },
  maps: { fallback: mapSchema },
  toFarm: ({ fallback }) => ({ fallback: fallback && { deadlineSeconds: fallback.deadline } }),
});
