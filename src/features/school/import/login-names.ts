// Derives logins from first initial and family name: Anna Müller becomes amueller.
// The package any-ascii would make amuller of her.

export interface PersonName {
  readonly given: string;
  readonly family: string;
  /** The full name, if it is not the given name followed by the family name. */
  readonly whole?: string;
}

/** Parses letters that are each followed by their transliteration. */
function alphabet(pairs: string): Readonly<Record<string, string>> {
  return Object.fromEntries(pairs.matchAll(/(\S) (\S+)/g).map(([, letter, latin]) => [letter, latin]));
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
  ...alphabet('а a б b в v г g ґ g д d ђ d е e є ie ж zh з z и i і i ј j к k л l љ lj м m н n њ nj о o п p р r с s'),
  ...alphabet('т t ћ c у u ф f х kh ц ts ч ch џ dz ш sh щ shch ъ ie ы y э e ю iu я ia'),
  ...alphabet('α a β v γ g δ d ε e ζ z η i θ th ι i κ k λ l μ m ν n ξ x ο o π p ρ r σ s ς s τ t υ y φ f χ ch ψ ps ω o'),
};
/** The longest generated login, which is short enough to type and to append a number. */
const maxLoginLength = 20;
/** For names in other scripts, which cannot be transliterated letter by letter. */
const fallbackStem = 'user';
/** `LE GALL Anne`, as French lists have it. Two capitals alone may be initials. */
const familyInCapitals = /^(\p{Lu}[\p{Lu}'’ -]+\p{Lu}) (\p{Lu}\p{Ll}[^,]*)$/u;
const generationSuffix = /,? (?:[JS]r\.?|II|III|IV)$/;

/** Splits `Anna Maria Müller` before its last word, and `Müller, Anna Maria` at the comma. */
export function splitName(text: string): PersonName {
  const whole = tidy(text);
  if (familyInCapitals.test(whole)) return splitFamilyFirst(whole);
  const [suffix = ''] = generationSuffix.exec(whole) ?? [];
  const name = whole.slice(0, whole.length - suffix.length);
  const [before = '', ...behind] = name.split(',');
  const words = name.split(' ');
  const [given, family] = behind.length > 0 ? [behind, before] : [words.slice(0, -1), words.at(-1) ?? ''];
  return { given: tidy(given.join(' ')), family: tidy(family + suffix.replace(',', '')) };
}

/** Splits a name under a heading such as `Surname Forename`. The boundary is a guess, so the order is kept. */
export function splitFamilyFirst(text: string): PersonName {
  const whole = tidy(text);
  if (whole.includes(',')) return splitName(whole);
  const [, family = whole, given = ''] =
    familyInCapitals.exec(whole) ?? /^((?:(?:d[aeiu]|del|der|l[ae]|v[ao]n) )*\S+) (.+)$/i.exec(whole) ?? [];
  return { given, family, whole };
}

/** Replaces the straight quotes around a nickname, which account records cannot hold. */
export function fullNameOf({ given, family, whole = `${given} ${family}` }: PersonName): string {
  return tidy(whole).replace(/"([^"]*)"/g, '“$1”');
}

/** Normalizes letters and spaces, and drops the invisible characters that come with text copied from web pages. */
export function tidy(text: string): string {
  if (/^[!-~\u00c0-\u017f]*$/.test(text)) return text;
  return text
    .normalize('NFC')
    .replace(/[\u00ad\u200b\u200e\u200f\u202a-\u202e\u2060\ufeff]/g, '')
    .replace(/\s+/g, ' ')
    .trim();
}

/** Returns the preferred login; undefined for a name without letters. */
export function loginStem({ given, family }: PersonName): string | undefined {
  const [first = '', last = ''] = [given, family.replace(generationSuffix, '')].map((part) =>
    transliterate(part).replace(/[^a-z]/g, ''),
  );
  const stem = last === '' ? first : `${first.slice(0, 1)}${last}`;
  if (stem !== '') return stem.slice(0, maxLoginLength);
  return /\p{L}/u.test(given + family) ? fallbackStem : undefined;
}

/** Returns `text` in lowercase, with Latin, Cyrillic and Greek letters in ASCII. */
export function transliterate(text: string): string {
  return text
    .normalize('NFC')
    .toLowerCase()
    .replace(/ο[υύ]/g, 'ou')
    .replace(/(?<=[αε])[υύ]/g, 'v')
    .replace(/\P{ASCII}/gu, (letter) => {
      const bare = letter.normalize('NFKD').replace(/\p{M}/gu, '');
      return transliterations[letter] ?? transliterations[bare] ?? bare;
    });
}

/** Returns a function that gives out `stem`, or else the first of stem2, stem3 and so on that is not taken. */
export function nameAllocator(taken: Iterable<string>, separator = ''): (stem: string) => string {
  const names = new Set(taken);
  const lastNumbers = new Map<string, number>();
  return (stem) => {
    let name = stem;
    let number = lastNumbers.get(stem) ?? 1;
    while (names.has(name)) name = `${stem}${separator}${++number}`;
    lastNumbers.set(stem, number);
    names.add(name);
    return name;
  };
}

/** The most logins that a message lists, which is about one class. */
const maxNamesShown = 40;

/** Lists logins for a message. */
export function someNames(names: readonly string[]): string {
  const more = names.length > maxNamesShown ? `, and ${names.length - maxNamesShown} more` : '';
  return `${names.slice(0, maxNamesShown).join(', ')}${more}`;
}
