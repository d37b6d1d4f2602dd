// Selects the login key for nodes, and enters the lab's network if one is running.
import { accessSync, constants } from 'node:fs';
import { hasCode } from '../../base/errors.ts';
import { labDirectory } from '../../config/directory.ts';
import { loginKeyFile } from '../../config/edit/login-key.ts';
import { readProcess, refuseForServerVm } from '../../lab/lab-process.ts';
import { networkOptions } from '../../lab/namespaces.ts';
import type { KnownHosts } from './known-hosts.ts';
import type { Login, NodeCall } from './ssh.ts';

/** Wraps the command from `make` with the farm's root key and any lab namespace. */
export function withNodeAccess(
  directory: string,
  user: string,
  knownHosts: KnownHosts,
  make: (login: Login) => NodeCall,
): NodeCall {
  const key = loginKeyFile(directory);
  const identity = user === 'root' && isReadable(key) ? key : undefined;
  const lab = readProcess(labDirectory(directory));
  const call = make({ user, knownHosts, identity, isInLab: lab !== undefined });
  if (lab === undefined) return call;
  if (lab.hasServerVm) refuseForServerVm('ssh cannot reach the nodes');
  const enter = networkOptions(lab.pid);
  return (node) => {
    const { program, args } = call(node);
    return { program: 'nsenter', args: [...enter, '--', program, ...args] };
  };
}

/** The key may be missing, or unreadable to users who log in with their own. */
function isReadable(path: string): boolean {
  try {
    accessSync(path, constants.R_OK);
    return true;
  } catch (error) {
    if (!hasCode(error, ['ENOENT', 'EACCES'])) throw error;
    return false;
  }
}
