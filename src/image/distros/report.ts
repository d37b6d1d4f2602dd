// Says what works on the nodes of an imported image, what does not, and how to change that. The root's files show what is
// missing. A `yes` also needs the answer of the root's own programs, in a trial.
import type { KernelConfig } from '../boot/kernel-config.ts';
import { installHint as install } from './install-hint.ts';
import type { RootView } from './root-view.ts';
import { allPrograms } from './runtime.ts';
import { authoritiesText, hasAllAuthorities, type RevokedLoader } from './secure-boot.ts';
import * as traits from './traits.ts';
import * as checks from './trials/checks.ts';
import type { Trial, TrialSetup } from './trials/trial.ts';

export interface ReportRow {
  readonly subject: string;
  readonly works: 'yes' | 'partly' | 'no' | 'untested';
  /** How it works, or why it does not, or why it was not tried. */
  readonly detail: string;
  readonly hint?: string;
}

export interface ImageFacts {
  readonly name: string;
  readonly root: RootView;
  readonly release: string;
  readonly config: KernelConfig | undefined;
  /** The origin of the shim and GRUB that start the kernel under Secure Boot, if any do. */
  readonly secureBoot: 'own' | 'copied' | undefined;
  readonly revoked: readonly RevokedLoader[];
  /** The years of Microsoft's CAs that have signed the shim. */
  readonly shimAuthorities: readonly string[];
}

export interface ReportedImage extends ImageFacts {
  /** The root with the overlays on top. */
  readonly onNodes: RootView;
}

type Verdict = Omit<ReportRow, 'subject'>;

export interface Subject {
  readonly name: string;
  /** Returns one verdict, or one for each obstacle that the root's files show. */
  readonly judge: (image: ReportedImage) => Verdict | readonly Verdict[];
  /** Returns the question that confirms a verdict other than `no`. */
  readonly check?: (image: ReportedImage, setup: TrialSetup) => checks.Check;
}

const yes = (detail = ''): Verdict => ({ works: 'yes', detail });
const partly = (detail: string, hint: string): Verdict => ({ works: 'partly', detail, hint });
const no = (detail: string, hint: string): Verdict => ({ works: 'no', detail, hint });

const programNames = { perl: 'Perl', criu: 'CRIU' } as const;
const otherKernel = 'import it with --kernel-from debian-13, or install a newer kernel in it';
const supplyRuntime = 'import it again with --kit FILE, or after: farm image build debian-13';

const subjects: readonly Subject[] = [
  { name: 'boot', judge: boot, check: (image) => checks.programsStart(image, ...bootCommands(image)) },
  {
    name: 'cluster',
    judge: cluster,
    check: (image) => checks.programsStart(image, '/usr/bin/farm-agent --version', ...perlCommands(image)),
  },
  { name: 'migration', judge: migration, check: migrationCheck },
  { name: 'users', judge: users, check: checks.passwordIsAccepted },
  {
    name: 'shared paths',
    judge: (image) => needing(image, { 'mount.nfs': 'nfs-common' }),
    check: (image) => checks.programsStart(image, 'mount.nfs -V'),
  },
  { name: 'farm ssh', judge: sshServer, check: checks.rootLogsIn },
  { name: 'ssh between nodes', judge: sshBetweenNodes, check: checks.nodeVouches },
  { name: 'interfaces', judge: interfaces, check: interfacesCheck },
  {
    name: 'disks',
    judge: disks,
    check: (image) => checks.programsStart(image, 'systemd-repart --version', 'mkfs.ext4 -V', 'cmp --version'),
  },
  { name: 'time', judge: time, check: (image, setup) => checks.followsServer(image, timeService(image), setup) },
  { name: 'Slurm', judge: slurm, check: (image) => checks.programsStart(image, 'slurmd -V', 'munged --version') },
  // The loaders run only in a PC's firmware. Their signatures and generations are read instead.
  { name: 'Secure Boot', judge: secureBoot },
  {
    name: 'sealed',
    judge: ({ config }) =>
      config === undefined || config.has('WIREGUARD') ? [] : no('the kernel has no WireGuard', otherKernel),
  },
];

/** The subjects that can work without systemd's units. */
const withoutSystemd = ['boot', 'cluster', 'migration', 'shared paths', 'Secure Boot'];

interface ReportOptions {
  /** The subjects of features. */
  readonly more?: readonly Subject[];
  readonly onSubject?: (subject: string) => void;
}

/** `trial` is a text if there can be none, and says why. */
export async function reportOn(
  image: ReportedImage,
  trial: Trial | string,
  { more = [], onSubject }: ReportOptions = {},
): Promise<readonly ReportRow[]> {
  const hasSystemd = traits.initOf(image.root) === 'systemd';
  const rows: ReportRow[] = [];
  for (const subject of [...subjects, ...more].filter(({ name }) => hasSystemd || withoutSystemd.includes(name))) {
    onSubject?.(subject.name);
    const verdicts = await confirmed(subject, image, trial);
    rows.push(...verdicts.map((verdict) => ({ subject: subject.name, ...verdict })));
  }
  return rows;
}

