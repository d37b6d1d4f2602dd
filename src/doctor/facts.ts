// Collects this machine's NIC, port, firewall, clock and disk state for `farm doctor`.

import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { FarmError, systemCode, unlessError } from '../base/errors.ts';
import { listDirectory } from '../base/files/list-directory.ts';
import { defaultRouteInterfaces } from '../base/network/default-route.ts';
import { interfaceAddresses } from '../base/network/interface-addresses.ts';
import { lookUpRoute, type Route } from '../base/network/route-lookup.ts';
import { run } from '../base/processes.ts';
import { readTls } from '../boot/http/certificate.ts';
import { imagesDirectory, ownCertificate, stateDirectory } from '../config/directory.ts';
import { lostKeyHint, readKey } from '../config/edit/key-file.ts';
import type { Farm, Network } from '../config/farm.ts';
import { readServerAccounts } from '../config/users/server-account-files.ts';
import { withServerAccounts } from '../config/users/server-accounts.ts';
import { readManifest, squashfsFile } from '../image/manifest.ts';
import { Images } from '../image-store/images.ts';
import type { FarmStatus } from '../nodes/machines/status.ts';
import type { OverlayProblem } from '../overlays/farm-overlay.ts';
import { sampleAddress } from './booting-nodes.ts';
import { type FullSharedPath, fullSharedPaths } from './disks/shared-space.ts';
import { type FarmDisk, readFarmDisks } from './disks/space.ts';
import type { Finding } from './finding.ts';
import { type FilterTable, parseFilterTables } from './firewall/tables.ts';
import type { ImageFacts } from './images/built-images.ts';
import type { ServerNic } from './network/nic.ts';
import { type TriedPort, tryPorts } from './network/ports.ts';
import { type FarmActivity, probeNetwork } from './other-dhcp/farm-probe.ts';
import type { DhcpProbe } from './other-dhcp/offers.ts';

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

const programTimeoutMs = 5000;

export async function gatherFacts(
  farm: Farm,
  { serving, nodes }: Pick<FarmStatus, 'serving' | 'nodes'>,
  isRoot: boolean,
  { overlayFaults, runningLab }: Pick<ServerFacts, 'overlayFaults' | 'runningLab'>,
): Promise<ServerFacts> {
  const { directory } = farm;
  const nics = readNics();
  const [otherServers, firewall, clockSynchronised] = await Promise.all([
    isRoot && runningLab === undefined ? probes(farm, nics, { serving, nodes }) : new Map<string, DhcpProbe>(),
    runningLab === undefined ? filterTables() : undefined,
    synchronised(),
  ]);
  const images = new Images(directory, []);
  const wanted = new Set([...farm.profiles, ...farm.nodes.map(({ profile }) => profile)].map(({ image }) => image));
  return {
    isRoot,
    serving,
    runningLab,
    nics,
    routes: await routesToNodes(farm, nics, nodes),
    startErrors: isRoot && !serving ? startErrors(farm) : [],
    ports: serving ? [] : await tryPorts(farm),
    otherServers,
    firewall,
    clockSynchronised,
    disks: readFarmDisks(directory),
    fullSharedPaths: fullSharedPaths(directory, farm),
    keyMode: keyMode(directory),
    builtImages: new Set(
      [...wanted, ...listDirectory(imagesDirectory(directory))].filter((image) => images.current(image) !== undefined),
    ),
    unpackedImages: [...wanted].filter((image) => isUnpacked(directory, images.current(image))),
    serverAccounts: accountsFact(farm),
    overlayFaults,
    maxNeighbours: neighbourTableLimit(),
  };
}

function isUnpacked(directory: string, version: string | undefined): boolean {
  const manifest = version === undefined ? undefined : readManifest(join(imagesDirectory(directory), version));
  return manifest !== undefined && manifest.contents[squashfsFile] === undefined;
}

/** Leaves out a network whose NIC is not ready, and one in which a node is up: its route works, however it looks. */
async function routesToNodes(
  farm: Farm,
  nics: ServerFacts['nics'],
  statuses: FarmStatus['nodes'],
): Promise<ReadonlyMap<string, Route | undefined>> {
  const up = new Set(statuses.filter(({ stage }) => stage === 'up').map(({ name }) => name));
  const routes = new Map<string, Route | undefined>();
  for (const network of farm.networks) {
    const nic = nics.get(network.link.interface);
    const isReady = nic?.up === true && nic.addresses.some(({ address }) => address === network.server);
    const isProven = farm.nodes.some((node) => node.network.name === network.name && up.has(node.name));
    if (isReady && !isProven) routes.set(network.name, await lookUpRoute(network.server, sampleAddress(farm, network)));
  }
  return routes;
}

