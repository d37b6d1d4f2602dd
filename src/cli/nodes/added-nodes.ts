// Reports added nodes, for `farm add-node` and `farm node import`.
import { identityText } from '../../farm/config/farm.ts';
import { foldNames } from '../../farm/config/host-range.ts';
import type { AddedNodes } from '../../farm/edit/add-nodes.ts';
import { warnOfOverlayErrors } from '../overlay-warnings.ts';
import { table } from '../text.ts';

/** Prints the new nodes. Warns about unusable overlay files and private trees left by former nodes of the same name. */
export function printAdded(directory: string, edited: AddedNodes): void {
  const { added, inheriting } = edited;
  process.stdout.write(table(added.map((node) => [node.name, `id ${node.id}`, node.address, identityText(node)])));
  warnOfOverlayErrors(directory, edited);
  if (inheriting.length === 0) return;
  const names = foldNames(inheriting);
  process.stderr.write(
    `${names}: inherits the files of a former node of this name; if it is another machine: farm private wipe ${names}\n`,
  );
}
