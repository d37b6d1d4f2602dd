// Lists farm's runtime dependencies from package-lock.json, and formats their licences for Debian's copyright file and
// dist/.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { top } from './ready.mjs';

/**
 * Dependencies that are never loaded: bare-* target another runtime and ship binaries for every platform; uglify-js is
 * for a handlebars tool.
 */
const unused = /^node_modules\/(?:bare-[^/]+|uglify-js)$/;

/** Lists the packages that farm needs, sorted by path. */
export function productionPackages() {
  const { packages } = JSON.parse(readFileSync(join(top, 'package-lock.json'), 'utf8'));
  return Object.entries(packages)
    .filter(([path, { dev }]) => path !== '' && dev !== true && !unused.test(path))
    .map(([path, { version, license }]) => ({ path, version, license }))
    .sort((one, other) => (one.path < other.path ? -1 : 1));
}

/**
 * Writes the text of /usr/share/doc/farm/copyright. It only refers to the Apache licence, which every Debian system
 * has.
 */
export function copyright(own, ownLicense) {
  const parts = productionPackages().map((each) => {
    const text =
      each.license === 'Apache-2.0'
        ? 'On Debian systems its text is in /usr/share/common-licenses/Apache-2.0.'
        : licenceOf(each.path);
    return notice(each, `, in /usr/share/farm/${each.path}`, text);
  });
  return `farm, ${ownLicense}:\n\n${indented(own)}\n\nThe npm packages that it is installed with, of some of which /usr/share/farm/dist has copies:\n\n${parts.join('\n')}`;
}

/** Returns the licence notices required for a bundle of `files`. */
export function noticesOf(files) {
  const names = new Set(files.flatMap((file) => /.*node_modules\/((?:@[^/]+\/)?[^/]+)\//.exec(file)?.[1] ?? []));
  const packages = productionPackages().filter(({ path }) => names.delete(nameOf(path)));
  if (names.size > 0) throw new Error(`bundled, and in no list of what farm runs with: ${[...names].join(', ')}`);
  return `The files beside this one have copies of these npm packages:\n\n${packages.map((each) => notice(each, '', licenceOf(each.path))).join('\n')}`;
}

function notice({ path, version, license }, where, text) {
  return `${nameOf(path)} ${version}, ${license}${where}:\n\n${indented(text)}\n`;
}

function nameOf(path) {
  return path.replace(/^.*node_modules\//, '');
}

function indented(text) {
  return text.trim().replace(/^/gm, '  ');
}

function licenceOf(path) {
  const file = readdirSync(join(top, path)).find((each) => /^(?:licen[cs]e|copying)(?:\.|$)/i.test(each));
  if (file !== undefined) return readFileSync(join(top, path, file), 'utf8');
  const { author, license } = JSON.parse(readFileSync(join(top, path, 'package.json'), 'utf8'));
  const by = typeof author === 'string' ? author : author?.name;
  if (by === undefined) throw new Error(`nothing says who wrote ${nameOf(path)}`);
  return `Copyright ${by}. Its authors give it under the ${license} licence, without the text.`;
}
