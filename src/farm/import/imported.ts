// The result of reading another program's list of machines, and readers for values that several formats have.
import { type Ipv4, type Mac, mac, parseIpv4, parseMac } from '../../base/addresses.ts';
import { FarmError } from '../../base/errors.ts';
import { cardsIdentity, nameShape } from '../config/farm.ts';
import type { Refusal } from '../edit/refusal.ts';
import type { NewNode } from '../edit/taken.ts';

export interface Imported {
  readonly nodes: readonly NewNode[];
  /** Parts of the list that farm cannot use, in sentences with the line or name. */
  readonly ignored: readonly string[];
  /** Choices that were made in reading the list, which people should check. */
  readonly notes: readonly string[];
  /** Machines with a value that cannot be understood. */
  readonly refused: readonly Refusal[];
}

/** A machine as a list has it. Every value may be missing; without `mac` the first of `otherMacs` is its first card. */
export type ListedNode = { readonly [Key in keyof NewNode]: NewNode[Key] | undefined };

/** Reads one value of a machine. A wrong value gives undefined and is remembered, so that all faults of a machine are told at once. */
export type ReadValue = <Value>(text: string | undefined, read: (text: string) => Value) => Value | undefined;

/** Collects the machines of a list while a format is read. */
export class MachineList implements Imported {
  readonly nodes: NewNode[] = [];
  readonly ignored: string[] = [];
  readonly notes: string[] = [];
  readonly refused: Refusal[] = [];

  /** Adds the machine that `read` returns, unless one of its values is wrong. A machine without anything to know it by becomes a note. */
  add(place: string, name: string | undefined, read: (value: ReadValue) => ListedNode | undefined): void {
    const reasons: FarmError[] = [];
    const machine = read((text, readText) => {
      if (text === undefined) return undefined;
      try {
        return readText(text);
      } catch (error) {
        if (!(error instanceof FarmError)) throw error;
        reasons.push(error);
        return undefined;
      }
    });
    if (reasons.length > 0) this.refused.push({ place, machine: name, reasons });
    else if (machine !== undefined) this.take(place, name, machine);
  }

  /** Makes a host name of a machine's name. A name that changes by more than its domain and underscores becomes a note. */
  hostName(place: string, text: string | undefined): string | undefined {
    if (text === undefined) return undefined;
    const host = hostName(text);
    if (parseIpv4(text) === undefined && nameShape.test(host)) return host;
    const made = (parseIpv4(text) === undefined ? host : text)
      .normalize('NFD')
      .replace(/\p{M}/gu, '') // ü is u and two dots there
      .replaceAll('ß', 'ss')
      .replace(/[^a-z0-9]+/gi, '-')
      .slice(0, 63)
      .replace(/^-+|-+$/g, '');
    this.ignored.push(`${place}: the name ${text}, which is no host name; ${made === '' ? 'farm chooses one' : `the machine is called ${made}`}`);
    return made === '' ? undefined : made;
  }

  private take(place: string, name: string | undefined, { mac: card, otherMacs = [], clientId, uuid, relayPort, extra, ...others }: ListedNode): void {
    const cards = [...new Set([...(card === undefined ? [] : [card]), ...otherMacs])];
    const identity = {
      ...cardsIdentity(cards.filter((each) => !isNoCard(each))),
      ...(clientId === undefined ? {} : { clientId }),
      ...(uuid === undefined ? {} : { uuid }),
      ...(relayPort === undefined ? {} : { relayPort }),
    };
    if (Object.keys(identity).length > 0 || extra?.['relay_port'] !== undefined) {
      this.nodes.push({ ...others, ...identity, ...(extra === undefined ? {} : { extra }), place });
      return;
    }
    this.ignored.push(`${place}: ${name ?? 'a machine'}, ${cards.length > 0 ? `whose MAC address ${cards[0]} is a placeholder` : 'which has no MAC address'}`);
  }
}

/** Returns true for an address that lists have in place of one. */
function isNoCard(card: Mac): boolean {
  return card === '00:00:00:00:00:00' || card === 'ff:ff:ff:ff:ff:ff';
}

/** Reads a MAC address. Addresses that lists have as placeholders are returned too, and `MachineList` leaves them out. */
export function importedMac(text: string): Mac {
  const address = parseMac(text);
  return address !== undefined && isNoCard(address) ? address : mac(text);
}

/** Splits a cell that may have several MAC addresses. xCAT writes the host name of a card behind `!`. */
export function cardTexts(cell: string): readonly string[] {
  return (cell.match(/[^|,;\n]+/g) ?? []).flatMap((part) => {
    const text = part.replace(/!.*/, '').trim();
    const words = text.match(/[^\s/]+/g) ?? [];
    return words.every((word) => parseMac(word) !== undefined) ? words : [text];
  });
}

/** Gives two digits to each byte of 1:a:2b. */
export function paddedHex(text: string): string {
  return text.replace(/(?<![0-9a-f])[0-9a-f](?![0-9a-f])/gi, '0$&');
}

/** Returns true for a word that is meant as an IPv4 address, though it may be a wrong one. */
export function looksLikeAddress(text: string): boolean {
  return /^\d+\.\d*\.[\d./]*$/.test(text);
}

export function importedAddress(text: string): Ipv4 {
  const address = parseIpv4(text.replace(/\/\d{1,2}$/, '')); // some lists have the prefix length, too
  if (address === undefined) throw wrongValue(`${text} is not an IPv4 address`, 'write it as four numbers from 0 to 255, e.g. 10.11.0.7');
  return address;
}

/** Returns the error of one value of a machine. The message has no place: `MachineList` knows it. */
export function wrongValue(message: string, remedy: string): FarmError {
  return new FarmError('import.invalid', message, remedy);
}

/** Returns the error of a list that cannot be read at all. */
export function invalid(place: string, why: string): FarmError {
  return notImported(`${place}: ${why}`);
}

/** Returns the error of a list that cannot be imported. `message` begins with the place. */
export function notImported(message: string): FarmError {
  return new FarmError('import.invalid', message, 'correct it there, or name another --format; nothing was imported');
}

/** Makes a host name that farm allows: `N1-a` of `N1_a.lab.example`. */
export function hostName(text: string): string {
  return (text.split('.')[0] ?? '').replaceAll('_', '-');
}

/** Makes tags of any texts, of at most 63 characters each. A text without a letter or digit gives none. */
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
