// The `farm doctor` checks: turns server facts into findings with hints. Pure.

import { join } from 'node:path';
import { takenPortHint } from '../base/network/bind-error.ts';
import type { Route } from '../base/network/route-lookup.ts';
import { shellWord } from '../base/shell.ts';
import { httpPortHint, httpsPortHint } from '../boot/http/port-hints.ts';
import { stateDirectory } from '../config/directory.ts';
import { type Farm, type Network, nfsdPaths } from '../config/farm.ts';
import { asyncPaths } from '../config/shared.ts';
import { configWarnings } from '../config/warnings.ts';
import type { OverlayProblem } from '../overlays/farm-overlay.ts';
import { severityIn } from './booting-nodes.ts';
import type { FullSharedPath } from './disks/shared-space.ts';
import { type FarmDisk, spaceFindings } from './disks/space.ts';
import type { Finding } from './finding.ts';
import { firewallFindings } from './firewall/findings.ts';
import type { FilterTable } from './firewall/tables.ts';
import { type ImageFacts, imageFindings } from './images/built-images.ts';
import { optionFindings } from './network/dhcp-options.ts';
import { nicFindings, type ServerNic } from './network/nic.ts';
import { overlapFindings } from './network/overlap.ts';
import { routeFindings } from './network/routes.ts';
import { dhcpFindings } from './other-dhcp/findings.ts';
import type { DhcpProbe } from './other-dhcp/offers.ts';

export interface WantedPort {
  readonly protocol: 'tcp' | 'udp';
  readonly port: number;
  readonly service: string;
  /** If set, servers on other NICs may use the same port. */
  readonly boundToNic: boolean;
  /** How to choose another port. */
  readonly hint?: string;
}

/** A port, and the result of an attempt to open it. */
export interface TriedPort extends WantedPort {
  readonly found: 'free' | 'taken' | 'unknown';
}

export type ServerAccountsFact =
  | { readonly kind: 'found'; readonly users: readonly string[]; readonly warnings: readonly string[] }
  | { readonly kind: 'failed'; readonly why: string; readonly hint: string | undefined };

export interface ServerFacts extends ImageFacts {
  readonly isRoot: boolean;
  readonly serving: boolean;
  /** True if systemd starts this farm's server at every boot. */
  readonly isServiceEnabled?: boolean;
  /** Set if the farm runs in a lab and doctor outside it, where the network is not that of the nodes. */
  readonly runningLab?: { readonly hasServerVm: boolean } | undefined;
  readonly nics: ReadonlyMap<string, ServerNic>;
  /** The routes to the nodes, by network name. */
  readonly routes?: ReadonlyMap<string, Route | undefined>;
  /** Why farm serve would not start: the files that it cannot use. */
  readonly startErrors?: readonly Pick<Finding, 'message' | 'hint'>[];
  /** The ports probed; empty while the server is running. */
  readonly ports: readonly TriedPort[];
  /** DHCP servers, keyed by network name. */
  readonly otherServers: ReadonlyMap<string, DhcpProbe>;
  /** Undefined if the firewall could not be queried. */
  readonly firewall: readonly FilterTable[] | undefined;
  readonly clockSynchronised: boolean | undefined;
  readonly disks: readonly FarmDisk[];
  readonly fullSharedPaths: readonly FullSharedPath[];
  /** Permission bits of the farm's key. */
  readonly keyMode: number;
  /**
   * The accounts that `users_from_server` finds, or the reason why it fails; undefined if farm.yaml has no such key.
   */
  readonly serverAccounts: ServerAccountsFact | undefined;
  /** Overlay files that are unusable for some or all nodes. */
  readonly overlayFaults: readonly OverlayProblem[];
  /** ARP table limit; not visible in a network namespace. */
  readonly maxNeighbours: number | undefined;
}

export function diagnose(farm: Farm, facts: ServerFacts): readonly Finding[] {
  const uplinks = [...facts.nics].flatMap(([name, { hasDefaultRoute }]) => (hasDefaultRoute === true ? name : []));
  return [
    ...checkPrivileges(facts),
    ...networkFindings(farm, facts),
    ...checkService(facts),
    ...(facts.startErrors ?? []).map((error): Finding => ({ check: 'server', state: 'bad', ...error })),
    ...ports(facts),
    ...(facts.firewall === undefined ? [] : firewallFindings(farm, facts.firewall, uplinks)),
    ...imageFindings(farm, facts),
    ...overlayFindings(facts.overlayFaults),
    ...nodes(farm),
    ...configWarnings(farm).map(
      ({ stopsBoot, ...warning }): Finding => ({ check: 'farm.yaml', state: stopsBoot ? 'bad' : 'warn', ...warning }),
    ),
    ...optionFindings(farm),
    ...checkArpTable(farm, facts),
    ...serverUsers(farm, facts),
    ...spaceFindings(farm, facts.disks),
    ...facts.fullSharedPaths.map(fullSharedPath),
    ...asyncFindings(farm),
    checkKeyMode(farm, facts),
    checkClock(facts),
  ];
}

