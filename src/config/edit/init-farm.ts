// Implements `farm init`: derives network defaults from the local NICs and writes a commented farm.yaml.

import { appendFileSync, existsSync, readFileSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import {
  broadcastAddress,
  type Cidr,
  type Ipv4,
  inNetwork,
  ipv4FromNumber,
  ipv4Number,
  networkAddress,
  parseCidr,
  prefixMask,
} from '../../base/addresses.ts';
import { FarmError } from '../../base/errors.ts';
import { makeDirectory } from '../../base/files/make-directory.ts';
import { refuseUnmounted } from '../../base/files/mounts.ts';
import { replaceFile } from '../../base/files/replace-file.ts';
import type { InterfaceAddress } from '../../base/network/interface-addresses.ts';
import { schemaLine } from '../../base/yaml/schema-line.ts';
import type { DhcpMode } from '../../protocols/dhcp/callbacks.ts';
import { InvalidConfigError, parseFarm } from '../config.ts';
import { configFile, farmSchemaFile, imagesDirectory, overlayDirectory, stateDirectory } from '../directory.ts';
import type { Farm } from '../farm.ts';
import type { InitSwitch } from '../feature-settings.ts';
import { featureSettings } from '../features.ts';
import { currentFormat, recordFormat } from '../format.ts';
import { hasServed } from '../trust-in-force.ts';
import { modeLines, networkComments } from './init-dhcp.ts';
import { profileDefaults, withMigration } from './init-profile.ts';
import { makeKey } from './key-file.ts';
import { newLoginKey } from './login-key.ts';
import { yamlScalarText } from './nodes-text.ts';

export interface InitOptions {
  readonly name?: string | undefined;
  readonly interface?: string | undefined;
  readonly address?: string | undefined;
  readonly range?: string | undefined;
  readonly dhcp?: DhcpMode | undefined;
  readonly domain?: string | undefined;
  readonly image?: string | undefined;
  readonly autoShim?: boolean | undefined;
  /** True if busy programs move to idle nodes by themselves. */
  readonly migrate?: boolean | undefined;
  /** The chosen values of `initSwitches`, and of other keys that are written as a comment. */
  readonly switches?: Readonly<Record<string, boolean | undefined>>;
}

/** A network interface of this machine, with its IPv4 addresses. */
export interface LocalInterface {
  readonly name: string;
  readonly addresses: readonly InterfaceAddress[];
  readonly hasDefaultRoute: boolean;
}

export interface InitResult {
  readonly farm: Farm;
  /** Messages explaining each default chosen. One may have several lines. */
  readonly proposals: readonly string[];
}

/** Rarely used RFC 1918 networks for a NIC without an address. The first without a conflict is used. */
const fallbackAddresses = ['10.11.0.1', '172.22.11.1', '192.168.211.1'].map(
  (address): Cidr => ({ address: address as Ipv4, prefix: 24 }),
);

/** Self-assigned addresses (RFC 3927), which may change on reboot. */
const linkLocal: Cidr = { address: '169.254.0.0' as Ipv4, prefix: 16 };

/** Returns a NIC's addresses, excluding link-local ones. */
export function assignedAddresses({ addresses }: LocalInterface): readonly Cidr[] {
  return addresses.filter(({ address }) => !inNetwork(linkLocal, address));
}

export const defaultImage = 'debian-13';

/** Throws `farm.exists` if there is a farm in the directory, and `disk.missing` if there may be one. */
export function assertNoFarm(directory: string): void {
  const path = resolve(directory);
  refuseUnmounted(stateDirectory(path));
  if (existsSync(join(path, configFile))) {
    throw new FarmError(
      'farm.exists',
      `${path} is a farm already`,
      `edit ${join(path, configFile)}, or name another directory`,
    );
  }
}

/** Creates a farm in `directory`. Throws `farm.exists` rather than overwrite one. */
export function initFarm(directory: string, options: InitOptions, local: readonly LocalInterface[]): InitResult {
  assertNoFarm(directory);
  const path = resolve(directory);
  refuseExcludedSwitches(options);
  const proposals: string[] = [];
  const chosen = chooseInterface(options, local, proposals);
  const address = chooseAddress(options, chosen, local, proposals);
  const range = options.range ?? defaultRange(address, options, proposals);
  const name = options.name ?? farmName(path, proposals);
  const { domain = 'farm.lan', image = defaultImage, autoShim = false } = options;
  const profile = profileDefaults(path, image);
  proposals.push(...profile.proposals);
  const loginKey = newLoginKey();
  const plain = configText({
    name,
    domain,
    interface: chosen.name,
    address,
    range,
    dhcp: options.dhcp,
    image,
    profileLines: profile.lines,
    autoShim,
    loginKey: loginKey.line,
  });
  let text = options.migrate === true ? withMigration(plain) : plain;
  for (const [key, isOn] of Object.entries(options.switches ?? {}))
    if (isOn !== undefined) text = switched(text, key, isOn);
  const farm = parseNewFarm(text, path);
  for (const made of [path, imagesDirectory(path), overlayDirectory(path)]) makeDirectory(made);
  makeDirectory(stateDirectory(path), 0o700);
  ignoreInGit(path);
  makeKey(path);
  if (!hasServed(path)) recordFormat(path, currentFormat);
  loginKey.save(path);
  replaceFile(join(path, configFile), text);
  return { farm, proposals };
}

/** Returns true if the options leave the addresses to another DHCP server. */
function joinsNetwork({ dhcp = 'full' }: Pick<InitOptions, 'dhcp'>): boolean {
  return dhcp !== 'full';
}

function refuseExcludedSwitches(options: InitOptions): void {
  const excluded = initSwitches().find(({ key, needsFullDhcp }) => needsFullDhcp && options.switches?.[key]);
  if (excluded === undefined || !joinsNetwork(options)) return;
  throw new FarmError(
    'usage',
    `--${excluded.key} cannot be used with --dhcp ${options.dhcp}, where the network has a router of its own`,
    `leave out --${excluded.key}; nothing was created`,
  );
}

/** The keys of a new farm.yaml that are named after the option that fills them. */
const optionKeys = /^(?:networks\.main\.|profiles\.default\.)?(name|domain|interface|address|range|image): /gm;

/** Reports errors by option, since the file does not exist yet. */
function parseNewFarm(text: string, directory: string): Farm {
  try {
    return parseFarm(text, directory);
  } catch (error) {
    if (!(error instanceof InvalidConfigError)) throw error;
    const message = error.withoutPositions.replace(optionKeys, '--$1: ');
    const hint = 'correct the option, and note that --range must lie in the network of --address; nothing was created';
    throw new FarmError(
      error.code,
      message,
      /^--(range|address)/m.test(message) ? hint : 'correct the option; nothing was created',
      error,
    );
  }
}

/** Keeps keys, users' files and built images out of a repository. An existing .gitignore keeps its lines. */
function ignoreInGit(directory: string): void {
  const path = join(directory, '.gitignore');
  const patterns = ['/state', '/shared', '/uploads', '/batch', '/images/*/', '/.lab', '/.standby', '/.farm-restore*'];
  const block = `# farm: keys, users' files and built images\n${patterns.join('\n')}\n`;
  if (!existsSync(path)) appendFileSync(path, block);
  else if (!readFileSync(path, 'utf8').includes(block)) appendFileSync(path, `\n${block}`);
}

export function initSwitches(): readonly InitSwitch[] {
  return featureSettings().flatMap(({ initSwitch }) => initSwitch ?? []);
}

/** Switches one of `initSwitches` in the text of a new farm.yaml, unless its line has been edited. */
export function switched(text: string, key: string, isOn: boolean): string {
  if (!isOn) return text.replace(new RegExp(`^( *${key}): true$`, 'm'), '$1: false');
  return new RegExp(`^ *${key}:`, 'm').test(text) ? text : text.replace(`# ${key}: true`, `${key}: true`);
}

/** Removes one of `initSwitches`, on or off, and its comment from the text of a farm.yaml. */
export function withoutSwitch(text: string, { key, comment }: InitSwitch): string {
  const own = [`# ${comment}`, `# ${key}: true`, `${key}: true`];
  return text
    .split('\n')
    .filter((line) => !own.includes(line.trim()))
    .join('\n');
}

function switchLines(place: InitSwitch['place'], indent: string, options: Pick<InitOptions, 'dhcp'>): string {
  const switches = initSwitches().filter(
    (each) => each.place === place && !(each.needsFullDhcp && joinsNetwork(options)),
  );
  const asComments = (lines: readonly string[]) => lines.map((line) => `# ${line}`);
  const lines = switches.flatMap(({ key, comment, offHelp, furtherComments = [] }) => [
    ...asComments(comment.split('\n')),
    `${offHelp === undefined ? '# ' : ''}${key}: true`,
    ...asComments(furtherComments),
  ]);
  return lines.map((line) => `${indent}${line}\n`).join('');
}

/** Returns the NICs to which the PCs are most likely connected, the likeliest first. */
export function likelyInterfaces(
  local: readonly LocalInterface[],
  options: Pick<InitOptions, 'dhcp'>,
): readonly LocalInterface[] {
  const routed = local.filter(({ hasDefaultRoute }) => hasDefaultRoute);
  const spare = local.filter(({ hasDefaultRoute }) => !hasDefaultRoute);
  const inUse = spare.filter((nic) => assignedAddresses(nic).length > 0);
  const unused = spare.filter((nic) => !inUse.includes(nic));
  const likely = joinsNetwork(options) ? [...routed, ...inUse] : [...inUse, ...unused];
  return likely.length > 0 ? likely : local;
}

function chooseInterface(options: InitOptions, local: readonly LocalInterface[], proposals: string[]): LocalInterface {
  if (options.interface !== undefined)
    return (
      local.find(({ name }) => name === options.interface) ?? {
        name: options.interface,
        addresses: [],
        hasDefaultRoute: false,
      }
    );
  const [chosen] = likelyInterfaces(local, options);
  if (chosen === undefined) {
    proposals.push('interface eth0: this machine has no network interface besides loopback');
    return { name: 'eth0', addresses: [], hasDefaultRoute: false };
  }
  proposals.push(`interface ${chosen.name}: ${whyChosen(chosen, local, options)}`);
  return chosen;
}

function whyChosen(chosen: LocalInterface, local: readonly LocalInterface[], options: InitOptions): string {
  if (joinsNetwork(options))
    return chosen.hasDefaultRoute
      ? 'it leads to the router'
      : 'none here has a default route; --interface names another';
  if (chosen.hasDefaultRoute) {
    return `${local.length === 1 ? 'the only one here' : 'all here have a default route'}; it also leads to your other network, so mind its DHCP server`;
  }
  const others = local.filter((nic) => nic !== chosen && !nic.hasDefaultRoute).map(({ name }) => name);
  return `a NIC without the default route${others.length === 0 ? '' : `; there are others, for --interface: ${others.join(', ')}`}`;
}

function chooseAddress(
  options: InitOptions,
  chosen: LocalInterface,
  local: readonly LocalInterface[],
  proposals: string[],
): Cidr {
  if (options.address !== undefined) {
    const address = parseCidr(options.address);
    if (address === undefined)
      throw new FarmError(
        'address.cidr',
        `"${options.address}" is not an address with prefix length`,
        'write it as 10.11.0.1/24',
      );
    return address;
  }
  const [own] = assignedAddresses(chosen);
  if (own === undefined && joinsNetwork(options))
    throw new FarmError(
      'address.cidr',
      `${chosen.name} has no address, and with --dhcp ${options.dhcp} the server needs one in the router's network`,
      "connect it, or name a free address outside the router's pool with --address; nothing was created",
    );
  const used = local.flatMap(({ addresses }) => addresses);
  const address =
    own ??
    fallbackAddresses.find(
      (each) => !used.some((other) => inNetwork(other, each.address) || inNetwork(each, other.address)),
    );
  if (address === undefined)
    throw new FarmError(
      'address.cidr',
      'the networks that farm would suggest are already in use on this machine',
      'name a free network with --address',
    );
  const text = `${address.address}/${address.prefix}`;
  const lack = chosen.addresses.length === 0 ? 'has none yet' : 'has only a link-local one, which does not last';
  proposals.push(
    own === undefined ? `address ${text}: ${chosen.name} ${lack}` : `address ${text}: what ${chosen.name} has`,
  );
  return address;
}

/** Suggests a range that leaves the first tenth of the network, at most ten addresses, to switches and printers. */
function defaultRange(address: Cidr, options: InitOptions, proposals: string[]): string {
  const network = ipv4Number(networkAddress(address));
  const broadcast = ipv4Number(broadcastAddress(address));
  const size = (~prefixMask(address.prefix) >>> 0) + 1;
  if (size < 4)
    throw new FarmError(
      'address.cidr',
      `/${address.prefix} has no room for nodes`,
      'use a prefix length of 30 or less, such as /24',
    );
  const first = network + Math.max(1, Math.min(10, Math.floor(size / 10)));
  const text = `${ipv4FromNumber(first)}-${ipv4FromNumber(broadcast - 1)}`;
  const use = joinsNetwork(options) ? 'placeholders until each node has booted' : 'node addresses come from here';
  proposals.push(`range ${text}: ${use}`);
  return text;
}

function farmName(path: string, proposals: string[]): string {
  const cleaned = basename(path)
    .toLowerCase()
    .replace(/[^a-z0-9-]+/g, '-')
    .replace(/^-+|-+$/g, '')
    .slice(0, 63);
  const name = cleaned === '' ? 'farm' : cleaned;
  proposals.push(`name ${name}: the directory's`);
  return name;
}

/** Returns the address that routers usually have: the first of the network, or the last if the server has the first. */
function suggestedRouter(address: Cidr): Ipv4 {
  const first = ipv4FromNumber(ipv4Number(networkAddress(address)) + 1);
  return first === address.address ? ipv4FromNumber(ipv4Number(broadcastAddress(address)) - 1) : first;
}

function configText(values: {
  name: string;
  domain: string;
  interface: string;
  address: Cidr;
  range: string;
  dhcp: DhcpMode | undefined;
  image: string;
  profileLines: string;
  autoShim: boolean;
  loginKey: string;
}): string {
  const comments = networkComments(values.dhcp);
  return `${schemaLine(farmSchemaFile)}
# A farm of diskless machines. Edit by hand as you like: commands that change this file keep your comments.
# For every key, see: farm docs reference/farm.yaml

name: ${yamlScalarText(values.name)}
domain: ${yamlScalarText(values.domain)}

${switchLines('farm', '', values)}
# PCs with Secure Boot need shim, which can stop an older Linux on their disks from starting (farm docs nodes/own-system).
# With false, only nodes whose loader is set to shim get it. With true, so does any UEFI PC after a failed boot.
auto_shim: ${values.autoShim}
# After farm boot NODE local, a UEFI PC starts its disk by itself. A loader could make BitLocker ask for its key.
local_boot: firmware

# These keys log in as root on every node. The first is that of farm ssh and farm cp; add your own.
ssh_keys:
  - ${values.loginKey}

networks:
  main:
    # The server's interface and address on the farm's network.
    interface: ${yamlScalarText(values.interface)}
    address: ${values.address.address}/${values.address.prefix}
${modeLines(values.dhcp)}${comments.range}    range: ${values.range}
${comments.unknown}${switchLines('network', '    ', values)}${comments.router}    # router: ${suggestedRouter(values.address)}
    # name_servers: [9.9.9.9]

profiles:
  default:
    # Built by: farm image build ${values.image}
    image: ${yamlScalarText(values.image)}
    # Shared by all nodes, so that users have their files everywhere.
    shared: [/home]
${values.profileLines}\
    # Log root in automatically on every node's console, for labs.
    # console_login: true

# One line a machine: farm add-node 52:54:00:12:34:56
nodes: {}
`;
}
