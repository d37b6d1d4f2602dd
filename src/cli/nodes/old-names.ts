// Warns about files that still have the name of a renamed or removed node.
import { existsSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import { overlayDirectory } from '../../config/directory.ts';
import type { EditedFarm } from '../../config/edit/edit-config.ts';
import { featureSettings } from '../../config/features.ts';
import { printWarnings } from '../print-warnings.ts';

/** `names` maps old names to new ones. */
export function warnOfOldNames(directory: string, names: ReadonlyMap<string, string>): void {
  const visit = (parent: string): void => {
    for (const entry of readdirSync(parent, { withFileTypes: true })) {
      const path = join(parent, entry.name);
      const [, old = ''] = /\$\$HOST=([^$.]+)/.exec(entry.name) ?? [];
      const now = names.get(old) ?? old;
      if (now !== old)
        process.stderr.write(
          `${path} is still tagged with the old name ${old}; rename the file if ${now} should get it\n`,
        );
      if (entry.isDirectory()) visit(path);
    }
  };
  const overlays = overlayDirectory(directory);
  if (names.size > 0 && existsSync(overlays)) visit(overlays);
}

export async function warnOfLostNodes({ farm, previous }: EditedFarm): Promise<void> {
  const namesOf = ({ nodes }: EditedFarm['farm']): Set<string> => new Set(nodes.map(({ name }) => name));
  const lost = namesOf(previous).difference(namesOf(farm));
  for (const feature of featureSettings()) printWarnings((await feature.lostNodeWarnings?.(farm, lost)) ?? []);
}
