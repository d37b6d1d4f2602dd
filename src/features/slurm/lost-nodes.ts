// Finds the administrator's lines that still name a node that a command has renamed or removed.
import { FarmError } from '../../base/errors.ts';
import type { ConfigWarning } from '../../config/farm.ts';
import { foldNames } from '../../config/host-range.ts';
import { confLines, listedNames } from './conf-lines.ts';
import { readOwnFiles } from './own-files.ts';
import { batchPaths } from './paths.ts';

export function lostNodeWarnings(directory: string, lost: ReadonlySet<string>): readonly ConfigWarning[] {
  try {
    const own = readOwnFiles(batchPaths(directory).own);
    return [...confLines(own, 'slurm.conf'), ...confLines(own, 'gres.conf')].flatMap((line) => {
      const named = ['NodeName', 'Nodes'].flatMap((key) => listedNames(line, key)).filter((name) => lost.has(name));
      const message = `batch/conf/${line.place} still names ${foldNames(named)}`;
      return named.length === 0 ? [] : { message, hint: 'correct that line, so that the queue follows this change' };
    });
  } catch (error) {
    if (!(error instanceof FarmError)) throw error;
    return [{ message: error.message, hint: error.hint ?? 'run: farm doctor' }];
  }
}
