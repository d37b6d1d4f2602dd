// Makes the initramfs for a node's first boot. It is the whole one without the few drivers whose added firmware is
// large. A node that boots from such a card finds it in a list, and reboots for the whole initramfs.
import type { CpioEntry } from '../formats/cpio.ts';
import { addedFirmwareIn } from './added-firmware.ts';

export const commonInitramfsFile = 'initramfs.common';

/** Has a line `PATTERN MODULE` for each PCI alias of the drivers that are left out. */
const omittedDriversList = 'etc/farm/omitted-drivers';

/**
 * The most firmware that a driver in the common initramfs may have. bnx2, the onboard NIC of many old servers, stays
 * below this. The omitted modules are larger than all that stays.
 */
const maxFirmwareBytes = 256 << 10;

/**
 * Returns undefined if there is nothing to leave out. `files` has each module with its firmware, and `needs` its
 * dependencies.
 */
export function commonEntries(
  entries: readonly CpioEntry[],
  files: ReadonlyMap<string, readonly CpioEntry[]>,
  needs: ReadonlyMap<string, readonly string[]>,
): CpioEntry[] | undefined {
  const added = addedFirmwareIn(entries);
  const isLarge = (name: string): boolean =>
    added.reduce((sum, { module, data }) => sum + (module === name ? data.length : 0), 0) > maxFirmwareBytes;
  const omitted = new Set(files.keys().filter((name) => [name, ...(needs.get(name) ?? [])].some(isLarge)));
  if (omitted.size === 0) return undefined;
  const omittedEntries = new Set([...omitted].flatMap((name) => files.get(name) ?? []));
  const lines = pciAliasesIn(entries).flatMap(({ pattern, module }) =>
    omitted.has(module) ? `${pattern} ${module}\n` : [],
  );
  return [
    ...entries.filter((entry) => !omittedEntries.has(entry)),
    { path: omittedDriversList, mode: 0o644, kind: 'file', data: Buffer.from(lines.join(''), 'latin1') },
  ];
}

function pciAliasesIn(entries: readonly CpioEntry[]): { readonly pattern: string; readonly module: string }[] {
  const table = entries.find(({ path }) => path.endsWith('/modules.alias'));
  const text = table?.kind === 'file' ? Buffer.from(table.data).toString('latin1') : '';
  return [...text.matchAll(/^alias (pci:\S+) (\S+)$/gm)].map(([, pattern = '', module = '']) => ({ pattern, module }));
}
