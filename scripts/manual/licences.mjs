// The licence notice for the theme's files and the search's library, of which the manual's site has copies.
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { indented, notice } from '../licences.mjs';

const theme = 'mkdocs-material';

/** The npm packages that the theme's scripts may contain. Debian's copyright file names only some of them. */
const libraries = {
  'array-flat-polyfill': 'CC0-1.0, by Jonathan Neal',
  clipboard: 'MIT, by Zeno Rocha',
  'escape-html': 'MIT, by TJ Holowaychuk, Andreas Lubbe and Tiancheng "Timothy" Gu',
  'focus-visible': 'W3C Software and Document License, by the WICG',
  'resize-observer-polyfill': 'MIT, by Denis Rul',
  rxjs: 'Apache-2.0 (/usr/share/common-licenses/Apache-2.0), by Ben Lesh and others',
  tslib: '0BSD, by Microsoft Corporation',
  unfetch: 'MIT, by Jason Miller',
  'url-polyfill': 'MIT, by Valentin Richard',
};

export function themeNotice() {
  const version = execFileSync('dpkg-query', ['-W', '-f', `\${Version}`, theme], { encoding: 'utf8' });
  const lines = bundledLibraries().map((name) => {
    if (name in libraries) return `  ${name}: ${libraries[name]}`;
    throw new Error(`${theme} ${version} contains ${name}: add its licence to scripts/manual/licences.mjs`);
  });
  return [
    `The manual's site contains styles, icons and scripts of Debian's ${theme} ${version}. The scripts contain:`,
    lines.join('\n'),
    "The theme's copyright file follows. The site has neither its Font Awesome icons nor its search, lunr.",
    `${indented(readFileSync(`/usr/share/doc/${theme}/copyright`, 'utf8'))}`,
    "The site's search contains this npm package:",
    notice('node_modules/minisearch'),
  ].join('\n\n');
}

/** Reads the packages' names from the source maps of the theme's scripts, except its worker, which search.js replaces. */
function bundledLibraries() {
  const files = execFileSync('dpkg-query', ['-L', theme], { encoding: 'utf8', maxBuffer: 2 ** 24 }).split('\n');
  const maps = files.filter((path) => /\/(?:material|templates)\/assets\/javascripts\/[^/]*\.js\.map$/.test(path));
  if (maps.length === 0) throw new Error(`${theme} has no source maps, which would name the libraries in its scripts`);
  const sources = maps.flatMap((path) => JSON.parse(readFileSync(path, 'utf8')).sources);
  return [...new Set(sources.flatMap((source) => /.*node_modules\/([^/]+)/.exec(source)?.[1] ?? []))].sort();
}
