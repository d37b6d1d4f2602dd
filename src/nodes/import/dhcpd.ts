// Imports every `host` declaration, at any depth, from an ISC dhcpd.conf(5) and its includes, and the leases of
// dhcpd.leases(5).
import { type Mac, parseIpv4, parseMac } from '../../base/addresses.ts';
import { hostLabelPattern } from '../../config/farm.ts';
import {
  clientIdOf,
  dhcpdStatements,
  hardwareOf,
  keywordOf,
  type Statement,
  type Token,
  tokensAfter,
} from './dhcpd-syntax.ts';
import { hostName } from './host-names.ts';
import {
  type Imported,
  type IsFarmAddress,
  importedAddress,
  importedMac,
  looksLikeAddress,
  MachineList,
  paddedHex,
  tagNames,
  wrongValue,
} from './imported.ts';
import type { ReadIncluded } from './includes.ts';
import { dhcpdLease, dhcpdLeasesSignature } from './servers/dhcpd-leases.ts';
import { addLoggedLeases, type LoggedLease, refuseLongList } from './servers/leases.ts';

/** A `host` or a `subclass`. */
interface Declaration extends Statement {
  readonly place: string;
  /** False if it or an enclosing group denies booting. */
  readonly mayBoot: boolean;
}

export function importDhcpd(
  text: string,
  source: string,
  included: ReadIncluded,
  isFarmAddress: IsFarmAddress,
): Imported {
  const hasLeases = dhcpdLeasesSignature.test(text);
  if (hasLeases) refuseLongList(text, source);
  const list = new MachineList(hasLeases ? 'leases' : undefined);
  const declared: Declaration[] = [];
  const leases: LoggedLease[] = [];
  const subclasses: Declaration[] = [];
  const visit = (statement: Statement, file: string, mayBoot: boolean): void => {
    const { words, inner = [] } = statement;
    const place = `${file}:${words[0]?.line ?? 0}`;
    const keyword = keywordOf(words[0]);
    const declaration = {
      ...statement,
      place,
      mayBoot: keyword === 'host' || keyword === 'group' ? (bootingIn(inner) ?? mayBoot) : mayBoot,
    };
    if (keyword === 'include')
      included(list, { path: words[1]?.text ?? '', place }, (body, name) => visitFile(body, name, mayBoot));
    else if (keyword === 'subclass') subclasses.push(declaration);
    else if (statement.inner !== undefined && [keyword, keywordOf(words.at(-2))].includes('host'))
      declared.push(declaration);
    else if (keyword === 'lease' && words.length === 2) leases.push(dhcpdLease(statement, place));
    else for (const each of inner) visit(each, file, declaration.mayBoot);
  };
  const visitFile = (body: string, file: string, mayBoot: boolean): void => {
    for (const statement of dhcpdStatements(body, file)) visit(statement, file, mayBoot);
  };
  visitFile(text, source, true);
  const hosts = hasLeases ? currentHosts(declared) : declared;
  const classes = classesOf(list, subclasses, hosts);
  for (const host of hosts) addHost(list, host, classes, isFarmAddress);
  const hostMacs = new Set(hosts.map(hardwareOf).filter((mac) => mac !== undefined));
  addLoggedLeases(
    list,
    leases.map((lease) => (hostMacs.has(lease.mac ?? '') ? { ...lease, ...nobody } : lease)),
    isFarmAddress,
  );
  return list;
}

/** A lease of a machine that has a `host` adds no machine, but still replaces the earlier ones of its address. */
const nobody = { mac: undefined, clientId: undefined, isActive: false };

/** The lease file also records the hosts that OMAPI has added, changed and deleted. The last of each name counts. */
function currentHosts(hosts: readonly Declaration[]): readonly Declaration[] {
  const byName = new Map(hosts.map((host) => [host.words.at(-1)?.text, host]));
  return [...byName.values()].filter(({ inner }) => tokensAfter(inner, 'deleted') === undefined);
}

function bootingIn(statements: readonly Statement[]): boolean | undefined {
  const verb = ['deny', 'ignore', 'allow'].find((each) => tokensAfter(statements, each, 'booting') !== undefined);
  return verb === undefined ? undefined : verb === 'allow';
}

