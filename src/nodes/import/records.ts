// Imports machines from a JSON or YAML list of records, using the CSV column names as keys.
import { isMap, isScalar, isSeq, LineCounter, parseDocument, type YAMLMap, type YAMLSeq } from 'yaml';
import { columnsOf } from './columns.ts';
import { type Field, isDisabled, isStateHeading } from './disabled.ts';
import { foreignKeys } from './foreign-keys.ts';
import { startsWithMac } from './headerless.ts';
import { type Imported, invalid, MachineList } from './imported.ts';
import { printable } from './list-text.ts';
import { addEnabledRow } from './row.ts';
import { parsePlainYaml } from './yaml-fields.ts';

/** Keys under which inventories list a machine's NICs. */
const nicKeys = new Set(['ports', 'interfaces', 'nics']);

export interface ListedRecord {
  readonly line: number;
  readonly fields: readonly Field[];
}

/** Returns undefined if the text, which is valid YAML, has no list of machines. */
export function importRecords(text: string, source: string): Imported | undefined {
  const records = recordsOf(text, source);
  if (records === undefined) return undefined;
  const list = new MachineList();
  const keys = [...new Set(records.flatMap(({ fields }) => fields.map(([key]) => key)))];
  // Many APIs number their records with UUIDs. Without a MAC address, a machine has nothing else to be known by.
  const foreign = foreignKeys(keys, columnsOf(keys).includes('mac') ? ['id', 'uuid'] : ['id']);
  const unknown = new Set<string>();
  for (const { line, fields } of records) {
    const columns = columnsOf(fields.map(([key]) => (foreign.has(key) ? '' : key)));
    for (const [index, [key]] of fields.entries())
      if (columns[index] === undefined && !isStateHeading(key)) unknown.add(key);
    addEnabledRow(list, { line, cells: fields.map(([, value]) => value) }, columns, fields, source);
  }
  list.ignored.push(...[...unknown].map((key) => `key ${foreign.get(key) ?? key}`));
  return list;
}

export function withoutCommentLines(json: string): string {
  return json.replace(/^[ \t]*\/\/.*/gm, '');
}

/** Returns the records in an API's answer. Throws `import.invalid` if that is not JSON. */
export function jsonRecords(json: string, source: string): readonly ListedRecord[] {
  const text = withoutCommentLines(json);
  parsePlainYaml(text, source);
  return recordsOf(text, source) ?? [];
}

/** Returns the records of a text that is valid YAML or JSON, or undefined if it has no list of machines. */
function recordsOf(text: string, source: string): readonly ListedRecord[] | undefined {
  const lines = new LineCounter();
  const { contents } = parseDocument(text, { lineCounter: lines, uniqueKeys: false });
  const top = isMap(contents) && contents.has('nodes') ? contents.get('nodes') : contents;
  const lists = isSeq(top) ? [top] : listsIn(top);
  if (lists.length === 0) return undefined;
  return lists
    .flatMap(({ items }) => items)
    .map((record) => {
      if (!isMap(record) && !(isScalar(record) && startsWithMac(textOf(record))))
        throw invalid(
          source,
          'expected names with values, or records such as {"name": "n1", "mac": "52:54:00:12:34:56"}',
        );
      const fields = isMap(record) ? fieldsOf(record) : [['mac', textOf(record)] as const];
      return { line: lines.linePos(record.range?.[0] ?? 0).line, fields };
    });
}

/** Recursively finds lists of records with a MAC address, skipping node `vars`. */
function listsIn(value: unknown): readonly YAMLSeq[] {
  if (isMap(value))
    return value.items.flatMap((pair) =>
      nicKeys.has(textOf(pair.key)) || textOf(pair.key) === 'vars' ? [] : listsIn(pair.value),
    );
  const hasMac = (record: unknown): boolean =>
    isMap(record) && columnsOf(fieldsOf(record).map(([key]) => key)).includes('mac');
  return isSeq(value) && value.items.some(hasMac) ? [value] : [];
}

function fieldsOf(record: YAMLMap): readonly Field[] {
  return record.items.flatMap(({ key, value }): readonly Field[] =>
    nicKeys.has(textOf(key)) && isSeq(value) ? nicFields(value) : [[textOf(key), textOf(value)]],
  );
}

/** Returns the NICs' MAC addresses and the first NIC's IP address, skipping BMCs and disabled NICs. */
function nicFields({ items }: YAMLSeq): readonly Field[] {
  const nics = items.flatMap((nic) => {
    if (!isMap(nic)) return startsWithMac(textOf(nic)) ? [{ mac: textOf(nic), ip: '' }] : [];
    const values = nic.items.map(({ value }) => textOf(value));
    // Ironic calls the MAC address of a port `address`.
    const columns = columnsOf(
      nic.items.map(({ key, value }) =>
        textOf(key) === 'address' && startsWithMac(textOf(value)) ? 'mac' : textOf(key),
      ),
    );
    const mac = values[columns.indexOf('mac')] ?? '';
    const ip = values[columns.indexOf('ip')] ?? '';
    return mac === '' || nic.get('bmc') === true || isDisabled(fieldsOf(nic)) ? [] : [{ mac, ip }];
  });
  return Object.entries({ mac: nics.map(({ mac }) => mac).join('|'), ip: nics[0]?.ip ?? '' }).filter(
    ([, value]) => value !== '',
  );
}

/** Returns a value's source text, since YAML would parse 007 as 7. */
function textOf(value: unknown): string {
  if (isSeq(value)) return value.items.map(textOf).join('|');
  // PowerShell's ConvertTo-Json writes an IP address as an object.
  if (isMap(value)) return textOf(value.get('IPAddressToString', true));
  if (!isScalar(value) || value.value === null) return '';
  return typeof value.value === 'string' ? printable(value.value) : (value.source ?? String(value.value));
}
