// state/hours.json: the last opening in which each node was on. Without it, a server that restarts would wake the PCs
// that people have switched off.

import { join } from 'node:path';
import { unlessError, WireError } from '../../base/errors.ts';
import { readState } from '../../base/files/read-input.ts';
import { readJson } from '../../base/json/read.ts';
import { objectParser, optional, recordOf, text } from '../../base/json/schemas.ts';
import { stateDirectory } from '../../config/directory.ts';
import { runInWorker } from '../../host/workers/run-in-worker.ts';
import type { Identities } from '../../nodes/machines/renames.ts';

export interface Openings {
  /** Wall-clock times by node name. */
  readonly wasOnIn: Readonly<Record<string, string>>;
  readonly identities?: Identities | undefined;
}

const readStored = objectParser(() => ({ wasOnIn: recordOf(text), identities: optional(recordOf(text)) }));

function pathIn(directory: string): string {
  return join(stateDirectory(directory), 'hours.json');
}

/** Throws an error that names the file if it is damaged. */
export function readOpenings(directory: string): Openings {
  const stored = unlessError(['ENOENT'], () => readState(pathIn(directory)));
  try {
    return stored === undefined ? { wasOnIn: {} } : readJson(stored, readStored);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    throw new Error(`${pathIn(directory)} is damaged (${error.message}), so farm goes on without it`, { cause: error });
  }
}

/** Writes in a thread, since the sync would hold up the boots of a room that has just been woken. */
export function storeOpenings(directory: string, openings: Openings): Promise<unknown> {
  return runInWorker('replaceFile', { path: pathIn(directory), text: `${JSON.stringify(openings)}\n` });
}
