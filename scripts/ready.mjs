// Prepares a fresh clone: installs npm and Debian packages, and builds. It must have no dependencies, since it installs
// them.
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { disableNewServices, installedPackages } from './services.mjs';

export const top = fileURLToPath(new URL('..', import.meta.url));

/** Packages that compile farm-deputy and farm-pack. */
const buildPackages = ['gcc', 'libc6-dev', 'libsodium-dev', 'libzstd-dev'];

/** Packages that build images and boot virtual machines. */
export const bootPackages = [
  'acl',
  'qemu-system-x86',
  'ipxe-qemu',
  'seabios',
  'iproute2',
  'util-linux',
  'mmdebstrap',
  'xz-utils',
  'zstd',
  'perl-base',
  'ovmf',
  'squashfs-tools',
  'kmod',
  'ipxe',
  'isolinux',
  'syslinux',
  'syslinux-common',
  'mtools',
  'xorriso',
];

/** Programs that the unit tests start. */
export const unitPackages = [
  'busybox-static',
  'cpio',
  'git',
  'bzip2',
  'iproute2',
  'libarchive-tools',
  'openssl',
  'procps',
  'python3',
  'restic',
  'squashfs-tools',
  'xz-utils',
  'zstd',
];

/** Programs for the server of a sealed farm. */
export const sealedPackages = ['nftables', 'wireguard-go', 'wireguard-tools'];

/** Third-party clients for the interop tests. */
export const interopPackages = [
  'isc-dhcp-client',
  'udhcpc',
  'busybox-static',
  'bindfs',
  'bootpc',
  'btrfs-progs',
  'dhcping',
  'atftp',
  'gpg',
  'gpg-agent',
  'tftp-hpa',
  'curl',
  'libnbd-bin',
  'libnfs-utils',
  'dnsmasq-base',
  'e2fsprogs',
  'xfsprogs',
  'libnss-systemd',
  'cpio',
  'libarchive-tools',
  'isc-dhcp-relay',
  'kea-dhcp4-server',
  'ifupdown',
  'ipmitool',
  'openipmi',
  'tcpdump',
  'nbdkit',
  'qemu-utils',
  'systemd',
  'nginx-light',
  'ndisc6',
  'nfs-common',
  'nftables',
  'iptables',
  'openssh-client',
  'openssh-server',
  'openssh-sftp-server',
  'openssl',
  'procps',
  'python3',
  'python3-jsonschema',
  'dbus-bin',
  'dbus-daemon',
  'rpcbind',
  'socat',
  'strace',
  'swtpm',
  ...sealedPackages,
  'groff-base',
  'man-db',
  'skopeo',
  'umoci',
  'docker-registry',
  'acl',
  'attr',
  'libcap2-bin',
  'iproute2',
  'kmod',
  'mmdebstrap',
  'perl-base',
  'restic',
  'squashfs-tools',
  'zstd',
];

/** Real directories for the long tests. Debian's SSSD also adds itself to the machine's PAM, so CI does without. */
export const directoryPackages = [
  'adcli',
  'libsasl2-modules-gssapi-mit',
  'samba',
  'samba-ad-dc',
  'samba-ad-provision',
  'slapd',
  'sssd-ad',
  'sssd-ldap',
  'winbind',
];

/** Browser, password and certificate tools for the web UI tests and benchmark. */
export const pagePackages = ['chromium', 'fonts-dejavu-core', 'iproute2', 'openssl', 'pamtester'];

/** Packages that build the manual's site, and so the Debian package. */
export const manualPackages = ['mkdocs', 'mkdocs-material', 'python3-cmarkgfm'];

/** An ordinary user cannot install linters, so outside CI the missing ones are left out. */
export const needsAllLinters = process.getuid?.() === 0 || process.env['CI'] !== undefined;

/** Linters used by scripts/programs.mjs. */
export const checkPackages = needsAllLinters
  ? ['clang-format', 'cppcheck', 'libperl-critic-perl', 'perl-base', 'pyflakes3', 'shellcheck']
  : [];

/** Programs that the checks in test/released/ start. */
export const releasedPackages = [
  'bsdutils',
  'busybox-static',
  'curl',
  'e2fsprogs',
  'iproute2',
  'nbdkit',
  'openssh-client',
  'openssh-server',
  'openssh-sftp-server',
  'openssl',
  'perl-base',
  'restic',
  ...sealedPackages,
  'squashfs-tools',
  'tar',
  'util-linux',
  'xz-utils',
];

/** The peers of bench:storm, and the tools for its network and boot pack. */
export const stormPackages = [
  'dnsmasq-base',
  'iproute2',
  'nfs-ganesha',
  'nfs-ganesha-vfs',
  'nginx-light',
  'rpcbind',
  'util-linux',
  'zstd',
];

/** The peers of bench:home, and the tools for its disk and for tracing syncs. */
export const homePackages = [
  'busybox-static',
  'e2fsprogs',
  'gcc',
  'iproute2',
  'libc6-dev',
  'libfuse3-dev',
  'nfs-ganesha',
  'nfs-ganesha-vfs',
  'rpcbind',
  'strace',
  'util-linux',
];

/** Servers that the benchmarks compare farm with, and restic for the backup benchmark. */
export const benchPackages = [
  ...stormPackages,
  ...homePackages,
  'openssl',
  'kea-dhcp4-server',
  'kea-admin',
  'python3',
  'restic',
];

