// Tests every boot path in docs/reference/boot.md, from power-on to the root, with each firmware, ROM and loader in one
// lab.

import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { parseDocument } from 'yaml';
import { ipv4, mac } from '../../src/base/addresses.ts';
import { silentLog } from '../../src/base/log.ts';
import type { Lab } from '../../src/lab/lab.ts';
import type { MachineOptions } from '../../src/lab/lab-plan.ts';
import { BootModules } from '../../src/nodes/machines/boot-modules.ts';
import type { NodeStatus } from '../../src/nodes/machines/status-response.ts';
import { farm, labOf, makeFarm, onConsole, sharedImages, waitForNodes } from '../support/farm-under-test.ts';
import { followFile } from '../support/follow-file.ts';
import { describeInLongForm, itInLongForm } from '../support/long-form.ts';
import { expectForgeryIgnored } from './forgery.ts';

/** Two emulated machines share two cores with the server; UEFI's own network boot alone may take half a minute. */
const bootSeconds = 240;

interface Way {
  readonly machine: Omit<MachineOptions, 'name' | 'mac'>;
  readonly node?: { readonly loader?: string; readonly profile?: string };
  /** The NIC driver that the server remembers from an earlier boot. */
  readonly driver?: string;
  /** Expected DHCP client identifications, in order, without repeats. */
  readonly asks: readonly string[];
  /** Expected completed downloads before the kernel starts, in order. */
  readonly gets: readonly string[];
}

const http = (...files: readonly string[]) => files.map((file) => `http ${file}`);
const tftp = (...files: readonly string[]) => files.map((file) => `tftp ${file}`);
const kernel = ['IMAGE/kernel', 'IMAGE/initramfs.common'];
const whole = ['IMAGE/kernel', 'IMAGE/initramfs'];
const partial = (driver: string) => ['IMAGE/kernel', `IMAGE/initramfs-${driver}`];

const ways: Readonly<Record<string, Way>> = {
  // Its NIC was replaced, so it reboots for the whole initramfs.
  virtio: {
    machine: { firmware: 'bios', card: 'virtio-net-pci' },
    driver: 'e1000',
    asks: ['bios/ipxe', 'bios/none'],
    gets: http('/boot/virtio.ipxe', ...partial('e1000'), '/boot/virtio.ipxe', ...whole),
  },
  uefi: {
    machine: { firmware: 'uefi' },
    driver: 'virtio_net',
    asks: ['efi-x64/rom', 'bios/none'],
    gets: [...tftp('LOADERS/snponly.efi', '/autoexec.ipxe'), ...http('/boot/uefi.ipxe', ...partial('virtio_net'))],
  },
  'uefi-http': {
    machine: { firmware: 'uefi-http' },
    asks: ['efi-x64/rom/http', 'bios/none'],
    gets: http('LOADERS/snponly.efi', 'LOADERS/autoexec.ipxe', '/boot/uefi-http.ipxe', ...kernel),
  },
  pxelinux: {
    machine: { firmware: 'bios' },
    node: { loader: 'pxelinux' },
    driver: 'e1000',
    asks: ['bios/ipxe', 'bios/none'],
    gets: tftp(
      'LOADERS/pxelinux.0',
      'LOADERS/ldlinux.c32',
      'LOADERS/pxelinux.cfg/01-52-54-00-bb-00-04',
      ...partial('e1000'),
    ),
  },
  grub: {
    machine: { firmware: 'uefi' },
    node: { loader: 'grub' },
    driver: 'virtio_net',
    asks: ['efi-x64/rom', 'bios/none'],
    gets: [...tftp('LOADERS/grubx64.efi', '/grub/grub.cfg'), ...http(...partial('virtio_net'))],
  },
  shim: {
    machine: { firmware: 'uefi' },
    node: { loader: 'shim' },
    asks: ['efi-x64/rom', 'bios/none'],
    gets: [...tftp('LOADERS/shimx64.efi', 'LOADERS/grubx64.efi', '/grub/grub.cfg'), ...http(...kernel)],
  },
  ram: {
    machine: { firmware: 'bios' },
    node: { profile: 'ram' },
    asks: ['bios/ipxe', 'bios/none'],
    gets: http('/boot/ram.ipxe', ...kernel, 'IMAGE/root.squashfs', '/boot/ram/overlay.tar.gz'),
  },
};

const names = Object.keys(ways);
const macOf = (name: string) => mac(`52:54:00:bb:00:${(names.indexOf(name) + 1).toString(16).padStart(2, '0')}`);
const addressOf = (name: string) => ipv4(`10.11.0.${names.indexOf(name) + 11}`);

let directory: string;
let lab: Lab;
let version: string;

interface LogLine {
  readonly event: string;
  readonly [key: string]: unknown;
}

function logLines(): readonly LogLine[] {
  return readFileSync(lab.serveLog, 'utf8')
    .split('\n')
    .filter((line) => line.startsWith('{'))
    .map((line) => JSON.parse(line));
}

