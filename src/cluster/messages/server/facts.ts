// Validates the JSON form of a node's flags, CPUs and measurements.
import { fields, integer, list, matchingText, nonNegative, optionalField } from '../../../base/fields.ts';
import { flagsWhere, type Measures, type NodeFacts } from '../../entry.ts';

export const maxCpus = 65_535;
export const versionPattern: RegExp = /^[\w.+-]{1,32}$/;

export function readFacts(value: unknown): NodeFacts {
  const from = fields(value, 'facts');
  const flags = fields(from.get('flags'), 'flags');
  return {
    flags: flagsWhere((name) => flags.get(name) === true),
    guests: integer(from, 'guests', 0, 0xffff),
    version: matchingText(from, 'version', versionPattern),
    speed: integer(from, 'speed', 1, 2 ** 32),
    cpus: integer(from, 'cpus', 1, maxCpus),
    measures: optionalField(from, 'measures', (all, name) => readMeasures(all.get(name))),
  };
}

export function readMeasures(value: unknown): Measures {
  const from = fields(value, 'measures');
  const [memory, rates, pressure] = [
    fields(from.get('memory'), 'memory'),
    fields(from.get('rates'), 'rates'),
    fields(from.get('pressure'), 'pressure'),
  ];
  return {
    load: nonNegative(from, 'load'),
    utilization: nonNegative(from, 'utilization', 1),
    memory: {
      total: nonNegative(memory, 'total'),
      free: nonNegative(memory, 'free'),
      usable: nonNegative(memory, 'usable'),
      swapTotal: nonNegative(memory, 'swapTotal'),
      swapFree: nonNegative(memory, 'swapFree'),
      ...(memory.get('lent') === undefined ? {} : { lent: nonNegative(memory, 'lent') }),
    },
    rates: {
      networkIn: nonNegative(rates, 'networkIn'),
      networkOut: nonNegative(rates, 'networkOut'),
      diskRead: nonNegative(rates, 'diskRead'),
      diskWrite: nonNegative(rates, 'diskWrite'),
    },
    pressure: {
      cpu: nonNegative(pressure, 'cpu'),
      memory: nonNegative(pressure, 'memory'),
      io: nonNegative(pressure, 'io'),
    },
  };
}

/** A node's CPUs and memory, as reported for the batch queue. */
export interface Hardware {
  readonly sockets: number;
  /** Cores in each socket. */
  readonly cores: number;
  /** Threads in each core. */
  readonly threads: number;
  readonly memoryMiB: number;
  /** CPU features that a job can request: `amd`, `avx2`. */
  readonly features: readonly string[];
}

const maxFeatures = 32;

/** Throws `WireError` `shape`. */
export function readHardware(value: unknown): Hardware {
  const from = fields(value, 'hardware');
  const count = (name: string): number => integer(from, name, 1, maxCpus);
  const features = list(from, 'features', maxFeatures, (feature) =>
    matchingText(new Map([['features', feature]]), 'features', /^[a-z][a-z0-9_]{0,31}$/),
  );
  return {
    sockets: count('sockets'),
    cores: count('cores'),
    threads: count('threads'),
    memoryMiB: integer(from, 'memoryMiB', 1, 2 ** 32),
    features,
  };
}
