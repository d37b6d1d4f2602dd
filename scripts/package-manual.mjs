// Moves the manual of a packed farm to Debian's place for it, where README.md and CHANGELOG.md lie among the pages.
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';

const topPages = ['README.md', 'CHANGELOG.md'];

/** Links follow the pages. One to a file that the package lacks, such as source, becomes plain text. */
export function moveManual(/** @type {string} */ share, /** @type {string} */ doc) {
  const docs = join(share, 'docs');
  const moved = (/** @type {string} */ path) => {
    if (path === docs || path.startsWith(`${docs}/`)) return join(doc, relative(docs, path));
    return topPages.includes(relative(share, path)) ? join(doc, relative(share, path)) : path;
  };
  const pages = readdirSync(docs, { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.md'));
  for (const page of [...topPages.map((name) => join(share, name)), ...pages.map((name) => join(docs, name))]) {
    const follow = (/** @type {string} */ link) => {
      const target = resolve(dirname(page), link);
      return existsSync(target) ? relative(dirname(moved(page)), moved(target)) || '.' : undefined;
    };
    writeFileSync(page, withLinks(readFileSync(page, 'utf8'), follow));
  }
  mkdirSync(dirname(doc), { recursive: true });
  renameSync(docs, doc);
  for (const page of topPages) renameSync(join(share, page), join(doc, page));
}

/** @param {string} text @param {(link: string) => string | undefined} follow */
function withLinks(text, follow) {
  return text
    .replace(/\[((?:[^[\]\n]|\[[^[\]\n]*\])*)\]\(([^\s():#]+)(#[^\s()]*)?\)/g, (_, label, link, anchor = '') => {
      const target = follow(link);
      return target === undefined ? label : `[${label}](${target}${anchor})`;
    })
    .replace(/(?<=<(?:img|source) [^>]*\bsrc(?:set)?=")[^":]+/g, (link) => follow(link) ?? link);
}
