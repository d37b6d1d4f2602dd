// Reads from JSON the facts that a node tells about itself: its flags, its processors and what it has measured.
import { amount, fields, list, perhaps, whole, word } from '../../../base/fields.ts';
import { type Facts, flagsWhere, type Measures } from '../../entry.ts';

export const cpusMax = 65_535;
export const versionForm: RegExp = /^[\w.+-]{1,32}$/;

export function readFacts(value: unknown): Facts {
  const from = fields(value, 'facts');
  const flags = fields(from.get('flags'), 'flags');
  return {
    flags: flagsWhere((name) => flags.get(name) === true),
    guests: whole(from, 'guests', 0, 0xffff),
    version: word(from, 'version', versionForm),
    speed: whole(from, 'speed', 1, 2 ** 32),
    cpus: whole(from, 'cpus', 1, cpusMax),
    measures: perhaps(from, 'measures', (all, name) => readMeasures(all.get(name))),
  };
}

export function readMeasures(value: unknown): Measures {
  const from = fields(value, 'measures');
  const [memory, rates, pressure] = [fields(from.get('memory'), 'memory'), fields(from.get('rates'), 'rates'), fields(from.get('pressure'), 'pressure')];
  return {
    load: amount(from, 'load'),
    utilization: amount(from, 'utilization', 1),
    memory: {
      total: amount(memory, 'total'),
      free: amount(memory, 'free'),
      usable: amount(memory, 'usable'),
      swapTotal: amount(memory, 'swapTotal'),
      swapFree: amount(memory, 'swapFree'),
    },
    rates: {
      networkIn: amount(rates, 'networkIn'),
      networkOut: amount(rates, 'networkOut'),
      diskRead: amount(rates, 'diskRead'),
      diskWrite: amount(rates, 'diskWrite'),
    },
    pressure: { cpu: amount(pressure, 'cpu'), memory: amount(pressure, 'memory'), io: amount(pressure, 'io') },
  };
}

/** The processors and the memory of a node, as its agent reports them for the batch queue. */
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
