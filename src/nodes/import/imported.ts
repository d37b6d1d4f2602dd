// Import results, and value parsers shared by several formats.
import { type Ipv4, type Mac, mac, parseIpv4, parseMac } from '../../base/addresses.ts';
import { FarmError } from '../../base/errors.ts';
import { shortMacWarnings } from '../../config/assumptions.ts';
import type { NewNode } from '../../config/edit/node-allocator.ts';
import type { Refusal } from '../../config/edit/refusal.ts';
import { hostLabelPattern, identityFromMacs } from '../../config/farm.ts';
import { hostName, splitDomain } from './host-names.ts';

export interface Imported {
  readonly nodes: readonly NewNode[];
  /** Messages about unusable parts, with line or name. */
  readonly ignored: readonly string[];
  /** Guesses the user should check. */
  readonly notes: readonly string[];
  /** Machines with a value that cannot be understood. */
  readonly refused: readonly RefusedMachine[];
  /**
   * Set for a router's or Windows server's list, which has all devices of its networks. In leases, each device has
   * chosen its own name.
   */
  readonly kind?: 'reservations' | 'leases' | undefined;
}

export interface RefusedMachine extends Refusal {
  /** The values that could be read. */
  readonly listed?: Partial<ListedNode> | undefined;
}

/** A machine as listed. Without `mac`, the first of `otherMacs` is primary. */
export type ListedNode = { readonly [Key in keyof NewNode]: NewNode[Key] | undefined };

/** Returns true for an address in one of the farm's networks. */
export type IsFarmAddress = (address: Ipv4) => boolean;

/** Parses one value. Errors are collected and yield undefined, so that all are reported together. */
export type ReadValue = <Value>(text: string | undefined, read: (text: string) => Value) => Value | undefined;

/** Accumulates machines during parsing. */
export class MachineList implements Imported {
  readonly nodes: NewNode[] = [];
  readonly ignored: string[] = [];
  readonly notes: string[] = [];
  readonly refused: RefusedMachine[] = [];
  kind: Imported['kind'];
  private readonly domains = new Set<string>();

  constructor(kind?: Imported['kind']) {
    this.kind = kind;
  }

  /** Adds the machine from `read` unless a value is invalid. One without an identifier is listed as ignored. */
  add(place: string, name: string | undefined, read: (value: ReadValue) => ListedNode | undefined): void {
    const reasons: FarmError[] = [];
    const machine = read((text, readText) => {
      if (text === undefined) return undefined;
      try {
        const value = readText(text);
        this.noteShortMacs(place, text, value);
        return value;
      } catch (error) {
        if (!(error instanceof FarmError)) throw error;
        reasons.push(error);
        return undefined;
      }
    });
    if (reasons.length > 0) this.refused.push({ place, machine: name, reasons, listed: machine });
    else if (machine !== undefined) this.take(place, name, machine);
  }

  /** Derives a host name, reporting each domain once, and all other changes but those of underscores. */
  hostName(place: string, text: string | undefined): string | undefined {
    if (text === undefined) return undefined;
    const host = hostName(text);
    const { name, domain } = splitDomain(text);
    if (domain !== undefined && !this.domains.has(domain.toLowerCase())) {
      this.domains.add(domain.toLowerCase());
      this.notes.push(
        `${place}: the name ${text} is read without the domain ${domain}, and so are others that have it`,
      );
    }
    if (!name.includes('.') && hostLabelPattern.test(host)) return host;
    const made = host
      .normalize('NFD')
      .replace(/\p{M}/gu, '') // NFD separates the accents
      .replaceAll('ß', 'ss')
      .replace(/[^a-z0-9]+/gi, '-')
      .slice(0, 63)
      .replace(/^-+|-+$/g, '');
    this.ignored.push(
      `${place}: the name ${text}, which is not a host name; ${made === '' ? 'farm chooses one' : `the machine is called ${made}`}`,
    );
    return made === '' ? undefined : made;
  }

