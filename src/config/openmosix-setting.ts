// The `openmosix:` setting in farm.yaml, and the openmosix.config generated from it.
import * as z from 'zod';
import { hoursPattern, maxAwayMinutes } from '../cluster/formats/openmosix-config.ts';

/** The schema of `openmosix:`. Each value is inherited separately. */
export const openmosixSchema = z.strictObject({
  migrate: z.boolean().optional().meta({ public: true }),
  block: z.boolean().optional().meta({ public: true }),
  mfs: z.boolean().optional().meta({ public: true }),
  /** /mfs cache lifetime in seconds. */
  mfs_cache: z.int().min(0).max(60).optional(),
  /** CPU speed; a 1 GHz Pentium III is 10000. */
  speed: z
    .int()
    .min(1)
    .max(2 ** 32 - 1)
    .optional(),
  gateways: z.int().min(0).max(2).optional(),
  discover: z.boolean().optional().meta({ public: true }),
  home_lost: z.enum(['kill', 'restart']).optional().meta({ public: true }),
  adopt: z.enum(['users', 'all', 'off']).optional().meta({ public: true }),
  /** Whether, or during which hours, console activity expels guests. */
  people_first: z
    .custom<boolean | string>(
      (value) => typeof value === 'boolean' || (typeof value === 'string' && hoursPattern.test(value)),
      {
        message: 'write true, false, or hours such as 07:30-16:00',
      },
    )
    .optional()
    .meta({ public: true }),
  /** Minutes without keyboard or mouse input before the console is idle. */
  away_after: z.int().min(1).max(maxAwayMinutes).optional(),
});

export type OpenmosixSetting = Readonly<z.output<typeof openmosixSchema>>;

/** Merges node and profile settings; earlier entries win. */
export function inheritedOpenmosix(settings: readonly OpenmosixSetting[]): OpenmosixSetting {
  return Object.assign({}, ...settings.toReversed());
}

const yesNo = (value: boolean): string => (value ? 'yes' : 'no');

/**
 * Returns the lines of openmosix.config, which src/agent/settings/openmosix-config.ts reads. Values that are not set
 * have no line.
 */
export function openmosixLines({
  migrate,
  block,
  mfs,
  mfs_cache: cache,
  speed,
  gateways,
  discover,
  home_lost: homeLost,
  adopt,
  people_first: peopleFirst,
  away_after: awayAfter,
}: OpenmosixSetting): readonly { readonly key: string; readonly value: string }[] {
  const line = (key: string, value: string | number | undefined) =>
    value === undefined ? [] : [{ key, value: String(value) }];
  return [
    ...line('MIGRATE', migrate === undefined ? undefined : yesNo(migrate)),
    ...line('BLOCK', block === undefined ? undefined : yesNo(block)),
    ...line('MFS', mfs === undefined ? undefined : yesNo(mfs)),
    ...line('MFSCACHE', cache),
    ...line('NODESPEED', speed),
    ...line('MOSGATES', gateways),
    ...line('AUTODISC', discover === undefined ? undefined : Number(discover)),
    ...line('HOMELOST', homeLost),
    ...line('ADOPT', adopt),
    ...line('PEOPLEFIRST', typeof peopleFirst === 'boolean' ? yesNo(peopleFirst) : peopleFirst),
    ...line('AWAYAFTER', awayAfter),
  ];
}
