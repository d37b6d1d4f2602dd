// Generates a least-privilege systemd service for `farm serve`: systemd.service(5), systemd.exec(5).
import type { Farm, Network } from '../config/farm.ts';
import { interfaceSettings } from '../internet/forwarding.ts';

export interface UnitOptions {
  /** The program and its first arguments, with absolute paths. */
  readonly program: readonly string[];
  /** The user that runs the server; undefined for root. */
  readonly user: string | undefined;
  /** Names of the socket units of `farm unit --sockets`. */
  readonly sockets?: readonly string[];
  /** True if this machine has the group `shadow`. A unit that names a missing group does not start. */
  readonly hasShadowGroup?: boolean;
  /** True if the farm has a standby, so that the server mutes NICs and moves addresses. */
  readonly hasStandby?: boolean;
  /** URL shown by `systemctl status`. */
  readonly doc?: string;
}

/** Needed even with socket activation: the server opens raw and ARP sockets as NICs appear. */
const rawSocketCapabilities = ['CAP_NET_RAW'];

/** For ports below 1024; raw frames, ARP and SO_BINDTODEVICE; and buffers above net.core.rmem_max. */
const networkCapabilities = ['CAP_NET_BIND_SERVICE', 'CAP_NET_RAW', 'CAP_NET_ADMIN'];

/** Shared paths store arbitrary owners, modes, set-id bits and device files. */
const fileCapabilities = ['CAP_CHOWN', 'CAP_DAC_OVERRIDE', 'CAP_FOWNER', 'CAP_FSETID', 'CAP_MKNOD'];

/** For nftables and forwarding, and for the resolver's port. */
const internetCapabilities = ['CAP_NET_ADMIN', 'CAP_NET_BIND_SERVICE'];

/** Started by root, dnsmasq becomes `nobody`, and has to be ended as such. */
const resolverCapabilities = ['CAP_SETUID', 'CAP_SETGID', 'CAP_KILL'];

/** The farm settings that affect its unit. Profiles matter only in whether they share paths. */
type UnitFarm = Pick<Farm, 'directory' | 'name' | 'usersFromServer'> &
  Partial<Pick<Farm, 'batch' | 'sealed' | 'swap' | 'ha'>> & {
    readonly profiles: readonly { readonly shared: readonly unknown[] }[];
    readonly networks?: readonly Pick<Network, 'internet'>[];
  };

export function unitText(
  farm: UnitFarm,
  { program, user, sockets = [], hasShadowGroup = false, hasStandby = false, doc }: UnitOptions,
): string {
  const { directory, name } = farm;
  const isSharing = farm.profiles.some(({ shared }) => shared.length > 0);
  const capabilities = capabilitiesOf(farm, { user, hasSockets: sockets.length > 0, isSharing, hasStandby });
  const inTemporary = [directory, ...program].some((path) => /^\/(?:var\/)?tmp\//.test(path));
  // /etc/shadow is also needed to detect disabled accounts. The capabilities granted for shared paths already allow
  // reading it.
  const readsShadow =
    farm.usersFromServer !== undefined && (farm.usersFromServer.passwords || (hasShadowGroup && !isSharing));
  const flags = [
    ...(farm.batch === undefined ? [] : ['--no-batch']),
    ...(farm.ha === undefined ? [] : ['--wait-for-address']),
  ];
  const lines = [
    '# Made by: farm unit',
    '[Unit]',
    `Description=farm ${escapeSpecifiers(name)}: DHCP, TFTP, HTTP and NFS for diskless nodes`,
    ...(doc === undefined ? [] : [`Documentation=${doc}`]),
    `AssertPathExists=${escapeSpecifiers(directory)}/farm.yaml`,
    'Wants=network-online.target',
    'After=network-online.target',
    '',
    '[Service]',
    // Readiness is reported by systemd-notify, a separate process.
    'Type=notify',
    'NotifyAccess=all',
    `ExecStart=${[...program, '-C', directory, 'serve', ...flags].map(quoteExecArgument).join(' ')}`,
    ...(sockets.length === 0 ? [] : [`Sockets=${sockets.join(' ')}`]),
    'Restart=always',
    'RestartSec=2',
    // The nodes' swap must outlive the server. All its other children exit with it.
    ...((farm.swap?.server ?? 0) > 0 ? ['KillMode=process', 'Environment=FARM_KILL_MODE=process'] : []),
    'LimitNOFILE=65536',
    ...(user === undefined ? [] : [`User=${escapeSpecifiers(user)}`, `AmbientCapabilities=${capabilities.join(' ')}`]),
    // Members of the group shadow may read the password hashes: Debian's base-passwd.
    ...(user !== undefined && readsShadow ? ['SupplementaryGroups=shadow'] : []),
    `CapabilityBoundingSet=${capabilities.join(' ')}`,
    'NoNewPrivileges=yes',
    'ProtectSystem=strict',
    `ReadWritePaths=${quoted(escapeSpecifiers(directory))}`,
    ...(isRouter(farm) ? [`ReadWritePaths=${interfaceSettings}`] : []),
    'ProtectHome=read-only',
    ...(inTemporary ? [] : ['PrivateTmp=yes']),
    // For wireguard-go, on a kernel without WireGuard.
    ...(farm.sealed === true ? ['RuntimeDirectory=wireguard', 'RuntimeDirectoryPreserve=yes'] : []),
    // These forbid device files, which nodes may create in shared paths, and /dev/net/tun.
    ...(isSharing || farm.sealed === true ? [] : ['PrivateDevices=yes', 'ProtectClock=yes']),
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
    ...installSection(farm),
  ];
  return `${lines.join('\n')}\n`;
}

/** With `ha`, only Pacemaker may start a service. */
export function installSection({ ha }: Pick<Farm, 'ha'>): readonly string[] {
  return ha === undefined ? ['', '[Install]', 'WantedBy=multi-user.target'] : [];
}

function isRouter({ networks = [] }: UnitFarm): boolean {
  return networks.some(({ internet }) => internet !== undefined);
}

function capabilitiesOf(
  farm: UnitFarm,
  {
    user,
    hasSockets,
    isSharing,
    hasStandby,
  }: {
    readonly user: string | undefined;
    readonly hasSockets: boolean;
    readonly isSharing: boolean;
    readonly hasStandby: boolean;
  },
): readonly string[] {
  const all = [
    ...(!hasSockets || farm.sealed === true || hasStandby ? networkCapabilities : rawSocketCapabilities),
    ...(user === undefined || isSharing ? fileCapabilities : []),
    ...(isRouter(farm) ? internetCapabilities : []),
    ...(isRouter(farm) && user === undefined ? resolverCapabilities : []),
  ];
  return [...new Set(all)];
}

/** Writes `%` as `%%`, because `%` begins a specifier everywhere in a unit: systemd.unit(5). */
export function escapeSpecifiers(text: string): string {
  return text.replaceAll('%', '%%');
}

/** Quotes one word of a command line, where `$` begins a variable, too: systemd.service(5), "Command lines". */
export function quoteExecArgument(text: string): string {
  return quoted(escapeSpecifiers(text).replaceAll('$', '$$$$'));
}

function quoted(text: string): string {
  return /[\s"'\\;]/.test(text) ? `"${text.replaceAll('\\', '\\\\').replaceAll('"', '\\"')}"` : text;
}
