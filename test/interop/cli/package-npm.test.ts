// Tests that `npm install -g` of the tarball works without the source tree.
import { execFileSync, spawnSync } from 'node:child_process';
import {
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';

const source = fileURLToPath(new URL('../../..', import.meta.url));
const top = realpathSync(mkdtempSync(join(tmpdir(), 'farm-npm-')));
const prefix = join(top, 'prefix');
const home = join(top, 'home');
const directory = join(home, 'lab');
afterAll(() => rmSync(top, { recursive: true }));

const env = { PATH: `${join(prefix, 'bin')}:${process.env['PATH']}`, HOME: home, LC_ALL: 'C.UTF-8' };

function farm(...words: readonly string[]): string {
  return execFileSync('farm', words, { encoding: 'utf8', cwd: home, env });
}

/** Lists the files below `below` in a package whose paths match `pattern`. */
function filesOf(root: string, below: string, pattern = /./): readonly string[] {
  if (!existsSync(join(root, below))) return [];
  return readdirSync(join(root, below), { recursive: true, encoding: 'utf8' })
    .filter((path) => pattern.test(path) && !lstatSync(join(root, below, path)).isDirectory())
    .sort();
}

beforeAll(() => {
  mkdirSync(home);
  // `npm test` has already built it, so skip npm's rebuild.
  const packed = execFileSync('npm', ['pack', '--ignore-scripts', '--silent', '--pack-destination', top], {
    cwd: source,
    encoding: 'utf8',
  }).trim();
  const options = ['--global', '--prefix', prefix, '--offline', '--no-audit', '--no-fund'];
  execFileSync('npm', ['install', ...options, join(top, packed)], { cwd: top, stdio: 'pipe' });
});

describe('installed by npm', () => {
  const installed = join(prefix, 'lib/node_modules/farm');
  const featureTemplates = filesOf(source, 'src', /^features\/[^/]+\/templates\//);

  it('has runtime files and docs, but no development files', () => {
    expect(readdirSync(installed).sort()).toEqual([
      'CHANGELOG.md',
      'LICENSE',
      'README.md',
      'bin',
      'dist',
      'docs',
      'images',
      'package.json',
      ...(featureTemplates.length > 0 ? ['src'] : []),
      'templates',
    ]);
    expect(filesOf(installed, 'src')).toEqual(featureTemplates);
  });

  it('has each program once, as a bundle', () => {
    expect(filesOf(installed, 'dist')).toEqual([
      'agent/farm-agent.mjs',
      'agent/farm-criu.so',
      'agent/farm-deputy',
      'agent/farm-files.cjs',
      'agent/farm-mfs.cjs',
      'agent/farm-tools.mjs',
      'agent/mosrun',
      'cli/main.js',
      'cli/outlines.json',
      'cli/report-words.json',
      'cli/version',
      'farm/programs.cjs',
      'farm/worker.js',
      'initramfs/farm-pack',
      'lab/guest-relay.js',
      'lab/supervisor.js',
      'licences.txt',
      'native/koffi-x64-glibc.node',
      'page/files/icon.svg',
      'page/files/index.html',
      'page/files/page.css',
      'page/files/page.js',
      'schemas/farm.json',
      'schemas/recipe.json',
      'server/nfs-process.js',
    ]);
  });

  it('prints its version', () => {
    expect(farm('--version')).toBe(`${JSON.parse(readFileSync(join(source, 'package.json'), 'utf8')).version}\n`);
  });

  it('creates a farm, adds a node and renders its files', () => {
    expect(farm('init', directory, '--name', 'lab', '--interface', 'eth1', '--address', '10.11.0.1/24')).toContain(
      'next: farm image build',
    );
    farm('-C', directory, 'add-node', '52:54:00:12:34:56');
    expect(JSON.parse(farm('-C', directory, 'node', 'list', '--json'))).toMatchObject([
      { name: 'n1', mac: '52:54:00:12:34:56' },
    ]);
    farm('-C', directory, 'render', '--out', join(top, 'rendered'));
    expect(readFileSync(join(top, 'rendered/etc/openmosix.map$$CLIENT$$'), 'utf8')).toMatch(/^1 +10\.11\.0\.10 +1$/m);
    // The node agent ships in the package.
    expect(readFileSync(join(top, 'rendered/usr/lib/farm/farm-agent.mjs$$CLIENT$$')).length).toBeGreaterThan(100_000);
  });

  it('has its recipes, manual pages, completion and service', () => {
    expect(farm('docs', 'images/building#firmware')).toMatch(/^## Firmware\n/);
    farm('man', '--out', join(top, 'man'));
    expect(execFileSync('man', ['-P', 'cat', '-l', join(top, 'man/farm.1')], { encoding: 'utf8', env })).toContain(
      'add-node',
    );
    const { status } = spawnSync('bash', ['-n'], { input: farm('completion', 'bash') });
    expect(status).toBe(0);
    expect(farm('-C', directory, 'completion', 'words', '--', 'node', 'show', 'n')).toContain('n1\n');
    expect(farm('-C', directory, 'unit')).toContain(` ${join(installed, 'bin/farm')} -C ${directory} serve\n`);
    expect(existsSync(join(installed, 'images/debian-13.yaml'))).toBe(true);
    expect(existsSync(join(installed, 'dist/schemas/farm.json'))).toBe(true);
  });

  it('starts its subprocesses', () => {
    // Startup proceeds until it finds the interface missing.
    const { status, stderr } = spawnSync('farm', ['-C', directory, 'serve'], {
      encoding: 'utf8',
      cwd: home,
      env,
      timeout: 30_000,
    });
    expect({ status, stderr }).toEqual({
      status: 2,
      stderr: expect.stringContaining('there is no network interface eth1'),
    });
  });
});
