// Inspects the default image from `farm image build`, and boots its kernel and initramfs in QEMU.

import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, symlinkSync } from 'node:fs';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo, Socket } from 'node:net';
import { release as hostRelease, tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, describe, expect, onTestFinished, test } from 'vitest';
import { debianPackageOf, nicFirmwarePatterns } from '../../src/image/boot/firmware-packages.ts';
import { unpackInitramfs } from '../../src/image/boot/initramfs-compression.ts';
import { parseMtree } from '../../src/image/formats/mtree.ts';
import { versionOf } from '../../src/image/manifest.ts';
import { findVersion, manifestOf } from '../../src/image-store/stored-images.ts';
import { labKernelArgs } from '../../src/lab/lab.ts';
import { labCpuModel } from '../../src/lab/qemu.ts';
import { imageBase } from '../../src/vfs/image-base.ts';
import { globMatches } from '../../src/vfs/tags/glob.ts';
import { makeFarm } from '../support/farm-under-test.ts';
import { itInLongForm } from '../support/long-form.ts';
import { insertedModules, nameOf, wiredNicDrivers } from './nic-drivers.ts';

const stored = findVersion(makeFarm('image-test'), 'debian-13');
const image = { ...stored, manifest: manifestOf(stored) };

describe('a built image', () => {
  test('has everything a node needs to boot, under a content-derived name', () => {
    expect(image.version).toBe(versionOf(image.manifest.contents));
    expect(readdirSync(image.directory).sort()).toEqual([
      'boot.pack',
      'boot.pack.pieces',
      'closed.squashfs',
      'initramfs',
      'initramfs.common',
      'initramfs.json',
      'initramfs.parts',
      'kernel',
      'kernel.nbi',
      'loaders',
      'manifest.json',
      'root',
      'root.mtree',
      'root.squashfs',
      'root.squashfs.pieces',
    ]);
    expect(readdirSync(join(image.directory, 'loaders')).sort()).toEqual([
      'LICENSES',
      'grubx64.efi',
      'ipxe.efi',
      'ipxe.pxe',
      'ldlinux.c32',
      'memtest',
      'memtest.efi',
      'memtest.nbi',
      'mmx64.efi',
      'pxelinux.0',
      'shimx64.efi',
      'snponly.efi',
      'undionly.kpxe',
    ]);
    expect(Object.keys(image.manifest.packages)).toEqual(
      expect.arrayContaining(['systemd-sysv', 'udev', 'kmod', 'iproute2']),
    );
    expect(image.manifest.packages).not.toHaveProperty('initramfs-tools');
    expect(image.manifest.lostAttributes).not.toContainEqual(expect.stringMatching(/bin\//));
  });

  test('has a manifest that covers its root, and more', () => {
    const entries = parseMtree(readFileSync(join(image.directory, 'root.mtree')));
    const byPath = new Map(entries.map((entry) => [entry.path, entry]));
    expect(imageBase('test/0', join(image.directory, 'root'), entries).objectCount).toBeGreaterThan(5000);
    for (const entry of entries) {
      if (entry.kind === 'file')
        expect(statSync(Buffer.from(`${image.directory}/root/${entry.path}`, 'latin1')).size, entry.path).toBe(
          entry.size,
        );
    }
    expect(byPath.get('dev/console')).toMatchObject({ kind: 'character', device: { major: 5, minor: 1 } });
    expect(byPath.get('usr/bin/su')).toMatchObject({ mode: 0o4755, uid: 0 });
    expect(statSync(join(image.directory, 'root/usr/bin/su')).mode & 0o7777).toBe(0o755);
    for (const path of ['etc/hostname', 'etc/resolv.conf', '.farm-build', 'boot/vmlinuz'])
      expect(byPath.has(path), path).toBe(false);
    expect(entries.filter(({ mtime }) => mtime.seconds > image.manifest.epoch)).toEqual([]);
  });

  test('works as a chroot', () => {
    const { stdout } = spawnSync('chroot', [
      join(image.directory, 'root'),
      '/usr/lib/farm/runtime/bin/node',
      '--version',
    ]);
    expect(stdout.toString()).toBe(`v${image.manifest.nodejs}\n`);
  });
});

describe('every wired NIC driver', () => {
  /** Runs the initramfs's own modprobe in a chroot. */
  async function checkDrivers(place: RegExp): Promise<void> {
    const { release } = image.manifest.kernel;
    const top = mkdtempSync(join(tmpdir(), 'farm-nic-drivers-'));
    onTestFinished(() => rmSync(top, { recursive: true }));
    execFileSync('cpio', ['-i', '--quiet'], {
      cwd: top,
      input: await unpackInitramfs(join(image.directory, 'initramfs')),
    });
    if (hostRelease() !== release) symlinkSync(release, join(top, 'lib/modules', hostRelease()));
    const drivers = wiredNicDrivers(join(image.directory, 'root'), release, place);
    expect(drivers.map(({ name }) => name)).toEqual(expect.arrayContaining(['mlx4_en', 'ne2k_pci', 'asix', 'vmxnet3']));
    const args = [top, 'modprobe', '-D', '-a', ...new Set(drivers.map(({ modalias }) => modalias))];
    const { stdout, stderr } = spawnSync('chroot', args, { encoding: 'utf8' });
    expect(stderr).toBe('');
    const loaded = insertedModules(stdout)
      .filter((path) => existsSync(join(top, path)))
      .map(nameOf);
    const present = readdirSync(join(top, 'lib/modules', release), { recursive: true, encoding: 'utf8' }).map(nameOf);
    for (const { name, modules, firmware } of drivers) {
      expect.soft(loaded, name).toContain(name);
      expect.soft(present, name).toEqual(expect.arrayContaining([...modules]));
      const added = firmware.filter((file) => nicFirmwarePatterns.some((pattern) => globMatches(pattern, file)));
      for (const file of added) expect.soft(existsSync(join(top, 'lib/firmware', file)), file).toBe(true);
      const isLacking = firmware.length > 0 && added.length === 0;
      expect.soft(image.manifest.initramfs.lacksFirmware?.includes(name), name).toBe(isLacking);
      for (const file of firmware) expect.soft(debianPackageOf(file, image.manifest.suite), file).toBeDefined();
    }
    // Several drivers claim an RTL8139, and QEMU's USB NIC. They must get it in the same order as with udev.
    for (const alias of [
      'pci:v000010ECd00008139sv0sd0bc02sc00i00',
      'usb:v0525pA4A2d0000dc02dsc00dp00ic02isc06ip00in00',
    ]) {
      const kmod = execFileSync('modprobe', [
        '-C',
        '/dev/null',
        '-d',
        join(image.directory, 'root'),
        '-S',
        release,
        '-R',
        alias,
      ]);
      const expected = String(kmod).trim().split('\n');
      const order = insertedModules(String(execFileSync('chroot', [top, 'modprobe', '-D', alias]))).map(nameOf);
      expect([...new Set(order)].filter((name) => expected.includes(name))).toEqual(expected);
    }
    // Drivers find their PHYs, and USB NICs their controllers, only when they run.
    const aliases = readFileSync(join(image.directory, 'root/lib/modules', release, 'modules.alias'), 'latin1');
    const helpers = [...aliases.matchAll(/^alias (?:mdio:\S+ (\w+)|pci:\S+ ([eoux]hci\w+))$/gm)];
    expect(present).toEqual(expect.arrayContaining(helpers.map(([, phy, controller]) => phy ?? controller)));
  }

  test('loads by its alias with its helpers, and its firmware has a known package', () =>
    checkDrivers(/^kernel\/drivers\/(net|staging)\//));

  itInLongForm('does so in whichever directory it is', () => checkDrivers(/./));
});

/** A machine with 512 MB, QEMU's own DHCP server (10.0.2.2), and a serial console to wait for lines on. */
class Machine {
  private readonly child: ChildProcess;
  private readonly monitor: Socket;
  private text = '';
  private readonly waiting = new Set<() => void>();

  constructor(append: string, nics: readonly string[], options: readonly string[] = []) {
    const args = [
      '-accel',
      'tcg',
      '-cpu',
      labCpuModel,
      '-m',
      '512',
      '-nographic',
      '-no-reboot',
      '-nodefaults',
      '-serial',
      'stdio',
      '-chardev',
      'socket,id=monitor,fd=3',
      '-mon',
      'monitor',
      ...options,
    ];
    const kernel = [
      '-kernel',
      join(image.directory, 'kernel'),
      '-initrd',
      join(image.directory, 'initramfs'),
      '-append',
      `console=tty0 ${labKernelArgs} ${append}`,
    ];
    const devices = nics.flatMap((nic, position) => [
      '-netdev',
      `user,id=n${position}`,
      '-device',
      `${nic},netdev=n${position}`,
    ]);
    this.child = spawn('qemu-system-x86_64', [...args, ...kernel, ...devices], {
      stdio: ['pipe', 'pipe', 'inherit', 'pipe'],
    });
    this.monitor = (this.child.stdio[3] as Socket).resume();
    this.child.stdout?.on('data', (chunk: Buffer) => {
      this.text += chunk.toString('latin1');
      for (const check of this.waiting) check();
    });
  }

  /** Waits for `pattern` on the console and consumes output through the match. */
  async until(pattern: RegExp, seconds = 180): Promise<string> {
    return new Promise((resolve, reject) => {
      const check = (): void => {
        const match = pattern.exec(this.text);
        if (match === null) return;
        this.text = this.text.slice(match.index + match[0].length);
        this.waiting.delete(check);
        clearTimeout(timer);
        resolve(match[0]);
      };
      const timer = setTimeout(() => {
        this.waiting.delete(check);
        reject(new Error(`${pattern} did not come in ${seconds} s; the console ends with: ${this.text.slice(-600)}`));
      }, seconds * 1000);
      this.waiting.add(check);
      check();
    });
  }

  type(line: string): void {
    this.child.stdin?.write(`${line}\n`);
  }

  /** Gives QEMU's monitor a command. */
  control(command: string): void {
    this.monitor.write(`${command}\n`);
  }

  async off(): Promise<void> {
    if (this.child.exitCode !== null || this.child.signalCode !== null) return;
    this.child.kill();
    await once(this.child, 'exit');
  }
}

describe('the initramfs', () => {
  let machine: Machine | undefined;
  afterEach(() => machine?.off());

  const models = ['virtio-net-pci', 'e1000', 'e1000e', 'rtl8139', 'pcnet', 'vmxnet3'];

  test('has a driver for each common NIC', async () => {
    machine = new Machine('farm.console_login farm.root=10.0.2.2:/none,port=1 quiet', models);
    await machine.until(/press Enter for a shell/);
    machine.type('');
    await machine.until(/a shell on ttyS0/);
    machine.type('set -- /sys/class/net/eth*; echo "found $# NICs"');
    expect(await machine.until(/found \d+ NICs/)).toBe(`found ${models.length} NICs`);
  });

  itInLongForm.each(models)('finds a %s NIC and gets an address', async (nic) => {
    machine = new Machine('farm.root=10.0.2.2:/none quiet', [nic]);
    await machine.until(/farm: eth0 has 10\.0\.2\.15\/24 from 10\.0\.2\.2, router 10\.0\.2\.2/);
    await machine.until(/farm: mounting 10\.0\.2\.2:\/none/);
  });

  test('reports its stage to the server, and says why it cannot mount and what it does next', async () => {
    const urls: string[] = [];
    const server = createServer((request, response) => {
      if (request.url?.startsWith('/stage') === true) urls.push(request.url ?? '');
      response.end();
      server.emit('stage');
    });
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const { port } = server.address() as AddressInfo;
    machine = new Machine(`farm.server=10.0.2.2:${port} farm.root=10.0.2.2:/none,port=1 quiet`, [
      'virtio-net-pci,mac=52:54:00:00:00:07',
    ]);
    await machine.until(/cannot boot: .*Connection refused/);
    await machine.until(/trying again in 2 s\r/);
    // Without farm.console_login, Enter must not open a shell, which would block the boot.
    machine.type('');
    await machine.until(/trying again in 4 s\r/);
    while (urls.length < 2) await once(server, 'stage');
    await new Promise((resolve) => server.close(resolve));
    expect(urls[0]).toBe('/stage?stage=initramfs&mac=52:54:00:00:00:07&detail=address+10.0.2.15+on+eth0');
    expect(urls[1]).toMatch(/^\/stage\?stage=failed&mac=52:54:00:00:00:07&detail=.*Connection\+refused$/);
  });

  itInLongForm('registers its key although a new MTU resets the card, and the link then goes down', async () => {
    let onKey = (response: ServerResponse): unknown => response.destroy();
    const { promise: stage, resolve: onStage } = Promise.withResolvers<string>();
    const server = createServer(({ url = '' }, response) => {
      if (url === '/boot-key') return void onKey(response);
      if (url.startsWith('/stage')) onStage(url);
      response.end();
    });
    onTestFinished(() => server.close().closeAllConnections());
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const { port } = server.address() as AddressInfo;
    // QEMU's DHCP server names no MTU. The kernel puts this one into the environment, where udhcpc's script looks.
    const pc = new Machine(`mtu=1400 farm.server=10.0.2.2:${port} farm.root=10.0.2.2:/none,port=1 quiet`, ['e1000']);
    machine = pc;
    const outcome = /the link of eth0 went down|stages are not signed/;
    expect(await pc.until(outcome)).toContain('went down');
    onKey = (response) => {
      pc.control('set_link n0 off');
      // These bytes keep wget from giving up before a busy host has pulled the cable.
      const trickle = setInterval(() => response.write('.'), 200);
      return response.on('close', () => clearInterval(trickle));
    };
    expect(await pc.until(outcome)).toContain('went down');
    await pc.until(/waiting for a link on eth0.*waiting for a link on eth0/s);
    onKey = (response) => response.end('registered\n');
    pc.control('set_link n0 on');
    expect(await stage).toContain('&signature=');
  });

  itInLongForm('takes Enter from a USB keyboard that appears at the prompt, on a PC without PS/2', async () => {
    const pc = new Machine('farm.shell', [], ['-machine', 'i8042=off', '-device', 'qemu-xhci']);
    machine = pc;
    await pc.until(/farm\.shell: press Enter/);
    pc.control('device_add usb-kbd');
    await pc.until(/USB HID .* Keyboard/);
    pc.control('sendkey ret');
    await pc.until(/a shell on tty0/);
  });

  itInLongForm('uses the boot NIC regardless of probe order', async () => {
    const nics = ['e1000,mac=52:54:00:00:00:01', 'e1000,mac=52:54:00:00:00:02'];
    machine = new Machine('BOOTIF=01-52-54-00-00-00-02 farm.root=10.0.2.2:/none quiet', nics);
    await machine.until(/asking for an address on eth\d \(52:54:00:00:00:02\)/);
    await machine.until(/farm: eth\d has 10\.0\.2\.15/);
  });

  itInLongForm('tries every NIC if the boot NIC is missing, and says so', async () => {
    machine = new Machine('BOOTIF=01-52-54-00-00-00-99 farm.root=10.0.2.2:/none quiet', ['virtio-net-pci']);
    await machine.until(/waiting for a network card with address 52:54:00:00:00:99/);
    await machine.until(/no card with a link has the address 52:54:00:00:00:99 of BOOTIF; every card is tried now/);
    await machine.until(/farm: eth0 has 10\.0\.2\.15/);
  });

  itInLongForm('waits indefinitely if there is no NIC, and says so', async () => {
    machine = new Machine('farm.root=10.0.2.2:/none farm.console_login quiet', []);
    await machine.until(/waiting for a network card/);
    await machine.until(/no network card has a link; cards: /);
    await machine.until(/trying again in 2 s; press Enter for a shell/);
    await machine.until(/waiting for a network card/);
  });

  itInLongForm('names a card whose driver is blacklisted, missing or of no use', async () => {
    machine = new Machine('farm.shell modprobe.blacklist=e1000,pcnet32,8139cp quiet', ['e1000', 'pcnet', 'rtl8139']);
    await machine.until(/farm\.shell: press Enter/);
    machine.type('');
    await machine.until(/a shell on ttyS0/);
    machine.type('sed -i /pcnet32/d /lib/modules/*/modules.alias; exit');
    await machine.until(/the driver of the network card 8086:100e at 0000:00:0\d\.0 is blacklisted/);
    await machine.until(/the network card 1022:2000 at \S+ has no driver in this initramfs\s+.*a newer kernel/);
    await machine.until(/the driver 8139too has made no interface for the network card 10ec:8139/);
    await machine.until(/the kernel says: .*use 8139cp/);
  });

  itInLongForm('opens a shell on the requesting console, and continues when it exits', async () => {
    machine = new Machine('farm.shell quiet', ['virtio-net-pci']);
    await machine.until(/farm\.shell: press Enter/);
    machine.type('');
    await machine.until(/a shell on ttyS0/);
    machine.type('echo $((6 * 7)); exit');
    await machine.until(/\n42\r/);
    await machine.until(/the kernel command line has no farm\.root=ADDRESS:PATH/);
    await machine.until(/press Enter for a shell/);
    machine.type('');
    await machine.until(/a shell on ttyS0/);
    machine.type('cat /proc/1/comm; exit');
    await machine.until(/\ninit\r/);
    await machine.until(/no farm\.root/);
  });
});
