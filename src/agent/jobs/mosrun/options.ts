// Parses the arguments of mosrun and its wrappers, following openMosix's mosrun(1). Pure.
import { FarmError } from '../../../base/errors.ts';
import { parseShortOptions } from '../../../base/short-options.ts';
import { maxNodeId } from '../../../cluster/map/map-entry.ts';
import type { JobOptions } from '../../../cluster/messages/job-metadata.ts';
import { wrappers } from '../../../cluster/mosrun-names.ts';
import { type NamedNode, nodeNamed } from './node-names.ts';

/** Where a job starts. `here`: its home node. `best`: the balancer's choice. `one`: a random one of `nodes`. */
export type Placement =
  { readonly kind: 'here' } | { readonly kind: 'best' } | { readonly kind: 'one'; readonly nodes: readonly number[] };

export interface MosrunCommand {
  readonly args: readonly [string, ...string[]];
  /** Id of a job to restore from its last checkpoint instead of running a program. */
  readonly restore: string | undefined;
  /** argv[0], if different from the program's path. */
  readonly name: string | undefined;
  readonly place: Placement;
  /** True if the job may run anywhere when it cannot run at `place`. */
  readonly force: boolean;
  /** Set by -l: the job does not inherit its caller's lock. */
  readonly unlocks: boolean;
  /** Set by --portable. */
  readonly portable?: true;
  /** Set by --allow-unprotected: its user accepts that a process is killed if the node that runs it fails. */
  readonly allowsUnprotected?: true;
  /** Set by --wide: the memory that each worker is expected to need. */
  readonly workerBytes?: number;
  /** True for a job that must be able to outlive its home, and so cannot use it for system calls. */
  readonly isSelfContained?: true;
  readonly options: JobOptions;
}

/**
 * Share of a job's statistics retained per decay step, for -n, -s and -f. openMosix's values, as in
 * src/agent/balancing-rules/job.ts.
 */
const decayPerMille = { n: 1000, s: 975, f: 926 } as const;
const maxCheckpointMinutes = 7 * 24 * 60;
const maxDecaySeconds = 3600;
/** A C compiler, or Python with numpy, needs about this much. */
const defaultWorkerMegabytes = 100;
const maxWorkerMegabytes = 999_999;

const usages: Readonly<Record<string, string>> = {
  mosrun:
    'mosrun [-h|-ID|-jLIST|-b] [-F] [-l|-L|-k] [-c|-i] [-n|-s|-f|-t SECONDS|-d KEEP] [-A MINUTES] [--allow-unprotected] [--self-contained] [--portable] [--wide[=MB]] [-z] PROGRAM [ARGUMENT...], or mosrun -R JOB',
  nomig: 'nomig [-z] PROGRAM [ARGUMENT...]',
  runhome: 'runhome [-z] PROGRAM [ARGUMENT...]',
  runon: 'runon ID [-F] [-z] PROGRAM [ARGUMENT...]',
};

/** Called only to resolve a name, because maps can be large. */
export type MapNodes = () => readonly NamedNode[];

interface ParsedOptions {
  readonly nodes: MapNodes;
  place?: Placement;
  fixed: boolean;
  force: boolean;
  lock?: boolean;
  unlocks?: boolean;
  hint?: 'cpu' | 'io';
  keep?: number;
  interval?: number;
  checkpoint?: number;
  restore?: string;
  named: boolean;
  portable?: true;
  allowsUnprotected?: true;
  selfContained?: true;
  workerMegabytes?: number;
}

/**
 * Options without a value. -k keeps the lock state, initially unlocked. openMosix's -e, -E, -r and -R control
 * statistics across execve and fork; they are ignored because a job has one set for its whole process tree.
 */
const flags: Readonly<Record<string, Partial<ParsedOptions>>> = {
  F: { force: true },
  l: { lock: false, unlocks: true },
  L: { lock: true, unlocks: false },
  k: { lock: false, unlocks: false },
  c: { hint: 'cpu' },
  i: { hint: 'io' },
  z: { named: true },
  n: { keep: decayPerMille.n },
  s: { keep: decayPerMille.s },
  f: { keep: decayPerMille.f },
  e: {},
  E: {},
  r: {},
  R: {},
};

