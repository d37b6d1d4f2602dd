// Keeps the notes about a job in memory, in place of a directory.

import type { JobNotes, LeftStreams } from '../../src/agent/jobs/job/notes.ts';
import type { Luggage } from '../../src/cluster/messages/luggage.ts';

/** `noted` is there from the first note on, as if the last second had never been. */
export function memoryNotes(): JobNotes & { readonly kept: () => LeftStreams | undefined } {
  let left: LeftStreams | undefined;
  let luggage: Luggage | undefined;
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
    pack(value) {
      luggage = value;
    },
    packed: () => luggage,
  };
}
