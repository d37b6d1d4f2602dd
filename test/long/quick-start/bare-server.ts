// A Debian that has just been installed, in namespaces or in QEMU, with root's terminal. It has systemd and ifupdown,
// an uplink on eth0, and no package lists. With `Switches`, it also has an unconfigured eth1.
import { execFileSync } from 'node:child_process';
import { appendFileSync, copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { labKernelArgs } from '../../../src/lab/lab.ts';
import { top } from '../../support/farm-under-test.ts';
import { debianRoot, startFreshServer } from '../../support/fresh-debian.ts';
import { withHostNode } from '../../support/host-node.ts';
import { EmulatedPc, nicArguments } from '../failover/emulated-pc.ts';
import { type Switches, uplink } from './switches.ts';

export interface BareServer {
  /** All that the terminal has shown. */
  readonly output: () => string;
  readonly type: (line: string) => void;
  readonly end: () => Promise<void>;
}

export interface Place {
  readonly suite: string;
  readonly switches: Switches;
  /** Gets `server.log`, and the disk. */
  readonly directory: string;
  /** The package, which is put into `.farm` in the shell's directory, where a clone has it. */
  readonly deb: string;
  /** Whether a server in namespaces has Node.js in /usr/local. */
  readonly hasNode?: boolean;
}

/** The shell's prompt has the status of the last command. */
export const prompt = /\[status (\d+)\]# $/;

/** Debian's installer always sets tzdata up, which would otherwise ask for the time zone when Python needs it. */
const system = ['systemd-sysv', 'dbus', 'udev', 'kmod', 'ifupdown', 'iproute2', 'login', 'tzdata'];
const withoutLists = ['--customize-hook=find "$1/var/lib/apt/lists" -type f -delete'];

/** The static settings of eth0. */
type Uplink = Readonly<Record<keyof typeof uplink, string>>;

const filesFor = ({ address, router, nameServer }: Uplink) => ({
  'etc/network/interfaces': `source /etc/network/interfaces.d/*
auto lo
iface lo inet loopback
allow-hotplug eth0
iface eth0 inet static
    address ${address}
    gateway ${router}
`,
  'etc/resolv.conf': `nameserver ${nameServer}\n`,
  'root/.bash_profile': "cd /srv; stty rows 40 columns 200; export TERM=xterm; PS1='[status $?]# '\n",
});

/** Does what `npm run package:deb` does, and returns the package's path. */
export function buildPackage(directory: string, { withNode = true } = {}): string {
  const args = [join(top, 'scripts/package-deb.mjs'), ...(withNode ? [] : ['--without-node']), '--out', directory];
  return execFileSync(process.execPath, args, { encoding: 'utf8' }).trim();
}

function putPackage(deb: string, srv: string): void {
  mkdirSync(join(srv, '.farm'), { recursive: true });
  copyFileSync(deb, join(srv, '.farm', basename(deb)));
}

function put(root: string, texts: Readonly<Record<string, string>>): void {
  for (const [path, text] of Object.entries(texts)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), text);
  }
}

export function inNamespaces(place: Place): Promise<BareServer> {
  return pluggedIn(place, uplink, (pid) => {
    place.switches.addNic('eth0', 'uplink', pid);
    place.switches.addNic('eth1', 'pcs', pid);
  });
}

/** Starts the server in namespaces. `plugIn` gives the network namespace of that process its NICs. */
export async function pluggedIn(
  { suite, directory, deb, hasNode = false }: Omit<Place, 'switches'>,
  settings: Uplink,
  plugIn: (pid: string) => void,
): Promise<BareServer> {
  const root = hasNode
    ? debianRoot(`bare-${suite}-node`, system, [...withHostNode, ...withoutLists], suite)
    : debianRoot(`bare-${suite}`, system, withoutLists, suite);
  const { srv, pid, run, spawn, end } = await startFreshServer({ systemd: true, root });
  try {
    putPackage(deb, srv);
    await run('until [ -S /run/systemd/private ]; do sleep 0.1; done; systemctl is-system-running --wait || true');
    put(`/proc/${pid}/root`, filesFor(settings));
    plugIn(pid);
    await run('ifup eth0');
  } catch (error) {
    await end();
    throw error;
  }
  const shell = spawn('script', ['--quiet', '--flush', '--command', 'bash --login', '/dev/null']);
  let output = '';
  shell.stdout.setEncoding('utf8').on('data', (text: string) => {
    output += text;
    appendFileSync(join(directory, 'server.log'), text);
  });
  return {
    output: () => output,
    type: (line) => void shell.stdin.write(`${line}\n`),
    async end() {
      shell.kill('SIGKILL');
      await end();
    },
  };
}

/** It boots Debian's own kernel and initramfs. */
export async function inQemu({ suite, switches, directory, deb }: Place): Promise<BareServer> {
  const root = debianRoot(`bare-${suite}-vm`, [...system, 'linux-image-cloud-amd64'], withoutLists, suite);
  const additions = join(directory, 'additions');
  const disk = join(directory, 'disk');
  put(additions, {
    ...filesFor(uplink),
    'etc/hostname': 'server\n',
    'etc/hosts': '127.0.0.1 localhost server\n',
    'etc/systemd/system/serial-getty@ttyS0.service.d/test.conf':
      '[Service]\nExecStart=\nExecStart=-/sbin/agetty --autologin root %I xterm\n',
    'etc/systemd/system.conf.d/emulated.conf': '[Manager]\nDefaultTimeoutStartSec=600\n',
  });
  putPackage(deb, join(additions, 'srv'));
  const makeDisk = /* sh */ `mkdir "$3.root" && mount -t overlay -o "lowerdir=$1:$2" overlay "$3.root" &&
    mke2fs -q -t ext4 -d "$3.root" "$3" 10G`;
  execFileSync('unshare', ['--mount', 'sh', '-c', makeDisk, 'sh', additions, root, disk]);
  switches.addTap('server0', 'uplink');
  switches.addTap('server1', 'pcs');
  const machine = new EmulatedPc(switches.space, join(directory, 'server.log'), [
    ...['-m', '2048', '-kernel', join(root, 'vmlinuz'), '-initrd', join(root, 'initrd.img')],
    ...['-append', `${labKernelArgs} quiet root=/dev/vda rw net.ifnames=0`],
    ...['-drive', `if=virtio,format=raw,cache=unsafe,file=${disk}`],
    ...nicArguments('server0', '52:54:00:00:02:00'),
    ...nicArguments('server1', '52:54:00:00:02:01'),
  ]);
  machine.powerOn();
  return { output: () => machine.output, type: (line) => machine.type(line), end: () => machine.cutPower() };
}
