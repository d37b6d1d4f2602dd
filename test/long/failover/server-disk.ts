// Makes what emulated servers boot from: a Debian 13 with few units, farm, and a farm in /srv/lab.
import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { kernelRelease } from '../../../src/image/boot/initramfs.ts';
import { encodeCpio } from '../../../src/image/formats/cpio.ts';
import { sharedImages, top } from '../../support/farm-under-test.ts';
import { debianRoot } from '../../support/fresh-debian.ts';
import { packages } from '../../support/ha-chapter.ts';
import { withHostNode } from '../../support/host-node.ts';

/** Gives the servers their kernel, and the witnesses their root. */
export const debianImage: string = join(sharedImages, 'debian-13/current');

const system = ['systemd-sysv', 'dbus', 'kmod', 'iproute2', 'procps', 'openssh-server', 'e2fsprogs'];
const maskedUnits = [
  ...['corosync-qnetd', 'logd', 'getty@tty1', 'serial-getty@ttyS0', 'getty-static', 'e2scrub_reap'],
  ...['systemd-logind', 'systemd-udevd', 'systemd-udev-trigger', 'ldconfig', 'systemd-journal-catalog-update'],
].map((name) => `${name}.service`);

/** Returns the root of a server with these additional packages, which is built once for each name. */
function serverRoot(name: string, additional: readonly string[]): string {
  return debianRoot(`${name}-node`, [...system, ...additional], withHostNode);
}

/** Returns the root of all three machines. */
export function clusterRoot(): string {
  return serverRoot('cluster-debian', packages);
}

/** Returns the root of a sealed server. It has two firewalls, and no wireguard-go. */
export function sealedRoot(): string {
  return serverRoot('sealed-debian', ['wireguard-tools', 'nftables', 'firewalld', 'ufw']);
}

/** Returns the root of a server with the kernel's NFS server and restic. */
export function nfsdRoot(): string {
  return serverRoot('nfsd-debian', ['nfs-kernel-server', 'restic']);
}

export interface ServerSystem {
  readonly root: string;
  readonly farmYaml: string;
  /** The images that the farm has. */
  readonly images: readonly string[];
  /** Units that would start at boot, and must not. */
  readonly masked?: readonly string[];
  /** Writes further files below the directory that becomes `/`. */
  readonly addFiles?: (top: string) => void;
}

/** Writes the files that the machines have in addition to their root, with a key by which root logs in everywhere. */
export function writeAdditions(directory: string, system: ServerSystem): void {
  const { root, farmYaml, images, masked = [], addFiles } = system;
  const at = (path: string): string => {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    return join(directory, path);
  };
  const put = (path: string, text: string): void => writeFileSync(at(path), text);
  execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', at('root/.ssh/id_ed25519')]);
  put('root/.ssh/authorized_keys', readFileSync(at('root/.ssh/id_ed25519.pub'), 'utf8'));
  const client = [
    ...[
      'StrictHostKeyChecking no',
      'UserKnownHostsFile /dev/null',
      'LogLevel error',
      'KexAlgorithms curve25519-sha256',
    ],
    ...['ControlMaster auto', 'ControlPath /run/ssh-%h', 'ControlPersist 10'],
  ];
  put('root/.ssh/config', `${client.join('\n')}\n`);
  put('etc/ssh/sshd_config.d/test.conf', 'UsePAM no\nSetEnv NODE_OPTIONS=--jitless\n');
  put('etc/hosts', '127.0.0.1 localhost\n10.11.0.2 one\n10.11.0.3 two\n');
  put('etc/resolv.conf', '');
  // Until the manual's files are in place: the package's five seconds are too few for an emulated boot.
  put('etc/default/sbd', 'SBD_WATCHDOG_DEV=/dev/watchdog\nSBD_WATCHDOG_TIMEOUT=120\nSBD_SYNC_RESOURCE_STARTUP=yes\n');
  // QEMU translates anew what a JIT compiler writes.
  const service = ['StandardOutput=journal+console', 'TimeoutStartSec=300', 'Environment=NODE_OPTIONS=--jitless'];
  put('etc/systemd/system/farm.service.d/test.conf', `[Service]\n${service.join('\n')}\n`);
  for (const unit of [...maskedUnits, ...masked, 'timers.target'])
    symlinkSync('/dev/null', at(`etc/systemd/system/${unit}`));
  for (const name of readdirSync(join(root, 'usr/lib/systemd/system-generators')))
    symlinkSync('/dev/null', at(`etc/systemd/system-generators/${name}`));
  // src/ has the features' templates.
  const program = ['bin', 'dist', 'images', 'templates', 'src', 'package.json'].map((name) => join(top, name));
  execFileSync('cp', ['-a', ...program, dirname(at('opt/farm/bin'))]);
  symlinkSync('/opt/farm/bin/farm', at('usr/local/bin/farm'));
  put('srv/lab/farm.yaml', farmYaml);
  writeFileSync(at('srv/lab/state/key'), `${'5a'.repeat(32)}\n`, { mode: 0o600 });
  for (const image of images) execFileSync('cp', ['-a', join(sharedImages, image), at(`srv/lab/images/${image}`)]);
  addFiles?.(directory);
}

/** Makes an ext4 image of the root, the additions and the kernel's modules. */
export function makeDisk(root: string, additions: string, path: string): void {
  const script = /* sh */ `mkdir "$3.root" "$3.modules" "$3.modules/usr" "$3.modules/usr/lib" &&
    cp -al "$4/root/usr/lib/modules" "$3.modules/usr/lib" &&
    mount -t overlay -o "lowerdir=$1:$3.modules:$2" overlay "$3.root" && mke2fs -q -t ext4 -d "$3.root" "$3" 5G`;
  execFileSync('unshare', ['--mount', 'sh', '-c', script, 'sh', additions, root, path, debianImage]);
}

export function makeInitramfs(path: string): void {
  const root = join(debianImage, 'root');
  const release = kernelRelease(join(root, 'usr/lib/modules'));
  const drivers = ['virtio_pci', 'virtio_blk', 'virtio_net', 'crc32c_generic', 'ext4', 'i6300esb'];
  const plan = execFileSync('modprobe', ['-d', root, '-S', release, '-a', '--show-depends', ...drivers]).toString();
  const modules = [...new Set([...plan.matchAll(/^insmod (\S+)/gm)].map(([, file = '']) => file))];
  const file = (name: string, data: Buffer) => ({ path: name, mode: 0o755, kind: 'file', data }) as const;
  const archive = encodeCpio([
    ...['bin', 'dev', 'modules', 'root'].map((name) => ({ path: name, mode: 0o755, kind: 'directory' }) as const),
    file('init', readFileSync(new URL('server-init.sh', import.meta.url))),
    file('bin/busybox', readFileSync('/bin/busybox')),
    ...modules.map((module, index) =>
      file(
        `modules/${100 + index}-${basename(module, '.xz')}`,
        execFileSync('xz', ['-dc', module], { maxBuffer: 1e8 }),
      ),
    ),
  ]);
  writeFileSync(path, archive);
}
