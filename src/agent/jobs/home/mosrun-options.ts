// Reads the arguments of mosrun and its wrappers, as mosrun(1) of openMosix describes them. Pure.
import { FarmError } from '../../../base/errors.ts';
import { optionsIn } from '../../../base/letter-options.ts';
import { nodeIdMax } from '../../../cluster/map/map.ts';
import { type NamedNode, nodeNamed } from '../../../cluster/map/node-names.ts';
import type { Wishes } from '../../../cluster/messages/luggage.ts';
import { wrappers } from '../../../cluster/mosrun-names.ts';

/** The place where a job begins. `here`: its home. `best`: the node that the cluster's rules choose. `one`: one of these nodes, by chance. */
export type Place = { readonly kind: 'here' } | { readonly kind: 'best' } | { readonly kind: 'one'; readonly nodes: readonly number[] };

export interface Run {
  readonly args: readonly [string, ...string[]];
  /** The id of a job that is to be restored from its last checkpoint, in place of a program. */
  readonly restore: string | undefined;
  /** The program's argv[0], if it is another word than the program's path. */
  readonly name: string | undefined;
  readonly place: Place;
  /** True if the job may run anywhere when it cannot run at `place`. */
  readonly force: boolean;
  /** True after --portable. */
  readonly portable?: true;
  readonly options: Wishes;
}

/** Thousandths of a job's statistics that are kept, for -n, -s and -f: openMosix's values, as in src/cluster/balancing/job.ts. -n keeps all. */
const keeps = { n: 1000, s: 975, f: 926 } as const;
const minutesMax = 7 * 24 * 60;
const secondsMax = 3600;

const usages: Readonly<Record<string, string>> = {
  mosrun:
    'mosrun [-h|-ID|-jLIST|-b] [-F] [-l|-L|-k] [-c|-i] [-n|-s|-f|-t SECONDS|-d KEEP] [-A MINUTES] [--portable] [-z] PROGRAM [ARGUMENT...], or mosrun -R JOB',
  nomig: 'nomig [-z] PROGRAM [ARGUMENT...]',
  runhome: 'runhome [-z] PROGRAM [ARGUMENT...]',
  runon: 'runon ID [-F] [-z] PROGRAM [ARGUMENT...]',
};

/** Returns the nodes of the map. It is called only for a name, because a map can be long. */
export type MapNodes = () => readonly NamedNode[];

interface Said {
  readonly nodes: MapNodes;
  place?: Place;
  fixed: boolean;
  force: boolean;
  lock?: boolean;
  hint?: 'cpu' | 'io';
  keep?: number;
  interval?: number;
  checkpoint?: number;
  restore?: string;
  named: boolean;
  portable?: true;
}

/**
 * The letters without a value, each with what it says. -k keeps a lock, and at the start of a job there is none. openMosix's -e, -E, -r and -R say what becomes
 * of a process' statistics at execve and fork: a job is a whole process tree, and has one.
 */
const flags: Readonly<Record<string, Partial<Said>>> = {
  F: { force: true },
  l: { lock: false },
  L: { lock: true },
  k: { lock: false },
  c: { hint: 'cpu' },
  i: { hint: 'io' },
  z: { named: true },
  n: { keep: keeps.n },
  s: { keep: keeps.s },
  f: { keep: keeps.f },
  e: {},
  E: {},
  r: {},
  R: {},
};

const valued: Readonly<Record<string, (said: Said, value: string) => void>> = {
  j: (said, value) => toPlace(said, { kind: 'one', nodes: nodeList(value, said.nodes) }, true),
  t(said, value) {
    said.interval = whole('-t', value, 1, secondsMax, 'seconds');
  },
  d(said, value) {
    said.keep = whole('-d', value, 0, 1000, 'thousandths that are kept');
  },
  A(said, value) {
    said.checkpoint = whole('-A', value, 1, minutesMax, 'minutes');
  },
  R(said, value) {
    if (!/^\d{1,10}-\d{1,10}-\d{1,20}$/.test(value)) throw wrong(`-R wants the id of a job, as farm job list shows it, not "${shown(value)}"`);
    said.restore = value;
  },
};

/** Reads the arguments of a mosrun that was called by `name`. Throws `FarmError` `usage`. */
export function parseMosrun(name: string, args: readonly string[], nodes: MapNodes): Run {
  const usage = usages[name] ?? `${name} [-h|-ID] [-z] PROGRAM [ARGUMENT...]`;
  try {
    return parse(name, args, nodes);
  } catch (error) {
    if (!(error instanceof FarmError)) throw error;
    throw new FarmError('usage', error.message, `usage: ${usage}`);
  }
}

