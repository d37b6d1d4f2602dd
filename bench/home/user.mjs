// An ordinary user who has mounted /home on a node. Every call fails unless its reply has the expected status.
import { afterAttributes, mountPath, nfs, OK, openClient } from '../nfs/calls.mjs';
import { address, clientAddress } from '../nfs/servers.mjs';
import { args, handleIn, procedures, transferBytesMax } from './calls.mjs';

/** User N has the home uN, and sits at node N. */
export const roomSize = 30;
export const uidOf = (number) => 2000 + number;
export const numbers = (count) => Array.from({ length: count }, (_, index) => index + 1);

/** Mounts `path` from a node. Returns its handle, and where that node's connections go. */
export async function mountAt(server, node, path) {
  const where = { host: address, port: server.port, from: clientAddress(node), privileged: true };
  const mounter = await openClient({ ...where, port: server.mountPort ?? server.port });
  const root = await mountPath(mounter, path);
  mounter.close();
  return { where, root };
}

/** `ask` sends a procedure with its encoded arguments, and returns the results. */
export function checkedCalls(serverName, ask) {
  async function send(operation, fields, expected = OK) {
    const reply = await ask(procedures[operation], args[operation](fields));
    const status = reply.readUInt32BE(0);
    if (status === expected) return reply;
    throw new Error(
      `${serverName} answered ${operation} ${fields.name ?? 'of a file'} with ${status}, not ${expected}`,
    );
  }

  /** Sends a call that finds or creates an object, and returns that object's handle. */
  const open = async (operation, fields) => handleIn(operation, await send(operation, fields));

  return { send, open };
}

async function mountAs(server, number, path, uid) {
  const { where, root } = await mountAt(server, number, path);
  const client = await openClient({ ...where, uid });

  const { send, open } = checkedCalls(server.name, (procedure, bytes) => client.ask(nfs, procedure, bytes));
  const info = await send('fsinfo', { handle: root });
  const limit = (offset) => Math.min(transferBytesMax, info.readUInt32BE(afterAttributes(info, 4) + offset));
  return { uid, where, root, send, open, readBytes: limit(0), writeBytes: limit(12), close: client.close };
}

/** `suffix` chooses one of the user's further homes. */
export async function logIn(server, number, suffix = '') {
  const user = await mountAs(server, number, server.homes, uidOf(number));
  return { ...user, home: await user.open('lookup', { handle: user.root, name: `u${number}${suffix}` }) };
}

/** Works as root in a node's own root. A server without private trees has only the homes for that. */
export async function logInAsRoot(server, number) {
  if (server.name !== 'farm') return logIn(server, number);
  const user = await mountAs(server, number, server.path, 0);
  return { ...user, home: user.root };
}

/** Logs in the first `count` users for the time of `work`. */
export async function withUsers(server, count, work, enter = logIn) {
  const users = await Promise.all(numbers(count).map((number) => enter(server, number)));
  try {
    return await work(users);
  } finally {
    for (const user of users) user.close();
  }
}
