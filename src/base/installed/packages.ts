// Words the command that installs packages, for the package manager of the server or of an image.
import { existsSync } from 'node:fs';

const managers = ['apt-get', 'dnf', 'zypper'] as const;
export type PackageManager = (typeof managers)[number];

/** The names for dnf and zypper, by Debian's name. Other packages have the same name everywhere. */
const rpmNames: ReadonlyMap<string, readonly [dnf: string, zypper: string]> = new Map([
  ['dnsmasq-base', ['dnsmasq', 'dnsmasq']],
  ['grub-efi-amd64-signed', ['grub2-efi-x64', 'grub2-x86_64-efi']],
  ['iproute2', ['iproute', 'iproute2']],
  ['ipxe-qemu', ['ipxe-roms-qemu', 'qemu-ipxe']],
  ['libc6-dev', ['glibc-static', 'glibc-devel-static']],
  ['libnss-sss', ['sssd-client', 'sssd']],
  ['libnss-systemd', ['systemd-libs', 'systemd']],
  ['libpam-sss', ['sssd-client', 'sssd']],
  ['libsodium-dev', ['libsodium-devel libsodium-static', 'libsodium-devel']],
  ['libzstd-dev', ['libzstd-devel libzstd-static', 'libzstd-devel-static']],
  ['network-manager', ['NetworkManager', 'NetworkManager']],
  ['nfs-common', ['nfs-utils', 'nfs-client']],
  ['nfs-kernel-server', ['nfs-utils', 'nfs-kernel-server']],
  ['openssh-client', ['openssh-clients', 'openssh-clients']],
  ['ovmf', ['edk2-ovmf', 'qemu-ovmf-x86_64']],
  ['perl-base', ['perl', 'perl-base']],
  ['qemu-system-x86', ['qemu-system-x86', 'qemu-x86']],
  ['shim-signed', ['shim-x64', 'shim']],
  ['slurm-client', ['slurm', 'slurm']],
  ['slurmctld', ['slurm-slurmctld', 'slurm']],
  ['slurmd', ['slurm-slurmd', 'slurm-node']],
  ['squashfs-tools', ['squashfs-tools', 'squashfs']],
  ['systemd-repart', ['systemd-udev', 'systemd-experimental']],
  ['systemd-sysv', ['systemd', 'systemd']],
  ['udev', ['systemd-udev', 'udev']],
  ['xz-utils', ['xz', 'xz']],
]);

/** `has` tests an absolute path, by default on this machine. Returns undefined for any other package manager. */
export function findPackageManager(has: (path: string) => boolean = existsSync): PackageManager | undefined {
  return managers.find((name) => has(`/usr/bin/${name}`));
}

/** Translates Debian's names. */
export function packageNames(manager: PackageManager, packages: readonly string[]): string {
  const own = (name: string) => (manager === 'apt-get' ? name : rpmNames.get(name)?.[manager === 'dnf' ? 0 : 1]);
  return [...new Set(packages.map((name) => own(name) ?? name))].join(' ');
}

export function installWith(manager: PackageManager | undefined, packages: readonly string[]): string {
  return manager === undefined
    ? `install the equivalent of these Debian packages: ${packages.join(' ')}`
    : `${manager} install ${packageNames(manager, packages)}`;
}

/** Returns the hint for packages that this machine lacks. They have Debian's names. */
export function installCommand(...packages: readonly string[]): string {
  return installWith(findPackageManager(), packages);
}

/** Images are built with the server's apt. */
export function canBuildImages(): boolean {
  return findPackageManager() === 'apt-get';
}

/** Returns the command that makes an image on this server. Without a name, that is the default one. */
export function makeImageCommand(name?: string): string {
  if (canBuildImages()) return `farm image build${name === undefined ? '' : ` ${name}`}`;
  return `farm image import ${name ?? 'NAME'} SOURCE --kit FILE`;
}
