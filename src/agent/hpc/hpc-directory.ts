// The directory /hpc, with the files of openMosix's /proc/hpc. Source: docs/reference/openmosix.md 4.1 to 4.5.
// docs/reference/hpc.md describes the files for users.
import type { Clock } from '../../base/clock.ts';
import { FarmError } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import type { AdminFlags } from '../../cluster/entry.ts';
import type { LiveDirectory, LiveFile, LiveObject } from '../../tree/live-tree.ts';
import { TreeError } from '../../tree/tree.ts';
import { guestsDirectory, jobsDirectory, type Taking } from './job-files.ts';
import { nodeDirectory } from './node-directory.ts';
import type { HpcNode, HpcSource } from './source.ts';

/** Most gateways between two nodes of a topology, as in openMosix's kernel. */
const gatewaysMax = 2;
/** Largest speed that a node can be given: as much as the field of the gossip holds. openMosix has no limit. */
const speedMax = 10_000_000;

/** Time for which one list of the nodes is used, in milliseconds. Without it, `ls -lR` with 2,000 nodes would build the list a hundred thousand times. */
const listTime = 100;

const flags: readonly (keyof AdminFlags)[] = ['stay', 'lstay', 'block', 'quiet', 'nomfs'];

/** Returns the directory. A refused write fails with EINVAL; the reason is logged, and shown in info/refused. */
export function hpcDirectory(source: HpcSource, log: Log, clock: Clock): LiveDirectory {
  let refused = '';
  let known: { readonly at: number; readonly byId: ReadonlyMap<string, HpcNode> } | undefined;
  const nodes = (): ReadonlyMap<string, HpcNode> => {
    const at = clock.now();
    if (known === undefined || at < known.at || at >= known.at + listTime) known = { at, byId: new Map(source.nodes().map((node) => [String(node.id), node])) };
    return known.byId;
  };
  const refuse = (file: string, error: FarmError): void => {
    const { code, hint, message: reason } = error;
    refused = `${file}: ${reason}\n${hint === undefined ? '' : `  ${hint}\n`}`;
    log('warn', 'hpc.refused', { file, code, reason, hint });
  };
  const take: Taking = (file, text, act) => guarded(file, text, act, refuse);
  return directory({
    admin: adminDirectory(source, refuse, () => {
      known = undefined; // the written value is visible at once
    }),
    config: { kind: 'symlink', target: 'admin/config' },
    info: directory({
      nodes: told(() =>
        source
          .nodes()
          .map((node) => JSON.stringify(node))
          .join('\n'),
      ),
      refused: { kind: 'file', read: () => refused },
      jobs: told(() =>
        source
          .jobs()
          .map((job) => JSON.stringify(job))
          .join('\n'),
      ),
      self: told(() => JSON.stringify({ ...source.self(), gateways: source.gateways(), abroad: source.abroad() })),
    }),
    jobs: jobsDirectory(source, take),
    nodes: nodesDirectory(nodes),
    remote: guestsDirectory(source, take),
  });
}

type Refuse = (file: string, error: FarmError) => void;

function adminDirectory(source: HpcSource, refuse: Refuse, written: () => void): LiveDirectory {
  const taken = (name: string, read: () => string, write: (text: string) => void): LiveFile => ({
    kind: 'file',
    read: () => `${read()}\n`,
    write(text) {
      written();
      guarded(`admin/${name}`, text, write, refuse);
    },
  });
  const flag = (name: keyof AdminFlags): LiveFile =>
    taken(
      name,
      () => (source.self().flags[name] ? '1' : '0'),
      (text) => source.setFlag(name, whole(text, 1) === 1),
    );
  const order = (name: string, read: () => boolean, act: () => void): LiveFile =>
    taken(
      name,
      () => (read() ? '1' : '0'),
      (text) => (whole(text, 1) === 1 ? act() : undefined),
    );
  return directory({
    ...Object.fromEntries(flags.map((name) => [name, flag(name)])),
    bring: order(
      'bring',
      () => false,
      () => source.bring(),
    ),
    config: {
      kind: 'file',
      read: () => source.map(),
      write(text) {
        written();
        guarded('admin/config', text, (map) => source.setMap(map), refuse);
      },
    },
    expel: order(
      'expel',
      () => source.self().flags.expel,
      () => source.expel(),
    ),
    gateways: taken(
      'gateways',
      () => String(source.gateways()),
      (text) => source.setGateways(whole(text, gatewaysMax)),
    ),
    mospe: taken(
      'mospe',
      () => String(source.self().id),
      (text) => {
        whole(text, 0, 'a node has its id from the map; only 0, which takes the map away, can be written');
        source.clearMap();
      },
    ),
    speed: taken(
      'speed',
      () => String(Math.round(source.self().speed)),
      (text) => source.setSpeed(whole(text, speedMax)),
    ),
    version: told(() => source.self().version),
  });
}

function nodesDirectory(nodes: () => ReadonlyMap<string, HpcNode>): LiveDirectory {
  const find = (name: string): HpcNode => {
    const node = nodes().get(name);
    if (node === undefined) throw new TreeError('STALE', `node ${name} is no longer in the map`);
    return node;
  };
  return {
    kind: 'directory',
    names: () => nodes().keys(),
    child: (name) => (nodes().has(name) ? nodeDirectory(() => find(name)) : undefined),
  };
}

function directory(children: Readonly<Record<string, LiveObject>>): LiveDirectory {
  const all = new Map(Object.entries(children));
  return { kind: 'directory', names: () => all.keys(), child: (name) => all.get(name) };
}

function told(read: () => string): LiveFile {
  return { kind: 'file', read: () => `${read()}\n` };
}

/** Reads a whole number from 0 to `most`, as echo(1) writes it. Throws `FarmError` `hpc.value`. */
function whole(text: string, most: number, hint = `write ${most === 1 ? '0 or 1' : `a whole number from 0 to ${most}`}`): number {
  const word = text.trim();
  const value = /^\d{1,9}$/.test(word) ? Number(word) : most + 1;
  if (value <= most) return value;
  throw new FarmError('hpc.value', `"${word.replace(/[^\x20-\x7e]/g, '?').slice(0, 60)}" is not what this file takes`, hint);
}

/** Runs `write`. A `FarmError` becomes EINVAL for the writer; `refuse` gets its text, because the kernel passes on no more than a number. */
function guarded(file: string, text: string, write: (text: string) => void, refuse: Refuse): void {
  try {
    write(text);
  } catch (error) {
    if (!(error instanceof FarmError)) throw error;
    refuse(file, error);
    throw new TreeError('INVAL', error.message, error);
  }
}
