// Finds out what a root has. All that differs between distributions is decided here, by files and never by a name. The
// import, its report, the overlays, doctor and Slurm ask these functions.
import { basename, dirname } from 'node:path/posix';
import { findPackageManager, type PackageManager } from '../../base/installed/packages.ts';
import { runtimeDirectory, runtimePrograms } from '../../base/installed/runtime.ts';
import { elfArchitecture } from '../formats/elf.ts';
import { isAtLeast } from '../versions.ts';
import type { RootView } from './root-view.ts';

const libraryDirectories = ['usr/lib/x86_64-linux-gnu', 'lib/x86_64-linux-gnu', 'usr/lib64', 'lib64', 'usr/lib'];
const programDirectories = ['usr/sbin', 'usr/bin', 'sbin', 'bin'];
export const systemLoader = 'lib64/ld-linux-x86-64.so.2';

export function hasProgram(root: RootView, name: string): boolean {
  return programDirectories.some((directory) => root.has(`${directory}/${name}`));
}

function findLibrary(root: RootView, name: string): string | undefined {
  return root.first(libraryDirectories.map((directory) => `${directory}/${name}`));
}

function findInSystemd(root: RootView, name: string): string | undefined {
  return root.first([`usr/lib/systemd/${name}`, `lib/systemd/${name}`]);
}

export function packageManagerOf(root: RootView): PackageManager | undefined {
  return findPackageManager((path) => root.has(path));
}

/** Returns undefined if none of its basic programs is an ELF file. */
export function architectureOf(root: RootView): string | undefined {
  return ['sbin/init', 'bin/sh', 'usr/bin/sh', 'usr/bin/env']
    .map((path) => elfArchitecture(root.head(path, 64) ?? Buffer.alloc(0)))
    .find((architecture) => architecture !== undefined);
}

export function initOf(root: RootView): 'systemd' | 'openrc' | 'other' | undefined {
  if (!root.has('sbin/init')) return undefined;
  if (findInSystemd(root, 'systemd') !== undefined) return 'systemd';
  return root.has('sbin/openrc-run') ? 'openrc' : 'other';
}

function findSystemdLibrary(root: RootView): string | undefined {
  return root.glob(...[...libraryDirectories, 'lib'].map((each) => `${each}/systemd/libsystemd-shared-*.so`)).at(0);
}

export function systemdVersion(root: RootView): number | undefined {
  const [version] = /\d+/.exec(basename(findSystemdLibrary(root) ?? '')) ?? [];
  return version === undefined ? undefined : Number(version);
}

/** Returns true if systemd mounts version 1 of the cgroups by default. It has that line of `systemctl --version`. */
export function mountsOldCgroups(root: RootView): boolean {
  return [findInSystemd(root, 'systemd'), findSystemdLibrary(root)]
    .flatMap((path) => (path === undefined ? [] : (root.read(path) ?? [])))
    .some((file) => ['legacy', 'hybrid'].some((name) => file.includes(`default-hierarchy=${name}`)));
}

export function hasUdev(root: RootView): boolean {
  return findInSystemd(root, 'systemd-udevd') !== undefined || hasProgram(root, 'udevadm') || hasProgram(root, 'mdev');
}

/** Matches the path of a link that enables one of the units in `names`. */
function wantsPattern(names: string): RegExp {
  return new RegExp(`systemd/system/[^/]+\\.wants/(${names})(@[^/]*)?\\.service`);
}

function enablingLinks(root: RootView): readonly string[] {
  return root.glob(...['etc', 'usr/lib', 'lib'].map((top) => `${top}/systemd/system/*.wants/*`));
}

/** Returns true if a service or socket starts at boot. `names` is a regular expression for the unit's name. */
export function isEnabled(root: RootView, names: string): boolean {
  const pattern = new RegExp(`\\.target\\.wants/((?:${names})\\.(?:service|socket))$`);
  const units = enablingLinks(root).flatMap((path) => pattern.exec(path)?.[1] ?? []);
  return units.some((unit) => root.linkTarget('etc/systemd/system', unit) !== '/dev/null');
}

