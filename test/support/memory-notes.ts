// Keeps the notes about a job in memory, in place of a directory.

import type { JobNotes, RecoveredStreams } from '../../src/agent/jobs/job/notes.ts';
import type { JobMetadata } from '../../src/cluster/messages/job-metadata.ts';

/** `noted` is there from the first note on, as if the last second had never been. */
export function memoryNotes(): JobNotes & { readonly kept: () => RecoveredStreams | undefined } {
  let left: RecoveredStreams | undefined;
  let jobMetadata: JobMetadata | undefined;
  return {
    kept: () => left,
    left() {
      const told = left;
      left = undefined;
      return told;
    },
    note(at) {
      left = { kind: 'noted', at: at() };
    },
    keep(state) {
      left = { kind: 'whole', state };
    },
    saveMetadata(value) {
      jobMetadata = value;
    },
    loadMetadata: () => jobMetadata,
  };
}