function networkFindings(farm: Farm, facts: ServerFacts): readonly Finding[] {
  if (facts.runningLab !== undefined)
    return [
      {
        check: 'network',
        state: 'warn',
        message: 'this farm runs in a lab with a network of its own, so interfaces, DHCP and firewall were not checked',
        hint: facts.runningLab.hasServerVm
          ? "to check this machine's network, first stop the lab: farm lab down"
          : "to check the lab's network, run: farm lab shell farm doctor",
      },
    ];
  return farm.networks.flatMap((network) => [
    ...nicFindings(network, facts.nics, severityIn(farm, network)),
    ...overlapFindings(network, facts.nics),
    ...routeFindings(farm, network, facts.routes?.get(network.name)),
    ...otherDhcp(farm, network, facts),
  ]);
}

/** Where farm gives no addresses and has no nodes, a fault harms nobody. */
function otherDhcp(farm: Farm, network: Network, { otherServers, nics }: ServerFacts): readonly Finding[] {
  const served = { ...network, httpPort: farm.httpPort };
  const findings = dhcpFindings(served, otherServers.get(network.name), nics.get(network.link.interface));
  const isUsed =
    farm.nodes.length === 0 ||
    network.unknown.kind === 'register' ||
    farm.nodes.some((node) => node.network.name === network.name);
  if (network.dhcp === 'full' || isUsed) return findings;
  return findings.map((each) => (each.state === 'ok' ? each : { ...each, state: 'warn', mayStopEveryBoot: false }));
}

function checkPrivileges({ isRoot, serving }: ServerFacts): readonly Finding[] {
  if (isRoot || serving) return [];
  return [
    {
      check: 'rights',
      state: 'warn',
      message: 'only root can check the ports below 1024 and look for other DHCP servers',
      hint: 'sudo farm doctor',
    },
  ];
}

function checkService({ serving, isServiceEnabled = false }: ServerFacts): readonly Finding[] {
  if (serving || !isServiceEnabled) return [];
  return [
    {
      check: 'server',
      state: 'bad',
      message: 'farm.service is enabled, but the server is not running, so no PC can boot',
      hint: 'journalctl -u farm shows why it has stopped; to start it, run: systemctl start farm',
    },
  ];
}

export function wantedPorts({ httpPort, tls, networks }: Farm): readonly WantedPort[] {
  const dhcp: readonly WantedPort[] = [
    { protocol: 'udp', port: 67, service: 'DHCP', boundToNic: true },
    { protocol: 'udp', port: 4011, service: 'PXE', boundToNic: true },
  ];
  return [
    ...(networks.some((network) => network.dhcp !== 'off') ? dhcp : []),
    { protocol: 'udp', port: 69, service: 'TFTP', boundToNic: false },
    { protocol: 'tcp', port: httpPort, service: 'HTTP', boundToNic: false, hint: httpPortHint(httpPort) },
    ...(tls === undefined
      ? []
      : [
          {
            protocol: 'tcp',
            port: tls.port,
            service: 'HTTPS',
            boundToNic: false,
            hint: httpsPortHint(tls.port),
          } as const,
        ]),
    { protocol: 'tcp', port: 2049, service: 'NFS', boundToNic: false },
    { protocol: 'udp', port: 2049, service: 'NFS', boundToNic: false },
  ];
}

function ports({ ports: tried, serving }: ServerFacts): readonly Finding[] {
  if (serving) return [{ check: 'ports', state: 'ok', message: 'farm serve is listening on its ports' }];
  if (tried.every(({ found }) => found === 'free'))
    return [{ check: 'ports', state: 'ok', message: 'free; the server is not running' }];
  const taken = tried.filter(({ found }) => found === 'taken');
  return taken.map(({ protocol, port, service, hint }) => ({
    check: 'ports',
    state: 'bad',
    message: `another program uses ${protocol.toUpperCase()} port ${port}, which ${service} needs`,
    hint: takenPortHint({ transport: protocol === 'tcp' ? 'TCP' : 'UDP', port, hint }),
  }));
}

