// Finds the farm directory: -C DIR, $FARM_DIR, or the nearest one above, as git does. Names the paths in it.
import { existsSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { FarmError } from '../../base/errors.ts';

export const configFile = 'farm.yaml';

/** Returns the farm directory for a command that runs in `cwd`. Throws `farm.missing`. */
export function findFarmDirectory(explicit: string | undefined, environment: string | undefined, cwd: string): string {
  const named = explicit ?? environment;
  if (named !== undefined && named !== '') {
    const directory = resolve(cwd, named);
    if (existsSync(join(directory, configFile))) return directory;
    throw new FarmError('farm.missing', `there is no ${configFile} in ${directory}`, `make a farm there with: farm init ${named}`);
  }
  for (let at = resolve(cwd); ; at = dirname(at)) {
    if (existsSync(join(at, configFile))) return at;
    if (dirname(at) === at) break;
  }
  throw new FarmError('farm.missing', `no ${configFile} here or in any directory above`, 'make a farm with: farm init, or name one with -C DIR or FARM_DIR');
}

export function imagesDirectory(farm: string): string {
  return join(farm, 'images');
}

/** The farm's own overlay templates, which win over the built-in ones file by file. */
export function overlayDirectory(farm: string): string {
  return join(farm, 'overlays', 'root');
}

export function stateDirectory(farm: string): string {
  return join(farm, 'state');
}

/** The directory of the files that a node has written to its root. */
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

/** The directory for the server's notes about a shared path. Nodes could change them in the path itself. */
export function sharedStateDirectory(farm: string, path: string): string {
  return join(stateDirectory(farm), 'shared', encodeURIComponent(path.slice(1)));
}

/** The directory of what `farm backup` notes between its runs, and while it runs. */
export function backupDirectory(farm: string): string {
  return join(stateDirectory(farm), 'backup');
}

/** The lock of the command that holds the moment which a backup reads. It is free again when that command has ended, however it ended. */
export function backupHolder(farm: string): string {
  return join(backupDirectory(farm), 'holder');
}

/** The directory of the journals as they were at the moment that a backup reads, with the paths that they have in `state/`. */
export function heldDirectory(farm: string): string {
  return join(backupDirectory(farm), 'held');
}

/** The journal of the nodes that hold locks on files. */
export function locksJournal(farm: string): string {
  return join(stateDirectory(farm), 'locks-monitored');
}

/** The directory of the files that nodes have sent by TFTP or HTTP, with a directory for each node. */
export function uploadDirectory(farm: string): string {
  return join(farm, 'uploads');
}

/** The running server's local socket, which speaks HTTP. */
export function controlSocket(farm: string): string {
  return join(stateDirectory(farm), 'control.sock');
}

/** The running server's local socket for the page, to which `farm page open` leads a browser. */
export function pageSocket(farm: string): string {
  return join(stateDirectory(farm), 'page.sock');
}

/** The key and certificate that farm makes if `tls` names none. */
export function ownCertificate(farm: string): string {
  return join(stateDirectory(farm), 'tls.pem');
}

/** The socket on which an NFS process of the running server takes calls that other processes received. */
export function nfsRelay(farm: string, index: number): string {
  return join(stateDirectory(farm), `nfs-${index}.sock`);
}

/** The file in which an NFS process notes its last changes of names, for the process that follows it. */
export function nfsDoneCalls(farm: string, index: number): string {
  return join(stateDirectory(farm), `nfs-${index}.done`);
}

/** The virtual farm's sockets and logs. */
export function labDirectory(farm: string): string {
  return join(farm, '.lab');
}
