// Tests how the server and the nodes find the language of an image.
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { languages } from '../../src/base/language.ts';
import { parseFarm } from '../../src/config/config.ts';
import { currentRoot } from '../../src/overlays/file-owners.ts';
import { farmLanguage, imageLanguage } from '../../src/overlays/image-language.ts';
import { checkout } from '../support/checkout.ts';

/** Makes an image with this locale.conf, and returns its /etc. */
function image(directory: string, name: string, localeConf: string): string {
  const etc = join(currentRoot(directory, name), 'etc');
  mkdirSync(join(etc, 'default'), { recursive: true });
  writeFileSync(join(etc, 'locale.conf'), localeConf);
  return etc;
}

it.each([
  ['LANG=de_CH.UTF-8\n', 'de'],
  ['LANGUAGE=de\nLANG="fr_FR.UTF-8"\n', 'fr'],
  ["LANG='es_MX.UTF-8'\n", 'es'],
  ['LANG=it_IT@euro\n', 'it'],
  ['LANG=fil_PH.UTF-8\n', 'en'],
  ['LANG=C.UTF-8\n', 'en'],
  ['# LANG=de_DE.UTF-8\n', 'en'],
])('lets the server and a node agree that %j is %s', (localeConf, language) => {
  const directory = mkdtempSync(join(tmpdir(), 'language-'));
  const etc = image(directory, 'desktop', localeConf);
  const script = readFileSync(join(checkout, 'templates/root/usr/lib/farm/choose-text'), 'utf8');
  const args = ['-c', script.replaceAll(' /etc/', ` ${etc}/`), 'choose-text', ...languages];
  expect(imageLanguage(directory, 'desktop')).toBe(language);
  expect(execFileSync('sh', args, { encoding: 'utf8' })).toBe(`${language}\n`);
});

it('follows no link out of an image', () => {
  const directory = mkdtempSync(join(tmpdir(), 'language-'));
  const outside = join(image(directory, 'other', 'LANG=de_DE.UTF-8\n'), 'locale.conf');
  symlinkSync(outside, join(image(directory, 'desktop', 'LANG=it_IT.UTF-8\n'), 'default/locale'));
  expect(imageLanguage(directory, 'desktop')).toBe('it');
});

it('gives a farm the language of most of its PCs that have one', () => {
  const directory = mkdtempSync(join(tmpdir(), 'language-'));
  image(directory, 'german', 'LANG=de_DE.UTF-8\n');
  image(directory, 'french', 'LANG=fr_FR.UTF-8\n');
  const languageWith = (...profiles: readonly string[]): string => {
    const nodes = profiles.map((profile, index) => [
      `n${index}`,
      { id: index + 1, mac: `52:54:00:00:00:0${index}`, ip: `10.11.0.2${index}`, profile },
    ]);
    const config = {
      name: 'lab',
      networks: { lab: { interface: 'eth1', address: '10.11.0.1/24' } },
      profiles: { default: { image: 'unbuilt' }, german: { image: 'german' }, french: { image: 'french' } },
      nodes: Object.fromEntries(nodes),
    };
    return farmLanguage(parseFarm(JSON.stringify(config), directory));
  };
  expect(languageWith('default', 'default', 'default', 'german', 'french', 'french')).toBe('fr');
  expect(languageWith('default')).toBe('en');
  expect(languageWith()).toBe('de');
});
