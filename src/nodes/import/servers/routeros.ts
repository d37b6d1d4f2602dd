// Splits the text of MikroTik's RouterOS into DHCP leases: that of `export`, and of `print` as a table, `detail` or
// `terse`. An export may have passwords, so only the values of leases leave this file.
import { printable } from '../list-text.ts';
import type { ListedRecord } from '../records.ts';

/** A menu such as `/ip dhcp-server lease` or `/ip/dhcp-server/lease`, with the command that may follow it. */
const leaseMenu = /^\/ip[ /]+dhcp-server[ /]+lease\b[ /]*(.*)/;
const tableHeading = /^\s*#\s+ADDRESS\s+MAC-ADDRESS\b/;
/** The number and the flags with which a printed lease begins. */
const numbered = /^\s*\d+(?=\s)((?:\s+[A-Z]{1,4}(?=\s))*)\s(.*)/;
const flagNames: Readonly<Record<string, string>> = { X: 'disabled', B: 'blocked', D: 'dynamic' };

interface Line {
  readonly line: number;
  readonly text: string;
}

interface Entry extends ListedRecord {
  readonly fields: [key: string, value: string][];
}

export interface RouterOsLeases {
  readonly leases: readonly ListedRecord[];
  /** The lines with other commands than `add` that change leases. */
  readonly changes: readonly number[];
}

export function routerOsLeases(text: string): RouterOsLeases {
  const lines = joinedLines(text);
  const isScript = lines.some((each) => /^\s*(?:\/.*[ /])?add\s/.test(each.text));
  return isScript ? exportedLeases(lines) : { leases: printedLeases(lines), changes: [] };
}

/** A backslash continues a line, in the middle of a word too. */
function joinedLines(text: string): readonly Line[] {
  const lines: Line[] = [];
  let parts: string[] = [];
  for (const [index, raw] of `${text}\n`.split('\n').entries()) {
    const part = parts.length === 0 ? raw : raw.trimStart();
    const isContinued = part.trimEnd().endsWith('\\');
    parts.push(isContinued ? part.trimEnd().slice(0, -1) : part);
    if (isContinued) continue;
    lines.push({ line: index + 2 - parts.length, text: parts.join('') });
    parts = [];
  }
  return lines;
}

function exportedLeases(lines: readonly Line[]): RouterOsLeases {
  const leases: ListedRecord[] = [];
  const changes: number[] = [];
  // A copied part may lack its menu. Other menus have MAC addresses too.
  let isInMenu = !lines.some(({ text }) => text.trimStart().startsWith('/'));
  for (const { line, text } of lines) {
    const [, afterMenu] = leaseMenu.exec(text.trim()) ?? [];
    if (text.trimStart().startsWith('/')) isInMenu = afterMenu !== undefined;
    const command = isInMenu ? (afterMenu ?? text.trim()) : '';
    if (/^add\s/.test(command)) leases.push({ line, fields: pairsOf(command) });
    else if (/^(?:set|remove|disable|enable)\s/.test(command)) changes.push(line);
  }
  return { leases, changes };
}

/** `print terse` puts no quotes around a value with spaces, so a value lasts until the next key. */
function pairsOf(text: string): Entry['fields'] {
  const pairs = text.matchAll(/(?<!\S)([a-z-]+)=(?:"((?:[^"\\]|\\.){0,4096})"|(.*?)(?=\s[a-z-]+=|$))/g);
  return pairs
    .map(([, key = '', quoted, bare = '']): [string, string] => [key, unescaped(quoted ?? bare.trim())])
    .toArray();
}

/** `\_` is a space, and `\C3\A4` are bytes. */
function unescaped(text: string): string {
  const plain = text.replace(/((?:\\[0-9A-F]{2})+)|\\[_nrt]|\\(.)/g, (_all, bytes?: string, sign?: string) =>
    bytes === undefined ? (sign ?? ' ') : Buffer.from(bytes.replaceAll('\\', ''), 'hex').toString(),
  );
  return printable(plain);
}

/** A comment follows `;;;`. It is behind the lease's number, or in the tables of RouterOS 7 above it. */
function printedLeases(lines: readonly Line[]): readonly ListedRecord[] {
  const leases: Entry[] = [];
  let heading: string | undefined;
  let above: Entry['fields'] = [];
  for (const { line, text } of lines) {
    if (tableHeading.test(text)) heading = text;
    const [, flags, rest = text] = numbered.exec(text) ?? [];
    if (flags !== undefined) {
      const fields = Object.entries(flagNames).filter(([letter]) => flags.includes(letter));
      leases.push({ line, fields: [...above, ...fields.map(([, name]): [string, string] => [name, 'yes'])] });
      above = [];
    }
    const [, comment] = /^\s*;;;(.*)/.exec(rest) ?? [];
    const fields = leases.at(-1)?.fields;
    if (comment === undefined) fields?.push(...(heading === undefined ? pairsOf(rest) : cellsOf(rest, heading)));
    else (flags === undefined ? above : fields)?.push(['comment', comment.trim()]);
  }
  return leases;
}

/** A name may have spaces, so it is found by its distance from the MAC address. A narrow column cuts it without a sign. */
function cellsOf(row: string, heading: string): Entry['fields'] {
  const [start, address = '', mac] = /^\s*(\S+)\s+((?:[0-9A-F]{2}:){5}[0-9A-F]{2})/i.exec(row) ?? [];
  if (start === undefined || mac === undefined) return [];
  const column = /HOST-NAME(?:\s+(?=\S))?/.exec(heading);
  const cells: Entry['fields'] = [
    ['address', address],
    ['mac-address', mac],
  ];
  if (column === null) return [...cells, ['host-name', '...']];
  const from = start.length - mac.length + column.index - heading.indexOf('MAC-ADDRESS');
  const to = column[0].endsWith(' ') ? from + column[0].length : undefined;
  return [...cells, ['host-name', row.slice(from, to).trim()]];
}