/**
 * Returns the classes assigned by `subclass "name" 1:MAC`. Members without a `host` are only reported, since the class
 * may be a deny list.
 */
function classesOf(
  list: MachineList,
  subclasses: readonly Declaration[],
  hosts: readonly Declaration[],
): ReadonlyMap<Mac | undefined, readonly string[]> {
  const classes = new Map(hosts.map((host): [Mac | undefined, string[]] => [parseMac(hardwareOf(host) ?? ''), []]));
  for (const { words, place } of subclasses) {
    const [, name = '', data = ''] = words.map(({ text }) => text);
    const memberMac = parseMac(paddedHex(data));
    if (memberMac === undefined) continue;
    if (classes.has(memberMac)) classes.get(memberMac)?.push(name);
    else
      list.ignored.push(
        `${place}: ${memberMac} of class ${name}, which is not a host; to make it a node: farm add-node ${memberMac}`,
      );
  }
  return classes;
}

function addHost(
  list: MachineList,
  host: Declaration,
  classes: ReadonlyMap<Mac | undefined, readonly string[]>,
  isFarmAddress: IsFarmAddress,
): void {
  const { words, inner = [], place, mayBoot } = host;
  const name = words.at(-1)?.text ?? '';
  const unterminated = [host, ...inner].flatMap((statement) => statement.words.filter(beginsStatement));
  if (unterminated.length > 0) {
    list.refused.push({
      place,
      machine: name,
      reasons: unterminated.map(({ text, line }) => wrongValue(`a ; is missing before ${text}`, `see line ${line}`)),
    });
    return;
  }
  const hardware = hardwareOf(host);
  const clientId =
    hardware === undefined ? clientIdOf(tokensAfter(inner, 'option', 'dhcp-client-identifier')?.[0]) : undefined;
  if (!mayBoot || (hardware ?? clientId) === undefined) {
    list.ignored.push(
      `${place}: host ${name}, ${mayBoot ? 'which has no hardware ethernet' : 'a machine to be ignored'}`,
    );
    return;
  }
  const fixed = tokensAfter(inner, 'fixed-address')?.map(({ text }) => text) ?? [];
  const addresses = fixed.filter(looksLikeAddress);
  const address = fittingAddress(addresses, isFarmAddress);
  const others = addresses.filter((each) => each !== address);
  if (fixed.length > 0 && address === undefined)
    list.ignored.push(
      `${place}: fixed-address ${fixed.join(', ')} of host ${name}: it is a name, so an address is chosen`,
    );
  if (others.length > 0) list.ignored.push(`${place}: further addresses of host ${name}: ${others.join(', ')}`);
  const option = tokensAfter(inner, 'option', 'host-name')?.[0];
  // The host-name option can be any string, so validate it.
  const given = option?.isString === true && hostLabelPattern.test(hostName(option.text)) ? option.text : name;
  list.add(place, name, (value) => ({
    name: list.hostName(place, given),
    mac: value(hardware, importedMac),
    clientId,
    address: value(address, importedAddress),
    tags: tagNames(classes.get(parseMac(hardware ?? '')) ?? []),
  }));
}

/** Picks the address in a farm network, as dhcpd would. Falls back to the first, so that validation reports it. */
function fittingAddress(addresses: readonly string[], isFarmAddress: IsFarmAddress): string | undefined {
  if (addresses.length < 2) return addresses[0];
  const fitting = addresses.find((text) => {
    const address = parseIpv4(text);
    return address !== undefined && isFarmAddress(address);
  });
  return fitting ?? addresses[0];
}

/** Detects a statement keyword in mid-statement, i.e. a missing semicolon. */
function beginsStatement(word: Token, index: number, words: readonly Token[]): boolean {
  const pair = `${keywordOf(word)} ${keywordOf(words[index + 1])}`;
  return (
    index > 0 && index < words.length - 1 && /^(?:host |fixed-address |hardware ethernet$|deny booting$)/.test(pair)
  );
}