async function confirmed({ judge, check }: Subject, image: ReportedImage, trial: Trial | string): Promise<Verdict[]> {
  const verdicts = [judge(image)].flat();
  if (check === undefined || verdicts.length === 0 || verdicts.some(({ works }) => works === 'no')) return verdicts;
  const untested = (reason: string): Verdict[] =>
    verdicts.map((verdict) => (verdict.works === 'yes' ? { works: 'untested', detail: reason } : verdict));
  if (typeof trial === 'string') return untested(trial);
  const question = check(image, trial.setup);
  if ('untested' in question) return untested(question.untested);
  const { works, reason } = await trial.ask(question);
  if (works === 'no') return [no(reason, question.hint), ...verdicts.filter((verdict) => verdict.works === 'partly')];
  return works === 'yes' ? verdicts : untested(reason);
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

/** Another init is left out, since it may take any argument as an order to boot. */
function bootCommands({ root }: ReportedImage): readonly string[] {
  const systemd = root.first(['usr/lib/systemd/systemd', 'lib/systemd/systemd']);
  const programs = [
    ...(systemd === undefined ? [] : [`/${systemd}`]),
    ...['udevadm', 'modprobe'].filter((program) => traits.hasProgram(root, program)),
  ];
  return programs.map((program) => `${program} --version`);
}

function perlCommands(image: ReportedImage): readonly string[] {
  return traits.canRun(image.root, 'perl') ? [`${checks.pathOf(image, 'perl')} -c /usr/lib/farm/pam-password`] : [];
}

function cluster(image: ReportedImage): Verdict {
  const { name, root } = image;
  if (!['systemd', 'openrc'].includes(traits.initOf(root) ?? ''))
    return no('nothing starts the agent', 'add systemd, and import it again if the root has no package manager');
  if (!traits.canRun(root, 'perl'))
    return partly('passwords, logs and jobs need Perl, which neither the root nor any image has', supplyRuntime);
  const firewall = traits.firewallOf(root);
  if (firewall !== undefined)
    return partly(
      `${firewall} may shut out the server and the other nodes`,
      `let it trust the farm's network, or: farm image exec ${name} -- systemctl disable ${firewall}`,
    );
  const supplied = allPrograms.filter((program) => traits.hasInRuntime(root, program));
  return yes(`with farm's own ${['Node.js', ...supplied.map((each) => programNames[each])].join(', ')}`);
}

function migration(image: ReportedImage): Verdict | readonly Verdict[] {
  const { root, release, config } = image;
  if (cluster(image).works === 'no') return [];
  const kinds = traits.migrationOn(release);
  const { all, 'self-contained': oldest } = traits.oldestKernels;
  const hasCriu = traits.canRun(root, 'criu');
  if (kinds === 'none') return no(`jobs need Linux ${oldest}, and other processes ${all}`, otherKernel);
  if (config !== undefined && !config.has('CHECKPOINT_RESTORE'))
    return no('the kernel was built without CONFIG_CHECKPOINT_RESTORE', otherKernel);
  if (kinds === 'self-contained' && hasCriu)
    return partly(`self-contained jobs move; other processes need Linux ${all}`, otherKernel);
  if (kinds === 'self-contained') return no(`before Linux ${all}, all jobs need CRIU`, supplyRuntime);
  return hasCriu ? yes() : partly('self-contained jobs and checkpoints need CRIU', supplyRuntime);
}

function migrationCheck(image: ReportedImage): checks.Check {
  if (!traits.canRun(image.root, 'criu')) return { untested: 'the root has no CRIU' };
  return checks.programsStart(image, `${checks.pathOf(image, 'criu')} --version`);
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

function sshServer(image: ReportedImage): Verdict {
  const installed = needing(image, { sshd: 'openssh-server' });
  if (installed.works === 'no' || traits.isEnabled(image.onNodes, 'sshd?')) return installed;
  const unit = image.root.glob('usr/lib/systemd/system/sshd.service').length > 0 ? 'sshd' : 'ssh';
  return no('nothing starts sshd', `farm image exec ${image.name} -- systemctl enable ${unit}`);
}

function sshBetweenNodes(image: ReportedImage): Verdict | readonly Verdict[] {
  if (sshServer(image).works === 'no') return [];
  const missing = traits.missingSshPrograms(image.root);
  const programs = Object.keys(missing);
  if (programs.length === 0) return yes();
  return no(`the root has no ${programs.join(' and no ')}`, install(image, ...Object.values(missing)));
}

function interfacesCheck(image: ReportedImage): checks.Check {
  const hasNetworkd = traits.networkServiceOf(image.root) === 'systemd-networkd';
  const commands = hasNetworkd ? ['networkctl --version'] : ['NetworkManager --print-config', 'nmcli --version'];
  return checks.programsStart(image, ...commands, 'ip -V');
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

function timeService({ onNodes }: ReportedImage): string | undefined {
  return traits.timeServiceOf(onNodes);
}

function time(image: ReportedImage): Verdict {
  const service = timeService(image);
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

function secureBoot(image: ReportedImage): Verdict | readonly Verdict[] {
  const packages = install(image, 'shim-signed', 'grub-efi-amd64-signed');
  if (image.secureBoot === undefined) return no("no shim trusts the kernel's signature", packages);
  const otherLoaders = `update shim and GRUB with: farm image shell ${image.name}; or import it with --kernel-from debian-13`;
  const signers = authoritiesText(image.shimAuthorities);
  const obstacles = [
    ...image.revoked.map(
      ({ loader, generation, needed }) =>
        `its ${loader} has SBAT generation ${generation}; a PC that has started a newer shim needs ${needed}`,
    ),
    ...(hasAllAuthorities(image.shimAuthorities) ? [] : [`its shim is ${signers}`]),
  ];
  if (obstacles.length > 0) return obstacles.map((obstacle) => partly(obstacle, otherLoaders));
  return yes(`with ${image.secureBoot === 'own' ? "the root's GRUB and shim," : 'a shim'} ${signers}`);
}
