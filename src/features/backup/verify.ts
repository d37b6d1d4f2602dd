// Reads back all stored data and reports damaged files.

import { readJson } from '../../base/json/read.ts';
import { anyText, listParser, object, text } from '../../base/json/schemas.ts';
import type { OnProgress } from '../../image/progress.ts';
import { type Snapshot, snapshots } from './repository.ts';
import { type Repository, restic } from './restic.ts';

/** A possibly damaged file, and the backups that contain it. */
export interface DamagedFile {
  readonly farm: string;
  readonly path: string;
  /** Times of these backups, in milliseconds since the epoch, the oldest first. */
  readonly times: readonly number[];
}

export interface Verdict {
  /** Number of snapshots that were read. */
  readonly snapshots: number;
  readonly files: readonly DamagedFile[];
  /** Other restic errors, verbatim. */
  readonly complaints: readonly string[];
}

/** Matches damaged pack ids in the output of different restic versions. */
const packs = /\b(?:want|pack)\s+([0-9a-f]{64})\b/gi;

/** restic's final line when it finds damage. */
const damaged = /repository contains errors/;

export async function verify(repository: Repository, onProgress: OnProgress, signal?: AbortSignal): Promise<Verdict> {
  const all = await snapshots(repository, undefined, signal);
  onProgress('read everything that is stored');
  const onLine = (line: string): void => {
    const [, percent] = /(\d+\.\d+)%.*packs/.exec(line) ?? [];
    if (percent !== undefined) onProgress('read everything that is stored', undefined, Number(percent) / 100);
  };
  const { stderrLines: errors } = await restic(
    repository,
    ['check', '--read-data'],
    { signal, onLine },
    { stderr: damaged },
  );
  const about = errors.filter((line) => !damaged.test(line) && !/retrying after/.test(line));
  const names = new Set(about.flatMap((line) => [...line.matchAll(packs)].map(([, name = '']) => name)));
  const files = names.size === 0 ? [] : await filesIn(repository, [...names], all, signal);
  return { snapshots: all.length, files, complaints: about };
}

/** Returns the files with data in these packs. */
async function filesIn(
  repository: Repository,
  names: readonly string[],
  all: readonly Snapshot[],
  signal?: AbortSignal,
): Promise<readonly DamagedFile[]> {
  const { text: answer } = await restic(repository, ['find', '--json', '--pack', ...names], { signal });
  const json = answer.split('\n').findLast((line) => line.startsWith('[')) ?? '[]';
  const found = readJson(
    json,
    listParser(() => object({ path: anyText, snapshot: text })),
  );
  const files = new Map<string, { readonly farm: string; readonly path: string; readonly times: Set<number> }>();
  for (const { path, snapshot } of found) {
    const { farm, time } = all.find(({ id }) => id === snapshot) ?? { farm: '', time: 0 };
    const file = files.getOrInsertComputed(`${farm} ${path}`, () => ({ farm, path, times: new Set() }));
    file.times.add(time);
  }
  return [...files.values()].map(({ farm, path, times }) => ({
    farm,
    path,
    times: [...times].sort((one, other) => one - other),
  }));
}
