// The profile key `rebuild` of farm.yaml.
import * as z from 'zod';
import type { Farm } from '../../config/farm.ts';
import { defineSettings } from '../../config/feature-settings.ts';

declare module '../../config/farm.ts' {
  interface Profile {
    /** True if farm rebuilds the profile's image every week, and restarts the profile's nodes with it. */
    readonly rebuildsWeekly?: boolean;
  }
}

export const settings = defineSettings({
  profileKeys: { rebuild: z.enum(['weekly', 'never']).optional().meta({ public: true }) },
  toProfile: ({ rebuild }) => (rebuild === 'weekly' ? { rebuildsWeekly: true } : {}),
});

/** Returns the images of the nodes whose profile has `rebuild: weekly`. A node may have another image than its profile. */
export function weeklyImages({ nodes }: Pick<Farm, 'nodes'>): readonly string[] {
  return [...new Set(nodes.flatMap(({ profile }) => (profile.rebuildsWeekly === true ? profile.image : [])))];
}
