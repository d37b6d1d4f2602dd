// Finds machines by what the user types.
import type { Account, RoomMaps } from '../schemas.ts';

/** Letters that Unicode does not decompose. */
const plainLetters: Readonly<Record<string, string>> = {
  ß: 'ss',
  ø: 'o',
  ł: 'l',
  đ: 'd',
  ı: 'i',
  æ: 'ae',
  œ: 'oe',
  '’': "'",
};

/** Drops case and accents, which few keyboards have all of. */
export function folded(text: string): string {
  return text
    .normalize('NFKD')
    .toLowerCase()
    .replace(/\p{M}/gu, '')
    .replace(/[ßøłđıæœ’]/g, (letter) => plainLetters[letter] ?? letter);
}

/** Returns true if each word of `wanted` occurs in one of `texts`. */
export function hasWords(wanted: string, texts: readonly (string | undefined)[]): boolean {
  const all = folded(texts.join(' '));
  return folded(wanted)
    .trim()
    .split(/[\s,]+/)
    .every((word) => all.includes(word));
}

/** Returns the machines at which one of the wanted accounts is logged in. */
export function machinesWith(room: RoomMaps, isWanted: (account: Account) => boolean): readonly string[] {
  return [...room.machines.keys()].filter((name) => room.uses.get(name)?.accounts.some(isWanted));
}

/** Returns the machines whose name or addresses match, and those at which one of the wanted accounts is logged in. */
export function searchMachines(
  text: string,
  room: RoomMaps,
  isWanted: (account: Account) => boolean,
): readonly string[] {
  const inUse = new Set(machinesWith(room, isWanted));
  return [...room.machines].flatMap(([name, { address, mac }]) =>
    inUse.has(name) || hasWords(text, [name, address, mac]) ? name : [],
  );
}