/** Returns the machine's DHCP identifications without repeats. */
function asked(name: string): readonly unknown[] {
  const clients = logLines()
    .filter(({ event, mac: from }) => event === 'dhcp.ack' && from === macOf(name))
    .map(({ client }) => client);
  return clients.filter((client, index) => client !== clients[index - 1]);
}

/** Returns completed downloads such as `http /boot/n1.ipxe`, with long names abbreviated. */
function given(name: string): readonly string[] {
  const image = `/images/debian-13/${version}`;
  return logLines()
    .filter(
      ({ event, client, status, method }) =>
        client === addressOf(name) &&
        (event === 'tftp.done' || (event === 'http.done' && status === 200 && method === 'GET')),
    )
    .map(({ event, file, path }) => `${event.slice(0, 4)} /${String(file ?? path).replace(/^\/+/, '')}`)
    .filter((line) => !line.includes('/stage') && !line.includes('/boot.pack'))
    .map((line) => line.replace(`${image}/loaders`, 'LOADERS').replace(image, 'IMAGE'))
    .filter((line, index, all) => line !== all[index - 1]); // UEFI asks for a file's size first
}

/** Powers machines on and waits until each passes `test`. */
async function powerOn(
  machines: readonly string[],
  test: (node: NodeStatus) => boolean,
): Promise<readonly NodeStatus[]> {
  for (const name of machines) await lab.power(name, 'on');
  return far(machines, test);
}

async function far(
  machines: readonly string[],
  test: (node: NodeStatus) => boolean,
  seconds = bootSeconds,
): Promise<readonly NodeStatus[]> {
  return waitForNodes(directory, machines, test, seconds).catch((error: unknown) => {
    throw new Error(
      `${error}\n${machines.map((name) => `${name}: ${given(name)}\n${readFileSync(lab.consoleLog(name), 'utf8').slice(-1500)}`).join('\n')}`,
    );
  });
}

/** True once the system on the mounted root is running. From there on, all boot paths are the same. */
const hasRoot = ({ reached }: NodeStatus): boolean => reached?.root !== undefined;

/** Waits for `pattern` in the console output, starting at byte `from`. */
async function printed(name: string, pattern: RegExp, from = 0, seconds = bootSeconds): Promise<void> {
  const chunks: Buffer[] = [];
  const found = await followFile(
    lab.consoleLog(name),
    (chunk) => {
      chunks.push(chunk);
      return pattern.test(Buffer.concat(chunks).subarray(from).toString('latin1'));
    },
    AbortSignal.timeout(seconds * 1000),
  );
  if (!found)
    throw new Error(`${name} never printed ${pattern}\n${readFileSync(lab.consoleLog(name), 'utf8').slice(-2000)}`);
}

const printedSoFar = (name: string): number => readFileSync(lab.consoleLog(name)).length;

beforeAll(async () => {
  directory = makeFarm('ways-test');
  ownImages();
  const config = join(directory, 'farm.yaml');
  const text = parseDocument(readFileSync(config, 'utf8'));
  text.setIn(['profiles', 'ram'], { root: 'ram', console_login: true });
  text.setIn(
    ['nodes'],
    Object.fromEntries(
      names.map((name, index) => [name, { id: index + 1, mac: macOf(name), ip: addressOf(name), ...ways[name]?.node }]),
    ),
  );
  writeFileSync(config, String(text));
  const modules = new BootModules(directory, { now: Date.now }, silentLog);
  for (const [name, { driver }] of Object.entries(ways)) if (driver !== undefined) modules.report(name, [driver]);
  await modules.close();
  lab = await labOf(directory, {
    machines: Object.entries(ways).map(([name, { machine }]) => ({ name, mac: macOf(name), ...machine })),
    powerOn: false,
  });
});

/** Links the shared image, so that files can be replaced without affecting other tests. */
function ownImages(): void {
  const images = join(directory, 'images');
  rmSync(images);
  mkdirSync(images);
  execFileSync('cp', ['-al', join(sharedImages, 'debian-13'), images]);
  version = execFileSync('readlink', [join(images, 'debian-13', 'current')], { encoding: 'utf8' }).trim();
}

afterAll(async () => {
  await lab?.down();
});

describe('a machine boots', () => {
  async function bootsAsDescribed(group: readonly string[]): Promise<void> {
    const nodes = await powerOn(group, hasRoot);
    for (const name of group) await lab.power(name, 'off');
    for (const { address } of nodes)
      expect(logLines()).toContainEqual(
        expect.objectContaining({ event: 'nfs.mount', client: address, path: `/debian-13/${version}` }),
      );
    expect(group.map((name) => [name, asked(name), given(name)])).toEqual(
      group.map((name) => [name, ways[name]?.asks, ways[name]?.gets]),
    );
  }

  it('via shim and PXELINUX', () => bootsAsDescribed(['shim', 'pxelinux']));
  itInLongForm('via UEFI', () => bootsAsDescribed(['uefi']));
  itInLongForm('via UEFI HTTP and GRUB', () => bootsAsDescribed(['uefi-http', 'grub']));
  itInLongForm('via a replaced NIC', () => bootsAsDescribed(['virtio']));

  itInLongForm('with the whole initramfs if its partial one has failed, which the server logs', () => {
    expect(logLines().filter(({ event }) => event === 'initramfs.whole')).toMatchObject([{ node: 'virtio' }]);
  });
});

