// Defines the farm directory's layout and locates it: -C DIR, $FARM_DIR, or an upward search like git's.
import { existsSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { FarmError } from '../base/errors.ts';
import { shellWord } from '../base/shell.ts';

export const configFile = 'farm.yaml';

/** The JSON Schema of farm.yaml, which the build writes. Its path is in users' files, so it must stay. */
export const farmSchemaFile: URL = new URL('../../dist/schemas/farm.json', import.meta.url);

/** Returns the farm directory for a command that runs in `cwd`. Throws `farm.missing`. */
export function findFarmDirectory(explicit: string | undefined, environment: string | undefined, cwd: string): string {
  const named = explicit ?? environment;
  if (named !== undefined && named !== '') {
    const directory = resolve(cwd, named);
    if (existsSync(join(directory, configFile))) return directory;
    refuseStandby(directory);
    throw new FarmError(
      'farm.missing',
      `there is no ${configFile} in ${directory}`,
      `make a farm there with: farm init ${shellWord(named)}`,
    );
  }
  for (let at = resolve(cwd); ; at = dirname(at)) {
    if (existsSync(join(at, configFile))) return at;
    refuseStandby(at);
    if (dirname(at) === at) break;
  }
  throw new FarmError(
    'farm.missing',
    `no ${configFile} here or in any directory above`,
    'name the farm with -C DIR or FARM_DIR, or make one with: farm init DIR',
  );
}

function refuseStandby(directory: string): void {
  if (existsSync(standbyStore(directory)))
    throw new FarmError(
      'farm.missing',
      `${directory} is a standby, which only keeps a copy of the farm`,
      `see its copy with: farm -C ${shellWord(directory)} standby status`,
    );
}

export function imagesDirectory(farm: string): string {
  return join(farm, 'images');
}

/** Site overlay templates, which override built-in ones file by file. */
export function overlayDirectory(farm: string): string {
  return join(farm, 'overlays', 'root');
}

export function stateDirectory(farm: string): string {
  return join(farm, 'state');
}

/** A node's private tree: the files it has written to its root. */
export function privateDirectory(farm: string, node: string): string {
  return join(stateDirectory(farm), 'private', node);
}

/** The directory of all shared paths. */
export function allSharedDirectory(farm: string): string {
  return join(farm, 'shared');
}

/** The directory on the server that holds the files of a shared path, such as `/home`. */
export function sharedDirectory(farm: string, path: string): string {
  return join(allSharedDirectory(farm), path);
}

/** Server metadata for a shared path, kept outside it so that nodes cannot modify it. */
export function sharedStateDirectory(farm: string, path: string): string {
  return join(stateDirectory(farm), 'shared', encodeURIComponent(path.slice(1)));
}

/** The nodes' swap, which no backup takes. */
export function swapDirectory(farm: string): string {
  return join(stateDirectory(farm), 'swap-areas');
}

/** The Node.js for the agents of outdated images, which no backup takes. */
export function lentNodeDirectory(farm: string): string {
  return join(stateDirectory(farm), 'lent-node');
}

/** The messages that nodes have sent, which no backup takes. */
export function nodeLogsDirectory(farm: string): string {
  return join(stateDirectory(farm), 'node-logs');
}

/** The records of replaced directories that lack files. */
export function outdatedDirectory(farm: string): string {
  return join(stateDirectory(farm), 'outdated');
}

/** State of `farm backup`. */
export function backupDirectory(farm: string): string {
  return join(stateDirectory(farm), 'backup');
}

/** Lock held while a backup reads its point-in-time state. Released however the holder exits. */
export function backupHolder(farm: string): string {
  return join(backupDirectory(farm), 'holder');
}

/** Lock held by `farm standby sync`. */
export function standbySyncLock(farm: string): string {
  return join(backupDirectory(farm), 'standby-lock');
}

/** Returns the directory in which a standby keeps its copies of the farm. */
export function standbyStore(farm: string): string {
  return join(farm, '.standby');
}

/** Point-in-time journals for a backup, laid out as in `state/`. */
export function heldDirectory(farm: string): string {
  return join(backupDirectory(farm), 'held');
}

/** The journal of the nodes that hold locks on files. */
export function locksJournal(farm: string): string {
  return join(stateDirectory(farm), 'locks-monitored');
}

/** The journal of locks that were taken from unreachable nodes. */
export function lostLocksJournal(farm: string): string {
  return join(stateDirectory(farm), 'locks-lost');
}

/** Files uploaded by TFTP or HTTP, with one subdirectory per node. */
export function uploadDirectory(farm: string): string {
  return join(farm, 'uploads');
}

/** The running server's local socket, which speaks HTTP. */
export function controlSocket(farm: string): string {
  return join(stateDirectory(farm), 'control.sock');
}

/** The web UI's local socket, used by `farm page open`. */
export function pageSocket(farm: string): string {
  return join(stateDirectory(farm), 'page.sock');
}

/** The generated key and certificate, used if `tls` specifies none. */
export function ownCertificate(farm: string): string {
  return join(stateDirectory(farm), 'tls.pem');
}

/** The socket on which an NFS worker accepts calls relayed by other processes. */
export function nfsRelay(farm: string, index: number): string {
  return join(stateDirectory(farm), `nfs-${index}.sock`);
}

/** The quotas and reserves that an NFS process has found full, read after a restart. */
export function nfsFullLimits(farm: string, index: number): string {
  return join(stateDirectory(farm), `nfs-${index}.full`);
}

/** An NFS process's log of recent namespace changes, read after a restart. */
export function nfsDoneCalls(farm: string, index: number): string {
  return join(stateDirectory(farm), `nfs-${index}.done`);
}

/** The virtual farm's sockets and logs. */
export function labDirectory(farm: string): string {
  return join(farm, '.lab');
}
