// Names a block device by its number, which is encoded as by makedev(3).
import { readlinkSync } from 'node:fs';
import { basename } from 'node:path';

export function majorAndMinor(device: bigint): string {
  return `${(device >> 8n) & 0xfffn}:${(device & 0xffn) | ((device >> 12n) & 0xf_ff00n)}`;
}

/** Returns the kernel's name, which iostat and node_exporter use too. Throws ENOENT for a file system without a device. */
export function deviceName(device: bigint): string {
  return basename(readlinkSync(`/sys/dev/block/${majorAndMinor(device)}`));
}