const longFlags: Readonly<Record<string, Partial<ParsedOptions>>> = {
  '--allow-unprotected': { allowsUnprotected: true },
  '--portable': { portable: true },
  '--self-contained': { selfContained: true },
  '--wide': { workerMegabytes: defaultWorkerMegabytes },
};

const valueOptions: Readonly<Record<string, (parsed: ParsedOptions, value: string) => void>> = {
  j: (parsed, value) => setPlacement(parsed, { kind: 'one', nodes: nodeList(value, parsed.nodes) }, true),
  t(parsed, value) {
    parsed.interval = parseInteger('-t', value, 1, maxDecaySeconds, 'seconds');
  },
  d(parsed, value) {
    parsed.keep = parseInteger('-d', value, 0, 1000, 'thousandths');
  },
  A(parsed, value) {
    parsed.checkpoint = parseInteger('-A', value, 1, maxCheckpointMinutes, 'minutes');
  },
  R(parsed, value) {
    if (!/^\d{1,10}-\d{1,10}-\d{1,20}$/.test(value))
      throw usageError(`-R requires a job id from farm job list, not "${shown(value)}"`);
    parsed.restore = value;
  },
};

/** Parses the arguments of mosrun invoked as `name`. Throws `FarmError` `usage`. */
export function parseMosrun(name: string, args: readonly string[], nodes: MapNodes): MosrunCommand {
  const usage = usages[name] ?? `${name} [-h|-ID] [-z] PROGRAM [ARGUMENT...]`;
  try {
    return parse(name, args, nodes);
  } catch (error) {
    if (!(error instanceof FarmError)) throw error;
    throw new FarmError('usage', error.message, `usage: ${usage}`);
  }
}

function parse(name: string, args: readonly string[], nodes: MapNodes): MosrunCommand {
  const parsed: ParsedOptions = { nodes, fixed: false, force: false, named: false };
  const argv = [...args];
  if (name === 'runon') setPlacement(parsed, { kind: 'one', nodes: [nodeOf(argv.shift() ?? '', nodes)] }, true);
  for (const arg of wrappers[name] ?? []) readOption(parsed, arg, []);
  for (let arg = argv[0]; arg !== undefined && /^-./.test(arg); arg = argv[0]) {
    argv.shift();
    if (arg === '--') break;
    readOption(parsed, arg, argv);
  }
  const [program, ...rest] = parsed.restore === undefined ? argv : [parsed.restore, ...argv];
  if (parsed.restore !== undefined && (argv.length > 0 || parsed.named || parsed.place !== undefined)) {
    throw usageError('-R takes no program or node: the job is restored with its original options');
  }
  if (program === undefined || program === '') throw usageError('name a program');
  const argv0 = parsed.named ? rest.shift() : undefined;
  if (parsed.named && argv0 === undefined) throw usageError('-z requires the argv[0] name after the program');
  const { restore, place = { kind: 'here' }, force, unlocks } = parsed;
  const isSelfContained = parsed.selfContained || parsed.checkpoint !== undefined || restore !== undefined;
  return {
    args: [program, ...rest],
    restore,
    name: argv0,
    place,
    force,
    options: toJobOptions(parsed),
    ...workerSize(parsed),
    unlocks: unlocks === true,
    ...givenFlags(parsed),
    ...(isSelfContained && { isSelfContained }),
  };
}

function givenFlags({
  portable,
  allowsUnprotected,
}: ParsedOptions): Pick<MosrunCommand, 'portable' | 'allowsUnprotected'> {
  return { ...(portable && { portable }), ...(allowsUnprotected && { allowsUnprotected }) };
}

function workerSize(parsed: ParsedOptions): Pick<MosrunCommand, 'workerBytes'> {
  if (parsed.workerMegabytes === undefined) return {};
  if (toJobOptions(parsed).locked) throw usageError('--wide cannot spread a job that is locked to one node: add -l');
  return { workerBytes: parsed.workerMegabytes * 2 ** 20 };
}

/** -R is ambiguous: openMosix's takes no value, farm's takes a job id. */
function takesValue(letter: string, value: string | undefined): boolean {
  return letter === 'R' ? value !== undefined && /^\d[\d-]*$/.test(value) : Object.hasOwn(valueOptions, letter);
}

