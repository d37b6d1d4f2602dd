// What the nodes do, both for the maker of the fixture and for the check.
import { readlinkSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { site } from '../../c195cb62/lib/site.mjs';
import { nfs, on } from '../../lib/world.mjs';

export const currentVersion = () => readlinkSync(`${site}/farm/images/lab/current`);

/** The server takes the mount of a version for a boot. */
export const boot = (node) => nfs(node, [{ deed: 'mount', path: `/lab/${currentVersion()}`, fine: false }]);

export function lock(node, ...words) {
  const { out, complaint } = on(
    node,
    process.execPath,
    fileURLToPath(new URL('lock.mjs', import.meta.url)),
    node,
    ...words,
  );
  return `${out}${complaint}`.trim();
}
