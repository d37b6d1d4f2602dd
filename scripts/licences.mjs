// Collects the licences of the npm packages that the build copies into its bundles.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { top } from './ready.mjs';

/** The licences of other projects' code that is compiled into a package. */
const vendoredLicences = { koffi: ['vendor/node-addon-api/LICENSE.md', 'vendor/node-api-headers/LICENSE'] };

/**
 * Returns the licence notices that bundles of `files` require.
 * @param {readonly string[]} files
 */
export function noticesOf(files) {
  const packages = new Set(files.flatMap((file) => /node_modules\/.*/.exec(packageOf(file))?.[0] ?? []));
  // The MPL requires a word on where the source is.
  const heading =
    "farm's programs contain copies of these npm packages. To get the source of one, run: npm pack NAME@VERSION";
  return `${heading}\n\n${[...packages].sort().map(notice).join('\n')}`;
}

/** Returns the directory of the innermost package that contains `file`, or '' for one of farm's own files. */
function packageOf(file) {
  return /.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(file)?.[0] ?? '';
}

/** Returns the notice of the package in `path`, such as node_modules/yaml. */
export function notice(path) {
  const { name, version, license } = JSON.parse(readFileSync(join(top, path, 'package.json'), 'utf8'));
  const file = readdirSync(join(top, path)).find((each) => /^(?:licen[cs]e|copying)(?:\.|$)/i.test(each));
  if (file === undefined) throw new Error(`the bundled package ${name} has no licence file`);
  const texts = [file, ...(vendoredLicences[name] ?? [])].map((each) => readFileSync(join(top, path, each), 'utf8'));
  return `${name} ${version}, ${license}:\n\n${indented(texts.join('\n'))}\n`;
}

/** @param {string} text */
export function indented(text) {
  return text.trim().replace(/^/gm, '  ');
}
