// Translates what teachers see. A text is known by its English form, in which `{name}` stands for a value, and `|`
// divides the singular from the plural of the value `count`.
import { type Language, languages } from '../../base/language.ts';

/** The order is that of `languages`. */
type Translations = readonly [de: string, fr: string, es: string, it: string];

export type Catalog<Key extends string = string> = Readonly<Record<Key, Translations>>;

type Values<Value> = Readonly<Record<string, Value | number>>;

export interface Translator<Key extends string> {
  (key: Key, values?: Values<string>): string;
  /** Returns the pieces of the text, for values that are elements. */
  parts<Value>(key: Key, values: Values<Value>): readonly (string | Value | number | undefined)[];
}

let current: Language = 'en';
const known = new Map<string, Translations>();

export function setLanguage(language: Language): void {
  current = language;
}

/** Returns the locale for dates. English follows the browser, since it does not tell the country. */
export function dateLocale(): string | undefined {
  return current === 'en' ? undefined : current;
}

export function isTranslated(): boolean {
  return current !== 'en';
}

/** Translates a message of the server, if some catalog has it. */
export function translateMessage(text: string): string {
  return known.get(text)?.[languages.indexOf(current) - 1] ?? text;
}

export function translator<Key extends string>(catalog: Catalog<Key>): Translator<Key> {
  for (const [key, translations] of Object.entries<Translations>(catalog)) known.set(key, translations);
  function parts<Value>(key: Key, values: Values<Value>) {
    const [singular = '', plural = singular] = (catalog[key][languages.indexOf(current) - 1] ?? key).split('|');
    const isOne = singular === plural || new Intl.PluralRules(current).select(Number(values['count'])) === 'one';
    return (isOne ? singular : plural).split(/\{(\w+)\}/).map((piece, at) => (at % 2 === 0 ? piece : values[piece]));
  }
  return Object.assign((key: Key, values: Values<string> = {}) => parts(key, values).join(''), { parts });
}
