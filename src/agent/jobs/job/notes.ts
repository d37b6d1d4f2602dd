// Notes about a job for the next agent of its node: its luggage, and how far its streams are.
// They lie in the job's directory. When an agent ends in order, it keeps the streams whole.

import { join } from 'node:path';
import { systemCode } from '../../../base/errors.ts';
import { type Luggage, readLuggage, readPositions, type StreamPositions } from '../../../cluster/messages/luggage.ts';
import { ifUnderstood, jsonIn, keepFor, replaceFile, takeKept } from './kept-file.ts';
import { type KeptStreams, readKeptStreams } from './kept-streams.ts';

/** Pause between two notes, in milliseconds. */
const noteEvery = 1000;

/** The streams as the previous agent left them. `noted`: that agent was killed, and had written the positions down at most a second before. */
export type LeftStreams = { readonly kind: 'whole'; readonly state: KeptStreams } | { readonly kind: 'noted'; readonly at: StreamPositions };

export interface JobNotes {
  /** Returns undefined if the previous agent left nothing, or if its notes were taken already. */
  left(): LeftStreams | undefined;
  /** Writes the positions down, at most once a second. Those of `output` and `errors` say how far these were read. */
  note(at: () => StreamPositions): void;
  /** Keeps the streams whole, because this agent ends in order. Throws system errors. */
  keep(state: KeptStreams): void;
  /** Writes down the luggage, which goes with the job when it moves. */
  pack(luggage: Luggage): void;
  /** Returns undefined if there is no luggage, or none that this version understands. */
  packed(): Luggage | undefined;
}

/** Opens the notes in `directory`, which is the job's own, lies on a tmpfs and goes when the job ends. */
export function jobNotes(directory: string): JobNotes {
  const whole = join(directory, 'streams');
  const noted = join(directory, 'positions.json');
  const luggage = join(directory, 'luggage.json');
  let timer: NodeJS.Timeout | undefined;
  let isOver = false;

  return {
    left() {
      const state = takeKept(whole, readKeptStreams);
      if (state !== undefined) return { kind: 'whole', state };
      const at = ifUnderstood(() => jsonIn(noted, readPositions));
      return at === undefined ? undefined : { kind: 'noted', at };
    },
    note(at) {
      if (timer !== undefined || isOver) return;
      timer = setTimeout(() => {
        timer = undefined;
        if (!isOver) write(noted, at());
      }, noteEvery);
      timer.unref();
    },
    keep(state) {
      isOver = true;
      clearTimeout(timer);
      keepFor(whole, state);
    },
    pack: (value) => write(luggage, value),
    packed: () => ifUnderstood(() => jsonIn(luggage, readLuggage)),
  };
}

function write(path: string, value: object): void {
  try {
    replaceFile(path, JSON.stringify(value));
  } catch (error) {
    // The job has ended and its directory is gone. Or the memory is full: the next agent then uses an older note and what the job's home says.
    if (!['ENOENT', 'ENOSPC'].includes(systemCode(error) ?? '')) throw error;
  }
}
