// Finds the conflicts of all nodes for a command. That updates the record, from which a running server takes its status.
import { errorMessage, systemCode } from '../../base/errors.ts';
import { builtinOverlays } from '../../cli/package.ts';
import { programFiles } from '../../cli/program-files.ts';
import { foldNames } from '../../config/host-range.ts';
import { currentConflicts, type ScanOptions } from '../scan/current.ts';
import type { Scan } from '../scan/record.ts';
import { type ConflictSummary, noConflicts } from '../summary.ts';

/** Returns the reason if no scan is possible, which must not fail a command that has other work. */
export async function findConflicts(directory: string, options: ScanOptions = {}): Promise<Scan | string> {
  try {
    return await currentConflicts({ directory, builtinOverlays, programFiles: programFiles(), ...options });
  } catch (error) {
    if (systemCode(error) === undefined) throw error;
    return errorMessage(error);
  }
}

/** If no scan is possible, all `nodes` are listed as unchecked. */
export async function conflictSummary(
  directory: string,
  nodes: readonly { readonly name: string }[],
  options?: ScanOptions,
): Promise<ConflictSummary> {
  const scan = await findConflicts(directory, options);
  if (typeof scan !== 'string') return scan.head.summary;
  return { ...noConflicts, unchecked: [{ nodes: foldNames(nodes.map(({ name }) => name)), error: scan }] };
}