function parse(name: string, args: readonly string[], nodes: MapNodes): Run {
  const said: Said = { nodes, fixed: false, force: false, named: false };
  const words = [...args];
  if (name === 'runon') toPlace(said, { kind: 'one', nodes: [nodeOf(words.shift() ?? '', nodes)] }, true);
  for (const word of wrappers[name] ?? []) readOption(said, word, []);
  for (let word = words[0]; word !== undefined && /^-./.test(word); word = words[0]) {
    words.shift();
    if (word === '--') break;
    readOption(said, word, words);
  }
  const [program, ...rest] = said.restore === undefined ? words : [said.restore, ...words];
  if (said.restore !== undefined && (words.length > 0 || said.named || said.place !== undefined)) {
    throw wrong('-R stands alone: the job is made again with what it was started with');
  }
  if (program === undefined || program === '') throw wrong('name a program');
  const argv0 = said.named ? rest.shift() : undefined;
  if (said.named && argv0 === undefined) throw wrong('-z wants the name that the program gets after the program');
  const { restore, place = { kind: 'here' }, force, portable } = said;
  return { args: [program, ...rest], restore, name: argv0, place, force, options: chosen(said), ...(portable && { portable }) };
}

/** Returns true for a letter with a value. -R is two options: openMosix's without one, and farm's with the id of a job. */
function takesValue(letter: string, value: string | undefined): boolean {
  return letter === 'R' ? value !== undefined && /^\d[\d-]*$/.test(value) : Object.hasOwn(valued, letter);
}

/** Reads the options in `word`. `rest`: the words after it, for the value of its last letter. */
function readOption(said: Said, word: string, rest: string[]): void {
  if (word === '--portable') {
    said.portable = true;
    return;
  }
  const id = /^-(\d*)/.exec(word)?.[1] ?? '';
  if (id !== '') toPlace(said, { kind: 'one', nodes: [nodeId(id)] }, true);
  for (const { letter, value } of optionsIn(`-${word.slice(1 + id.length)}`, rest, takesValue)) {
    if (/\d/.test(letter)) throw wrong(`"${shown(word)}" is no node: write -ID first, or -jNAME`);
    if (value !== undefined) valued[letter]?.(said, value);
    else if (letter !== 'R' && Object.hasOwn(valued, letter)) throw wrong(`-${letter} wants a value`);
    else readFlag(said, letter);
  }
}

function chosen({ place, force, lock, fixed, hint, keep, interval, checkpoint }: Said): Wishes {
  return {
    locked: lock ?? fixed,
    allowed: place?.kind === 'one' && place.nodes.length > 1 && !force ? place.nodes : undefined,
    hint,
    decay: keep === undefined && interval === undefined ? undefined : { keep: keep ?? keeps.s, interval },
    checkpoint,
  };
}

function readFlag(said: Said, letter: string): void {
  if (letter === 'h' || letter === 'b') toPlace(said, { kind: letter === 'h' ? 'here' : 'best' }, letter === 'h');
  else if (Object.hasOwn(flags, letter)) Object.assign(said, flags[letter]);
  else throw wrong(`-${letter.replace(/[^\x21-\x7e]/, '?')} is no option`);
}

function toPlace(said: Said, place: Place, fixed: boolean): void {
  // The same place may be said twice: runhome -h.
  if (said.place !== undefined && JSON.stringify(said.place) !== JSON.stringify(place)) throw wrong('say one place: -h, -ID, -jLIST or -b');
  said.place = place;
  said.fixed = fixed;
}

/** Reads ids, ranges of ids, and names: 1-3,7,gpu2. */
function nodeList(text: string, known: MapNodes): readonly number[] {
  const nodes = new Set<number>();
  for (const part of text.split(',')) {
    if (part === '') throw wrong(`"${shown(text)}" is no list of nodes: write ids, ranges and names, 1-3,7,n9`);
    const [, first, last] = /^(\d{1,5})-(\d{1,5})$/.exec(part) ?? [];
    const from = first === undefined ? nodeOf(part, known) : nodeId(first);
    const to = last === undefined ? from : nodeId(last);
    if (to < from) throw wrong(`the range ${part} goes down`);
    for (let id = from; id <= to; id += 1) nodes.add(id);
  }
  return [...nodes];
}

/** A number is an id, even if a node has it as its name. */
function nodeOf(text: string, known: MapNodes): number {
  if (/^\d*$/.test(text)) return nodeId(text);
  const found = nodeNamed(known(), text);
  if (found === undefined) throw wrong(`no node of the map is "${shown(text)}"; setpe -r lists the map`);
  return found.id;
}

function nodeId(text: string): number {
  const id = /^\d{1,5}$/.test(text) ? Number(text) : 0;
  if (id >= 1 && id <= nodeIdMax) return id;
  throw wrong(`"${shown(text)}" is no node's id`);
}

function whole(option: string, text: string, least: number, most: number, what: string): number {
  const value = /^\d{1,6}$/.test(text) ? Number(text) : -1;
  if (value >= least && value <= most) return value;
  throw wrong(`${option} wants ${least} to ${most} ${what}, not "${shown(text)}"`);
}

function shown(text: string): string {
  return text.replace(/[^\x20-\x7e]/g, '?').slice(0, 60);
}

function wrong(message: string): FarmError {
  return new FarmError('usage', message);
}
