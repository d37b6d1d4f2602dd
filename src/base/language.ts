// The languages of the few texts that pupils and teachers see. A browser can load this file too.
// Scripts on a node choose among the same languages with /usr/lib/farm/choose-text.

export const languages = ['en', 'de', 'fr', 'es', 'it'] as const;

export type Language = (typeof languages)[number];

/** A text, or a set of texts, in each language. */
export type Translated<Text = string> = Readonly<Record<Language, Text>>;

/** Returns the language of a locale such as `de_CH.UTF-8`. It is English for one without a translation. */
export function languageOfLocale(locale: string | undefined): Language {
  return languages.find((language) => language === locale?.split(/[_.@]/)[0]) ?? 'en';
}