/** Returns the last value of a key in a unit and its drop-ins, which apply in the order of their names. */
export function unitSetting(root: RootView, unit: string, key: string): string | undefined {
  const places = ['etc', 'usr/lib', 'lib'].map((top) => `${top}/systemd/system/${unit}`);
  const dropIns = root.glob(...places.map((place) => `${place}.d/*.conf`)).map((path) => basename(path));
  const files = ['', ...[...new Set(dropIns)].sort().map((name) => `.d/${name}`)];
  const text = files.map((file) => root.text(root.first(places.map((place) => place + file)) ?? '')).join('\n');
  return [...text.matchAll(new RegExp(`^\\s*${key}[ \\t]*=(.*)`, 'gm'))].at(-1)?.[1]?.trim();
}

/** Roots that were made for containers often mask these. */
const neededUnits = [
  'getty.target',
  'getty@.service',
  'getty@tty1.service',
  'serial-getty@.service',
  'systemd-logind.service',
  'systemd-modules-load.service',
  'systemd-sysctl.service',
  'systemd-udev-trigger.service',
  'systemd-udevd.service',
  'dev-hugepages.mount',
  'sys-fs-fuse-connections.mount',
];

export function maskedUnits(root: RootView): readonly string[] {
  return neededUnits.filter((unit) => root.linkTarget('etc/systemd/system', unit) === '/dev/null');
}

/** Returns the unit of a firewall that starts at boot. */
export function firewallOf(root: RootView): string | undefined {
  const pattern = wantsPattern('firewalld|ufw');
  const units = enablingLinks(root).flatMap((path) => (root.has(path) ? (pattern.exec(path)?.[1] ?? []) : []));
  return units.find((unit) => unit !== 'ufw' || /^ENABLED=yes/m.test(root.text('etc/ufw/ufw.conf') ?? ''));
}

export function enforcesSelinux(root: RootView): boolean {
  return /^\s*SELINUX\s*=\s*enforcing\b/im.test(root.text('etc/selinux/config') ?? '');
}

// The programs that the agent and its helpers run.

/** The programs that the runtime has only if the root lacks them. */
export type RuntimeProgram = 'perl' | 'criu';

/** farm's Perl programs load these. Red Hat packages most of them separately. */
const perlModules = 'strict warnings Config Cwd Errno Fcntl File/Path IO/Handle IO/Socket/UNIX POSIX Socket'.split(' ');
const perlDirectories = [
  'usr/lib/*/perl-base',
  'usr/lib/*/perl/*',
  'usr/share/perl/*',
  ...['usr/lib64', 'usr/lib', 'usr/share'].flatMap((top) => ['', '/*', '/*/*'].map((below) => `${top}/perl5${below}`)),
];

export function hasInRuntime(root: RootView, program: RuntimeProgram): boolean {
  return root.has(`${runtimePrograms}/${program}`);
}

/** Returns true if farm can use the root's own program, or that of its runtime. */
export function canRun(root: RootView, program: RuntimeProgram): boolean {
  if (hasInRuntime(root, program)) return true;
  if (program === 'criu') return hasProgram(root, program) || root.glob('usr/local/*bin/criu').length > 0;
  if (!root.has(`usr/bin/${program}`)) return false;
  const directories = root.glob(...perlDirectories);
  return perlModules.every((name) => directories.some((directory) => root.has(`${directory}/${name}.pm`)));
}

/** Returns true if a root needs the runtime. With a package manager, a container's root can still get its init. */
export function startsAgent(root: RootView): boolean {
  return ['systemd', 'openrc'].includes(initOf(root) ?? '') || packageManagerOf(root) !== undefined;
}

/** Returns the programs that an import should add to a root that boots this kernel release, besides Node.js. */
export function wantedPrograms(root: RootView, release: string): readonly RuntimeProgram[] {
  // Those that a runtime has already depend on its glibc.
  if (!startsAgent(root) || architectureOf(root) === 'i386' || root.has(`${runtimeDirectory}/ld.so`)) return [];
  const useful = ['perl', ...(migrationOn(release) === 'none' ? [] : (['criu'] as const))] as const;
  return useful.filter((program) => !canRun(root, program));
}

