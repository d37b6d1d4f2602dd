// The keys `lock_after` and `log_out_after` of a profile in farm.yaml.
import * as z from 'zod';
import { defineSettings } from '../../config/feature-settings.ts';
import { parseDuration } from '../../config/quantities.ts';

declare module '../../config/farm.ts' {
  interface Profile {
    /** The minutes without input after which a screen locks. Absent for the default, which is in `watch-idle`. */
    readonly lockAfterMinutes?: number;
    /** The minutes without input after which a desktop is logged out after hours. Absent if it never is. */
    readonly logOutAfterMinutes?: number;
  }
}

/** The longest time. The X server takes at most 32,767 s. */
const maxMinutes = 480;

const expectedMinutes = 'expected whole minutes from 1m to 8h, such as 10m, or infinite';
const minutesSchema = z
  .string({ error: expectedMinutes })
  .transform((text) => (/\d$/.test(text) ? 0 : (parseDuration(text) ?? 0) / 60))
  .refine(
    (minutes) =>
      minutes === Number.POSITIVE_INFINITY || (Number.isInteger(minutes) && minutes >= 1 && minutes <= maxMinutes),
    expectedMinutes,
  )
  .optional()
  .meta({ public: true });

export const settings = defineSettings({
  profileKeys: { lock_after: minutesSchema, log_out_after: minutesSchema },
  toProfile: ({ lock_after: lockAfterMinutes, log_out_after: logOutAfterMinutes }) => ({
    ...(lockAfterMinutes !== undefined && { lockAfterMinutes }),
    ...(logOutAfterMinutes !== undefined && Number.isFinite(logOutAfterMinutes) && { logOutAfterMinutes }),
  }),
  templateValues({ profiles }) {
    if (profiles.every(({ lockAfterMinutes }) => lockAfterMinutes === undefined)) return {};
    // Every profile has an entry, because a template's `lookup` refuses a missing one.
    const entries = profiles.map(({ name, lockAfterMinutes: minutes }) => [
      name,
      minutes !== undefined && (Number.isFinite(minutes) ? String(minutes) : 'never'),
    ]);
    return { screenLocks: Object.fromEntries(entries) };
  },
});
