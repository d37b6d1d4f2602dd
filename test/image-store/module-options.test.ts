// Tests how modprobe.d of an image and of overlays reaches the initramfs, and what doctor says where it cannot.
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { loadFarm } from '../../src/config/config.ts';
import { moduleOptionFindings } from '../../src/doctor/hardware/module-options.ts';
import { modprobeRules, readModprobeFiles } from '../../src/image/boot/modprobe-config.ts';
import { ImageParts } from '../../src/image-store/image-parts.ts';
import { ModuleOptions } from '../../src/image-store/module-options.ts';
import { bootPlan } from '../../src/nodes/planning.ts';
import type { OverlayFile } from '../../src/vfs/graft.ts';
import { makeImage } from '../support/made-image.ts';
import { makeSmallFarm } from '../support/small-farm.ts';

const top = mkdtempSync(join(tmpdir(), 'farm-module-options-'));
const versions = new Map<string, string>();
const files = {
  'etc/modprobe.d/ixgbe.conf': 'options ixgbe allow_unsupported_sfp=1\noptions nbd max_part=15\n',
  'usr/lib/modprobe.d/systemd.conf': 'options bonding max_bonds=0\n',
};

beforeAll(async () => {
  makeSmallFarm(top, [
    'name: lab',
    'networks: { main: { interface: eth1, address: 10.11.0.1/24 } }',
    'profiles: { default: { image: new, kernel_args: [quiet] } }',
    'nodes:',
    '  n1: { id: 1, mac: "52:54:00:00:00:01", ip: 10.11.0.11 }',
    '  n2: { id: 2, mac: "52:54:00:00:00:02", ip: 10.11.0.12 }',
  ]);
  const initramfs = { modprobe: ['options ixgbe allow_unsupported_sfp=1', 'options bonding max_bonds=0'] };
  versions.set('new', `new/${await makeImage(join(top, 'images'), { name: 'new', files, initramfs })}`);
  const file = (path: string): string => join(top, 'images/new/current', path);
  const empty = { offset: 0, bytes: 0, needs: [] };
  writeFileSync(file('initramfs.parts'), '');
  writeFileSync(
    file('initramfs.json'),
    JSON.stringify({ base: empty, modules: { ixgbe: empty, r8169: empty, bonding: empty } }),
  );
});
afterAll(() => rmSync(top, { recursive: true }));

function overlayOf(texts: Readonly<Record<string, string>>): OverlayFile[] {
  return Object.entries(texts).map(([name, text]) => ({
    path: `etc/modprobe.d/${name}`,
    mode: 0o644,
    uid: 0,
    gid: 0,
    size: text.length,
    body: text.startsWith('/') ? { kind: 'symlink', target: text } : { kind: 'bytes', bytes: Buffer.from(text) },
  }));
}

/** Returns the kernel arguments of each node. */
function argumentsWith(texts: Readonly<Record<string, string>>): (string | undefined)[] {
  const farm = loadFarm(top);
  const overlay = overlayOf(texts);
  const options = new ModuleOptions(top, new ImageParts(top));
  return farm.nodes.map((node) =>
    bootPlan(farm, node, {
      images: { current: (name) => versions.get(name) },
      kernelArgs: [],
      moduleArgs: (one, version) => options.of(farm, overlay, one, version).kernelArgs,
    })?.kernelArgs.join(' '),
  );
}

test.each<[string, Record<string, string>, string]>([
  ['nothing without an overlay', {}, ''],
  ['nothing for a module that the initramfs lacks', { 'a.conf': 'blacklist nouveau\n' }, ''],
  ['nothing for a file that kmod ignores', { 'a.conf.old': 'blacklist r8169\n' }, ''],
  ['options', { 'a.conf': '# SFP\r\noptions r8169 \\\r\n debug=1,2 aspm # why\r\n' }, 'r8169.debug=1,2 r8169.aspm=1 '],
  [
    'a blacklist',
    { 'a.conf': 'blacklist r8169\ninstall ixgbe /bin/false' },
    'modprobe.blacklist=r8169 modprobe.blacklist=ixgbe ',
  ],
  [
    "the other rules if the image's file is masked",
    { 'ixgbe.conf': '/dev/null' },
    'farm.skip_modprobe_d bonding.max_bonds=0 ',
  ],
  ['nothing that a loader would take for syntax', { 'a.conf': 'options r8169 a=$b;c\noptions r8169 a="b c"' }, ''],
  [
    'nothing that is too long',
    { 'a.conf': `options r8169 a=${'1'.repeat(1200)}\nblacklist r8169` },
    'modprobe.blacklist=r8169 ',
  ],
])('the command line has %s', (_what, texts, args) => {
  expect(argumentsWith(texts)).toEqual([`${args}quiet`, `${args}quiet`]);
});

test('a tagged file is for its node alone', () => {
  expect(argumentsWith({ 'a.conf': 'options r8169 a=1', 'a.conf$$HOST=n2$$': 'options r8169 a=2' })).toEqual([
    'r8169.a=1 quiet',
    'r8169.a=2 quiet',
  ]);
});

test('doctor names the rules that have no effect', () => {
  const overlay = overlayOf({
    'a.conf$$HOST=n1$$': 'softdep r8169 pre: realtek\nalias pci:v1* ixgbe\nblacklist r8169',
  });
  expect(moduleOptionFindings(loadFarm(top), overlay).map(({ message, hint }) => `${message}; ${hint}`)).toEqual([
    expect.stringMatching(/^\/etc\/modprobe.d\/a.conf: `softdep` for r8169 has no effect.*; use `options`/),
    expect.stringMatching(/`alias` for ixgbe .*put the file into image new$/),
  ]);
});

test("a root's links do not lead to the server's files", () => {
  const root = join(top, 'root');
  for (const directory of ['root/etc/modprobe.d', 'root/usr/lib', 'root/opt', 'server'])
    mkdirSync(join(top, directory), { recursive: true });
  writeFileSync(join(top, 'server/a.conf'), 'blacklist of_server\n');
  writeFileSync(join(root, 'opt/own'), 'blacklist of-root\n');
  symlinkSync(join(top, 'server'), join(root, 'usr/lib/modprobe.d'));
  symlinkSync(join(top, 'server/a.conf'), join(root, 'etc/modprobe.d/b.conf'));
  symlinkSync('/opt/own', join(root, 'etc/modprobe.d/c.conf'));
  expect(modprobeRules(readModprobeFiles(root)).map(({ module }) => module)).toEqual(['of_root']);
});
