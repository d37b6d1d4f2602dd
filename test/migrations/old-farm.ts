// Makes a farm of format 0 that has something to convert for each step.
import { chmodSync, mkdirSync, mkdtempSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { type Log, silentLog } from '../../src/base/log.ts';
import { privateDirectory } from '../../src/config/directory.ts';
import { Images } from '../../src/image-store/images.ts';
import { convertAtStart } from '../../src/migrations/at-start.ts';
import { makeImage } from '../support/made-image.ts';
import { makeSmallFarm } from '../support/small-farm.ts';
import { TestNode } from '../vfs/updates/node.ts';
import { downgrade } from './old-tree.ts';

export const yearRecord = {
  version: 1,
  changed: [{ name: 'ann', uid: 1500, before: { class: '5a' } }],
  added: [],
  gids: [],
};

/** The trees are those of the node n1, and of `gone`, which farm.yaml no longer has. */
export async function makeOldFarm(): Promise<{ readonly directory: string; readonly version: string }> {
  const directory = mkdtempSync(join(tmpdir(), 'farm-old-'));
  makeSmallFarm(directory, [
    'name: old',
    'sealed: false',
    'networks: { main: { interface: eth1, address: 10.11.0.1/24 } }',
    'profiles: { default: { image: old } }',
    'nodes: { n1: { id: 1, mac: "52:54:00:00:00:01", ip: 10.11.0.11 } }',
  ]);
  const files = { 'etc/key': 'image', 'etc/other': 'image' };
  const version = `old/${await makeImage(join(directory, 'images'), { name: 'old', files, mode: 0o600 })}`;
  const packed = join(directory, 'images', version, 'root.squashfs');
  writeFileSync(packed, 'packed');
  chmodSync(packed, 0o644);
  writeFileSync(join(directory, 'state/year-undo.json'), JSON.stringify(yearRecord));
  for (const folder of ['bea/sums', 'ann/Handouts/bea/sums']) {
    const sheet = join(directory, 'shared/home', folder, 'sheet');
    mkdirSync(dirname(sheet), { recursive: true });
    writeFileSync(sheet, '1 + 1');
    utimesSync(sheet, 1000, 1000);
  }
  for (const name of ['n1', 'gone']) {
    const node = new TestNode(privateDirectory(directory, name));
    await node.boot(new Images(directory, []).base(version));
    await node.replace('/etc/key', `of ${name}`);
    await node.remove('/etc/other');
    await downgrade(node);
  }
  return { directory, version };
}

export function start(directory: string, log: Log = silentLog): ReturnType<typeof convertAtStart> {
  return convertAtStart({ directory, builtinOverlays: [], programFiles: [], log });
}
