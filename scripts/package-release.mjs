// npm run package: builds all files of a release from the current commit, and SHA256SUMS. They are the Debian packages
// with and without Node.js, the npm tarball, the kit for servers without apt, the list of the Debian packages that the
// kit is taken from, and the source. Needs root or user namespaces to build the kit's image.
// They go into .farm/farm-VERSION, or --out DIR. --kit-from FARM takes that farm's image debian-13 instead.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { copyFileSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { koffiArchitectures } from './koffi.mjs';
import { readOptions } from './options.mjs';
import { requirePortableNode } from './package-node.mjs';
import { unpackProgram } from './package-program.mjs';
import { manualPackages, ready, top } from './ready.mjs';

const { values } = readOptions(import.meta.url, { out: { type: 'string' }, 'kit-from': { type: 'string' } });
const { version } = JSON.parse(readFileSync(join(top, 'package.json'), 'utf8'));
const out = resolve(values.out ?? join(top, '.farm', `farm-${version}`));

const changes = execFileSync('git', ['status', '--porcelain'], { cwd: top, encoding: 'utf8' });
if (changes !== '') {
  console.error(`A release is built from a commit. Commit or remove these changes first:\n${changes}`);
  process.exit(2);
}
requirePortableNode();
ready(['kmod', 'mmdebstrap', 'squashfs-tools', 'xz-utils', 'zstd', ...manualPackages]);
mkdirSync(out, { recursive: true });

const work = mkdtempSync(join(tmpdir(), 'farm-release-'));
try {
  const files = join(work, 'files');
  mkdirSync(files);
  for (const options of [[], ['--without-node']])
    run(process.execPath, 'scripts/package-deb.mjs', '--out', files, ...options);
  writeTarball(join(files, `farm-${version}.tgz`));
  const source = join(files, `farm-${version}-source.tar.gz`);
  run('git', 'archive', `--prefix=farm-${version}/`, '--output', source, 'HEAD');
  writeKit(join(files, `farm-${version}-kit`));
  publish(files);
} finally {
  // biome-ignore lint/plugin/recursiveDeletion: the same call has created it
  rmSync(work, { recursive: true });
}

/** Standard output is reserved for the list of files. */
function run(command, ...args) {
  execFileSync(command, args, { cwd: top, stdio: ['ignore', 2, 2] });
}

/** Writes what `npm pack` would, but with the manual's site, and for servers of all architectures. */
function writeTarball(path) {
  unpackProgram(join(work, 'package'), koffiArchitectures());
  const reproducibly = ['--sort=name', '--owner=0', '--group=0', '--numeric-owner', '--mtime=1985-10-26 08:15Z'];
  run('tar', '-czf', path, ...reproducibly, '--mode=go=rX', '-C', work, 'package');
}

/** A new farm builds a new image, which has Debian's current security fixes. */
function writeKit(stem) {
  const farm = (...words) => run(process.execPath, 'bin/farm', ...words);
  const given = values['kit-from'];
  const directory = given === undefined ? join(work, 'kit') : resolve(given);
  if (given === undefined) farm('init', directory, '--interface', 'eth1', '--address', '10.11.0.1/24');
  farm('-C', directory, 'image', 'kit', `${stem}.tar.gz`);
  const manifest = JSON.parse(readFileSync(join(directory, 'images/debian-13/current/manifest.json'), 'utf8'));
  const lines = Object.entries({ ...manifest.packages, ...manifest.bootPackages }).map((each) => each.join('='));
  const title = `# The kit's programs are from these packages of Debian ${manifest.suite}, which has their licences and sources.
# Its Node.js is ${process.versions.node} from nodejs.org, with the C and C++ libraries of the machine that has made it.`;
  writeFileSync(`${stem}-packages.txt`, `${[title, ...lines.sort()].join('\n')}\n`);
}

/** SHA256SUMS comes last, so that files of two builds never pass for one release. */
function publish(files) {
  const names = readdirSync(files).sort();
  const sums = join(out, 'SHA256SUMS');
  const digest = (name) =>
    createHash('sha256')
      .update(readFileSync(join(files, name)))
      .digest('hex');
  rmSync(sums, { force: true });
  for (const name of names) copyFileSync(join(files, name), join(out, name));
  writeFileSync(sums, names.map((name) => `${digest(name)}  ${name}\n`).join(''));
  for (const name of [...names, 'SHA256SUMS']) console.log(join(out, name));
}
