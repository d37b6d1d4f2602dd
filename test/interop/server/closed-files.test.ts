// Tests who gets the files of an imported image that not everybody may read, from a real server.
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, readlinkSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { tunnelAddress } from '../../../src/cluster/tunnel.ts';
import { makeBootableRoot } from '../../support/bootable-root.ts';
import { type Machine, SealedFarm, serverAddress } from '../features/sealed/sealed-farm.ts';

const closed = { 'etc/licence': 0o640, 'srv/closed/deep/notes': 0o644 };

describe.each([
  { isSealed: false, isLarge: false },
  { isSealed: false, isLarge: true },
  { isSealed: true, isLarge: true },
])('closed files with %j', ({ isSealed, isLarge }) => {
  const lab = new SealedFarm();
  const server = isSealed ? tunnelAddress : serverAddress;
  const got = join(lab.directory, 'got');
  let machine: Machine;
  let path: string;

  const download = (url: string): Promise<string> => machine.curl(url, '--output', got, '--write-out', '%{http_code}');
  const inSquashfs = (file: string): string => String(spawnSync('unsquashfs', ['-cat', got, file]).stdout);
  const inTar = (file: string): string => String(spawnSync('busybox', ['tar', '-xOf', got, file]).stdout);
  const rootArgument = async (): Promise<string> =>
    /farm\.root=ram:(\S+)/.exec(await machine.curl(`${serverAddress}/boot/n1.ipxe`))?.[1] ?? '';

  async function expectNothingForUsers(): Promise<void> {
    for (const address of new Set([serverAddress, server])) {
      expect(await download(`${address}${path}/root.squashfs`)).toMatch(isLarge ? /40[34]/ : '200');
      expect(Object.keys(closed).map(inSquashfs)).toEqual(['', '']);
      expect(await download(`${address}${path}/closed.squashfs`)).toBe('404');
      await download(`${address}/boot/n1/overlay.tar`);
      expect(readFileSync(got, 'latin1')).not.toContain('secret of');
    }
    if (isLarge) await expect(machine.curl(`tftp://${serverAddress}/${path}/root.squashfs`)).rejects.toThrow();
  }

  beforeAll(async () => {
    const node = '{ mac: "52:54:00:00:00:01", ip: 10.11.0.11, id: 1, root: ram }';
    await lab.create(`sealed: ${isSealed}\nprofiles: { default: { image: own } }\nnodes: { n1: ${node} }\n`);
    const root = join(lab.directory, 'source');
    makeBootableRoot(root);
    mkdirSync(join(root, 'srv'));
    mkdirSync(join(root, 'srv/closed'), { mode: 0o711 });
    for (const [file, mode] of Object.entries(closed)) {
      mkdirSync(dirname(join(root, file)), { recursive: true });
      writeFileSync(join(root, file), `secret of ${file}`, { mode });
    }
    writeFileSync(join(root, 'etc/farm-boot'), 'open');
    if (isLarge) writeFileSync(join(root, 'srv/closed/large'), Buffer.alloc(17 << 20));
    await lab.farm('image', 'import', 'own', root, '--busybox', '/bin/busybox');
    path = `/images/own/${readlinkSync(join(lab.directory, 'images/own/current'))}`;
    await lab.serve();
    machine = lab.plugIn('52:54:00:00:00:01', '10.11.0.11');
  });
  afterAll(() => lab.remove());

  it('are in no file that users of the server can read', () => {
    expect(statSync(join(lab.directory, path, isLarge ? 'root.squashfs' : 'closed.squashfs')).mode & 0o077).toBe(0);
  });

  it('reach a node while it boots, and nobody afterwards', async () => {
    const [url = '', ...options] = (await rootArgument()).split(',');
    expect(options.includes('peers=yes')).toBe(!isLarge);
    expect(url).toBe(`http://${server}${path}/root.squashfs`);
    await (isSealed ? machine.boot() : machine.askForAddress());
    if (isSealed) expect(await download(`${serverAddress}${path}/root.squashfs`)).toBe('404');
    expect(await download(url)).toBe('200');
    expect(inSquashfs('etc/farm-boot')).toBe('open');
    const packed = Object.keys(closed).map(inSquashfs);
    expect(await download(`${server}/boot/n1/overlay.tar`)).toBe('200');
    expect(isLarge ? packed : Object.keys(closed).map(inTar)).toEqual(
      Object.keys(closed).map((file) => `secret of ${file}`),
    );
    if (!isLarge) expect(String(execFileSync('tar', ['-tvf', got, 'etc/licence']))).toMatch(/^-rw-r----- /);
    await expectNothingForUsers();
  });

  if (isLarge && !isSealed)
    it('are put on no boot medium', async () => {
      await expect(lab.farm('media', 'iso', got, '--all')).rejects.toThrow('a medium would give them away');
    });
});
