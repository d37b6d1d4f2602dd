// Cuts a recorded lesson to a fraction. Each read keeps its size, so that pieces and readahead keep their effect.
import { hash } from 'node:crypto';
import { type Call, type RootCalls, scaleCalls, withPack } from '../storm/calls.ts';
import { sum } from '../storm/usage.ts';
import { forMadeUpFiles } from './files.ts';
import { type BlockRead, type Lesson, type Phase, type Step, sectorBytes } from './lesson.ts';

/** The unit in which the squashfs is kept or left out. It holds many pieces, so most runs of reads stay whole. */
const stripeBytes = 2 ** 21;

export interface ScaledStep {
  readonly phase: Phase;
  readonly blocks: readonly BlockRead[];
  readonly calls: RootCalls;
}

export interface ScaledLesson {
  readonly steps: readonly ScaledStep[];
  readonly squashfsBytes: number;
}

const stripeOf = ({ offset }: BlockRead): number => Math.floor(offset / stripeBytes);
const bytesOf = (reads: readonly BlockRead[]): number => sum(reads.map(({ bytes }) => bytes));

/** Returns the reads that `keeps` accepts. Each overlaps only with those that it overlapped with before. */
function only(reads: readonly BlockRead[], keeps: (read: BlockRead) => boolean): BlockRead[] {
  const isKept = reads.map(keeps);
  const overlapOf = (index: number, { overlap }: BlockRead): number =>
    isKept.slice(index + 1, index + 1 + overlap).filter(Boolean).length;
  return reads.flatMap((read, index) => (isKept[index] ? [{ ...read, overlap: overlapOf(index, read) }] : []));
}

/**
 * Leaves out the reads that bring nothing new. Each PC answers those from its own memory, on its own CPU. Here they
 * would all share one, and would count in the size of a phase.
 */
function withoutRepeats(steps: readonly Step[]): Step[] {
  const seen = new Set<number>();
  const isNew = ({ offset, bytes }: BlockRead): boolean => {
    const before = seen.size;
    for (let at = offset; at < offset + bytes; at += sectorBytes) seen.add(at / sectorBytes);
    return seen.size > before;
  };
  return steps.map((step) => ({ ...step, blocks: only(step.blocks, isNew) }));
}

export function scaleLesson({ image, steps: recorded }: Lesson, scale: number): ScaledLesson {
  const steps = withoutRepeats(recorded);
  const kept = chooseStripes(steps, Math.ceil(image.bytes.squashfs / stripeBytes), scale);
  const places = new Map(kept.map((stripe, index) => [stripe, index * stripeBytes]));
  const move = (read: BlockRead): BlockRead[] => {
    const place = places.get(stripeOf(read));
    return place === undefined ? [] : [{ ...read, offset: place + (read.offset % stripeBytes) }];
  };
  const packed = new Set(image.packedPaths);
  const isFromServer = ({ operation, path }: Call): boolean => operation !== 'read' || !packed.has(path);
  const scaled = (calls: readonly Call[]): Call[] => forMadeUpFiles(scaleCalls(calls, scale));
  const scaledSteps = steps.map(({ phase, blocks, calls }) => ({
    phase,
    blocks: only(blocks, (read) => places.has(stripeOf(read))).flatMap(move),
    calls: {
      plain: scaled(calls),
      withPack: scaled(phase === 'boot' ? withPack(calls, image.packedPaths) : calls.filter(isFromServer)),
    },
  }));
  // A read can reach beyond its stripe.
  const ends = scaledSteps.flatMap(({ blocks }) => blocks.map(({ offset, bytes }) => offset + bytes));
  return { steps: scaledSteps, squashfsBytes: Math.max(kept.length * stripeBytes, ...ends) };
}

/** Returns the stripes that give each phase its share of bytes, and that share of the unread ones, in ascending order. */
function chooseStripes(steps: readonly Step[], count: number, scale: number): number[] {
  const phases = steps.map(({ blocks }) => ({ reads: Map.groupBy(blocks, stripeOf), left: bytesOf(blocks) / scale }));
  const all = Array.from({ length: count }, (_, stripe) => stripe);
  const isRead = (stripe: number): boolean => phases.some(({ reads }) => reads.has(stripe));
  const kept = all.filter((stripe) => !isRead(stripe)).filter((_, index) => index % scale === 0);
  // The order is arbitrary, but the same in every run.
  const rank = (stripe: number): number => hash('sha256', String(stripe), 'buffer').readUInt32BE();
  for (const stripe of all.filter(isRead).sort((a, b) => rank(a) - rank(b))) {
    const costs = phases.map((phase) => ({ phase, bytes: bytesOf(phase.reads.get(stripe) ?? []) }));
    if (costs.some(({ phase, bytes }) => bytes > phase.left)) continue;
    for (const { phase, bytes } of costs) phase.left -= bytes;
    kept.push(stripe);
  }
  return kept.sort((a, b) => a - b);
}
