// Runs images/initramfs/init, a node's first program, in busybox with a virtual clock.
// Programs that would touch this machine are replaced by functions.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { imagesSource } from '../../../src/image/recipe.ts';

let top: string;
beforeEach(() => {
  top = mkdtempSync(join(tmpdir(), 'farm-init-'));
});
afterEach(() => rmSync(top, { recursive: true }));

const busybox = ['/bin/busybox', '/usr/bin/busybox'].find((path) => existsSync(path));

interface Machine {
  readonly commandLine?: string;
  /** Successive DHCP replies, as udhcpc variables. */
  readonly leases?: readonly string[];
  /** NIC state; the link is up by default. */
  readonly nic?: 'none' | 'no link' | 'cannot be switched on';
  readonly kernelLog?: string;
  /** The initramfs has only some drivers. */
  readonly isPartial?: boolean;
  /** The server's answer on whether to load the boot pack. */
  readonly advice?: string;
  /** Shell commands that stand for the first attempts to register the boot key. Later ones succeed. */
  readonly keyAnswers?: readonly string[];
  /** Messages go to the files dev/ttyS0 and dev/tty0, and not to the output. */
  readonly hasConsoles?: boolean;
  /** More files, by their paths. */
  readonly more?: Readonly<Record<string, string>>;
  /** Virtual seconds until the test ends. */
  readonly seconds?: number;
  /** modules.devname of the root; a root without modules has none. */
  readonly deviceNodes?: string;
}

/** The only address allowed to mount the root. */
const right = '10.11.0.10/24';

/** PCI devices: a NIC and a disk controller. */
const devices = {
  '0000:00:02.0': 'pci:v00008086d0000100Esv00001AF4sd00001100bc02sc00i00',
  '0000:00:01.1': 'pci:v00008086d00007010sv00001AF4sd00001100bc01sc01i80',
};

// Shell functions override programs.
const programs = `
mount() {
    case "$*" in *' nfs '*) ;; *) return 0 ;; esac
    [ "$(cat TOP/addresses)" = ${right} ] || { echo 'mount: permission denied' && return 1; }
    mkdir -p TOP/newroot/dev TOP/newroot/proc TOP/newroot/sys TOP/newroot/run TOP/newroot/sbin
    : >TOP/newroot/sbin/init
}
ip() {
    case "$*" in
        '-4 addr flush '*) : >TOP/addresses ;;
        'addr add '*) echo "$3" >>TOP/addresses ;;
        'link set eth0 up') [ ! -e TOP/broken ] || { echo 'ip: ioctl 0x8914 failed: No such file or directory' >&2 && return 1; } ;;
    esac
}
udhcpc() {
    echo "$*" >>TOP/requests
    case "$*" in *' -r '*) return ;; esac
    read -r lease <TOP/leases || return 1
    sed -i 1d TOP/leases
    for event in deconfig bound; do
        (eval "interface=eth0 mask=24 router= siaddr= hostname= rootpath= $lease" && set -- "$event" && . TOP/udhcpc.script)
    done
}
sleep() {
    read -r now idle <TOP/proc/uptime
    echo "$((\${now%.*} + $1)).00 0" >TOP/proc/uptime
    [ "\${now%.*}" -lt SECONDS ] || exit 0
}
usleep() {
    # A download takes no virtual time, however long a busy machine lets its process wait.
    [ -z "$job" ] || wait "$job"
    microseconds=$((microseconds + $1))
    [ $((microseconds % 1000000)) != 0 ] || sleep 1
}
reboot() { echo rebooted && exit 0; }
dmesg() { cat TOP/log; }
umount() { :; }
modprobe() { echo "$*" >>TOP/named; [ "$1" != -D ] || cat TOP/known; }
xargs() { case "$*" in *modprobe*) tr '\\0' '\\n' >>TOP/drivers ;; *) command xargs "$@" ;; esac; }
mknod() { echo "$*" >>TOP/nodes; }
uname() { echo 6.12; }
hostname() { :; }
wget() {
    case "$*" in
        *.advice) cat TOP/advice ;;
        *.pieces) command sleep 0.1 ;;
        */boot-key) read -r answer <TOP/key-answers && sed -i 1d TOP/key-answers; eval "\${answer:-echo registered}" ;;
    esac
}
nc() { :; }
`;