describeInLongForm('a root in memory', () => {
  const isUp = ({ stage }: NodeStatus): boolean => stage === 'up';

  it('is refused if corrupt, with the reason on the console and in farm status, and boots once repaired', async () => {
    const packed = join(directory, 'images', 'debian-13', version, 'root.squashfs');
    const whole = `${packed}.whole`;
    renameSync(packed, whole);
    const bytes = readFileSync(whole);
    const middle = bytes.length >> 1;
    bytes.writeUInt8(bytes.readUInt8(middle) ^ 1, middle);
    writeFileSync(packed, bytes);
    const [node] = await powerOn(['ram'], ({ stage }) => stage === 'failed');
    expect(node?.detail).toMatch(/cannot\+boot:\+refused:\+the\+checksum\+of|cannot boot: refused: the checksum of/);
    expect(farm(directory, 'status')).toMatch(/^ram\s.*failed.*checksum/m);
    await printed('ram', /farm: cannot boot: refused: the checksum of .*root\.squashfs is wrong/);
    renameSync(whole, packed);
    await far(['ram'], isUp);
    await printed('ram', /farm: root\.squashfs: 0\.0 MB from peers, [\d.]+ MB from the server/);
    expect(await onConsole(lab, 'ram', 'hostname; findmnt -nro FSTYPE /')).toBe('ram\noverlay');
    // The secrets were delivered at boot. A process on the running node gets the overlay without them.
    const key = await onConsole(lab, 'ram', 'head -n 1 /etc/farm/key');
    expect(key).toMatch(/^[0-9a-f]{64}$/);
    const download = `exec 3<>/dev/tcp/10.11.0.1/80; printf "GET /boot/ram/overlay.tar HTTP/1.0\\r\\n\\r\\n" >&3; cat <&3 >/tmp/overlay`;
    const counts = `grep -ac 'HTTP/1.1 200 OK' /tmp/overlay; grep -ac -e ${key} -e 'BEGIN OPENSSH PRIVATE' /tmp/overlay; rm /tmp/overlay`;
    expect(await onConsole(lab, 'ram', `bash -c '${download}'; ${counts}`)).toBe('1\n0');
    await expectForgeryIgnored(lab, directory, 'ram');
  });

  it('runs without the server, and reports again when it returns', async () => {
    await lab.killServe('SIGKILL');
    const before = Date.now();
    // Read programs that are not cached yet, and write a file.
    expect(
      await onConsole(
        lab,
        'ram',
        'cat /usr/bin/* > /root/all && test -s /root/all && ls -d /usr/share/zoneinfo/Europe | wc -l && findmnt -nro FSTYPE /',
      ),
    ).toBe('1\noverlay');
    await lab.restartServe();
    await far(['ram'], (node) => isUp(node) && (node.lastSeen ?? 0) > before, 120);
    await lab.power('ram', 'off');
    expect(asked('ram')).toEqual(ways['ram']?.asks);
  });
});

describeInLongForm('a one-shot boot action', () => {
  it('survives a server kill and runs exactly once', async () => {
    farm(directory, 'boot', 'virtio', 'shell', '--once');
    await lab.killServe('SIGKILL');
    await lab.restartServe();
    const start = printedSoFar('virtio');
    await lab.power('virtio', 'on');
    await printed('virtio', /boot action shell/, start);
    expect(await initramfsShell('virtio', 'echo $((6 * 7)) on $(hostname)')).toContain('42 on virtio');
    await lab.killServe('SIGKILL');
    await lab.restartServe();
    await resetTo('virtio', hasRoot);
    expect(JSON.parse(farm(directory, 'boot', '--json'))).toContainEqual({ node: 'virtio', action: 'default' });
  });

  it('`local` tries the disk once, although there is none', async () => {
    farm(directory, 'boot', 'virtio', 'local', '--once');
    await lab.power('virtio', 'off');
    const start = printedSoFar('virtio');
    await lab.power('virtio', 'on');
    await printed('virtio', /virtio boots from its own disk[\s\S]*Boot failed: could not read the boot disk/, start);
    await resetTo('virtio', hasRoot);
    await lab.power('virtio', 'off');
  });
});

async function resetTo(name: string, test: (node: NodeStatus) => boolean): Promise<void> {
  const before = Date.now();
  await lab.power(name, 'reset');
  await far([name], (node) => test(node) && (node.bootedAt ?? 0) > before);
}

/** Presses Enter until the initramfs opens a shell, and runs a command in it. */
async function initramfsShell(name: string, line: string): Promise<string> {
  const start = printedSoFar(name);
  const socket = connect(lab.consoleSocket(name));
  socket.resume();
  const knock = setInterval(() => socket.write(`\r${line}\r`), 1000);
  try {
    await printed(name, /\d+ on virtio/, start, 60);
    return readFileSync(lab.consoleLog(name), 'latin1').slice(start);
  } finally {
    clearInterval(knock);
    socket.destroy();
  }
}
