// Reads and writes /hpc (or $FARM_HPC), the tools' only interface to the cluster.
import { constants, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage, FarmError, hasCode, systemCode, WireError } from '../../base/errors.ts';
import { openDescriptor } from '../../base/files/descriptor.ts';
import { readJson } from '../../base/json/read.ts';
import { type HpcJob, type HpcNode, readJob, readNode, readSelf, type SelfNode } from '../hpc/info.ts';
import { nodeNamed } from '../jobs/mosrun/node-names.ts';

export const hpcMountPoint = '/hpc';

/** Like `echo >`, but without O_CREAT, in case /hpc is not mounted. */
const truncateFlags = constants.O_WRONLY | constants.O_TRUNC;

/** The directory /hpc, or one with the same files. */
export interface Hpc {
  readonly at: string;
  /** Returns a file's trimmed text. Throws `FarmError` `hpc.absent` or `hpc.unreadable`. */
  read(path: string): string;
  /** Throws `FarmError` `hpc.refused` with the agent's message, `hpc.root`, or the errors of `read`. */
  write(path: string, text: string): void;
}

/** Both functions throw system errors. */
export interface TextFiles {
  readonly read: (path: string) => string;
  readonly write: (path: string, text: string) => void;
}

const realFiles: TextFiles = {
  read: (path) => readFileSync(path, 'utf8'),
  write(path, text) {
    using file = openDescriptor(path, truncateFlags);
    writeFileSync(file.fd, text);
  },
};

export function openHpc(at: string, files: TextFiles = realFiles): Hpc {
  const read = (path: string): string => {
    try {
      return files.read(join(at, path)).trim();
    } catch (error) {
      throw accessError(at, path, error);
    }
  };
  return {
    at,
    read,
    write(path, text) {
      try {
        files.write(join(at, path), text);
      } catch (error) {
        const code = systemCode(error);
        if (code === 'EINVAL') throw refusal(path, read('info/refused'));
        if (code === 'EACCES' || code === 'EPERM')
          throw new FarmError(
            'hpc.root',
            `only ${path.startsWith('jobs/') ? 'its owner and root' : 'root'} may write ${join(at, path)}`,
            'try again with sudo',
          );
        throw accessError(at, path, error);
      }
    },
  };
}

/** Builds an error from `info/refused`, unless another writer's refusal has replaced ours. */
function refusal(path: string, text: string): FarmError {
  const [reason = '', hint] = text.split('\n');
  const own = reason.startsWith(`${path}: `)
    ? reason.slice(path.length + 2)
    : `the agent refused what was written to ${path}`;
  return new FarmError('hpc.refused', own, hint?.trim() ?? 'see why with: journalctl -u farm-agent');
}

function accessError(at: string, path: string, error: unknown): FarmError {
  if (systemCode(error) === 'ENOENT') {
    return new FarmError(
      'hpc.absent',
      `this is NOT an openMosix system: there is no ${join(at, path)}`,
      'run this on a node, and check that its agent is running: systemctl status farm-agent',
      error,
    );
  }
  return new FarmError(
    'hpc.unreadable',
    `${join(at, path)} cannot be used: ${errorMessage(error)}`,
    'check that the agent is running: systemctl status farm-agent',
    error,
  );
}

/** Returns this node. Throws `FarmError` `hpc.unconfigured` if it has no map. */
export function selfNode(hpc: Hpc): SelfNode {
  const self = readAndParse(hpc, 'info/self', (text) => readJson(text, readSelf));
  if (self.id !== 0) return self;
  throw new FarmError(
    'hpc.unconfigured',
    'this node is not configured',
    'give it a map: setpe -w -f /etc/openmosix.map',
  );
}

/** Returns every node of the map, in the order of their ids. */
export function allNodes(hpc: Hpc): readonly HpcNode[] {
  return readAndParse(hpc, 'info/nodes', (text) => readLines(text, readNode));
}

/** Returns this home node's jobs. */
export function homeJobs(hpc: Hpc): readonly HpcJob[] {
  return readAndParse(hpc, 'info/jobs', (text) => readLines(text, readJob));
}

/** Returns the job or adoptable process with this pid; undefined if /hpc lists neither. */
export function jobOrProcess(hpc: Hpc, pid: number): HpcJob | undefined {
  try {
    return readAndParse(hpc, `jobs/${pid}/info`, (text) => readJson(text, readJob));
  } catch (error) {
    if (error instanceof FarmError && hasCode(error.cause, ['ENOENT', 'ESTALE'])) return undefined;
    throw error;
  }
}

function readLines<Item>(text: string, read: (value: unknown) => Item): readonly Item[] {
  return text === '' ? [] : text.split('\n').map((line) => readJson(line, read));
}

/** The most attempts at a read. Reads can be torn, because the NFS client fetches size and contents separately. */
const maxReadAttempts = 5;

function readAndParse<Value>(hpc: Hpc, path: string, parse: (text: string) => Value): Value {
  for (let tries = 1; ; tries += 1) {
    try {
      return parse(hpc.read(path));
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      if (tries === maxReadAttempts)
        throw new FarmError(
          'hpc.unreadable',
          `${join(hpc.at, path)} is not in the format that the agent writes`,
          'if FARM_HPC is set, check that it names the directory that the agent mounts',
          error,
        );
    }
  }
}

/** Finds a node by its id, address or name. Throws `FarmError` `node.unknown`. */
export function findNode(nodes: readonly HpcNode[], which: string): HpcNode {
  const found = nodes.find(({ id }) => which === String(id)) ?? nodeNamed(nodes, which);
  if (found !== undefined) return found;
  throw new FarmError(
    'node.unknown',
    `the cluster has no node ${which.replace(/[^\x20-\x7e]/g, '?').slice(0, 60)}`,
    'list the nodes with: setpe -r',
  );
}