/** Runs init and returns its output, the data left for the agent, and the NIC's final addresses. */
function boot(machine: Machine) {
  const { commandLine = '', leases = [], nic, kernelLog = '', deviceNodes, isPartial, seconds = 12 } = machine;
  const device = join(top, 'sys/class/net/eth0');
  for (const path of ['proc', 'dev', 'etc', 'run', 'sys/class/net']) mkdirSync(join(top, path), { recursive: true });
  if (nic !== 'none') {
    mkdirSync(join(device, 'device'), { recursive: true });
    for (const [name, content] of Object.entries({
      type: '1',
      address: '52:54:00:fa:00:01',
      carrier: nic === undefined ? '1' : '0',
      carrier_changes: '1',
    }))
      writeFileSync(join(device, name), `${content}\n`);
  }
  if (isPartial === true) mkdirSync(join(top, 'etc/farm/partial'), { recursive: true });
  if (nic === 'cannot be switched on') writeFileSync(join(top, 'broken'), '');
  for (const [name, alias] of Object.entries(devices)) {
    mkdirSync(join(top, 'sys/bus/pci/devices', name), { recursive: true });
    writeFileSync(join(top, 'sys/bus/pci/devices', name, 'uevent'), `PCI_SLOT_NAME=${name}\nMODALIAS=${alias}\n`);
  }
  if (deviceNodes !== undefined) {
    mkdirSync(join(top, 'newroot/lib/modules/6.12'), { recursive: true });
    writeFileSync(join(top, 'newroot/lib/modules/6.12/modules.devname'), deviceNodes);
  }
  const files = {
    nodes: '',
    drivers: '',
    'proc/cmdline': `${commandLine}\n`,
    'proc/uptime': '1.00 0\n',
    leases: leases.map((lease) => `${lease}\n`).join(''),
    log: kernelLog,
    addresses: '',
    advice: machine.advice ?? '',
    'key-answers': (machine.keyAnswers ?? []).map((answer) => `${answer}\n`).join(''),
    'etc/farm/firmware-packages': readFileSync(join(imagesSource, 'initramfs/firmware-packages'), 'utf8'),
    'etc/modprobe.d/image.conf': '',
    ...machine.more,
  };
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(top, name)), { recursive: true });
    writeFileSync(join(top, name), content);
  }
  const here = (name: string): string =>
    readFileSync(join(imagesSource, 'initramfs', name), 'utf8').replace(
      /(?<![\w.*}-])\/(?!dev\/null)(?=(proc|sys|dev|run|newroot|etc|init\.d|lib\/firmware)\b)/g,
      `${top}/`,
    );
  writeFileSync(join(top, 'udhcpc.script'), here('udhcpc.script'));
  mkdirSync(join(top, 'init.d'), { recursive: true });
  for (const name of readdirSync(join(imagesSource, 'initramfs/init.d')))
    writeFileSync(join(top, 'init.d', name), here(`init.d/${name}`));
  const init = here('init')
    .replace(/^trap '.*$/m, '')
    .replace(/^open_consoles$/m, machine.hasConsoles ? "consoles='3:ttyS0 4:tty0'" : 'say() { echo "$*"; }')
    .replace(/^trap - EXIT$[\s\S]*/m, 'wait\nexit\n');
  const output = execFileSync(
    busybox ?? '',
    ['sh', '-c', programs.replaceAll('TOP', top).replace('SECONDS', `${seconds}`) + init],
    {
      timeout: 60_000,
      stdio: ['ignore', 'pipe', 'ignore'],
    },
  ).toString();
  const left = join(top, 'run/farm/boot.env');
  const read = (name: string): string => readFileSync(join(top, name), 'utf8');
  return {
    output,
    environment: existsSync(left) ? readFileSync(left, 'utf8') : '',
    addresses: read('addresses'),
    nodes: read('nodes').replaceAll(top, ''),
    drivers: read('drivers'),
  };
}

