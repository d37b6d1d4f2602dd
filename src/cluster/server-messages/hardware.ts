// The processors and the memory of a node, as its agent reports them for the batch queue.
import { fields, list, whole, word } from '../../base/fields.ts';
import { cpusMax } from './facts.ts';

export interface Hardware {
  readonly sockets: number;
  /** Cores in each socket. */
  readonly cores: number;
  /** Threads in each core. */
  readonly threads: number;
  readonly memoryMiB: number;
  /** Words by which a job can ask for this kind of processor: `amd`, `avx2`. */
  readonly features: readonly string[];
}

const featuresMax = 32;

/** Throws `WireError` `shape`. */
export function readHardware(value: unknown): Hardware {
  const from = fields(value, 'hardware');
  const count = (name: string): number => whole(from, name, 1, cpusMax);
  const features = list(from, 'features', featuresMax, (feature) => word(new Map([['features', feature]]), 'features', /^[a-z][a-z0-9_]{0,31}$/));
  return { sockets: count('sockets'), cores: count('cores'), threads: count('threads'), memoryMiB: whole(from, 'memoryMiB', 1, 2 ** 32), features };
}
