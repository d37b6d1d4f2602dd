// Tests farm's file of root's keys on a node that has booted with it, and the warnings about what sshd makes of it.
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { sshdWatchIntervalMs } from '../../../src/overlays/managed/sshd-watch.ts';
import { publicKey, ServedNode, type Settings } from './served-node.ts';

const homeFile = '/root/.ssh/authorized_keys';
const farmFile = '/etc/ssh/farm_authorized_keys';
const keys = (...names: readonly string[]) => names.map(publicKey);
const keyLine = (name: string) => `${publicKey(name)}\n`;

async function booted(settings: Settings = {}): Promise<ServedNode> {
  const node = await ServedNode.start(settings);
  await node.boot();
  return node;
}

type Deed = (node: ServedNode) => Promise<unknown>;

it.each<readonly [string, Deed]>([
  ['appended to', (node) => node.append(homeFile, keyLine('own'))],
  ['replaced', (node) => node.replace(homeFile, keyLine('own'))],
  ['deleted', (node) => node.remove('/root/.ssh')],
])('keys come and go without a change to an authorized_keys that the node has %s', async (_what, deed) => {
  const node = await booted({ keys: ['boss', 'leaver'] });
  expect(await node.lines(homeFile)).toEqual([]);
  await deed(node);
  const own = await node.read(homeFile);
  await node.configure({ keys: ['boss', 'new'] });
  await node.boot();
  expect([await node.lines(farmFile), await node.read(homeFile)]).toEqual([keys('boss', 'new'), own]);
  expect([await node.findings(), node.conflicts()]).toEqual([[], []]);
});

it("`ssh_keys` still hides the image's keys", async () => {
  const node = await booted();
  await node.newImage({ [homeFile.slice(1)]: keyLine('vendor') });
  await node.boot();
  expect(await node.lines(homeFile)).toEqual([]);
});

it("an overlay of authorized_keys takes the place of `ssh_keys` in farm's file too", async () => {
  const node = await booted();
  const template = '{{#each farm.sshKeys}}\nfrom="10.11.0.1" {{this}}\n{{/each}}\n';
  node.onServer(`overlays/root${homeFile}$$HOST=n1$$.hbs`, template);
  await node.configure({});
  const limited = [`from="10.11.0.1" ${publicKey('boss')}`];
  expect([await node.lines(farmFile), await node.lines(homeFile)]).toEqual([limited, limited]);
});

it("an overlay that was begun from the node's authorized_keys adds to `ssh_keys`", async () => {
  const node = await booted();
  node.onServer(`overlays/root${homeFile}$$HOST=n1$$`, `${await node.read(homeFile)}${keyLine('guest')}`);
  await node.configure({ keys: ['new'] });
  expect([await node.lines(farmFile), await node.lines(homeFile)]).toEqual([keys('new', 'guest'), keys('guest')]);
  await node.newImage({ 'usr/sbin/dropbear': '' });
  await node.boot();
  expect(await node.lines(homeFile)).toEqual(keys('new', 'guest'));
});

it("a node's change to farm's file is set aside", async () => {
  const node = await booted({ keys: ['boss', 'leaver'] });
  await node.append(farmFile, keyLine('own'));
  await node.configure({});
  expect(await node.lines(farmFile)).toEqual(keys('boss'));
  expect(await node.keptVersions(farmFile)).toEqual([expect.stringContaining(publicKey('own'))]);
});

const config = '/etc/ssh/sshd_config';

it.each<readonly [RegExp, Deed]>([
  [/any key in .* \/root belongs to uid 1000/, (node) => node.change('/root', { uid: 1000 })],
  [/farm_authorized_keys, because \/etc is writable/, (node) => node.change('/etc', { mode: 0o777 })],
  [/farm_authorized_keys, because \/ belongs to uid 7/, (node) => node.change('/', { uid: 7 })],
  [/farm_authorized_keys, because the configuration/, (node) => node.replace(config, 'Port 22\n')],
  [/has PermitRootLogin no/, (node) => node.append(config, 'permitrootlogin=No\n')],
  [/AuthorizedKeysFile does not apply to root/, (node) => node.append(config, 'AuthorizedKeysFile /keys/%u\n')],
  [/revoked key .* still opens root.*authorized_keys2/, (node) => node.append(`${homeFile}2`, keyLine('leaver'))],
  [/options of a key .* do not limit it/, (node) => node.append(homeFile, `from="10.*" ${keyLine('boss')}`)],
])('doctor warns: %s', async (warning, deed) => {
  const node = await booted({ keys: ['boss', 'leaver'] });
  await deed(node);
  await node.configure({});
  expect(await node.findings()).toEqual([expect.stringMatching(warning)]);
});

