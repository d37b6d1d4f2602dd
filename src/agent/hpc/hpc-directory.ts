// The directory /hpc, with the files of openMosix's /proc/hpc. Source: src/agent/openmosix.md 4.1 to 4.5.
// docs/reference/hpc.md describes the files for users.

import type { Clock } from '../../base/clock.ts';
import { FarmError } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import type { AdminFlags } from '../../cluster/entry.ts';
import type { LiveDirectory, LiveFile, LiveObject } from '../../vfs/live-tree.ts';
import { TreeError } from '../../vfs/tree.ts';
import type { HpcNode } from './info.ts';
import { guestsDirectory, jobsDirectory, type WriteHandler } from './job-files.ts';
import { nodeDirectory } from './node-directory.ts';
import type { HpcSource } from './source.ts';

/** The limit of openMosix's kernel. */
const maxGateways = 2;
/** Limited by the gossip field. openMosix has no limit. */
const maxSpeed = 10_000_000;

/**
 * The time for which the list of nodes is cached. Without caching, `ls -lR` on 2,000 nodes would build the list 100,000
 * times.
 */
const nodeCacheMs = 100;

const flags: readonly (keyof AdminFlags)[] = ['stay', 'lstay', 'block', 'quiet', 'nomfs'];

/** Returns the directory. A refused write fails with EINVAL; the reason is logged, and shown in info/refused. */
export function hpcDirectory(source: HpcSource, log: Log, clock: Clock): LiveDirectory {
  let refused = '';
  let cache: { readonly at: number; readonly byId: ReadonlyMap<string, HpcNode> } | undefined;
  const nodes = (): ReadonlyMap<string, HpcNode> => {
    const at = clock.now();
    if (cache === undefined || at < cache.at || at >= cache.at + nodeCacheMs)
      cache = { at, byId: new Map(source.nodes().map((node) => [String(node.id), node])) };
    return cache.byId;
  };
  const refuse = (file: string, error: FarmError): void => {
    const { code, hint, message: reason } = error;
    refused = `${file}: ${reason}\n${hint === undefined ? '' : `  ${hint}\n`}`;
    log('warn', 'hpc.refused', { file, code, reason, hint });
  };
  const handleWrite: WriteHandler = (file, text, act) => guarded(file, text, act, refuse);
  return directory({
    admin: adminDirectory(source, refuse, () => {
      cache = undefined; // the written value is visible at once
    }),
    config: { kind: 'symlink', target: 'admin/config' },
    info: directory({
      nodes: readOnlyFile(() =>
        source
          .nodes()
          .map((node) => JSON.stringify(node))
          .join('\n'),
      ),
      refused: { kind: 'file', read: () => refused },
      jobs: readOnlyFile(() =>
        source
          .jobs()
          .map((job) => JSON.stringify(job))
          .join('\n'),
      ),
      self: readOnlyFile(() =>
        JSON.stringify({ ...source.self(), gateways: source.gateways(), abroad: source.abroad() }),
      ),
    }),
    jobs: jobsDirectory(source, handleWrite),
    nodes: nodesDirectory(nodes),
    remote: guestsDirectory(source, handleWrite),
  });
}

type Refuse = (file: string, error: FarmError) => void;

function adminDirectory(source: HpcSource, refuse: Refuse, onWrite: () => void): LiveDirectory {
  const writableFile = (name: string, read: () => string, write: (text: string) => void): LiveFile => ({
    kind: 'file',
    read: () => `${read()}\n`,
    write(text) {
      onWrite();
      guarded(`admin/${name}`, text, write, refuse);
    },
  });
  const flag = (name: keyof AdminFlags): LiveFile =>
    writableFile(
      name,
      () => (source.self().flags[name] ? '1' : '0'),
      (text) => source.setFlag(name, parseInteger(text, 1) === 1),
    );
  const commandFile = (name: string, read: () => boolean, act: () => void): LiveFile =>
    writableFile(
      name,
      () => (read() ? '1' : '0'),
      (text) => (parseInteger(text, 1) === 1 ? act() : undefined),
    );
  return directory({
    ...Object.fromEntries(flags.map((name) => [name, flag(name)])),
    bring: commandFile(
      'bring',
      () => false,
      () => source.bring(),
    ),
    config: {
      kind: 'file',
      read: () => source.map(),
      write(text) {
        onWrite();
        guarded('admin/config', text, (map) => source.setMap(map), refuse);
      },
    },
    expel: commandFile(
      'expel',
      () => source.self().flags.expel,
      () => source.expel(),
    ),
    gateways: writableFile(
      'gateways',
      () => String(source.gateways()),
      (text) => source.setGateways(parseInteger(text, maxGateways)),
    ),
    mospe: writableFile(
      'mospe',
      () => String(source.self().id),
      (text) => {
        parseInteger(text, 0, 'the node id comes from the map; only 0, which clears the map, can be written');
        source.clearMap();
      },
    ),
    speed: writableFile(
      'speed',
      () => String(Math.round(source.self().speed)),
      (text) => source.setSpeed(parseInteger(text, maxSpeed)),
    ),
    version: readOnlyFile(() => source.self().version),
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

function readOnlyFile(read: () => string): LiveFile {
  return { kind: 'file', read: () => `${read()}\n` };
}

/** Parses an integer from 0 to `max`, ignoring surrounding whitespace. Throws `FarmError` `hpc.value`. */
function parseInteger(
  text: string,
  max: number,
  hint = `write ${max === 1 ? '0 or 1' : `a whole number from 0 to ${max}`}`,
): number {
  const word = text.trim();
  const value = /^\d{1,9}$/.test(word) ? Number(word) : max + 1;
  if (value <= max) return value;
  throw new FarmError(
    'hpc.value',
    `"${word.replace(/[^\x20-\x7e]/g, '?').slice(0, 60)}" is not a valid value for this file`,
    hint,
  );
}

/** Maps a `FarmError` from `write` to EINVAL. The writer sees only the errno, so the message goes to `refuse`. */
function guarded(file: string, text: string, write: (text: string) => void, refuse: Refuse): void {
  try {
    write(text);
  } catch (error) {
    if (!(error instanceof FarmError)) throw error;
    refuse(file, error);
    throw new TreeError('INVAL', error.message, error);
  }
}
