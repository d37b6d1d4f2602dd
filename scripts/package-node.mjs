// Provides the Node.js of the Debian package for amd64: conda-forge's build, with the libraries that it links, since
// Debian 12's are too old for it. package-node.json pins each conda package by its SHA-256.
import { execFileSync, spawnSync } from 'node:child_process';
import { copyFileSync, existsSync, mkdirSync, readdirSync, readFileSync, realpathSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { indented } from './licences.mjs';
import { top } from './ready.mjs';

/** @typedef {{ name: string, version: string, build: string, sha256: string }} Pin */
/** @typedef {Pin & { license: string, files: string[], extracted_package_dir: string }} Installed */

export const pinsFile = join(top, 'scripts/package-node.json');
/** scripts/debian/node looks for it here. */
export const nodeDirectory = '/usr/libexec/farm/nodejs';

/** The libraries of Debian's libc6. */
const systemLibraries = /^(?:lib(?:c|m|dl|rt|pthread)|ld-linux-x86-64)\.so\.\d$/;

/** Exits with status 2 if micromamba is missing. */
export function requireMicromamba() {
  if (spawnSync('micromamba', ['--version']).status === 0) return;
  console.error('The package with Node.js needs micromamba, which fetches that from conda-forge. Install it first.');
  console.error('npm run package:deb builds a package without it, for a server that has Node.js 26.');
  process.exit(2);
}

/**
 * Installs conda packages into `prefix`, and returns those that Node.js needs to run, with their files.
 * @param {string} prefix @param {readonly string[]} words specifications and options of micromamba
 */
export function installFromConda(prefix, words) {
  const source = ['--override-channels', '--channel', 'conda-forge', '--platform', 'linux-64'];
  // OpenSSL would otherwise read its settings and modules from the path of this build, which anybody could create.
  const place = ['--prefix', prefix, '--relocate-prefix', nodeDirectory];
  // With --quiet, micromamba does not say why it has failed.
  const { status, stdout, stderr, error } = spawnSync(
    'micromamba',
    ['create', '--yes', ...source, ...place, ...words],
    {
      encoding: 'utf8',
    },
  );
  if (status !== 0) throw new Error(`micromamba cannot fetch Node.js:\n${error?.message ?? stdout + stderr}`);
  const files = linkedFiles(prefix);
  const owned = files.map((path) => relative(realpathSync(prefix), realpathSync(join(prefix, path))));
  /** @type {Installed[]} */
  const installed = readdirSync(join(prefix, 'conda-meta'))
    .filter((name) => name.endsWith('.json'))
    .sort()
    .map((name) => JSON.parse(readFileSync(join(prefix, 'conda-meta', name), 'utf8')));
  return { files, packages: installed.filter((each) => each.files.some((path) => owned.includes(path))) };
}

/** Returns bin/node and all libraries that it loads, as paths below `prefix`. */
function linkedFiles(/** @type {string} */ prefix) {
  const files = new Set(['bin/node']);
  for (const file of files) {
    const dynamic = execFileSync('readelf', ['--dynamic', join(prefix, file)], { encoding: 'utf8' });
    for (const [, name = ''] of dynamic.matchAll(/\(NEEDED\).*\[(.+)\]/g)) {
      if (systemLibraries.test(name)) continue;
      if (!existsSync(join(prefix, 'lib', name))) throw new Error(`${file} needs ${name}, which no package provides`);
      files.add(`lib/${name}`);
    }
  }
  return [...files];
}

/**
 * Copies the pinned Node.js to `nodeDirectory` below `root`, and returns its part of the copyright file.
 * @param {string} root @param {string} prefix a path for micromamba, which must not exist
 */
export function addNode(root, prefix) {
  /** @type {Pin[]} */
  const pins = JSON.parse(readFileSync(pinsFile, 'utf8'));
  const specifications = pins.map(({ name, version, build }) => `${name}==${version}=${build}`);
  const { files, packages } = installFromConda(prefix, ['--no-deps', ...specifications]);
  // micromamba has checked each download against the digest that it records.
  for (const { name, sha256 } of packages) {
    const pinned = pins.find((pin) => pin.name === name)?.sha256;
    if (sha256 !== pinned) throw new Error(`the SHA-256 of ${name} is ${sha256}, but ${pinsFile} has ${pinned}`);
  }
  for (const file of files) {
    mkdirSync(dirname(join(root, nodeDirectory, file)), { recursive: true });
    copyFileSync(join(prefix, file), join(root, nodeDirectory, file));
  }
  return `${nodeDirectory} contains files of these conda-forge packages, whose recipes name their sources.
On Debian, /usr/share/common-licenses has the texts of the GPL-3 and Apache-2.0.

${packages.map(notice).join('\n')}`;
}

function notice(/** @type {Installed} */ { name, version, build, license, extracted_package_dir: directory }) {
  const texts = ['info/licenses', 'share/licenses']
    .map((path) => join(directory, path))
    .filter(existsSync)
    .flatMap((path) => readdirSync(path, { recursive: true, withFileTypes: true }))
    .flatMap((entry) => (entry.isFile() ? join(entry.parentPath, entry.name) : []))
    .sort()
    .map((path) => readFileSync(path, 'utf8'));
  // SQLite is in the public domain, and has a blessing instead.
  if (texts.length === 0 && license !== 'blessing') throw new Error(`${basename(directory)} has no licence file`);
  return `${name} ${version} (build ${build}), ${license}:\n\n${indented(texts.join('\n') || 'Public domain.')}\n`;
}
