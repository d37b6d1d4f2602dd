// Reads the reservations and leases of a Windows DHCP server: the XML of Export-DhcpServer, the script of
// `netsh dhcp server dump`, and PowerShell's tables. Each becomes rows like those of Export-Csv.
import type { Element } from '../../../base/files/xml.ts';
import { type Column, columnsOf } from '../columns.ts';
import { importCsv, importTable } from '../csv.ts';
import type { Row } from '../csv-rows.ts';
import { type Imported, MachineList } from '../imported.ts';
import { addRow } from '../row.ts';
import { elementsAt, readXmlList, textAt } from './xml-list.ts';

const xmlSignature = /^[ \t]*(?:<\?xml[^>]{0,99}>)?<DHCPServer[\s>]/m;
const netshSignature = /^[ \t]*(?:netsh[ \t]+)?dhcp[ \t]+server[ \t].*\badd[ \t]+(?:reservedip|scope|optiondef)[ \t]/im;
const tableSignature = /^[^\n\t,;|]{0,300}\bClientId\b[^\n\t,;|]{0,300}\n *-+ [- ]{1,600}$/im;

/** Matches all forms but CSV, which the reader of tables recognizes. */
export const windowsSignature: RegExp = new RegExp(
  [xmlSignature, netshSignature, tableSignature].map(({ source }) => source).join('|'),
  'im',
);

const columns: readonly Column[] = ['ip', 'unique_id', 'name', 'state'];

export function importWindows(text: string, source: string): Imported {
  if (xmlSignature.test(text)) return importXml(text, source);
  if (netshSignature.test(text)) return importNetsh(text, source);
  return tableSignature.test(text) ? importAligned(text, source) : importCsv(text, source);
}

/** With `-Leases`, the export has all leases, and among them each reservation again. */
function importXml(text: string, source: string): Imported {
  const top = readXmlList(text, source);
  const scopes = elementsAt(top, 'DHCPServer', 'IPv4', 'Scopes', 'Scope');
  const reservations = scopes.flatMap((scope) => elementsAt(scope, 'Reservations', 'Reservation'));
  const reserved = new Set(reservations.map((each) => textAt(each, 'IPAddress')));
  const leases = scopes
    .flatMap((scope) => elementsAt(scope, 'Leases', 'Lease'))
    .filter((each) => !reserved.has(textAt(each, 'IPAddress')));
  const list = new MachineList(leases.length > 0 ? 'leases' : 'reservations');
  for (const element of [...reservations, ...leases]) addRow(list, rowOf(element), columns, source);
  for (const { line } of elementsAt(top, 'DHCPServer', 'IPv6', 'Scopes', 'Scope'))
    list.ignored.push(`${source}:${line}: an IPv6 scope, because nodes boot by IPv4`);
  return list;
}

function rowOf(element: Element): Row {
  const cells = [
    textAt(element, 'IPAddress'),
    textAt(element, 'ClientId'),
    textAt(element, 'Name') ?? textAt(element, 'HostName'),
    textAt(element, 'AddressState'),
  ];
  return { line: element.line, cells: cells.map((cell) => cell ?? '') };
}

/** Reads lines such as `Dhcp Server \\dc Scope 10.0.0.0 Add reservedip 10.0.0.5 525400123456 "name" "comment" "BOTH"`. */
function importNetsh(text: string, source: string): Imported {
  const list = new MachineList('reservations');
  for (const [index, line] of text.split('\n').entries()) {
    const [, values] = /^\s*(?:netsh\s+)?dhcp\s[^"]*?\badd\s+reservedip\b(.*)/i.exec(line) ?? [];
    if (values === undefined) continue;
    const words = [...values.matchAll(/"([^"]*)"|\S+/g)].map(([word, quoted]) => quoted ?? word);
    addRow(list, { line: index + 1, cells: words.slice(0, 3) }, columns, source);
  }
  return list;
}

/** Reads what PowerShell prints by default. The dashes below the headings show where each column begins. */
function importAligned(text: string, source: string): Imported {
  const lines = text.split('\n');
  const first = text.slice(0, text.search(tableSignature)).split('\n').length - 1;
  const starts = [...(lines[first + 1] ?? '').matchAll(/-+/g)].map(({ index }) => index);
  const rows = lines.slice(first).map((line, offset) => ({
    line: first + offset + 1,
    cells: starts.map((start, column) => line.slice(start, starts[column + 1]).trim()),
  }));
  const nameColumn = columnsOf(rows[0]?.cells ?? []).indexOf('name');
  const shortened: string[] = [];
  for (const { line, cells } of rows) {
    const name = cells[nameColumn] ?? '';
    if (!/(?:\.{3}|…)$/.test(name)) continue;
    // A name is still usable if only its domain is cut off.
    const [, whole = ''] = /^(.+?)\.(?:[a-z][a-z-]*[.…]|…$)/i.exec(name.replace(/\.{3}$/, '…')) ?? [];
    if (whole === '') shortened.push(`${source}:${line}: the shortened name ${name}; Export-Csv saves whole names`);
    cells[nameColumn] = whole;
  }
  const table = importTable(rows, source);
  return { ...table, ignored: [...table.ignored, ...shortened] };
}
