// The luggage of a job: everything that goes with it besides its memory, on a move and in a checkpoint.
// That is its history, the wishes of its user, the positions of its streams, and the versions that it needs.
import { amount, type Fields, fields, flag, list, oneOf, perhaps, text, texts, whole, wholes } from '../../base/fields.ts';
import { nodeIdMax } from '../../cluster/map/map.ts';

/** The wishes of a job's user: the options of mosrun. */
export interface Wishes {
  /** mosrun -L, nomig, or the file `lock`: the balancer does not move the job. */
  readonly locked: boolean;
  /** mosrun -j: the nodes that the job may be on; undefined: all nodes. */
  readonly allowed: readonly number[] | undefined;
  /** mosrun -c, -i: what the job does most. */
  readonly hint: 'cpu' | 'io' | undefined;
  /** mosrun -n, -s, -f, -t, -d: thousandths of the job's statistics that are kept after each interval, in seconds. */
  readonly decay: { readonly keep: number; readonly interval: number | undefined } | undefined;
  /** mosrun -A: minutes between checkpoints; undefined: none are made. */
  readonly checkpoint: number | undefined;
}

export const noWishes: Wishes = { locked: false, allowed: undefined, hint: undefined, decay: undefined, checkpoint: undefined };

export interface Luggage {
  /** How often the job has moved. */
  readonly moves: number;
  /** Processor time that the job has used on all nodes, in milliseconds. */
  readonly used: number;
  /** Processors that the job wants. */
  readonly cpu: number;
  /** Bytes of its memory that the job writes in a second. */
  readonly dirtyRate: number;
  /** Part of its time, 0 to 1, that the job waited for the files of its home. */
  readonly calls?: number | undefined;
  /** The nodes that the job has left, and how many milliseconds ago. */
  readonly left: readonly { readonly node: number; readonly ago: number }[];
  readonly wishes: Wishes;
  /** The home has called the job back. */
  readonly recalled: boolean;
  /** Milliseconds since the job's last checkpoint, or since the job began. */
  readonly checkpointed?: number | undefined;
  /** The features of the processor that the job's programs may have seen; absent: those of the node where it runs. */
  readonly features?: readonly string[] | undefined;
}

/** Most nodes that are remembered: enough for five minutes of moves every few seconds. Older moves say nothing. */
const leftMax = 128;

/** Adds a node to those that a job has left. */
export function leftWith<Left>(left: readonly Left[], one: Left): readonly Left[] {
  return [...left, one].slice(-leftMax);
}

export function readWishes(value: unknown): Wishes {
  const from = fields(value, 'wishes');
  return {
    locked: flag(from, 'locked'),
    allowed: perhaps(from, 'allowed', (all, name) => wholes(all, name, nodeIdMax, 1, nodeIdMax)),
    hint: perhaps(from, 'hint', (all, name) => oneOf(all, name, ['cpu', 'io'])),
    decay: perhaps(from, 'decay', (all, name) => {
      const decay = fields(all.get(name), name);
      return { keep: whole(decay, 'keep', 0, 1000), interval: perhaps(decay, 'interval', (some, word) => whole(some, word, 1, 3600)) };
    }),
    checkpoint: perhaps(from, 'checkpoint', (all, name) => whole(all, name, 1)),
  };
}

export function readLuggage(value: unknown): Luggage {
  const from = fields(value, 'luggage');
  return {
    moves: whole(from, 'moves'),
    used: amount(from, 'used'),
    cpu: amount(from, 'cpu'),
    dirtyRate: amount(from, 'dirtyRate'),
    calls: perhaps(from, 'calls', amount),
    left: list(from, 'left', leftMax, (item) => {
      const one = fields(item, 'left');
      return { node: whole(one, 'node', 1, nodeIdMax), ago: amount(one, 'ago') };
    }),
    wishes: readWishes(from.get('wishes')),
    recalled: flag(from, 'recalled'),
    checkpointed: perhaps(from, 'checkpointed', amount),
    features: perhaps(from, 'features', (all, name) => texts(all, name, featuresMax, versionMax)),
  };
}

/** Offsets in the streams of a job: the number of bytes that have passed through each since the job began. */
export interface StreamPositions {
  readonly input: number;
  readonly inputEnded: boolean;
  readonly output: number;
  readonly errors: number;
  /** Offset in the orders to the job (`control`), and offset in the events of the job (`events`); 0 if absent. */
  readonly control?: number;
  readonly events?: number;
}

export function readPositions(value: unknown): StreamPositions {
  const from = fields(value, 'positions');
  const [control = 0, events = 0] = (['control', 'events'] as const).map((name) => perhaps(from, name, whole));
  return { input: whole(from, 'input'), inputEnded: flag(from, 'inputEnded'), output: whole(from, 'output'), errors: whole(from, 'errors'), control, events };
}

/** The properties of a node that must be the same where a job is frozen and where it is restored. */
export interface Versions {
  readonly agent: string;
  /** Release of the kernel, as `uname -r` prints it. */
  readonly kernel: string;
  /** Version of criu; empty on a node without criu. */
  readonly criu: string;
  /** The farm's image that the node has booted; empty where it is not known. */
  readonly image: string;
  /** Features of the processor: `flags` in /proc/cpuinfo. */
  readonly features: readonly string[];
}

/** Most features of a processor; there are some 150 today. */
const featuresMax = 1000;
const versionMax = 200;

export function readVersions(from: Fields, name: string): Versions {
  const versions = fields(from.get(name), name);
  return {
    agent: text(versions, 'agent', versionMax),
    kernel: text(versions, 'kernel', versionMax),
    criu: text(versions, 'criu', versionMax),
    image: text(versions, 'image', versionMax),
    features: texts(versions, 'features', featuresMax, versionMax),
  };
}
