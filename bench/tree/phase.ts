// Runs one benchmark phase on a large private tree and prints its cost as JSON. run.mjs starts a process per phase.
// Arguments: phase, directory, file count, files per directory, path to the farm command.
import { existsSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { ipv4 } from '../../src/base/addresses.ts';
import { runCooperatively, type Steps } from '../../src/base/steps.ts';
import { privateDirectory } from '../../src/config/directory.ts';
import { Images } from '../../src/image-store/images.ts';
import { OpenFiles } from '../../src/vfs/open-files.ts';
import { LayeredTree } from '../../src/vfs/private/layered-tree.ts';
import { PrivateStore } from '../../src/vfs/private/private-store.ts';
import type { TagClient } from '../../src/vfs/tags/tags.ts';
import type { ObjectId } from '../../src/vfs/tree.ts';
import { makeSmallFarm, makeSmallImage } from '../../test/support/small-farm.ts';
import { testDisk } from '../../test/vfs/fixtures.ts';
import { type Cost, costOf, costOfProgram } from './cost.ts';
import { locking } from './locks.ts';

const [phase = '', directory = '', count = '', wide = '', command = ''] = process.argv.slice(2);
const files = Number(count);
const inDirectory = Number(wide);
/** Entries that one READDIRPLUS returns. */
const entriesPerCall = 1000;

const farm = join(directory, 'farm');
const journal = join(privateDirectory(farm, 'n1'), 'journal');
const versions = { first: '000000000001', next: '000000000002' };
const client: TagClient = { address: ipv4('10.11.0.11'), host: 'n1', fqdn: 'n1.lan', mac: undefined, groups: [] };

/** Opens the tree as the server does. The node's files are below /var. */
async function open(version = versions.first) {
  const base = new Images(farm, []).base(`debian-13/${version}`);
  if (base === undefined) throw new Error(`${farm} has no image ${version}`);
  const store = await runCooperatively(PrivateStore.opening(privateDirectory(farm, 'n1'), base, client));
  await store.catchUp();
  const tree = new LayeredTree({
    store,
    client,
    imageFiles: new OpenFiles(),
    clock: { now: () => Date.now() },
    disk: testDisk(),
  });
  return { store, tree, top: tree.lookup(tree.root, 'var') };
}

/** Creates the files for the other phases. Half of them contain one byte. */
async function createFiles(tree: LayeredTree, top: ObjectId): Promise<void> {
  let parent = top;
  for (let file = 0; file < files; file++) {
    if (file % inDirectory === 0)
      parent = await tree.create(top, `directory-${file / inDirectory}`, { kind: 'directory' }, {});
    const id = await tree.create(parent, `file-${file}.txt`, { kind: 'file' }, {});
    if (file % 2 === 0) await tree.write(id, 0, Buffer.from('x'));
  }
}

/** Lists all directories with attributes in batches, like a client. */
function* listing(tree: LayeredTree, top: ObjectId): Steps {
  let bytes = 0;
  for (const { id } of tree.entries(top, 0)) {
    for (let cookie = 0, left = 0; left === 0; yield) {
      left = entriesPerCall;
      for (const entry of tree.entries(id, cookie)) {
        bytes += tree.attributes(entry.id).size;
        cookie = entry.cookie;
        if (--left === 0) break;
      }
    }
  }
  if (bytes !== Math.ceil(files / 2)) throw new Error(`${files} files have ${bytes} bytes`);
}

/** Modifies one directory until journal compaction starts. */
async function lengthen(tree: LayeredTree): Promise<void> {
  for (let mode = 0; !existsSync(`${journal}.new`); mode++) await tree.change(tree.root, { mode: 0o700 + (mode % 8) });
}

const phases: Readonly<Record<string, () => Promise<Cost>>> = {
  write: async () => {
    makeSmallImage(farm, versions.first, ['var']);
    makeSmallImage(farm, versions.next, ['usr', 'var']);
    const node = `n1: { id: 1, mac: "52:54:00:00:00:01", ip: ${client.address} }`;
    makeSmallFarm(farm, [
      'name: bench',
      'sealed: false',
      'networks: { main: { interface: lo, address: 10.11.0.1/24 } }',
      `nodes: { ${node} }`,
    ]);
    const { store, tree, top } = await open();
    return costOf(() => createFiles(tree, top).then(() => store.close()));
  },
  open: () => costOf(open),
  readdir: async () => {
    const { tree, top } = await open();
    return costOf(() => runCooperatively(listing(tree, top)));
  },
  list: () => costOfProgram(command, '-C', farm, 'private', 'list'),
  diff: () => costOfProgram(command, '-C', farm, 'private', 'diff', 'n1'),
  compact: async () => {
    const { tree } = await open();
    const { ino } = statSync(journal);
    await lengthen(tree);
    return costOf(async () => {
      while (existsSync(`${journal}.new`)) await delay(5);
      if (statSync(journal).ino === ino) throw new Error(`${journal} was not rewritten`);
    });
  },
  // Time and memory are measured for the command plus restic. Event loop turns are measured for the tree, whose files
  // are being overwritten.
  backup: async () => {
    const { store, tree, top } = await open();
    const [first] = tree.entries(top, 0);
    const password = join(directory, 'password');
    writeFileSync(password, 'benchmark');
    const place = ['--to', join(directory, 'backups'), '--password-file', password];
    const backup = costOfProgram(command, '-C', farm, 'backup', ...place);
    const { turn } = await costOf(async () => {
      store.hold();
      for (const { id } of tree.entries(first?.id ?? top, 0)) {
        await tree.write(id, 0, Buffer.alloc(tree.attributes(id).size, 'y'));
        if (await Promise.race([backup, delay(20)])) break;
      }
      await backup;
      store.unused.release();
      await store.stable();
    });
    return { ...(await backup), turn };
  },
  rebase: () => costOf(() => open(versions.next)),
  locks: () => costOf(() => runCooperatively(locking(files))),
};

console.log(JSON.stringify(await phases[phase]?.()));
process.exit(); // the store stays open, as after a crash
