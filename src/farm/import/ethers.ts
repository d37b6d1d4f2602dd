// Reads machines from ethers(5), a MAC address with a name or address in each line, and from bare lists of MAC addresses.
import { parseMac } from '../../base/addresses.ts';
import { columnsOf } from './columns.ts';
import { type Imported, importedAddress, importedMac, looksLikeAddress, MachineList } from './imported.ts';

interface Entry {
  readonly place: string;
  readonly card: string;
  readonly words: string[];
}

export function importEthers(text: string, source: string): Imported {
  const list = new MachineList();
  for (const { place, card, words } of entriesOf(text, source)) {
    const address = words.find(looksLikeAddress);
    const name = words.find((word) => !looksLikeAddress(word));
    const others = words.filter((word) => word !== address && word !== name);
    if (others.length > 0) list.ignored.push(`${place}: further words about ${name ?? card}: ${others.join(' ')}`);
    list.add(place, name ?? address, (read) => ({ mac: read(card, importedMac), address: read(address, importedAddress), name: list.hostName(place, name) }));
  }
  return list;
}

/** Returns the machines of the lines. A card may have its name in one line and its address in another, as dnsmasq reads the file. */
function entriesOf(text: string, source: string): readonly Entry[] {
  const entries: Entry[] = [];
  const seen = new Map<string, Entry>();
  for (const [index, line] of text.split('\n').entries()) {
    const { cards, words } = partsOf(line);
    for (const card of cards) {
      const key = parseMac(card) ?? card;
      const before = seen.get(key)?.words;
      if (before?.length === 1 && words.length === 1 && before.some(looksLikeAddress) !== words.some(looksLikeAddress)) {
        before.push(...words);
        continue;
      }
      const entry = { place: `${source}:${index + 1}`, card, words: [...words] };
      seen.set(key, entry);
      entries.push(entry);
    }
  }
  return entries;
}

/** Returns true for a line that begins with a MAC address, or has one among a name and an address. */
export function isEthersLine(line: string): boolean {
  const { cards, words } = partsOf(line);
  const [card = ''] = cards;
  return parseMac(card) !== undefined && !words.some((word) => /[,;"]|:$/.test(word)) && (words.length <= 2 || line.trim().startsWith(card));
}

/** Returns true for a heading with blanks between its columns, which are among name, MAC address and IP address. */
export function isEthersHeading(line: string): boolean {
  const columns = columnsOf(line.trim().split(/\s+(?!address)/i));
  return columns.includes('mac') && columns.every((column) => column === 'mac' || column === 'name' || column === 'ip');
}

function partsOf(raw: string): { readonly cards: readonly string[]; readonly words: readonly string[] } {
  const line = raw.replace(/#.*/, '').trim().replace(/[,;]$/, '');
  if (line === '+' || isEthersHeading(line)) return { cards: [], words: [] }; // + asks NIS
  const isCard = (word: string): boolean => parseMac(word) !== undefined;
  if (isCard(line)) return { cards: [line], words: [] }; // ROMs print blanks between the bytes
  const cells = line.match(/[^\s,;"]+/g) ?? [];
  if (cells.every(isCard)) return { cards: cells, words: [] };
  const words = line.split(/\s+/);
  return { cards: words.splice(Math.max(0, words.findIndex(isCard)), 1), words };
}
