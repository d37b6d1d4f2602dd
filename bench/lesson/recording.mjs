// Reads and writes the files of recording/. Each phase has PHASE.nfs.txt (bench/nfs/recording.mjs) and PHASE.blocks.txt.
// A line of the latter is a read of the squashfs: offset, bytes, and how many later reads began before it ended.
import { readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { formatRecording, readRecording } from '../nfs/recording.mjs';

/** @type {import('./lesson.ts').Phase[]} */
const phases = ['boot', 'desktop', 'firefox', 'writer'];

const file = (name) => fileURLToPath(new URL(`recording/${name}`, import.meta.url));

function readBlocks(phase) {
  const lines = readFileSync(file(`${phase}.blocks.txt`), 'utf8')
    .trimEnd()
    .split('\n');
  return lines
    .map((line) => line.split(' ').map(Number))
    .map(([offset = 0, bytes = 0, overlap = 0]) => ({ offset, bytes, overlap }));
}

/**
 * Only the side `nfs` needs the calls, from which the image gets its files.
 * @returns {import('./lesson.ts').Lesson}
 */
export function readLesson({ withCalls = true } = {}) {
  return {
    image: JSON.parse(readFileSync(file('image.json'), 'utf8')),
    steps: phases.map((phase) => ({
      phase,
      blocks: readBlocks(phase),
      calls: withCalls ? readRecording(file(`${phase}.nfs.txt`)) : [],
    })),
  };
}

/** Writes a file for each phase, with the events from the end of the phase before. */
function writePhases(kind, events, phaseEnds, format) {
  for (const [index, phase] of phases.entries()) {
    const own = events.filter(({ seconds }) => seconds > (phaseEnds[index - 1] ?? 0) && seconds <= phaseEnds[index]);
    if (own.length === 0) throw new Error(`the capture has no ${kind} in the phase ${phase}`);
    writeFileSync(file(`${phase}.${kind}.txt`), format(own), 'latin1');
  }
}

export function writeCalls(calls, phaseEnds) {
  writePhases('nfs', calls, phaseEnds, formatRecording);
}

export function writeBlocks(reads, phaseEnds) {
  const formatRead = ({ offset, bytes, overlap }) => `${offset} ${bytes} ${overlap}\n`;
  writePhases('blocks', reads, phaseEnds, (own) => own.map(formatRead).join(''));
}

export function writeImage(image) {
  writeFileSync(file('image.json'), `${JSON.stringify(image, undefined, 2)}\n`);
}
