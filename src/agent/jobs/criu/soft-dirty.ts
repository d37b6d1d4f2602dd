// Counts the memory that a process has written since criu last saved it, by the kernel's soft-dirty bits.
// Documentation/admin-guide/mm/soft-dirty.rst and pagemap.rst; smaps is in proc_pid_smaps(5).
import { readFileSync } from 'node:fs';
import { open, readFile } from 'node:fs/promises';
import { systemCode } from '../../../base/errors.ts';

const pageBytes = 4096;
const entryBytes = 8;
/** Bytes of pagemap that are read at once; they describe 512 MiB of memory. */
const pieceBytes = 2 ** 20;
/**
 * A region that is larger than `bytes`, and more than `times` as large as the pages in it, counts as written without a look at its pages. An address sanitizer
 * has a region of 20 TB.
 */
const sparse = { bytes: 2 ** 30, times: 16 } as const;

/** A region with pages of the process' own. `anonymous`: size of these pages, in bytes. */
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
    if (kilobytes > 0) regions.push({ from: Number.parseInt(from, 16), to: Number.parseInt(to, 16), anonymous: kilobytes * 1024 });
  }
  return regions;
}

let isTracking: boolean | undefined;

/** Returns true if this kernel has soft-dirty bits. Such a kernel marks each new region with the flag `sd`; on any other, criu refuses a round of pre-copy. */
export function tracksWrites(): boolean {
  isTracking ??= /^VmFlags:.* sd\b/m.test(readFileSync('/proc/self/smaps', 'latin1'));
  return isTracking;
}

/** Counts the pages in a piece of pagemap that are the process' own, present or swapped out, and written: bits 63 and 62, 61, 55 of each entry. */
export function countWritten(pagemap: Uint8Array): number {
  let pages = 0;
  for (let at = entryBytes - 1; at < pagemap.length; at += entryBytes) {
    const [top = 0, next = 0] = [pagemap[at], pagemap[at - 1]];
    if ((top & 0xc0) !== 0 && (top & 0x20) === 0 && (next & 0x80) !== 0) pages += 1;
  }
  return pages;
}

/** Returns the memory that was written, in bytes; 0 for a process that has ended. Shared memory does not count. */
export async function writtenSince(pid: number): Promise<number> {
  try {
    const regions = parseRegions(await readFile(`/proc/${pid}/smaps`, 'latin1'));
    const pagemap = await open(`/proc/${pid}/pagemap`);
    try {
      let bytes = 0;
      const piece = new Uint8Array(pieceBytes);
      for (const { from, to, anonymous } of regions) {
        if (to - from > sparse.bytes && to - from > sparse.times * anonymous) {
          bytes += anonymous;
          continue;
        }
        const end = (to / pageBytes) * entryBytes;
        for (let at = (from / pageBytes) * entryBytes; at < end; at += pieceBytes) {
          const { bytesRead } = await pagemap.read(piece, 0, Math.min(pieceBytes, end - at), at);
          bytes += countWritten(piece.subarray(0, bytesRead)) * pageBytes;
        }
      }
      return bytes;
    } finally {
      await pagemap.close();
    }
  } catch (error) {
    if (['ENOENT', 'ESRCH'].includes(systemCode(error) ?? '')) return 0;
    throw error;
  }
}
