// Changes many files of a node's root by NFS calls (RFC 1813), as months of use would.
import { readdirSync } from 'node:fs';
import { join, relative } from 'node:path';
import { hyper, nameOf, nfs, OK, opaque, parentOf, resolvePaths, words } from '../nfs/calls.mjs';

const procedures = { setattr: 2, write: 7, create: 8, mkdir: 9, rename: 14 };
const callsInFlight = 16;
const filesPerDirectory = 100;
/** A node that upgrades all its packages replaces about this many files of debian-13. */
const maxReplaced = 7815;
const text = Buffer.from('written by the node\n');
/** Values of sattr3. */
const noAttributes = words(0, 0, 0, 0, 0, 0);
const sizeZero = Buffer.concat([words(0, 0, 0, 1), hyper(0), words(0, 0)]);

/** Returns `count` regular files that are spread evenly over the image's /usr, or all if it has fewer. */
function filesOfImage(/** @type {string} */ root, /** @type {number} */ count) {
  /** @type {(directory: string) => string[]} */
  const filesBelow = (directory) =>
    readdirSync(directory, { withFileTypes: true }).flatMap((entry) => {
      const path = join(directory, entry.name);
      if (entry.isDirectory()) return filesBelow(path);
      return entry.isFile() ? [`/${Buffer.from(relative(root, path)).toString('latin1')}`] : [];
    });
  const all = filesBelow(join(root, 'usr')).sort();
  const chosen = Math.min(count, all.length);
  return Array.from({ length: chosen }, (_, index) => all[Math.floor((index * all.length) / chosen)] ?? '');
}

/** Runs `work` for each item, several at a time. */
async function forAll(items, work) {
  const left = items.entries();
  const worker = async () => {
    for (const [index, item] of left) await work(item, index);
  };
  await Promise.all(Array.from({ length: callsInFlight }, worker));
}

/**
 * A fifth of the files replace files of the image: every other one by a rename, as dpkg does, and the rest in place.
 * The others are new. Returns the path of a file that was written last, or `/` if there is none.
 */
export async function changeFiles(client, root, imageRoot, count) {
  if (count === 0) return '/';
  const ask = async (procedure, ...parts) => {
    const reply = await client.ask(nfs, procedures[procedure], Buffer.concat(parts));
    if (reply.readUInt32BE(0) !== OK) throw new Error(`${procedure} failed with status ${reply.readUInt32BE(0)}`);
    return reply;
  };
  const place = (directory, name) => Buffer.concat([opaque(directory), opaque(Buffer.from(name, 'latin1'))]);
  const handleIn = (reply) => reply.subarray(12, 12 + reply.readUInt32BE(8));
  const write = (file) => ask('write', opaque(file), hyper(0), words(text.length, 0), opaque(text));
  const mkdir = async (directory, name) => handleIn(await ask('mkdir', place(directory, name), noAttributes));
  const create = async (directory, name) =>
    write(handleIn(await ask('create', place(directory, name), words(0), noAttributes)));

  const replaced = filesOfImage(imageRoot, Math.min(Math.floor(count / 5), maxReplaced));
  const found = await resolvePaths(client, root, replaced);
  await forAll(replaced, async (path, index) => {
    const [file, directory] = [path, parentOf(path)].map((each) => found.get(each)?.handle);
    if (file === undefined) throw new Error(`the node does not see ${path}`);
    if (index % 2 === 0) {
      await ask('setattr', opaque(file), sizeZero, words(0));
      await write(file);
      return;
    }
    await create(directory, `${nameOf(path)}.dpkg-new`);
    await ask('rename', place(directory, `${nameOf(path)}.dpkg-new`), place(directory, nameOf(path)));
  });

  const top = await mkdir(root, 'data');
  let last = '/';
  for (let first = replaced.length; first < count; first += filesPerDirectory) {
    const directory = await mkdir(top, `directory-${first}`);
    const length = Math.min(filesPerDirectory, count - first);
    const names = Array.from({ length }, (_, index) => `file-${first + index}.txt`);
    await forAll(names, (name) => create(directory, name));
    last = `/data/directory-${first}/${names.at(-1)}`;
  }
  return last;
}