/** Adoption's limit is that of agent/jobs/adoption/deputy-program.ts. Self-contained jobs need cgroup.kill. */
export const oldestKernels = { all: '6.7', 'self-contained': '5.14' } as const;

/** Returns the kinds of job that a kernel release can migrate. */
export function migrationOn(release: string): 'all' | 'self-contained' | 'none' {
  return (['all', 'self-contained'] as const).find((kind) => isAtLeast(release, oldestKernels[kind])) ?? 'none';
}

// Accounts and logins.

/** The first systemd whose nss-systemd(8) reads /etc/userdb. */
export const oldestUserdb = 249;

export function userdbOf(root: RootView): 'usable' | 'absent' | 'old' {
  if ((systemdVersion(root) ?? oldestUserdb) < oldestUserdb) return 'old';
  return findLibrary(root, 'libnss_systemd.so.2') === undefined ? 'absent' : 'usable';
}

/** Returns the file that programs read for one in /etc. SUSE has the defaults in /usr. */
export function effectiveConfiguration(root: RootView, path: string): string | undefined {
  return root.first([path, `usr/${path}`, path.replace(/^etc\/pam\.d\//, 'usr/lib/pam.d/')]);
}

/** Returns the files in which all services get their PAM modules of a type, such as `auth`. */
export function pamFiles(root: RootView, type: string): readonly string[] {
  const present = (...names: readonly string[]): string[] =>
    names.map((name) => `etc/pam.d/${name}`).filter((path) => effectiveConfiguration(root, path) !== undefined);
  const common = present(`common-${type}`);
  return common.length > 0 ? common : present('system-auth', 'password-auth');
}

export function hasPamModule(root: RootView, name: string): boolean {
  return findLibrary(root, `security/${name}.so`) !== undefined;
}

export const sshdConfiguration = 'etc/ssh/sshd_config';

export function ignoresSshdDropIns(root: RootView): boolean {
  const text = root.text(sshdConfiguration);
  return text !== undefined && !/^\s*Include\s.*sshd_config\.d/im.test(text);
}

/** Returns the group that must be able to read the host keys, where ssh-keysign is setgid instead of setuid. */
export function hostKeyGroup(root: RootView): number | undefined {
  const program = root.find('usr/libexec/openssh/ssh-keysign');
  return program !== undefined && (program.mode & 0o6000) === 0o2000 ? program.gid : undefined;
}

/** Returns the programs that ssh between nodes needs and the root lacks, each with its package. */
export function missingSshPrograms(root: RootView): Readonly<Record<string, string>> {
  const hasKeysign = root.glob('usr/lib*/*ssh/ssh-keysign', 'usr/lib*/ssh-keysign').some((path) => root.has(path));
  // Up to EL9, ssh-keysign comes with every other part of OpenSSH. From EL10 it has a package of its own.
  const isSeparate = packageManagerOf(root) === 'dnf' && (hasProgram(root, 'sshd') || hasProgram(root, 'ssh'));
  return {
    ...(!hasProgram(root, 'ssh') && { ssh: 'openssh-client' }),
    ...(!hasKeysign && { 'ssh-keysign': isSeparate ? 'openssh-keysign' : 'openssh-client' }),
  };
}

// Network and time.

/** Returns the service that sets up `interfaces`. */
export function networkServiceOf(root: RootView): 'systemd-networkd' | 'NetworkManager' | undefined {
  if (findInSystemd(root, 'systemd-networkd') !== undefined) return 'systemd-networkd';
  return hasNetworkManager(root) && hasProgram(root, 'nmcli') ? 'NetworkManager' : undefined;
}

/** Distributions start NetworkManager once it is installed, also where systemd-networkd sets up `interfaces`. */
export function hasNetworkManager(root: RootView): boolean {
  return hasProgram(root, 'NetworkManager');
}

const timeUnits = wantsPattern('chronyd?|systemd-timesyncd|ntpd?|ntpsec|ntpd-rs|openntpd|phc2sys|timemaster');

/** Returns the unit that keeps the time. `added` are the paths of overlays, which may enable one too. */
export function timeServiceOf(root: RootView, added: readonly string[] = []): string | undefined {
  const link = [...enablingLinks(root), ...added].find((path) => timeUnits.test(path));
  return timeUnits.exec(link ?? '')?.[1];
}

/** Red Hat's chronyd reads the first, and Debian's the second. */
export const chronyConfigurations = ['etc/chrony.conf', 'etc/chrony/chrony.conf'];

/**
 * Returns true if chronyd would follow the server only together with one of its authenticated sources, such as Ubuntu's
 * NTS pools. That is the default of `authselectmode` (chrony.conf(5)), which chrony has from version 4.0.
 */
export function chronyWantsAuthentication(root: RootView, path: string): boolean {
  const text = chronyText(root, path, new Set());
  if (!/^\s*(server|pool|peer)\s[^#\n]*\s(nts|key)\b/im.test(text) || /^\s*authselectmode\s/im.test(text)) return false;
  return programDirectories.some((directory) => root.read(`${directory}/chronyd`)?.includes('authselectmode'));
}

/** Returns the text of a configuration file, and of those that it includes. */
function chronyText(root: RootView, path: string, seen: Set<string>): string {
  const file = root.realPath(path);
  if (file === undefined || seen.has(file)) return '';
  seen.add(file);
  const text = root.text(file) ?? '';
  const suffixes: Readonly<Record<string, string>> = { confdir: '/*.conf', sourcedir: '/*.sources' };
  const patterns = [...text.matchAll(/^\s*(include|confdir|sourcedir)[ \t]+(.*\S)/gim)].flatMap(
    ([, directive = '', names = '']) =>
      names.split(/\s+/).map((name) => name.replace(/^\/|\/$/g, '') + (suffixes[directive.toLowerCase()] ?? '')),
  );
  return [text, ...root.glob(...patterns).map((each) => chronyText(root, each, seen))].join('\n');
}

// Slurm and Secure Boot.

/** The first release that can add nodes without a manual restart of all daemons. */
export const oldestSlurm = 23.11;

export interface RootSlurm {
  /** Such as 24.11. */
  readonly release: number;
  /** True if it also has slurmctld and the commands, which the server runs. */
  readonly hasController: boolean;
  /** Paths in the root, without symlinks. */
  readonly loader: string;
  readonly libraries: string;
  readonly plugins: string;
}

/** Returns undefined unless the root has slurmd and munged in /usr. */
export function slurmOf(root: RootView): RootSlurm | undefined {
  if (!['slurmd', 'munged'].every((name) => root.has(`usr/sbin/${name}`))) return undefined;
  const [library = ''] = root.glob(...libraryDirectories.map((directory) => `${directory}/slurm*/libslurmfull.so`));
  // Releases are named after their year and month.
  const [, release] = /[\0 ](\d\d\.(?:02|05|08|11))\.\d+(?:-[\w.]+)?\0/.exec(root.text(library) ?? '') ?? [];
  const loader = root.realPath(systemLoader);
  const plugins = root.realPath(dirname(library));
  if (release === undefined || loader === undefined || plugins === undefined) return undefined;
  const hasController = ['sbin/slurmctld', 'bin/scontrol', 'bin/srun'].every((path) => root.has(`usr/${path}`));
  return { release: Number(release), hasController, loader, libraries: dirname(loader), plugins };
}

/** Returns the paths of the root's signed loaders. Those that are made for network boot come first. */
export function signedLoadersOf(root: RootView): { readonly shims: string[]; readonly grubs: string[] } {
  const onEsp = (name: string): string[] => [`boot/efi/EFI/*/${name}`, `usr/lib/efi/*/*/EFI/*/${name}`];
  const shims = ['usr/lib/shim/shimx64.efi.signed', 'usr/lib/shim/shimx64.efi.signed.latest'];
  const grubs = ['usr/lib/grub/x86_64-efi-signed/grubnetx64.efi.signed', 'usr/share/grub2/x86_64-efi/grub.efi'];
  return {
    shims: root.glob(...shims, 'usr/share/efi/x86_64/shim.efi', ...onEsp('shimx64.efi')),
    grubs: root.glob(...grubs, ...onEsp('grubx64.efi')),
  };
}
