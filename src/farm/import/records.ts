// Reads machines from a JSON or YAML list of records, whose keys are named as the columns of a table.
import { isMap, isScalar, isSeq, LineCounter, parseDocument, type YAMLMap, type YAMLSeq } from 'yaml';
import { columnsOf } from './columns.ts';
import { hasCard } from './headless.ts';
import { type Imported, invalid, MachineList } from './imported.ts';
import { printable } from './list-text.ts';
import { addRow } from './row.ts';

/** Keys under which inventories have the cards of a machine. */
const cardKeys = new Set(['ports', 'interfaces', 'nics']);

/** Returns undefined if the text, which is valid YAML, has no list of machines. */
export function importRecords(text: string, source: string): Imported | undefined {
  const lines = new LineCounter();
  const { contents } = parseDocument(text, { lineCounter: lines, uniqueKeys: false });
  const top = isMap(contents) && contents.has('nodes') ? contents.get('nodes') : contents;
  const lists = isSeq(top) ? [top] : listsIn(top);
  if (lists.length === 0) return undefined;
  const list = new MachineList();
  const unknown = new Set<string>();
  for (const record of lists.flatMap(({ items }) => items)) {
    if (!isMap(record) && !(isScalar(record) && hasCard(textOf(record)))) {
      throw invalid(source, 'expected names with values, or records such as {"name": "n1", "mac": "52:54:00:12:34:56"}');
    }
    const fields = isMap(record) ? fieldsOf(record) : [['mac', textOf(record)] as const];
    const columns = columnsOf(fields.map(([key]) => key));
    for (const [index, [key]] of fields.entries()) if (columns[index] === undefined) unknown.add(key);
    addRow(list, { line: lines.linePos(record.range?.[0] ?? 0).line, cells: fields.map(([, value]) => value) }, columns, source);
  }
  list.ignored.push(...[...unknown].map((key) => `key ${key}`));
  return list;
}

/** Returns the lists below any keys that have records with a MAC address. The `vars` of farm's own nodes may have such lists, too. */
function listsIn(value: unknown): readonly YAMLSeq[] {
  if (isMap(value)) return value.items.flatMap((pair) => (cardKeys.has(textOf(pair.key)) || textOf(pair.key) === 'vars' ? [] : listsIn(pair.value)));
  const hasMac = (record: unknown): boolean => isMap(record) && columnsOf(fieldsOf(record).map(([key]) => key)).includes('mac');
  return isSeq(value) && value.items.some(hasMac) ? [value] : [];
}

type Field = readonly [key: string, value: string];

function fieldsOf(record: YAMLMap): readonly Field[] {
  return record.items.flatMap(({ key, value }): readonly Field[] =>
    cardKeys.has(textOf(key)) && isSeq(value) ? cardFields(value) : [[textOf(key), textOf(value)]],
  );
}

/** Returns the MAC addresses of a list of cards, and the IP address of the first. The card of a management controller boots nothing. */
function cardFields({ items }: YAMLSeq): readonly Field[] {
  const cards = items.flatMap((card) => {
    if (!isMap(card)) return hasCard(textOf(card)) ? [{ mac: textOf(card), ip: '' }] : [];
    const values = card.items.map(({ value }) => textOf(value));
    // Ironic calls the MAC address of a port `address`.
    const columns = columnsOf(card.items.map(({ key, value }) => (textOf(key) === 'address' && hasCard(textOf(value)) ? 'mac' : textOf(key))));
    const [mac = '', ip = ''] = [values[columns.indexOf('mac')], values[columns.indexOf('ip')]];
    return mac === '' || card.get('bmc') === true ? [] : [{ mac, ip }];
  });
  return Object.entries({ mac: cards.map(({ mac }) => mac).join('|'), ip: cards[0]?.ip ?? '' }).filter(([, value]) => value !== '');
}

/** Returns the text of a value as it is written: YAML would take 007 for 7. */
function textOf(value: unknown): string {
  if (isSeq(value)) return value.items.map(textOf).join('|');
  if (!isScalar(value) || value.value === null) return '';
  return typeof value.value === 'string' ? printable(value.value) : (value.source ?? String(value.value));
}
