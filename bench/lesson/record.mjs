// Makes the recording from two boots of an emulated PC: one for the NFS calls, and one for the squashfs's blocks.
import { readFileSync } from 'node:fs';
import { readCalls } from '../nfs/capture.mjs';
import { decodeOperations } from '../nfs/decode.mjs';
import { bundle } from '../support/bundle.mjs';
import { sectorBytes } from './lesson.ts';
import { writeBlocks, writeCalls, writeImage } from './recording.mjs';

/** An event of include/trace/events/block.h for a read of nbd0, whose device number is 43,0. */
const readEvent = /(\d+\.\d+): block_rq_(issue|complete): 43,0 R\w* .*?\(\) (\d+) \+ (\d+) /g;

/** Returns the reads in the kernel's trace, in the order in which they began. */
function decodeTrace(text) {
  const [, kept, written] = /entries-written: (\d+)\/(\d+)/.exec(text) ?? [];
  if (kept !== written) throw new Error(`the trace has only ${kept} of ${written} events; raise trace_buf_size`);
  const reads = [];
  const running = new Map();
  for (const [, seconds, event, sector, sectors] of text.matchAll(readEvent)) {
    const key = `${sector}+${sectors}`;
    if (event === 'complete') {
      running.delete(key);
      continue;
    }
    for (const earlier of running.values()) earlier.overlap += 1;
    const read = { offset: sector * sectorBytes, bytes: sectors * sectorBytes, overlap: 0, seconds: Number(seconds) };
    reads.push(read);
    running.set(key, read);
  }
  return reads;
}

/** Records what these sides replay. */
export async function record(/** @type {readonly string[]} */ sides) {
  const lab = /** @type {typeof import('./capture.ts')} */ (await import(await bundle('lesson/capture')));
  writeImage(lab.describeImage());
  if (sides.some((side) => side !== 'nfs')) {
    const { file, phaseEnds } = await lab.captureBlocks();
    writeBlocks(decodeTrace(readFileSync(file, 'utf8')), phaseEnds);
  }
  if (sides.includes('nfs')) {
    const { file, phaseEnds } = await lab.captureNfs();
    writeCalls(decodeOperations(readCalls(file)).operations, phaseEnds);
  }
}
