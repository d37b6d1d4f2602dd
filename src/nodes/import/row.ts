// Converts a table row or record to a machine.
import { type Mac, parseMac } from '../../base/addresses.ts';
import { isFactoryUuid, parseClientId, parseUuid } from '../../config/identifiers.ts';
import type { Column } from './columns.ts';
import type { Row } from './csv-rows.ts';
import { type Field, leaveOutDisabled } from './disabled.ts';
import { importedAddress, importedMac, type MachineList, splitMacCell, tagNames, wrongValue } from './imported.ts';

/** Adds the machine of a row, unless one of its `states` says that it is switched off. */
export function addEnabledRow(
  list: MachineList,
  row: Row,
  columns: readonly (Column | undefined)[],
  states: readonly Field[],
  source: string,
): void {
  const cell = cellsOf(row, columns);
  const machine = cell('name') ?? cell('mac') ?? 'a machine';
  const bare = states.map(([heading, value]): Field => [heading, bareText(value)]);
  if (!leaveOutDisabled(list, bare, `${source}:${row.line}`, machine)) addRow(list, row, columns, source);
}

/** Adds the machine of a row. Columns that are undefined are left out. */
export function addRow(list: MachineList, row: Row, columns: readonly (Column | undefined)[], source: string): void {
  const place = `${source}:${row.line}`;
  const cell = withUniqueId(cellsOf(row, columns));
  if (columns.includes('unique_id') && (/^declined/i.test(cell('state') ?? '') || cell('name') === 'BAD_ADDRESS')) {
    list.ignored.push(`${place}: ${cell('ip') ?? 'a lease'}, which the DHCP server has marked as a bad address`);
    return;
  }
  noteClientId(list, place, cell, columns);
  const [firstMac, ...others] = macTexts(cell('mac') ?? '');
  const uuid = cell('uuid');
  const isShared = isFactoryUuid(uuid ?? '') && (firstMac ?? cell('client_id')) !== undefined;
  if (isShared) list.ignored.push(`${place}: the GUID ${uuid}, which many boards share`);
  if (firstMac !== undefined && columns.includes('mac') && columns.includes('name') && cell('name') === undefined) {
    list.notes.push(
      `${place}: ${firstMac} has no name, and counts as a machine of its own; several NICs of one machine belong in one cell`,
    );
  }
  list.add(place, cell('name') ?? firstMac, (value) => {
    const count = row.cells.findLastIndex((text) => text.trim() !== '') + 1;
    if (count > columns.length) value(`the row has ${count} values for ${columns.length} columns`, refuseRow);
    return {
      name: list.hostName(place, cell('name')),
      id: value(cell('id'), nodeId),
      mac: value(firstMac, parseMacCell),
      otherMacs: others.flatMap((text) => value(text, importedMac) ?? []),
      address: value(cell('ip'), importedAddress),
      profile: cell('profile'),
      tags: [...(cell('tags')?.match(/[^\s,;|]+/g) ?? []), ...fogGroups(cell('associations') ?? '')],
      uuid: isShared ? undefined : value(uuid, (text) => parseUuid(text) ?? refuseValue(text, 'GUID')),
      clientId: value(cell('client_id'), (text) => parseClientId(text) ?? refuseValue(text, 'client id')),
    };
  });
}

/** Moves a Windows DHCP server's unique id to the column `mac` if it is a NIC's address, and otherwise to `client_id`. */
function withUniqueId(cell: Cell): Cell {
  const id = cell('unique_id');
  if (id === undefined) return cell;
  const meant = isNicAddress(id) || scientificNumber.test(id) ? 'mac' : 'client_id';
  return (column) => (column === meant ? id : cell(column));
}

/** Returns true for six bytes, unless they would be a multicast address. */
function isNicAddress(text: string): boolean {
  return parseClientId(text)?.length !== 7 && /^.[02468ace]/.test(parseMac(text) ?? '');
}

/** Warns of a machine whose boot ROM may get no answer, because the list has only its client id. */
function noteClientId(list: MachineList, place: string, cell: Cell, columns: readonly (Column | undefined)[]): void {
  const id = cell('client_id');
  if (id === undefined || columns.includes('mac')) return;
  if (columns.includes('unique_id'))
    list.notes.push(`${place}: ${id} is not a MAC address; it is read as a client id, which a boot ROM may not send`);
  else if (isNicAddress(id))
    list.notes.push(`${place}: ${id} is read as a client id; if it is a MAC address, name its column mac`);
}

const scientificNumber = /^\d(?:[.,]\d+)?E\+\d+$/i;

/** The decimal comma of a number separates nothing. */
function macTexts(cell: string): readonly string[] {
  return scientificNumber.test(cell) ? [cell] : splitMacCell(cell);
}

/** Parses a MAC address, with a specific error if a spreadsheet converted it to a number. */
function parseMacCell(text: string): Mac {
  if (!scientificNumber.test(text) && !/^\d{8,11}$/.test(text)) return importedMac(text);
  throw wrongValue(
    `${text} is a number, not a MAC address`,
    'a spreadsheet may have dropped digits: format the column as text, and enter it again',
  );
}

/** Converts FOG's `groups:a|b;snapins:c` to tags. A backslash escapes a character. */
function fogGroups(associations: string): readonly string[] {
  const [, groups = ''] = /(?:^|;)groups:([^;]*)/.exec(associations.replace(/\\./g, '-')) ?? [];
  return tagNames(groups.split('|'));
}

function refuseRow(why: string): never {
  throw wrongValue(why, 'put a value that has the separator in quotes');
}

/** Placeholders for missing values. */
const noValue = /^(?:n\/?a|none|null|unknown|\?+)$/i;
const noAddress = /^(?:n\/?a|none|null|unknown|\?+|dhcp|dynamic|auto|automatic|0\.0\.0\.0)$/i;

type Cell = (column: Column) => string | undefined;

/** Returns a function that gives the row's value of a column, or undefined if it is empty. */
function cellsOf({ cells }: Row, columns: readonly (Column | undefined)[]): Cell {
  return (column) => {
    const text = columns.includes(column) ? bareText(cells[columns.indexOf(column)] ?? '') : '';
    const isEmpty =
      /^[-–—]*$/.test(text) || (column === 'ip' && noAddress.test(text)) || (column === 'mac' && noValue.test(text));
    return isEmpty ? undefined : text;
  };
}

/** Strips spreadsheet text markers: ="007" and '007. */
function bareText(cell: string): string {
  return cell.trim().replace(/^="(.*)"$|^'([^']*)'?$/, '$1$2');
}

function nodeId(text: string): number {
  return /^\d{1,5}(?:\.0+)?$/.test(text) ? Number(text) : refuseValue(text, 'node id');
}

function refuseValue(text: string, kind: string): never {
  throw wrongValue(`${text} is not a valid ${kind}`, 'correct it, or leave the cell empty');
}
