// Builds the environment in which a job's program starts.

import { portableTunables, tunablesFor } from '../../../cluster/cpu-features.ts';
import type { JobId } from '../../../cluster/job-id.ts';

export const jobVariablePrefix = 'FARM_JOB=';
const tunablesPrefix = 'GLIBC_TUNABLES=';

export function hasTunables(environment: readonly string[]): boolean {
  return environment.some((entry) => entry.startsWith(tunablesPrefix));
}

/** Returns the entry that restricts glibc to these CPU features. */
export function tunablesEntry(features: readonly string[]): string {
  return tunablesPrefix + tunablesFor(features);
}

/** Returns the environment of a job's program, given that of its mosrun. */
export function jobEnvironment(own: readonly string[], id: JobId, portable = false): readonly string[] {
  const others = own.filter((entry) => !entry.startsWith(jobVariablePrefix));
  return [...(portable ? withPortableTunables(others) : others), jobVariablePrefix + id];
}

/** Appends to the user's tunables; glibc uses the last value of each. */
function withPortableTunables(environment: readonly string[]): readonly string[] {
  const own = environment.find((entry) => entry.startsWith(tunablesPrefix));
  return [
    ...environment.filter((entry) => entry !== own),
    `${own === undefined ? tunablesPrefix : `${own}:`}${portableTunables}`,
  ];
}