/** Programs that the tests in test/machines/ start. */
export const bootTestPackages = [
  ...bootPackages,
  ...benchPackages,
  ...pagePackages,
  ...manualPackages,
  'cpio',
  'curl',
  'isc-dhcp-relay',
  'ifupdown',
  'nbdkit',
  'openssh-client',
  'socat',
  'swtpm',
  ...sealedPackages,
  'systemd',
  'tcpdump',
];

/** Installs missing packages and builds. Without root, prints the apt command and exits with 2. */
export function ready(packages) {
  requireNode();
  debianPackages([...buildPackages, ...packages]);
  npmPackages();
  build();
}

/**
 * Runs a TypeScript program of the checkout, and returns the JSON that it prints. It is a process of its own, since
 * Node.js needs an option to import the text files that farm's source embeds.
 * @param {string} path @param {readonly string[]} words
 */
export function outputOf(path, ...words) {
  const options = ['--experimental-import-text', '--disable-warning=ExperimentalWarning'];
  const { status, stdout, error } = spawnSync(process.execPath, [...options, join(top, path), ...words], {
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'inherit'],
    maxBuffer: 2 ** 26,
  });
  if (status !== 0) throw new Error(`${path} has failed`, { cause: error });
  return JSON.parse(stdout);
}

/** npm only warns of `engines`, and an older Node.js would fail much later, with a message that does not name the cause. */
export function requireNode() {
  const { engines } = JSON.parse(readFileSync(join(top, 'package.json'), 'utf8'));
  const needed = Number(engines.node.replace('>=', ''));
  if (Number.parseInt(process.versions.node, 10) >= needed) return;
  fail(
    `Node.js ${process.versions.node} is too old. Install ${needed} or newer: docs/getting-started/installation.md\n`,
  );
}

/** Installs the npm packages if package-lock.json has changed since the last time. */
export function npmPackages() {
  const installed = join(top, 'node_modules', '.package-lock.json');
  if (existsSync(installed) && statSync(installed).mtimeMs >= statSync(join(top, 'package-lock.json')).mtimeMs) return;
  step('npm install');
  // `npm ci` would remove all packages first, even if only one is missing.
  run('npm', ['install', '--no-save', '--no-audit', '--no-fund', '--ignore-scripts']);
}

/** Installs the missing ones of these packages, and leaves their services off. */
export function debianPackages(packages) {
  const missing = packages.filter((name) => !isInstalled(name));
  if (missing.length === 0) return;
  if (process.getuid?.() !== 0) {
    // Without root, mmdebstrap works in a user namespace, which needs newuidmap (mmdebstrap(1), --mode=unshare).
    const all = isInstalled('uidmap') || !missing.includes('mmdebstrap') ? missing : [...missing, 'uidmap'];
    fail(
      `Debian packages are missing. Install them with:\n\n  sudo apt-get update && sudo apt-get install -y --no-install-recommends ${all.join(' ')}\n\nDebian enables the services of new packages. farm needs none of them running.\n`,
    );
  }
  step(`apt-get install ${missing.join(' ')}`);
  run('apt-get', ['update', '-q']);
  const earlier = installedPackages();
  const disable = () => {
    const units = disableNewServices(earlier);
    if (units.length > 0) step(`disabled the new services ${units.join(' ')}`);
  };
  // If apt-get fails, it may have installed some of the packages.
  process.once('exit', disable);
  run('apt-get', ['install', '-y', '-q', '--no-install-recommends', ...missing], { DEBIAN_FRONTEND: 'noninteractive' });
  process.off('exit', disable);
  disable();
}

function isInstalled(name) {
  const { status, stdout, error } = spawnSync('dpkg', ['-s', name], { encoding: 'utf8' });
  if (error) fail('This is not Debian (dpkg is missing). farm runs on Debian 12 and 13.\n');
  return status === 0 && stdout.includes('\nStatus: install ok installed\n');
}

/** Compiles the program if its sources are newer. */
export function build() {
  if (isBuilt()) return;
  step('npm run build');
  run(process.execPath, [join(top, 'scripts', 'build.mjs'), '--if-changed']);
}

/** Returns true if dist/ is complete, and newer than its sources. */
export function isBuilt() {
  // The build writes this file last.
  const built = join(top, 'dist', 'licences.txt');
  const hasC = ['agent/farm-deputy', 'initramfs/farm-pack'].every((path) => existsSync(join(top, 'dist', path)));
  // The JSON Schemas take their descriptions from the reference.
  const changedMs = Math.max(...['src', 'scripts', 'docs/reference'].map((folder) => newest(join(top, folder))));
  const versionMs = statSync(join(top, 'package.json')).mtimeMs;
  const builtMs = statSync(built, { throwIfNoEntry: false })?.mtimeMs ?? 0;
  return hasC && builtMs > Math.max(changedMs, versionMs);
}

function newest(directory) {
  return Math.max(
    ...readdirSync(directory, { withFileTypes: true, recursive: true }).map(
      (entry) => statSync(join(entry.parentPath, entry.name)).mtimeMs,
    ),
  );
}

function step(text) {
  process.stderr.write(`> ${text}\n`);
}

/** Runs a program with its output on stderr, since stdout is reserved for the caller. */
function run(command, args, environment = {}) {
  const { status, signal, error } = spawnSync(command, args, {
    cwd: top,
    stdio: ['inherit', 2, 'inherit'],
    env: { ...process.env, ...environment },
  });
  if (error) fail(`${command} cannot be started: ${error.message}\n`);
  if (status !== 0) fail(`${command} ${args.join(' ')} ended with ${signal ?? status}\n`);
}

function fail(message) {
  process.stderr.write(message);
  process.exit(2);
}