it('doctor names each revoked key by text that only its line has', async () => {
  const names = ['the first who has left the firm', 'the second who has left us too'];
  const node = await booted({ keys: ['boss', ...names] });
  await node.append(`${homeFile}2`, ['own', ...names].map(keyLine).join(''));
  await node.configure({});
  const parts = (await node.findings()).map((finding) => /key with (\S+)/.exec(finding)?.[1] ?? 'no key');
  const named = parts.map((part) => ['own', ...names].filter((name) => keyLine(name).includes(part)));
  expect(named).toEqual(names.map((name) => [name]));
});

it.each([
  'AuthorizedKeysCommand /usr/bin/sss_ssh_authorizedkeys\n',
  'Match User ann,!root\n  PubkeyAuthentication no\n',
  '#PermitRootLogin no\n',
])('doctor does not warn of %j', async (text) => {
  const node = await booted();
  await node.append(config, text);
  await node.boot();
  expect(await node.findings()).toEqual([]);
});

describe.each<readonly [string, Deed]>([
  ['replaces sshd_config', (node) => node.replace('/etc/ssh/sshd_config', 'X11Forwarding no\n')],
  ['gives /etc to a user', (node) => node.change('/etc', { uid: 1000 })],
])('root is not locked out of a node that %s', (_what, deed) => {
  const refused = [expect.stringMatching(/^n1: sshd refuses the keys in \/etc\/ssh\/farm_authorized_keys/)];

  it.each(['boots', 'goes on running'])('and %s', async (sequel) => {
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
    onTestFinished(() => void vi.useRealTimers());
    const node = await booted();
    await deed(node);
    if (sequel === 'boots') await node.boot();
    else vi.advanceTimersByTime(sshdWatchIntervalMs);
    await expect.poll(() => node.lines(homeFile), { timeout: 20_000 }).toEqual(keys('boss'));
    expect(await node.findings()).toEqual(refused);
  });
});

it('a node whose root is to be in RAM keeps the keys in its home while it runs with an older sshd', async () => {
  const node = await ServedNode.start({});
  await node.tree();
  await node.configure({ profile: 'root: ram' });
  expect(await node.lines(homeFile)).toEqual(keys('boss'));
});

it("the keys leave root's home by themselves when the last node has booted with farm's file", async () => {
  const node = await ServedNode.start({});
  await node.tree();
  await node.configure({});
  await node.append(homeFile, keyLine('own'));
  expect(await node.lines(homeFile)).toEqual(keys('boss', 'own'));
  await node.boot();
  await expect.poll(() => node.lines(homeFile), { timeout: 20_000 }).toEqual(keys('own'));
  expect([await node.lines(farmFile), await node.findings(), node.conflicts()]).toEqual([keys('boss'), [], []]);
});

it("the keys stay in root's home while another node has yet to boot", async () => {
  const node = await ServedNode.start({});
  node.addUnbootedNode();
  await node.configure({});
  await node.boot();
  await node.configure({});
  expect(await node.lines(homeFile)).toEqual(keys('boss'));
  expect(await node.findings('ok')).toEqual([expect.stringContaining('until a boot of n9 ')]);
});

it("the keys stay in root's home for a node that hides farm's file just as the last other node boots", async () => {
  const node = await booted();
  node.addUnbootedNode();
  await node.configure({});
  await node.bootUnbootedNode(async () => {
    await node.change('/etc', { uid: 1000 });
    await node.boot();
    await node.tree();
  });
  await expect.poll(() => node.lines(homeFile)).toEqual(keys('boss'));
});

it("a node that hides farm's file gets the keys in root's home, until it has booted with that file again", async () => {
  const node = await booted();
  const homeKeys = async () => {
    await node.tree();
    await node.configure({});
    return node.lines(homeFile);
  };
  await node.change('/etc', { uid: 1000 });
  await node.configure({});
  expect(await homeKeys()).toEqual(keys('boss'));
  await node.change('/etc', { uid: 0 });
  await node.configure({});
  expect(await homeKeys()).toEqual(keys('boss'));
  expect(await node.findings('ok')).toEqual([expect.stringContaining('until a boot of n1')]);
  await node.boot();
  expect([await homeKeys(), await node.findings('ok')]).toEqual([[], []]);
});
