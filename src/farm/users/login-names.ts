// Derives logins from first initial and family name: Anna Müller becomes amueller.

export interface PersonName {
  readonly given: string;
  readonly family: string;
}

/** From ICAO Doc 9303, part 3, for letters where dropping the accent is not enough. */
const transliterations: Readonly<Record<string, string>> = {
  ä: 'ae',
  ö: 'oe',
  ü: 'ue',
  ß: 'ss',
  æ: 'ae',
  œ: 'oe',
  ø: 'oe',
  þ: 'th',
  ð: 'd',
  đ: 'd',
  ħ: 'h',
  ı: 'i',
  ł: 'l',
};
/** Short enough to type and to append a number. */
const maxLoginLength = 20;

/** Splits `Anna Maria Müller` before its last word, and `Müller, Anna Maria` at the comma. */
export function splitName(text: string): PersonName {
  const [before = '', ...behind] = text.split(',');
  if (behind.length > 0) return { given: tidy(behind.join(' ')), family: tidy(before) };
  const words = tidy(text).split(' ');
  return { given: words.slice(0, -1).join(' '), family: words.at(-1) ?? '' };
}

export function fullNameOf({ given, family }: PersonName): string {
  return tidy(`${given} ${family}`);
}

function tidy(text: string): string {
  return text.normalize('NFC').replace(/\s+/g, ' ').trim();
}

/** Returns the preferred login; undefined for a name without Latin letters. */
export function loginStem({ given, family }: PersonName): string | undefined {
  const [first, last] = [latin(given), latin(family)];
  const stem = last === '' ? first : `${first.slice(0, 1)}${last}`;
  return stem === '' ? undefined : stem.slice(0, maxLoginLength);
}

function latin(text: string): string {
  return [...text.normalize('NFC').toLowerCase()]
    .map((letter) => transliterations[letter] ?? letter)
    .join('')
    .normalize('NFKD')
    .replace(/[^a-z]/g, '');
}

/** Returns `stem`, or else the first of stem2, stem3 and so on that is not taken. */
export function freeLogin(stem: string, taken: ReadonlySet<string>): string {
  let name = stem;
  for (let number = 2; taken.has(name); number++) name = `${stem}${number}`;
  return name;
}
