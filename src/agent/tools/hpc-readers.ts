// Reads the lines of /hpc/info, each of which is a node or a job as JSON.
import { amount, type Fields, fields, flag, list, oneOf, perhaps, text, texts, whole } from '../../base/fields.ts';
import { flagsWhere } from '../../cluster/entry.ts';
import { readMeasures } from '../../cluster/messages/server/facts.ts';
import type { HpcJob } from '../hpc/job-files.ts';
import type { HpcNode } from '../hpc/source.ts';

export interface SelfNode extends HpcNode {
  readonly gateways: number;
  /** Number of this node's own jobs that run elsewhere. */
  readonly abroad: number;
}

/** Most obstacles, or other sentences, in the line of one job. */
const sentencesMax = 10_000;
/** Longest sentence about a job, in characters: it may name several paths. */
const sentenceMax = 65_536;

export function readNode(value: unknown): HpcNode {
  const from = fields(value, 'a node');
  const flags = fields(from.get('flags'), 'flags');
  return {
    id: whole(from, 'id'),
    name: text(from, 'name'),
    address: text(from, 'address'),
    status: oneOf(from, 'status', ['up', 'suspect', 'down', 'left', 'unknown']),
    speed: amount(from, 'speed'),
    cpus: whole(from, 'cpus'),
    guests: whole(from, 'guests'),
    version: text(from, 'version'),
    flags: flagsWhere((name) => flag(flags, name)),
    // A node that was never heard of has an infinite age, which JSON writes as null.
    age: perhaps(from, 'age', amount) ?? Number.POSITIVE_INFINITY,
    ...readMeasures(value),
  };
}

export function readSelf(value: unknown): SelfNode {
  const from = fields(value, 'this node');
  return { ...readNode(value), gateways: whole(from, 'gateways'), abroad: whole(from, 'abroad') };
}

export function readJob(value: unknown): HpcJob {
  const from = fields(value, 'a job');
  return {
    pid: whole(from, 'pid'),
    uid: whole(from, 'uid'),
    command: text(from, 'command'),
    node: whole(from, 'node'),
    atHome: flag(from, 'atHome'),
    moves: whole(from, 'moves'),
    locked: flag(from, 'locked'),
    goingTo: perhaps(from, 'goingTo', whole),
    cpu: amount(from, 'cpu'),
    memory: amount(from, 'memory'),
    used: amount(from, 'used'),
    obstacles: list(from, 'obstacles', sentencesMax, readObstacle),
    holds: sentences(from, 'holds'),
    thinks: text(from, 'thinks', sentenceMax),
    asked: text(from, 'asked', sentenceMax),
    saved: sentences(from, 'saved'),
    ...(from.get('isPlain') === true ? { isPlain: true } : {}),
  };
}

function readObstacle(value: unknown): HpcJob['obstacles'][number] {
  const from = fields(value, 'an obstacle');
  return { code: text(from, 'code'), message: text(from, 'message', sentenceMax), remedy: text(from, 'remedy', sentenceMax) };
}

function sentences(from: Fields, name: string): readonly string[] {
  return texts(from, name, sentencesMax, sentenceMax);
}
