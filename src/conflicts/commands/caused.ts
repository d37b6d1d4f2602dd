// Says after a command which conflicts it has caused, on stderr and without changing its exit status.
import type { Command } from 'commander';
import { printable } from '../../base/printable.ts';
import { farmIfAny } from '../../cli/preconditions.ts';
import { type ConflictsByNode, foldConflicts, newConflicts, summarize, unfoldConflicts } from '../scan/fold.ts';
import type { Scan } from '../scan/record.ts';
import { findConflicts } from './find.ts';
import { conflictsText, uncheckedLines } from './summary-text.ts';

/** Call this before the command, and the returned function after it. */
export async function watchForConflicts(command: Command): Promise<(() => Promise<void>) | undefined> {
  const directory = farmIfAny(command);
  if (directory === undefined || command.opts()['dryRun'] === true) return undefined;
  const before = await scanWithDetails(directory);
  return async () => {
    const after = await scanWithDetails(directory);
    process.stderr.write(
      typeof after === 'string'
        ? `warning: farm could not check whether this has caused conflicts: ${after}\n`
        : causedText(typeof before === 'string' ? undefined : before, after),
    );
  };
}

async function scanWithDetails(directory: string): Promise<Scan | string> {
  const scan = await findConflicts(directory);
  return typeof scan === 'string' || scan.details() !== undefined ? scan : findConflicts(directory, { rescan: 'all' });
}

function causedText(before: Scan | undefined, after: Scan): string {
  if (before?.head.bases === after.head.bases) return '';
  const known = conflictsOf(before);
  const all = conflictsOf(after);
  const caused = newConflicts(known, all);
  const fresh = summarize(foldConflicts(caused), []);
  const earlier = summarize(foldConflicts(newConflicts(caused, all)), []);
  const lines = uncheckedLines(after.head.summary).map((line) => `warning: ${line}`);
  if (fresh.count > 0)
    lines.push('warning: this update does not reach files that nodes have changed too:\n', conflictsText(fresh));
  // The update may have changed these files once more.
  const example = earlier.groups[0]?.paths[0]?.path;
  if (example !== undefined) {
    const paths = `${printable(example)}${earlier.count > 1 ? ` and ${earlier.count - 1} more` : ''}`;
    lines.push(`note: earlier conflicts remain on ${earlier.nodes} (${paths}); see: farm private conflicts\n`);
  }
  return lines.join('');
}

function conflictsOf(scan: Scan | undefined): ConflictsByNode {
  return unfoldConflicts(scan?.details()?.conflicts ?? []);
}
