// Boots the default image's firmware for wired NICs. QEMU has one card that asks for firmware, Intel's 82559ER. None
// needs a large one, so an e1000 stands in: the test takes its driver out of the common initramfs.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { mac } from '../../src/base/addresses.ts';
import { commonInitramfsFile } from '../../src/image/boot/common-initramfs.ts';
import { unpackInitramfs } from '../../src/image/boot/initramfs-compression.ts';
import { type CpioEntry, decodeCpio, encodeCpio } from '../../src/image/formats/cpio.ts';
import type { ImageManifest } from '../../src/image/manifest.ts';
import type { Lab } from '../../src/lab/lab.ts';
import { farm, labOf, makeFarm, onConsole, sharedImages, waitForNodes } from '../support/farm-under-test.ts';

const bootSeconds = 300;
const machines = [
  { name: 'n1', mac: mac('52:54:00:aa:00:01'), firmware: 'bios', card: 'i82559er' },
  { name: 'n2', mac: mac('52:54:00:aa:00:02'), firmware: 'bios', card: 'e1000' },
] as const;

let directory: string;
let lab: Lab;

/** Replaces a file, which is a hard link to the shared image's. */
function replace(path: string, content: string | Buffer): void {
  rmSync(path);
  writeFileSync(path, content);
}

async function omitE1000(version: string): Promise<void> {
  const path = join(version, commonInitramfsFile);
  const entries = decodeCpio(await unpackInitramfs(path)).flatMap((entry): CpioEntry[] => {
    if (basename(entry.path) === 'e1000.ko') return [];
    if (basename(entry.path) !== 'omitted-drivers' || entry.kind !== 'file') return [entry];
    return [{ ...entry, data: Buffer.concat([entry.data, Buffer.from('pci:v00008086d0000100Esv* e1000\n')]) }];
  });
  const bytes = execFileSync('zstd', { input: encodeCpio(entries), maxBuffer: 1e8 });
  replace(path, bytes);
  const manifest: ImageManifest = JSON.parse(readFileSync(join(version, 'manifest.json'), 'utf8'));
  const changed = { sha256: createHash('sha256').update(bytes).digest('hex'), size: bytes.length };
  const contents = { ...manifest.contents, [commonInitramfsFile]: changed };
  replace(join(version, 'manifest.json'), JSON.stringify({ ...manifest, contents }));
}

beforeAll(async () => {
  directory = makeFarm('nic-firmware-test');
  const images = join(directory, 'images');
  rmSync(images);
  mkdirSync(images);
  execFileSync('cp', ['-al', join(sharedImages, 'debian-13'), images]);
  await omitE1000(realpathSync(join(images, 'debian-13/current')));
  farm(directory, 'add-node', ...machines.map((machine) => machine.mac));
  // Under iPXE, QEMU's 82559 stops receiving after a burst of TCP.
  farm(directory, 'node', 'set', 'n1', 'loader=pxelinux');
  lab = await labOf(directory, { machines });
});
afterAll(async () => {
  await lab?.down();
});

function initramfsFilesOf(address: string): string[] {
  const lines = readFileSync(lab.serveLog, 'utf8').split('\n');
  return lines
    .filter((line) => /"(http|tftp)\.done"/.test(line) && line.includes(`"${address}"`))
    .flatMap((line) => /\/(initramfs[^"/]*)"/.exec(line)?.[1] ?? []);
}

it('a card with small firmware boots at once, and its driver finds that again in the root', async () => {
  const [node] = await waitForNodes(directory, ['n1'], ({ stage }) => stage === 'up', bootSeconds);
  expect(initramfsFilesOf(node?.address ?? '')).toEqual([commonInitramfsFile]);
  const script =
    'ls /run/farm/firmware; cat /sys/module/firmware_class/parameters/path; dmesg | grep "e100/.*fail" | wc -l';
  expect(await onConsole(lab, 'n1', script)).toBe('e100\n/run/farm/firmware\n0');
});

it('a card whose driver is omitted reboots by itself, and gets the whole initramfs', async () => {
  const [node] = await waitForNodes(directory, ['n2'], ({ stage }) => stage === 'up', bootSeconds);
  expect(initramfsFilesOf(node?.address ?? '')).toEqual([commonInitramfsFile, 'initramfs']);
  expect(readFileSync(lab.consoleLog('n2'), 'utf8')).toContain('the driver e1000 and its firmware are only in');
});
