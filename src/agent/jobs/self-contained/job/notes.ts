// Saves a job's metadata and stream offsets in its directory for the next agent. A clean shutdown saves the full stream
// state.

import { join } from 'node:path';
import { unlessError } from '../../../../base/errors.ts';
import { replaceFileUnsynced } from '../../../../base/files/replace-file.ts';
import {
  type JobMetadata,
  readJobMetadata,
  readPositions,
  type StreamPositions,
} from '../../../../cluster/messages/job-metadata.ts';
import { readSavedStreams, type SavedStreams } from './saved-streams.ts';
import { consumeHandoverFile, ifParsable, readJsonIfExists, saveHandoverFile } from './state-file.ts';

const saveIntervalMs = 1000;

/** `whole`: full state from a clean shutdown. `noted`: offsets saved at most a second before a crash. */
export type RecoveredStreams =
  { readonly kind: 'whole'; readonly state: SavedStreams } | { readonly kind: 'noted'; readonly at: StreamPositions };

export interface JobNotes {
  /** Returns undefined if nothing was saved or it was already consumed. */
  left(): RecoveredStreams | undefined;
  /** Saves the offsets at most once a second. For `output` and `errors` they count bytes read. */
  note(at: () => StreamPositions): void;
  /** Saves the full stream state at clean shutdown. Throws system errors. */
  keep(state: SavedStreams): void;
  saveMetadata(metadataPath: JobMetadata): void;
  /** Returns undefined if missing or incompatible. */
  loadMetadata(): JobMetadata | undefined;
}

/** `directory` is the job's tmpfs directory, removed when it exits. */
export function jobNotes(directory: string): JobNotes {
  const streamsPath = join(directory, 'streams');
  const positionsPath = join(directory, 'positions.json');
  const metadataPath = join(directory, 'luggage.json');
  let timer: NodeJS.Timeout | undefined;
  let isClosed = false;

  return {
    left() {
      const state = consumeHandoverFile(streamsPath, readSavedStreams);
      if (state !== undefined) return { kind: 'whole', state };
      const at = ifParsable(() => readJsonIfExists(positionsPath, readPositions));
      return at === undefined ? undefined : { kind: 'noted', at };
    },
    note(at) {
      if (timer !== undefined || isClosed) return;
      timer = setTimeout(() => {
        timer = undefined;
        if (!isClosed) write(positionsPath, at());
      }, saveIntervalMs);
      timer.unref();
    },
    keep(state) {
      isClosed = true;
      clearTimeout(timer);
      saveHandoverFile(streamsPath, state);
    },
    saveMetadata: (value) => write(metadataPath, value),
    loadMetadata: () => ifParsable(() => readJsonIfExists(metadataPath, readJobMetadata)),
  };
}

function write(path: string, value: object): void {
  // The job has exited, or the tmpfs is full; the next agent then relies on older data and the home node.
  unlessError(['ENOENT', 'ENOSPC'], () => replaceFileUnsynced(path, JSON.stringify(value)));
}
