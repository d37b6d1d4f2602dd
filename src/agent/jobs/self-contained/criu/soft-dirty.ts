// Counts the memory that a process has written since criu last saved it, by the kernel's soft-dirty bits.
// Documentation/admin-guide/mm/soft-dirty.rst and pagemap.rst; smaps is in proc_pid_smaps(5).
import { readFileSync } from 'node:fs';
import { open, readFile } from 'node:fs/promises';
import { hasCode } from '../../../../base/errors.ts';

const pageBytes = 4096;
const entryBytes = 8;
/** One pagemap read covers 512 MiB of memory. */
const chunkBytes = 2 ** 20;
/**
 * A region over `bytes` and over `times` its populated size is assumed dirty without a scan. AddressSanitizer maps 20
 * TB.
 */
const sparse = { bytes: 2 ** 30, times: 16 } as const;

/** A mapping with `anonymous` bytes of private pages. */
export interface Region {
  readonly from: number;
  readonly to: number;
  readonly anonymous: number;
}

/** Reads the regions in /proc/PID/smaps. Pages that were swapped out count, too. */
export function parseRegions(smaps: string): readonly Region[] {
  const regions: Region[] = [];
  for (const text of smaps.split(/^(?=[0-9a-f]+-[0-9a-f]+ )/m)) {
    const [, from = '', to = ''] = /^([0-9a-f]+)-([0-9a-f]+) /.exec(text) ?? [];
    let kilobytes = 0;
    for (const [, number] of text.matchAll(/^(?:Anonymous|Swap):\s+(\d+) kB$/gm)) kilobytes += Number(number);
    if (kilobytes > 0)
      regions.push({ from: Number.parseInt(from, 16), to: Number.parseInt(to, 16), anonymous: kilobytes * 1024 });
  }
  return regions;
}

let isTracking: boolean | undefined;

/** Detects soft-dirty support by the `sd` flag on new mappings. CRIU needs it for pre-copy. */
export function hasSoftDirty(): boolean {
  isTracking ??= /^VmFlags:.* sd\b/m.test(readFileSync('/proc/self/smaps', 'latin1'));
  return isTracking;
}

/** Counts pagemap entries that are present or swapped (bits 63, 62), private (61 clear) and soft-dirty (55). */
export function countDirtyPages(pagemap: Uint8Array): number {
  let pages = 0;
  for (let at = entryBytes - 1; at < pagemap.length; at += entryBytes) {
    const top = pagemap[at] ?? 0;
    const next = pagemap[at - 1] ?? 0;
    if ((top & 0xc0) !== 0 && (top & 0x20) === 0 && (next & 0x80) !== 0) pages += 1;
  }
  return pages;
}

/** Excludes shared memory. Returns 0 if the process has exited. */
export async function dirtyBytesOf(pid: number): Promise<number> {
  try {
    const regions = parseRegions(await readFile(`/proc/${pid}/smaps`, 'latin1'));
    await using pagemap = await open(`/proc/${pid}/pagemap`);
    let bytes = 0;
    const chunk = new Uint8Array(chunkBytes);
    for (const { from, to, anonymous } of regions) {
      if (to - from > sparse.bytes && to - from > sparse.times * anonymous) {
        bytes += anonymous;
        continue;
      }
      const end = (to / pageBytes) * entryBytes;
      for (let at = (from / pageBytes) * entryBytes; at < end; at += chunkBytes) {
        const { bytesRead } = await pagemap.read(chunk, 0, Math.min(chunkBytes, end - at), at);
        bytes += countDirtyPages(chunk.subarray(0, bytesRead)) * pageBytes;
      }
    }
    return bytes;
  } catch (error) {
    if (hasCode(error, ['ENOENT', 'ESRCH'])) return 0;
    throw error;
  }
}
