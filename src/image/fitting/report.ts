// Says what works on the nodes of an imported image, what does not, and how to change that.
import { installWith, packageNames } from '../../base/installed/packages.ts';
import type { KernelConfig } from '../boot/kernel-config.ts';
import type { RootView } from './root-view.ts';
import { allPrograms } from './runtime.ts';
import * as traits from './traits.ts';

export interface ReportRow {
  readonly subject: string;
  readonly works: 'yes' | 'partly' | 'no';
  /** How it works, or why it does not. */
  readonly detail: string;
  readonly hint?: string;
}

export interface ReportedImage {
  readonly name: string;
  readonly root: RootView;
  readonly release: string;
  readonly config: KernelConfig | undefined;
  /** The origin of the shim and GRUB that start the kernel under Secure Boot, if any do. */
  readonly secureBoot: 'own' | 'copied' | undefined;
}

type Verdict = Omit<ReportRow, 'subject'>;

const yes = (detail = ''): Verdict => ({ works: 'yes', detail });
const partly = (detail: string, hint: string): Verdict => ({ works: 'partly', detail, hint });
const no = (detail: string, hint: string): Verdict => ({ works: 'no', detail, hint });

const programNames = { node: 'Node.js', perl: 'Perl', criu: 'CRIU' } as const;
const otherKernel = 'import it with --kernel-from debian-13, or install a newer kernel in it';
const supplyRuntime = 'import it again with --kit FILE, or after: farm image build debian-13';

/** Each subject has one row, or one for each obstacle. */
const subjects: Readonly<Record<string, (image: ReportedImage) => Verdict | readonly Verdict[]>> = {
  boot,
  cluster,
  migration,
  users,
  'shared paths': (image) => needing(image, { 'mount.nfs': 'nfs-common' }),
  'farm ssh': (image) => needing(image, { sshd: 'openssh-server' }),
  interfaces,
  disks,
  time,
  Slurm: slurm,
  'Secure Boot': secureBoot,
  sealed: ({ config }) =>
    config === undefined || config.has('WIREGUARD') ? [] : no('the kernel has no WireGuard', otherKernel),
};

/** The subjects that can work without systemd's units. */
const withoutSystemd = ['boot', 'cluster', 'migration', 'shared paths', 'Secure Boot'];

export function reportOn(image: ReportedImage): readonly ReportRow[] {
  const hasSystemd = traits.initOf(image.root) === 'systemd';
  return Object.entries(subjects)
    .filter(([subject]) => hasSystemd || withoutSystemd.includes(subject))
    .flatMap(([subject, judge]) => [judge(image)].flat().map((verdict) => ({ subject, ...verdict })));
}

/** Returns the command that adds packages to the image. They have Debian's names. */
function install({ name, root }: ReportedImage, ...packages: readonly string[]): string {
  const manager = traits.packageManagerOf(root);
  if (manager === undefined) return installWith(manager, packages);
  const command = `${manager} install -y ${packageNames(manager, packages)}`;
  return `farm image exec ${name} -- ${manager === 'apt-get' ? `sh -c 'apt-get update && ${command}'` : command}`;
}

/** `packages` has the package of each program. */
function needing(image: ReportedImage, packages: Readonly<Record<string, string>>, how = ''): Verdict {
  const missing = Object.entries(packages).filter(([program]) => !traits.hasProgram(image.root, program));
  if (missing.length === 0) return yes(how);
  const detail = `the root has no ${missing.map(([program]) => program).join(' and no ')}`;
  return no(detail, install(image, ...missing.map(([, from]) => from)));
}

function boot(image: ReportedImage): readonly Verdict[] {
  const { name, root } = image;
  const init = traits.initOf(root);
  const forDrivers = [
    ...(traits.hasUdev(root) ? [] : ['udev']),
    ...(traits.hasProgram(root, 'modprobe') ? [] : ['kmod']),
  ];
  const masked = traits.maskedUnits(root).join(' ');
  const unstarted = init === 'openrc' ? 'OpenRC starts the agent, but not the' : 'its init starts none of the';
  const systemd = install(image, 'systemd-sysv', 'dbus');
  const obstacles = [
    init === undefined && no('the root has no /sbin/init, so nodes stop unless an overlay brings one', systemd),
    (init === 'openrc' || init === 'other') && partly(`${unstarted} systemd units in overlays`, systemd),
    forDrivers.length > 0 &&
      partly(
        `without ${forDrivers.join(' and ')}, nodes have only the initramfs's drivers`,
        install(image, ...forDrivers),
      ),
    masked !== '' &&
      partly('the root masks units for logins and devices', `farm image exec ${name} -- systemctl unmask ${masked}`),
    traits.enforcesSelinux(root) &&
      partly(
        'SELinux is switched off, since NFS has no file labels',
        '`root: ram` leaves it on; if those nodes do not start, add selinux=0 to `kernel_args`',
      ),
  ].filter((each) => each !== false);
  return obstacles.length > 0 ? obstacles : [yes()];
}

