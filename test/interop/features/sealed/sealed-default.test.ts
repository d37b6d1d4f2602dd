// Tests what a farm.yaml without the key `sealed` means, and that a server never goes on open instead of sealed.
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { tunnelAddress } from '../../../../src/cluster/tunnel.ts';
import { ip } from '../../support/namespaces.ts';
import { SealedFarm, serverAddress } from './sealed-farm.ts';

const node = ['52:54:00:00:00:01', '10.11.0.11'] as const;
const nodes = `nodes: { n1: { mac: "${node[0]}", ip: ${node[1]}, id: 1 } }\n`;
let lab: SealedFarm;

beforeEach(() => {
  lab = new SealedFarm();
});
afterEach(() => lab.remove());

const nfsListeners = () => ip('netns', 'exec', lab.space, 'ss', '-Hltn', 'sport', '=', ':2049').toString();

it('seals a farm that has never served, and keeps it sealed through a restart', async () => {
  await lab.create(nodes);
  await lab.serve();
  await lab.stop();
  await lab.serve();
  expect(nfsListeners()).toContain(`${tunnelAddress}:2049`);
  expect(nfsListeners()).not.toContain(serverAddress);
  expect(await lab.farm('add-node', '52:54:00:00:00:02', '--ip', '10.11.0.12')).toContain('n2');
});

it('asks a farm that has run open, and leaves its nodes their roots whatever the answer', async () => {
  await lab.create(`sealed: false\n${nodes}`);
  await lab.serve();
  const n1 = lab.plugIn(...node);
  const mount = async () => (await n1.nfs(serverAddress).mount(`/debian-13/${lab.version}`)).status;
  expect(await mount()).toBe(0);
  await lab.stop();
  const addNode = () => lab.farm('add-node', '52:54:00:00:00:02', '--ip', '10.11.0.12');

  lab.configure(nodes);
  await expect(addNode()).rejects.toThrow(/has run unsealed.*`sealed: true`.*`sealed: false`/s);
  await lab.serve();
  expect(await mount()).toBe(0);
  await lab.stop();

  // The upgrade from a version that recorded neither.
  for (const name of ['format', 'trust']) rmSync(join(lab.directory, 'state', name));
  lab.configure(`sealed: true\n${nodes}`);
  expect(await addNode()).toContain('n2');
  await lab.serve();
  expect(await mount()).toBe(0);
  await n1.askForAddress('PXEClient:Arch:00000:UNDI:002001');
  await lab.heard('sealed.changed');
  expect(await n1.boot()).toBe('registered');
});

it('starts with the new setting if no node runs', async () => {
  await lab.create(`sealed: false\n${nodes}`);
  await lab.serve();
  await lab.stop();
  lab.configure(`sealed: true\n${nodes}`);
  await lab.serve();
  expect(nfsListeners()).not.toContain(serverAddress);
  expect(lab.text('state/trust')).toBe('sealed\n');
});

it('starts with `sealed: false` if the tunnels that a node may still use cannot be made', async () => {
  await lab.create(`sealed: false\n${nodes}`);
  await lab.serve();
  expect(
    (
      await lab
        .plugIn(...node)
        .nfs(serverAddress)
        .mount(`/debian-13/${lab.version}`)
    ).status,
  ).toBe(0);
  await lab.stop();
  writeFileSync(join(lab.directory, 'state/trust'), 'sealed\n');
  mkdirSync(join(lab.directory, 'state/tunnels'));
  await lab.serve();
  expect(nfsListeners()).toContain(`${serverAddress}:2049`);
  expect(lab.text('state/trust')).toBe('open\n');
});

it('serves no node if the tunnels cannot be made, until the change is taken back', async () => {
  await lab.create(`sealed: false\n${nodes}`);
  await lab.serve();
  mkdirSync(join(lab.directory, 'state/tunnels'));
  lab.configure(`sealed: true\n${nodes}`);
  await lab.heard('sealed.failed');
  expect(nfsListeners()).toBe('');
  expect(await lab.plugIn(...node).curl(`${serverAddress}/stage?stage=root`)).toContain('only through their tunnels');
  lab.configure(`sealed: false\n${nodes}`);
  await lab.heard('sealed.changed');
  expect(nfsListeners()).toContain(`${serverAddress}:2049`);
});
