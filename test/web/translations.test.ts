// Checks the translations of the teacher's page.
import { expect, it, onTestFinished } from 'vitest';
import { texts as exams } from '../../src/features/exams/browser/texts.ts';
import { texts as offline } from '../../src/features/offline/browser/texts.ts';
import { texts as school } from '../../src/features/school/browser/texts.ts';
import { texts as core, t } from '../../src/web/browser/texts.ts';
import { type Catalog, setLanguage, translateMessage } from '../../src/web/browser/translate.ts';

const valuesOf = (text: string): string => [...new Set(text.match(/\{\w+\}/g))].sort().join();

it.each<[string, Catalog]>(Object.entries({ core, school, offline, exams }))(
  'each text of %s keeps its values',
  (_, catalog) => {
    const wrong = Object.entries(catalog).flatMap(([english, translations]) =>
      translations.flatMap((text) => text.split('|')).filter((form) => valuesOf(form) !== valuesOf(english)),
    );
    expect(wrong).toEqual([]);
  },
);

it("follows each language's plural, leaves values as they are, and keeps an unknown message", () => {
  onTestFinished(() => setLanguage('en'));
  const none = () => t('{count} machine|{count} machines', { count: 0 });
  expect(none()).toBe('0 machines');
  setLanguage('fr');
  expect(none()).toBe('0 poste');
  expect(t('Log out {user}', { user: '{user}|$&' })).toBe('Déconnecter {user}|$&');
  expect(['the server does not answer', 'new'].map(translateMessage)).toEqual(['le serveur ne répond pas', 'new']);
});
