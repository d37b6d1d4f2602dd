// Tests what doctor and `farm boot` say about an image that lacks a loader, the memory test or ssh.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeEach, expect, it } from 'vitest';
import { loadFarm } from '../../src/config/config.ts';
import { imageContentFindings } from '../../src/doctor/images/image-contents.ts';
import { printedBy } from '../cli/nodes/printed.ts';
import { type MadeImage, makeImage } from '../support/made-image.ts';

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'farm-contents-'));
  mkdirSync(join(directory, 'state'));
  return () => rmSync(directory, { recursive: true });
});

async function findings(image: Partial<MadeImage>, profile = '', settings = ''): Promise<readonly string[]> {
  const config = `name: lab
sealed: false
networks: { main: { interface: eth1, address: 10.11.0.1/24, range: 10.11.0.10-10.11.0.99 } }
profiles: { default: { ${profile} } }
nodes: { n1: { id: 1, mac: "52:54:00:00:00:01", ip: 10.11.0.10 } }
${settings}`;
  writeFileSync(join(directory, 'farm.yaml'), config);
  await makeImage(join(directory, 'images'), { name: 'debian-13', files: {}, ...image });
  return imageContentFindings(loadFarm(directory)).map(({ state, message, hint }) => `${state}: ${message}; ${hint}`);
}

const noMemtest = ['memtest', 'memtest.efi', 'memtest.nbi'];

it.each<[string[], string, RegExp | undefined]>([
  [noMemtest, '', undefined],
  [noMemtest, 'boot: memtest', /^bad: image debian-13 lacks memtest, .*boot action memtest needs/],
  [['ldlinux.c32'], '', /^warn: image debian-13 lacks ldlinux.c32, so a PC/],
  [['ldlinux.c32'], 'loader: pxelinux', /^bad: .* which `loader: pxelinux` of profile default needs/],
  [['mmx64.efi'], 'loader: shim', undefined],
])('doctor on an image without %j, and the profile {%s}', async (missingLoaders, profile, text) => {
  expect(await findings({ missingLoaders }, profile)).toEqual(text === undefined ? [] : [expect.stringMatching(text)]);
});

it('`farm boot` refuses memtest if the image has none, and takes other actions', async () => {
  await findings({ missingLoaders: noMemtest });
  await expect(printedBy(directory, ['boot', 'n1', 'memtest'])).rejects.toThrow(/image debian-13 lacks memtest/);
  await printedBy(directory, ['boot', 'n1', 'local']);
  expect(await printedBy(directory, ['boot'])).toMatch(/n1 +local/);
});

const sshd = { 'usr/sbin/sshd': '' };
const ssh = { ...sshd, 'usr/bin/ssh': '' };

it.each<[Record<string, string>, string, RegExp | undefined]>([
  [sshd, '', /has no ssh, .*again with openssh-client,/],
  [sshd, 'ssh_between_nodes: false', undefined],
  [{ ...ssh, 'usr/bin/dnf': '' }, '', /has no ssh-keysign, .*again with openssh-keysign,/],
  [{ ...ssh, 'usr/lib/openssh/ssh-keysign': '' }, '', undefined],
  [{ ...ssh, 'usr/libexec/openssh/ssh-keysign': '' }, '', undefined],
])('doctor on ssh between nodes with %j %s', async (files, settings, text) => {
  expect(await findings({ files }, '', settings)).toEqual(text === undefined ? [] : [expect.stringMatching(text)]);
});