/** Parses one option cluster. Its last letter may take a value from `rest`. */
function readOption(parsed: ParsedOptions, arg: string, rest: string[]): void {
  if (Object.hasOwn(longFlags, arg)) {
    Object.assign(parsed, longFlags[arg]);
    return;
  }
  const megabytes = /^--wide=(.*)/s.exec(arg)?.[1];
  if (megabytes !== undefined) {
    parsed.workerMegabytes = parseInteger('--wide', megabytes, 1, maxWorkerMegabytes, 'megabytes');
    return;
  }
  const id = /^-(\d*)/.exec(arg)?.[1] ?? '';
  if (id !== '') setPlacement(parsed, { kind: 'one', nodes: [nodeId(id)] }, true);
  for (const { letter, value } of parseShortOptions(`-${arg.slice(1 + id.length)}`, rest, takesValue)) {
    if (/\d/.test(letter)) throw usageError(`"${shown(arg)}" is not a node: write -ID first, or -jNAME`);
    if (value !== undefined) valueOptions[letter]?.(parsed, value);
    else if (letter !== 'R' && Object.hasOwn(valueOptions, letter)) throw usageError(`-${letter} requires a value`);
    else readFlag(parsed, letter);
  }
}

function toJobOptions({ place, force, lock, fixed, hint, keep, interval, checkpoint }: ParsedOptions): JobOptions {
  return {
    locked: lock ?? fixed,
    allowed: place?.kind === 'one' && place.nodes.length > 1 && !force ? place.nodes : undefined,
    hint,
    decay: keep === undefined && interval === undefined ? undefined : { keep: keep ?? decayPerMille.s, interval },
    checkpoint,
  };
}

function readFlag(parsed: ParsedOptions, letter: string): void {
  if (letter === 'h' || letter === 'b')
    setPlacement(parsed, { kind: letter === 'h' ? 'here' : 'best' }, letter === 'h');
  else if (Object.hasOwn(flags, letter)) Object.assign(parsed, flags[letter]);
  else throw usageError(`-${letter.replace(/[^\x21-\x7e]/, '?')} is not an option`);
}

function setPlacement(parsed: ParsedOptions, place: Placement, fixed: boolean): void {
  // Repeating the same placement is allowed: runhome -h.
  if (parsed.place !== undefined && JSON.stringify(parsed.place) !== JSON.stringify(place))
    throw usageError('specify only one of -h, -ID, -jLIST or -b');
  parsed.place = place;
  parsed.fixed = fixed;
}

/** Reads ids, ranges of ids, and names: 1-3,7,gpu2. */
function nodeList(text: string, known: MapNodes): readonly number[] {
  const nodes = new Set<number>();
  for (const part of text.split(',')) {
    if (part === '') throw usageError(`"${shown(text)}" is not a list of nodes: write ids, ranges and names, 1-3,7,n9`);
    const [, first, last] = /^(\d{1,5})-(\d{1,5})$/.exec(part) ?? [];
    const from = first === undefined ? nodeOf(part, known) : nodeId(first);
    const to = last === undefined ? from : nodeId(last);
    if (to < from) throw usageError(`the range ${part} is descending`);
    for (let id = from; id <= to; id += 1) nodes.add(id);
  }
  return [...nodes];
}

/** A number is an id, even if a node has it as its name. */
function nodeOf(text: string, known: MapNodes): number {
  if (/^\d*$/.test(text)) return nodeId(text);
  const found = nodeNamed(known(), text);
  if (found === undefined) throw usageError(`the cluster has no node "${shown(text)}"; list the nodes with: setpe -r`);
  return found.id;
}

function nodeId(text: string): number {
  const id = /^\d{1,5}$/.test(text) ? Number(text) : 0;
  if (id >= 1 && id <= maxNodeId) return id;
  throw usageError(`"${shown(text)}" is not a node id`);
}

function parseInteger(option: string, text: string, min: number, max: number, what: string): number {
  const value = /^\d{1,6}$/.test(text) ? Number(text) : -1;
  if (value >= min && value <= max) return value;
  throw usageError(`${option} requires ${min} to ${max} ${what}, not "${shown(text)}"`);
}

function shown(text: string): string {
  return text.replace(/[^\x20-\x7e]/g, '?').slice(0, 60);
}

function usageError(message: string): FarmError {
  return new FarmError('usage', message);
}
