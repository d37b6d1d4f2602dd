// Packs a root's CPU microcode for the kernel's early loader (Documentation/arch/x86/microcode.rst), which reads only
// an uncompressed cpio archive at the start of the initramfs.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type CpioEntry, cpioFile, encodeCpio } from '../formats/cpio.ts';
import { firmwareIn } from './firmware.ts';

/** Debian appends .initramfs to the updates that may only be loaded early. */
const vendorFiles = {
  AuthenticAMD: /^amd-ucode\/microcode_amd\w*\.bin$/,
  GenuineIntel: /^intel-ucode\/[0-9a-f]{2}-[0-9a-f]{2}-[0-9a-f]{2}(?:\.initramfs)?$/,
};

const directory = 'kernel/x86/microcode';

/** Returns an archive of the microcode in `firmwareDirectory`, or an empty buffer if there is none. */
export function microcodeArchive(firmwareDirectory: string, epoch: number): Buffer {
  const present = firmwareIn(firmwareDirectory).sort();
  const files = Object.entries(vendorFiles).flatMap(([vendor, pattern]): CpioEntry[] => {
    const updates = present
      .filter((path) => pattern.test(path))
      .map((path) => readFileSync(join(firmwareDirectory, path)));
    // Deduplicate: an update that covers several CPU models is installed once per model.
    const data = Buffer.concat(
      updates.filter((update, index) => updates.findIndex((other) => other.equals(update)) === index),
    );
    return data.length === 0 ? [] : [{ path: `${directory}/${vendor}.bin`, mode: 0o644, kind: 'file', data }];
  });
  if (files.length === 0) return Buffer.alloc(0);
  const parents = ['kernel', 'kernel/x86', directory].map(
    (path): CpioEntry => ({ path, mode: 0o755, kind: 'directory' }),
  );
  // Intel CPUs need updates aligned to 16 bytes, and the kernel uses them in place. Align the data by preceding it with
  // an empty file whose name has the right length.
  for (const padding of ['', '....', '........', '............']) {
    const spacer: CpioEntry = {
      path: `${directory}/Filler${padding}`,
      mode: 0o644,
      kind: 'file',
      data: Buffer.alloc(0),
    };
    const archive = encodeCpio([...parents, spacer, ...files], epoch);
    const intel = cpioFile(archive, `${directory}/GenuineIntel.bin`);
    if (intel === undefined || (intel.byteOffset - archive.byteOffset) % 16 === 0) return archive;
  }
  throw new Error('cpio records are not aligned to four bytes');
}