function accountsFact(farm: Farm): ServerAccountsFact | undefined {
  try {
    const found = readServerAccounts(farm);
    if (found === undefined) return undefined;
    withServerAccounts(farm, found);
    return { kind: 'found', users: found.users.map(({ name }) => name), warnings: found.warnings };
  } catch (error) {
    if (!(error instanceof FarmError)) throw error;
    return { kind: 'failed', why: error.message, hint: error.hint };
  }
}

function neighbourTableLimit(): number | undefined {
  return unlessError(['ENOENT'], () => Number(readFileSync('/proc/sys/net/ipv4/neigh/default/gc_thresh3', 'utf8')));
}

function keyMode(directory: string): number {
  const path = join(stateDirectory(directory), 'key');
  try {
    return statSync(path).mode & 0o777;
  } catch (error) {
    if (systemCode(error) !== 'ENOENT') throw error;
    throw new FarmError('key.missing', `the farm's key ${path} is missing`, lostKeyHint, error);
  }
}

async function probes(
  farm: Farm,
  nics: ServerFacts['nics'],
  activity: FarmActivity,
): Promise<ServerFacts['otherServers']> {
  // A NIC without a link has a finding of its own.
  const direct = farm.networks.filter(
    ({ link }) => link.kind === 'direct' && nics.get(link.interface)?.carrier !== false,
  );
  const probe = async (network: Network): Promise<[string, DhcpProbe]> => [
    network.name,
    await probeNetwork(farm, network, nics.get(network.link.interface), activity),
  ];
  return new Map(await Promise.all(direct.map(probe)));
}

/** Uses sysfs, which also lists NICs without an address. */
function readNics(): ReadonlyMap<string, ServerNic> {
  const addressesOf = interfaceAddresses();
  const routed = new Set(defaultRouteInterfaces());
  return new Map(
    readdirSync('/sys/class/net').map((name): [string, ServerNic] => {
      const flags = Number(readFileSync(`/sys/class/net/${name}/flags`, 'utf8'));
      return [
        name,
        {
          up: (flags & 1) === 1, // IFF_UP, netdevice(7)
          carrier: carrier(name),
          isVirtual: isVirtual(name),
          addresses: addressesOf(name),
          hasDefaultRoute: routed.has(name),
        },
      ];
    }),
  );
}

/** Returns true for a tap, and for a bridge that has no other ports than taps. */
function isVirtual(name: string): boolean {
  const ports = `/sys/class/net/${name}/brif`;
  return existsSync(ports) ? readdirSync(ports).every(isVirtual) : existsSync(`/sys/class/net/${name}/tun_flags`);
}

function carrier(name: string): boolean | undefined {
  // EINVAL: the NIC is down.
  return unlessError(['EINVAL'], () => readFileSync(`/sys/class/net/${name}/carrier`, 'utf8').trim() === '1');
}

async function filterTables(): Promise<ServerFacts['firewall']> {
  const [nftables, iptables, legacy] = await Promise.all([
    output('nft', ['list', 'ruleset']),
    output('iptables-nft-save', []),
    output('iptables-legacy-save', []),
  ]);
  // Without its kernel module, iptables-legacy-save prints nothing and succeeds, for any user.
  const isKnown = nftables !== undefined || iptables !== undefined || (legacy ?? '') !== '';
  return isKnown ? parseFilterTables({ nftables, iptables, legacy }) : undefined;
}

async function synchronised(): Promise<boolean | undefined> {
  const text = await output('timedatectl', ['show', '-p', 'NTPSynchronized', '--value']);
  return text === undefined ? undefined : text.trim() === 'yes';
}

/** Returns the output of a program; undefined if the program is not installed, or if this user may not run it. */
async function output(program: string, args: readonly string[]): Promise<string | undefined> {
  try {
    return String(await run(program, args, { signal: AbortSignal.timeout(programTimeoutMs) }));
  } catch {
    return undefined; // reported as unknown
  }
}

/** Finds the files that would keep `farm serve` from starting. Only root can be sure to read them. */
function startErrors({ directory, tls }: Farm): readonly Pick<Finding, 'message' | 'hint'>[] {
  const reads: (() => unknown)[] = [() => readKey(directory)];
  // The server makes its own certificate when it starts.
  if (tls !== undefined && tls.certificate !== ownCertificate(directory)) reads.push(() => readTls(tls));
  return reads.flatMap((read) => {
    try {
      read();
      return [];
    } catch (error) {
      if (!(error instanceof FarmError)) throw error;
      return [{ message: `farm serve cannot start: ${error.message}`, hint: error.hint }];
    }
  });
}
