// Writes the systemd service of `farm serve`, with no more rights than needed: systemd.service(5), systemd.exec(5).
import type { Farm } from '../config/farm.ts';

export interface UnitTerms {
  /** The program and its first arguments, with absolute paths. */
  readonly program: readonly string[];
  /** The user that runs the server; undefined for root. */
  readonly user: string | undefined;
  /** Names of the socket units of `farm unit --sockets`. */
  readonly sockets?: readonly string[];
  /** True if this machine has the group `shadow`. A unit that names a missing group does not start. */
  readonly hasShadowGroup?: boolean;
  /** Address of the documentation, which `systemctl status` shows. */
  readonly doc?: string;
}

/** Rights that the server needs even if systemd opens its sockets: it opens raw frames and ARP itself, for each card that comes and goes. */
const unboundNetwork = ['CAP_NET_RAW'];

/** Rights for ports below 1024; for raw frames, ARP and SO_BINDTODEVICE; and for receive buffers above net.core.rmem_max. */
const network = ['CAP_NET_BIND_SERVICE', 'CAP_NET_RAW', 'CAP_NET_ADMIN'];

/** Rights for files of any owner and mode, set-id bits and device files: the files of shared paths are on the server's disk with all of these. */
const ownership = ['CAP_CHOWN', 'CAP_DAC_OVERRIDE', 'CAP_FOWNER', 'CAP_FSETID', 'CAP_MKNOD'];

/** The parts of a farm that its unit depends on; of the profiles only whether they share paths. */
type UnitFarm = Pick<Farm, 'directory' | 'name' | 'usersFromServer'> &
  Partial<Pick<Farm, 'batch'>> & { readonly profiles: readonly { readonly shared: readonly unknown[] }[] };

export function unitText(farm: UnitFarm, { program, user, sockets = [], hasShadowGroup = false, doc }: UnitTerms): string {
  const { directory, name } = farm;
  const isSharing = farm.profiles.some(({ shared }) => shared.length > 0);
  const open = sockets.length === 0 ? network : unboundNetwork;
  const capabilities = user === undefined || isSharing ? [...open, ...ownership] : open;
  const inTemporary = [directory, ...program].some((path) => /^\/(?:var\/)?tmp\//.test(path));
  // /etc/shadow also says which accounts are closed. The capabilities for shared paths suffice to read it.
  const readsShadow = farm.usersFromServer !== undefined && (farm.usersFromServer.passwords || (hasShadowGroup && !isSharing));
  const lines = [
    '# Made by: farm unit',
    '[Unit]',
    `Description=farm ${specifiers(name)}: DHCP, TFTP, HTTP and NFS for diskless nodes`,
    ...(doc === undefined ? [] : [`Documentation=${doc}`]),
    `AssertPathExists=${specifiers(directory)}/farm.yaml`,
    'Wants=network-online.target',
    'After=network-online.target',
    '',
    '[Service]',
    // farm serve reports that it answers by systemd-notify, which is another process.
    'Type=notify',
    'NotifyAccess=all',
    `ExecStart=${[...program, '-C', directory, 'serve', ...(farm.batch === undefined ? [] : ['--no-batch'])].map(word).join(' ')}`,
    ...(sockets.length === 0 ? [] : [`Sockets=${sockets.join(' ')}`]),
    'Restart=always',
    'RestartSec=2',
    'LimitNOFILE=65536',
    ...(user === undefined ? [] : [`User=${specifiers(user)}`, `AmbientCapabilities=${capabilities.join(' ')}`]),
    // Members of the group shadow may read the password hashes: Debian's base-passwd.
    ...(user !== undefined && readsShadow ? ['SupplementaryGroups=shadow'] : []),
    `CapabilityBoundingSet=${capabilities.join(' ')}`,
    'NoNewPrivileges=yes',
    'ProtectSystem=strict',
    `ReadWritePaths=${quoted(specifiers(directory))}`,
    'ProtectHome=read-only',
    ...(inTemporary ? [] : ['PrivateTmp=yes']),
    // These settings forbid to make device files, which nodes may do in shared paths: they are for farms without shared paths.
    ...(isSharing ? [] : ['PrivateDevices=yes', 'ProtectClock=yes']),
    'ProtectKernelTunables=yes',
    'ProtectKernelModules=yes',
    'ProtectKernelLogs=yes',
    'ProtectControlGroups=yes',
    'ProtectHostname=yes',
    'RestrictAddressFamilies=AF_UNIX AF_INET AF_INET6 AF_PACKET AF_NETLINK',
    'RestrictNamespaces=yes',
    'RestrictRealtime=yes',
    'LockPersonality=yes',
    'SystemCallArchitectures=native',
    '',
    '[Install]',
    'WantedBy=multi-user.target',
  ];
  return `${lines.join('\n')}\n`;
}

/** Writes `%` as `%%`, because `%` begins a specifier everywhere in a unit: systemd.unit(5). */
export function specifiers(text: string): string {
  return text.replaceAll('%', '%%');
}

/** Quotes one word of a command line, where `$` begins a variable, too: systemd.service(5), "Command lines". */
export function word(text: string): string {
  return quoted(specifiers(text).replaceAll('$', '$$$$'));
}

function quoted(text: string): string {
  return /[\s"'\\;]/.test(text) ? `"${text.replaceAll('\\', '\\\\').replaceAll('"', '\\"')}"` : text;
}