const office = 'ip=192.168.7.50 router=192.168.7.1 serverid=192.168.7.1';
const farm = 'ip=10.11.0.10 serverid=10.11.0.1 siaddr=10.11.0.1 hostname=n1 rootpath=/debian-13/1';

describe.skipIf(busybox === undefined)('a node', () => {
  test.each([
    ['by its command line', 'farm.root=10.11.0.2:/own farm.server=10.11.0.2:8080', '10.11.0.2:8080', '10.11.0.2:/own'],
    ['by DHCP alone', '', '10.11.0.1', '10.11.0.1:/debian-13/1'],
  ])(
    'retries DHCP if mounting the root fails with the first lease, and boots %s',
    (_how, commandLine, server, root) => {
      const { environment, addresses } = boot({
        commandLine,
        leases: [`${office} rootpath=192.168.7.1:/pc`, office, farm],
      });
      expect(addresses).toBe(`${right}\n`);
      expect(environment).toContain(`FARM_SERVER=${server}\nFARM_ROOT=${root}\nFARM_INTERFACE=eth0\n`);
      expect(environment).toContain('FARM_ADDRESS=10.11.0.10\nFARM_PREFIX=24\nFARM_ROUTER=\n');
    },
  );

  test.each([
    ['quiet', [farm], false],
    ['quiet', [office, farm], true],
    ['', [farm], true],
  ])('with the arguments %j and the leases %j, shows its messages on the screen: %s', (commandLine, leases, shows) => {
    boot({ commandLine, leases, hasConsoles: true });
    const [serial, screen] = ['ttyS0', 'tty0'].map((name) => readFileSync(join(top, 'dev', name), 'utf8'));
    expect(serial).toMatch(/looking for network cards.*mounting 10.11.0.1:/s);
    expect(screen?.endsWith(serial ?? '')).toBe(shows);
    if (!shows) expect(stripVTControlCharacters(screen ?? '')).toMatch(/^[ n1]*n1 +$/);
  });

  test.each([
    ['its domain', 'dns="10.11.0.254 9.9.9.9" domain=lan', 'search lan\nnameserver 10.11.0.254\nnameserver 9.9.9.9\n'],
    [
      'its search list',
      'dns=10.11.0.254 domain=lan search="a.test b.test"',
      'search a.test b.test\nnameserver 10.11.0.254\n',
    ],
    ['no harmful text', "dns=10.11.0.254 domain='$(reboot)'", 'nameserver 10.11.0.254\n'],
  ])("writes the lease's name servers, with %s", (_what, options, lines) => {
    boot({ leases: [`${farm} ${options}`] });
    expect(readFileSync(join(top, 'run/farm/resolv.conf'), 'utf8').replace(/^#.*\n/, '')).toBe(lines);
  });

  const kernelLog = 'bnx2 0000:01:00.0: Direct firmware load for bnx2/bnx2-mips-09-6.2.1b.fw failed with error -2\n';
  const lacking = 'the image lacks the firmware bnx2/bnx2-mips-09-6.2.1b.fw';

  test('reports a NIC that cannot be brought up, and its missing firmware', () => {
    const { output } = boot({ nic: 'cannot be switched on', kernelLog });
    expect(output).toContain('cannot bring up eth0: No such file or directory\n');
    expect(output).toContain(`${lacking}\nadd its package (in Debian 13: firmware-bnx2)`);
    expect(boot({ nic: 'cannot be switched on' }).output).not.toContain('firmware');
  });

  test('reports missing firmware if a driver finds no NIC, but not for an unplugged cable', () => {
    expect(boot({ nic: 'no link', kernelLog }).output).not.toContain(lacking);
    rmSync(join(top, 'sys'), { recursive: true });
    expect(boot({ nic: 'none', kernelLog }).output).toContain(lacking);
  });

  const card = (files: Readonly<Record<string, string>>) =>
    Object.fromEntries(Object.entries(files).map(([name, text]) => [`sys/bus/pci/devices/0000:02:00.0/${name}`, text]));
  const realtek = card({ class: '0x020000\n', vendor: '0x10ec\n', device: '0x8127\n', modalias: 'pci:v000010EC\n' });
  const usb = 'sys/bus/usb/devices/2-1';

  test.each<[string, Readonly<Record<string, string>>, RegExp]>([
    ['has no driver', realtek, /card 10ec:8127 at 0000:02:00\.0 has no driver.*\ngive the image a newer kernel/],
    ['has a blacklisted driver', { ...realtek, known: '' }, /card 10ec:8127 at \S+ is blacklisted\nremove it/],
    [
      'its driver refuses',
      { ...realtek, known: 'insmod /a/phy.ko\ninsmod /a/r8169.ko\n', log: '[ 1.0] r8169 0000:02:00.0: unknown chip\n' },
      /driver r8169 has made no interface for the network card 10ec:8127.*\nthe kernel says: unknown chip\n/,
    ],
    [
      'is on USB',
      { [`${usb}/idVendor`]: '0bda', [`${usb}/idProduct`]: '8157', [`${usb}:1.0/bInterfaceClass`]: 'ff' },
      /no network card is on the PCI bus.*\nthe USB device 0bda:8157 has no driver/,
    ],
  ])('shows the id of a NIC that %s, and the hint', (_what, more, text) => {
    expect(boot({ nic: 'none', more, seconds: 8 }).output).toMatch(text);
  });

  test('blames no card that only lacks a link', () => {
    const { output } = boot({ nic: 'no link', more: { ...realtek, ...card({ 'net/eth0': '' }) }, seconds: 8 });
    expect(output).toMatch(/^Linux .*\n(waiting for a link on eth0\n){2}$/);
  });

  const root = { leases: [farm], commandLine: 'farm.root=10.11.0.2:/own farm.server=10.11.0.2' };
  const deviceNodes =
    '# Device nodes to trigger on-demand module loading.\nautofs4 autofs c10:235\ntun net/tun c10:200\nloop loop b7:0\n';

  const lines = (name: string): string[] => readFileSync(join(top, name), 'utf8').trim().split('\n');

  test.each([
    ['no client id after GRUB or PXELINUX', 'BOOT_IMAGE=/kernel', {}, false],
    ["no client id after an iPXE that has reused UEFI's lease", 'farm.firmware_lease', {}, false],
    [
      'a client id after an iPXE that has asked under UEFI, as from a medium',
      '',
      { 'sys/firmware/efi/systab': '' },
      true,
    ],
    ['a client id after iPXE on a BIOS', '', {}, true],
  ])('sends %s, also to renew its lease', (_what, arg, more, sendsId) => {
    boot({ ...root, commandLine: `${root.commandLine} ${arg}`, more });
    expect(lines('requests').map((options) => !options.includes(' -C '))).toEqual([sendsId, sendsId]);
  });

  test.each([
    ['repeats the registration of its key if the link has gone down', 3, true],
    ['boots without a key if the server is silent on a steady link', 1, false],
  ])('%s', (_what, changes, isSigned) => {
    const keyAnswers = [`echo ${changes} >${top}/sys/class/net/eth0/carrier_changes; false`];
    const { output } = boot({ ...root, leases: [farm, farm], keyAnswers });
    expect(existsSync(join(top, 'run/farm/boot.key'))).toBe(isSigned);
    expect(output.includes('stages are not signed')).toBe(!isSigned);
    expect(output).not.toContain('cannot boot');
  });

  test('loads the drivers of a USB keyboard before that appears', () => {
    boot({ ...root, more: { 'sys/bus/usb/uevent': '' } });
    expect(lines('named')).toContainEqual(expect.stringContaining('usbhid hid_generic'));
  });

  test('creates the device nodes that autoload modules', () => {
    expect(boot({ ...root, deviceNodes }).nodes).toBe('-m 0600 /dev/autofs c 10 235\n-m 0666 /dev/net/tun c 10 200\n');
  });

  test('leaves the added firmware of its loaded drivers where the kernel finds it', () => {
    const setting = 'sys/module/firmware_class/parameters/path';
    const more = {
      'etc/farm/added-firmware': 'bnx2 bnx2/a.fw\ne100 e100/b.bin\n',
      'lib/firmware/bnx2/a.fw': '',
      'lib/firmware/e100/b.bin': '',
      'sys/module/bnx2/refcnt': '0\n',
      [setting]: '\n',
    };
    boot({ ...root, more });
    expect(readdirSync(readFileSync(join(top, setting), 'utf8'), { recursive: true })).toEqual(['bnx2', 'bnx2/a.fw']);
  });

  test('loads the driver of a device that has its alias only in uevent', () => {
    const more = { 'sys/bus/auxiliary/devices/mlx4_core.eth.0/uevent': 'MODALIAS=auxiliary:mlx4_core.eth\n' };
    expect(boot({ ...root, more }).drivers).toContain('auxiliary:mlx4_core.eth\n');
  });

  test("takes a blacklist from its command line, which can replace the image's modprobe.d", () => {
    boot({
      ...root,
      commandLine: `${root.commandLine} farm.skip_modprobe_d modprobe.blacklist=a,b modprobe.blacklist=c`,
    });
    expect(readdirSync(join(top, 'etc/modprobe.d'))).toEqual(['arguments.conf']);
    expect(readFileSync(join(top, 'etc/modprobe.d/arguments.conf'), 'utf8')).toBe(
      'blacklist a\nblacklist b\nblacklist c\n',
    );
  });

  test.each([
    ['skips the boot pack if the server is idle', 'skip\n', '1000', '', true],
    ['loads it among other nodes', 'load\n', '1000', '', false],
    ['loads it from an older server', '', '1000', '', false],
    ['loads it on a slow link', 'skip\n', '100', '', false],
    ['loads it on request', 'skip\n', '1000', 'farm.pack_always', false],
  ])('%s', (_what, advice, speed, arg, skips) => {
    const commandLine = `${root.commandLine} farm.pack=/boot.pack ${arg}`;
    const { output } = boot({ ...root, commandLine, advice, more: { 'sys/class/net/eth0/speed': `${speed}\n` } });
    // This machine cannot divert its mount, which it finds out once it has the list of pieces.
    expect(output).toContain(skips ? 'booting without the boot pack' : 'no boot pack: this kernel');
  });

  test('loads disk drivers only if the root has none', () => {
    const { drivers } = boot({ ...root, deviceNodes });
    expect(drivers).toContain(devices['0000:00:02.0']);
    expect(drivers).not.toContain(devices['0000:00:01.1']);
    rmSync(join(top, 'newroot'), { recursive: true });
    expect(boot(root).drivers).toContain(devices['0000:00:01.1']);
  });
});

describe.skipIf(busybox === undefined)('the common initramfs', () => {
  const omitting = (device: string) => ({ 'etc/farm/omitted-drivers': `pci:v00008086d0000${device}sv*bc*i* qede\n` });
  const otherNic = 'BOOTIF=01-52-54-00-fa-00-99';

  test.each<[string, Machine, boolean]>([
    ['reboots if it lacks the driver of the only card', { nic: 'none', more: omitting('100E') }, true],
    ['reboots before it tries another card', { commandLine: otherNic, leases: [farm], more: omitting('100E') }, true],
    ['boots if it has the driver of the boot NIC', { leases: [farm], more: omitting('100E') }, false],
    ['stays if the whole one has no driver either', { nic: 'none', more: omitting('1234') }, false],
  ])('%s', (_what, machine, reboots) => {
    expect(boot({ ...machine, seconds: 20 }).output.endsWith('rebooting once to get it\nrebooted\n')).toBe(reboots);
  });
});

describe.skipIf(busybox === undefined)('a partial initramfs', () => {
  const otherNic = 'BOOTIF=01-52-54-00-fa-00-99';

  test.each<[string, Machine, boolean]>([
    ['reboots if it finds no NIC', { nic: 'none' }, true],
    ['reboots if its NIC gets no link', { nic: 'no link' }, true],
    ['reboots if the boot NIC is missing, and the other gets no address', { commandLine: otherNic }, true],
    [
      'goes on if the boot NIC is missing, and the other gets an address',
      { commandLine: otherNic, leases: [farm] },
      false,
    ],
    ['waits for a DHCP server that is down', {}, false],
  ])('%s', (_what, machine, reboots) => {
    expect(boot({ ...machine, isPartial: true, seconds: 70 }).output.endsWith('rebooted\n')).toBe(reboots);
  });
});
