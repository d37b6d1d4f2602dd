// Turns captured NFSv3 calls into the operations of a recording (RFC 1813).
import { afterAttributes, procedures } from './calls.mjs';
import { opaqueAt } from './capture.mjs';

const names = new Map(Object.entries(procedures).map(([name, number]) => [number, name]));
const below = (directory, name) => `${directory === '/' ? '' : directory}/${name}`;

/** Decodes the arguments from `at`, which is after the handle. */
function fieldsOf(operation, args, at) {
  if (operation === 'lookup') return { name: opaqueAt(args, at).value.toString('latin1') };
  if (operation !== 'read') return {};
  return { offset: args.readUInt32BE(at) * 2 ** 32 + args.readUInt32BE(at + 4), bytes: args.readUInt32BE(at + 8) };
}

/** Yields the directory entries whose handles a reply has. */
function* entriesIn(operation, reply, lookedUpName) {
  if (reply?.readUInt32BE(0) !== 0) return;
  if (operation === 'lookup') yield { name: lookedUpName, handle: opaqueAt(reply, 4).value };
  if (operation !== 'readdirplus') return;
  for (let at = afterAttributes(reply, 4) + 8; reply.readUInt32BE(at) === 1;) {
    const name = opaqueAt(reply, at + 12);
    at = afterAttributes(reply, name.next + 8);
    if (reply.readUInt32BE(at) === 0) at += 4;
    else {
      const object = opaqueAt(reply, at + 4);
      yield { name: name.value.toString('latin1'), handle: object.value };
      at = object.next;
    }
  }
}

/** Returns the operations on the first mounted directory, and the number of calls on objects with an `unknown` path. */
export function decodeOperations(calls) {
  /** Paths by handle. The first handle in a call is that of the mounted directory. */
  const paths = new Map();
  function learn(handle, path) {
    if (!paths.has(handle.toString('hex'))) paths.set(handle.toString('hex'), path);
  }

  const operations = [];
  let unknown = 0;
  for (const { procedure, args, reply, seconds } of calls) {
    const operation = names.get(procedure);
    if (operation === undefined || operation === 'null') continue;
    const { value: handle, next } = opaqueAt(args, 0);
    if (paths.size === 0) learn(handle, '/');
    const path = paths.get(handle.toString('hex'));
    if (path === undefined) {
      unknown += 1;
      continue;
    }
    const fields = fieldsOf(operation, args, next);
    operations.push({ operation: operation === 'readdir' ? 'readdirplus' : operation, path, ...fields, seconds });
    for (const entry of entriesIn(operation, reply, fields.name)) learn(entry.handle, below(path, entry.name));
  }
  return { operations, unknown };
}
