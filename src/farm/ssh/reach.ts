// Finds the way to a farm's nodes: the key to log in with, and the network of the farm's lab while one runs.
import { accessSync, constants } from 'node:fs';
import { systemCode } from '../../base/errors.ts';
import { readProcess } from '../../lab/lab-process.ts';
import { networkOptions } from '../../lab/namespaces.ts';
import { labDirectory } from '../config/directory.ts';
import { loginKeyFile } from '../edit/login-key.ts';
import type { KnownHosts } from './known-hosts.ts';
import type { Login, NodeCall } from './ssh.ts';

/** Returns the call that `make` makes, with the farm's key for root, and inside the lab if there is one. */
export function reachingCall(directory: string, user: string, knownHosts: KnownHosts, make: (login: Login) => NodeCall): NodeCall {
  const key = loginKeyFile(directory);
  const call = make({ user, knownHosts, identity: user === 'root' && isReadable(key) ? key : undefined });
  const lab = readProcess(labDirectory(directory));
  if (lab === undefined) return call;
  const enter = networkOptions(lab.pid);
  return (node) => {
    const { program, args } = call(node);
    return { program: 'nsenter', args: [...enter, '--', program, ...args] };
  };
}

/** A farm may have no key of its own, and other users than its owner log in with theirs. */
function isReadable(path: string): boolean {
  try {
    accessSync(path, constants.R_OK);
    return true;
  } catch (error) {
    if (systemCode(error) !== 'ENOENT' && systemCode(error) !== 'EACCES') throw error;
    return false;
  }
}