export function overlayFindings(errors: readonly OverlayProblem[]): readonly Finding[] {
  return errors.map(({ error, hint, kept }) => ({
    check: 'overlays',
    state: 'warn',
    message: `${error}; nodes get ${kept}`,
    hint,
  }));
}

function nodes({ nodes: all, unknown }: Farm): readonly Finding[] {
  if (all.length > 0 || unknown.kind === 'register')
    return [{ check: 'nodes', state: 'ok', message: `${all.length} in farm.yaml` }];
  return [
    {
      check: 'nodes',
      state: 'warn',
      message: 'the farm has no nodes yet',
      hint: 'add a PC with farm add-node MAC, or find new PCs with farm add-node --discover 10',
    },
  ];
}

/** The risk was chosen, so it is no warning. But nothing on a node shows it, and the next administrator must know. */
function asyncFindings(farm: Farm): readonly Finding[] {
  return asyncPaths(farm.profiles).map((path) => {
    const seconds = nfsdPaths(farm).includes(path) ? 'about 35' : 'five';
    const message = `set for ${path}, so a power cut loses up to ${seconds} seconds of what users save there`;
    return { check: 'async', state: 'ok', message };
  });
}

/** Beyond gc_thresh3 (arp(7)), sends fail with ENOBUFS. Reserves a tenth for other machines. */
function checkArpTable({ nodes: all }: Farm, { maxNeighbours }: ServerFacts): readonly Finding[] {
  // Relayed nodes are behind a router and need no neighbour table entry.
  const near = all.filter(({ network }) => network.link.kind === 'direct').length;
  if (maxNeighbours === undefined || near <= 0.9 * maxNeighbours) return [];
  return [
    {
      check: 'nodes',
      state: 'warn',
      message:
        `${near} nodes are on this server's own networks, but the kernel's ARP table has ` +
        `room for ${maxNeighbours} machines, so some will be unreachable`,
      hint: `run sysctl -w net.ipv4.neigh.default.gc_thresh3=${2 * near}, and make it persistent in /etc/sysctl.d`,
    },
  ];
}

function serverUsers({ usersFromServer: wanted }: Farm, { serverAccounts: fact }: ServerFacts): readonly Finding[] {
  if (wanted === undefined || fact === undefined) return [];
  const check = 'users of this server';
  if (fact.kind === 'failed') return [{ check, state: 'bad', message: fact.why, hint: fact.hint }];
  const { users, warnings } = fact;
  if (users.length === 0) {
    const hint =
      'correct `uids` of `users_from_server`; getent passwd lists the ' +
      'accounts, but farm ignores those from LDAP and NIS';
    return [
      ...warnings.map((message): Finding => ({ check, state: 'warn', message })),
      {
        check,
        state: 'warn',
        message: `this server has no account with a uid from ${wanted.first} to ${wanted.last}`,
        hint,
      },
    ];
  }
  const shown = users.slice(0, 8).join(', ');
  return [
    { check, state: 'ok', message: `${users.length} on nodes: ${shown}${users.length > 8 ? ', ...' : ''}` },
    ...warnings.map(
      (message): Finding => ({
        check,
        state: 'warn',
        message,
        hint: 'correct the account on this server, or list it under `except` in `users_from_server`',
      }),
    ),
  ];
}

function fullSharedPath({ path, writableBytes }: FullSharedPath): Finding {
  return {
    check: 'space',
    state: 'warn',
    message: `the disk with shared${path} is nearly full: nodes can write ${Math.floor(writableBytes / 1024 ** 2)} MiB more`,
    hint: 'free some space there (farm user usage shows who uses it), or lower `reserve` in farm.yaml',
  };
}

function checkKeyMode({ directory }: Farm, { keyMode }: ServerFacts): Finding {
  if ((keyMode & 0o077) === 0) return { check: 'key', state: 'ok', message: 'only its owner can read state/key' };
  return {
    check: 'key',
    state: 'bad',
    message: `others can read state/key (mode ${keyMode.toString(8)}), and anyone who has this key can forge the farm's file handles and messages`,
    hint: `chmod 600 ${shellWord(join(stateDirectory(directory), 'key'))}`,
  };
}

function checkClock({ clockSynchronised }: ServerFacts): Finding {
  if (clockSynchronised !== false)
    return {
      check: 'clock',
      state: 'ok',
      message: clockSynchronised === true ? 'synchronised' : 'synchronisation status unknown',
    };
  return {
    check: 'clock',
    state: 'warn',
    message: "this server's clock is not synchronised, so files that nodes write may get the wrong time",
    hint: 'timedatectl set-ntp true',
  };
}
