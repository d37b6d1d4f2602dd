// Keeps track of the firmware that an initramfs has although its root does not: that of the recipe key `nic_firmware`.
// The initramfs lists these files itself, for images/initramfs/init.d/handover.sh and for the versions that are made from it.
import type { CpioEntry } from '../formats/cpio.ts';

/** Has a line `MODULE FILE` for each file and driver. */
export const addedFirmwareList = 'etc/farm/added-firmware';

/** Contents by the path below lib/firmware. */
export type FirmwareFiles = ReadonlyMap<string, Buffer>;

export function formatAddedFirmware(pathsByModule: ReadonlyMap<string, readonly string[]>): string {
  return [...pathsByModule].flatMap(([module, paths]) => paths.map((path) => `${module} ${path}\n`)).join('');
}

export interface AddedFile {
  readonly module: string;
  readonly path: string;
  readonly data: Buffer;
}

/** Returns the added firmware among the entries of a whole initramfs. */
export function addedFirmwareIn(entries: readonly CpioEntry[]): AddedFile[] {
  const contents = new Map(entries.flatMap((entry) => (entry.kind === 'file' ? [[entry.path, entry.data]] : [])));
  const lines = Buffer.from(contents.get(addedFirmwareList) ?? [])
    .toString('latin1')
    .split('\n');
  return lines.flatMap((line) => {
    const [module = '', path = ''] = line.split(' ');
    const data = contents.get(`lib/firmware/${path}`);
    return data === undefined ? [] : [{ module, path, data: Buffer.from(data) }];
  });
}