function cluster(image: ReportedImage): Verdict {
  const { name, root } = image;
  if (!['systemd', 'openrc'].includes(traits.initOf(root) ?? ''))
    return no('nothing starts the agent', 'add systemd, and import it again if the root has no package manager');
  if (!traits.canRun(root, 'node')) return no('the root has no Node.js 18 or newer, nor has any image', supplyRuntime);
  if (!traits.canRun(root, 'perl'))
    return partly('passwords, logs and jobs need Perl, which neither the root nor any image has', supplyRuntime);
  const firewall = traits.firewallOf(root);
  if (firewall !== undefined)
    return partly(
      `${firewall} may shut out the server and the other nodes`,
      `let it trust the farm's network, or: farm image exec ${name} -- systemctl disable ${firewall}`,
    );
  const supplied = allPrograms.filter((program) => traits.hasInRuntime(root, program));
  return yes(supplied.length === 0 ? '' : `with farm's own ${supplied.map((each) => programNames[each]).join(', ')}`);
}

function migration(image: ReportedImage): Verdict | readonly Verdict[] {
  const { root, release } = image;
  if (cluster(image).works === 'no') return [];
  const kinds = traits.migrationOn(release);
  const { all, 'self-contained': oldest } = traits.oldestKernels;
  const hasCriu = traits.canRun(root, 'criu');
  if (kinds === 'none') return no(`jobs need Linux ${oldest}, and other processes ${all}`, otherKernel);
  if (kinds === 'self-contained' && hasCriu)
    return partly(`mosrun's jobs move; other processes need Linux ${all}`, otherKernel);
  if (kinds === 'self-contained') return no(`before Linux ${all}, all jobs need CRIU`, supplyRuntime);
  return hasCriu ? yes() : partly('self-contained jobs and checkpoints need CRIU', supplyRuntime);
}

function users(image: ReportedImage): Verdict {
  const { root } = image;
  const userdb = traits.userdbOf(root);
  if (userdb === 'old')
    return no(
      `those of farm.yaml need systemd ${traits.oldestUserdb}, and this is ${traits.systemdVersion(root)}`,
      'take them from a directory, with SSSD (farm docs nodes/ldap)',
    );
  if (userdb === 'absent') return no('the root has no nss-systemd', install(image, 'libnss-systemd'));
  if (traits.pamFiles(root, 'auth').length > 0) return yes();
  return partly(
    'passwords do not reach the server, since PAM has neither common-auth nor system-auth',
    "begin its services' files with `auth include farm-auth` and `password include farm-password`",
  );
}

function interfaces(image: ReportedImage): Verdict {
  const service = traits.networkServiceOf(image.root);
  return service === undefined
    ? no('the root has neither systemd-networkd nor NetworkManager', install(image, 'network-manager', 'iproute2'))
    : needing(image, { ip: 'iproute2' }, `with ${service}`);
}

/** The release that added systemd-repart. */
const oldestRepart = 245;

function disks(image: ReportedImage): Verdict {
  return (traits.systemdVersion(image.root) ?? oldestRepart) < oldestRepart
    ? no(`systemd-repart needs systemd ${oldestRepart}`, "mount local disks in an overlay's /etc/fstab")
    : needing(image, { 'systemd-repart': 'systemd-repart', 'mkfs.ext4': 'e2fsprogs', cmp: 'diffutils' });
}

function time(image: ReportedImage): Verdict {
  const service = traits.timeServiceOf(image.root);
  if (service === undefined)
    return traits.canRun(image.root, 'perl')
      ? yes("with farm's own SNTP client")
      : no('the root has no NTP client', install(image, 'chrony'));
  return /^(chrony|systemd)/.test(service)
    ? yes(`with ${service}`)
    : partly(`${service} does not ask the farm's server`, 'name the server in an overlay of its configuration');
}

function slurm(image: ReportedImage): Verdict {
  const found = traits.slurmOf(image.root);
  const packages = install(image, 'munge', 'slurmd', 'slurm-client', 'slurmctld');
  if (found === undefined)
    return no(`\`batch\` needs munge and Slurm ${traits.oldestSlurm} or newer in /usr`, packages);
  const release = found.release.toFixed(2);
  if (found.release < traits.oldestSlurm)
    return no(
      `${release} is too old for \`batch\``,
      `install Slurm ${traits.oldestSlurm} or newer, from another source`,
    );
  return found.hasController ? yes(release) : partly(`${release}, but another image must have slurmctld`, packages);
}

function secureBoot(image: ReportedImage): Verdict {
  if (image.secureBoot !== undefined) return yes(image.secureBoot === 'own' ? "with the root's shim and GRUB" : '');
  return no("no shim trusts the kernel's signature", install(image, 'shim-signed', 'grub-efi-amd64-signed'));
}