  private noteShortMacs(place: string, text: string, value: unknown): void {
    // Client ids and relay ports are bytes in the same notation, but of any length.
    if (typeof value !== 'string' && !Array.isArray(value)) return;
    for (const { message } of shortMacWarnings(splitMacCell(text))) this.notes.push(`${place}: ${message}`);
  }

  private take(
    place: string,
    name: string | undefined,
    { mac: macAddress, otherMacs = [], clientId, uuid, relayPort, extra, ...others }: ListedNode,
  ): void {
    const macs = [...new Set([...(macAddress === undefined ? [] : [macAddress]), ...otherMacs])];
    const identity = {
      ...identityFromMacs(macs.filter((each) => !isPlaceholderMac(each))),
      ...(clientId === undefined ? {} : { clientId }),
      ...(uuid === undefined ? {} : { uuid }),
      ...(relayPort === undefined ? {} : { relayPort }),
    };
    if (Object.keys(identity).length > 0 || extra?.['relay_port'] !== undefined) {
      this.nodes.push({ ...others, ...identity, ...(extra === undefined ? {} : { extra }), place });
      return;
    }
    this.ignored.push(
      `${place}: ${name ?? 'a machine'}, ${macs.length > 0 ? `whose MAC address ${macs[0]} is a placeholder` : 'which has no MAC address'}`,
    );
  }
}

function isPlaceholderMac(macAddress: Mac): boolean {
  return macAddress === '00:00:00:00:00:00' || macAddress === 'ff:ff:ff:ff:ff:ff';
}

/** Parses a MAC address, accepting placeholders, which `MachineList` drops. */
export function importedMac(text: string): Mac {
  const address = parseMac(text);
  return address !== undefined && isPlaceholderMac(address) ? address : mac(text);
}

/** xCAT appends a NIC's host name after `!`. */
export function splitMacCell(cell: string): readonly string[] {
  return (cell.match(/[^|,;\n]+/g) ?? []).flatMap((part) => {
    const text = part.replace(/!.*/, '').trim();
    const words = text.match(/[^\s/]+/g) ?? [];
    return words.every((word) => parseMac(word) !== undefined) ? words : [text];
  });
}

/** Zero-pads each byte of 1:a:2b. */
export function paddedHex(text: string): string {
  return text.replace(/(?<![0-9a-f])[0-9a-f](?![0-9a-f])/gi, '0$&');
}

/** Returns true if a word resembles an IPv4 address, valid or not. */
export function looksLikeAddress(text: string): boolean {
  return /^\d+\.\d*\.[\d./]*$/.test(text);
}

export function importedAddress(text: string): Ipv4 {
  const address = parseIpv4(text.replace(/\/\d{1,2}$/, '')); // some lists have the prefix length, too
  if (address === undefined)
    throw wrongValue(`${text} is not an IPv4 address`, 'write it as four numbers from 0 to 255, e.g. 10.11.0.7');
  return address;
}

/** Creates an error for one value; `MachineList` adds the location. */
export function wrongValue(message: string, hint: string): FarmError {
  return new FarmError('import.invalid', message, hint);
}

/** Returns the error for an unparsable list. */
export function invalid(place: string, why: string): FarmError {
  return notImported(`${place}: ${why}`);
}

/** Creates an error for a whole list. `message` starts with the location. */
export function notImported(message: string): FarmError {
  return new FarmError('import.invalid', message, 'correct it there, or name another --format; nothing was imported');
}

/** Converts strings to tags of at most 63 characters, dropping those without letters or digits. */
export function tagNames(texts: readonly string[]): readonly string[] {
  const tags = texts
    .map((text) =>
      text
        .replace(/[^a-z0-9_-]+/gi, '-')
        .replace(/^[-_]+/, '')
        .slice(0, 63),
    )
    .filter((tag) => tag !== '');
  return [...new Set(tags)];
}
