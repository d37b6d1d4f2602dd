// Runs the real mmdebstrap and apt on recipes that choose versions, files and architectures, with a mirror of tiny
// packages. They are only unpacked; test/long/image-software.test.ts installs some.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { afterAll, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { FarmError } from '../../../src/base/errors.ts';
import { bootstrap } from '../../../src/image/build/bootstrap.ts';
import { chooseBuildMode } from '../../../src/image/build/build-mode.ts';
import { hostFiles, stagingDirectoryName } from '../../../src/image/build/hooks.ts';
import { parseRecipe } from '../../../src/image/recipe.ts';
import { makePackage, type TinyPackage } from '../../support/tiny-packages.ts';
import { signWithNewKey } from '../../support/vendor-repository.ts';

const offered: readonly TinyPackage[] = [
  { name: 'linux-image-amd64', files: { 'lib/modules/1.0/modules.order': '' } },
  { name: 'busybox-static' },
  ...['1.4', '2.0'].flatMap((version) => [
    { name: 'driver', version },
    { name: 'suite', version, fields: `Depends: libsuite (= ${version})` },
    { name: 'libsuite', version, fields: `Depends: driver (>= ${version}), driver (<< ${version}.1)` },
  ]),
  ...['amd64', 'i386'].map((architecture) => ({ name: 'libc', architecture, fields: 'Multi-Arch: same' })),
  { name: 'editor', fields: 'Depends: mailer | small-mailer\nRecommends: driver' },
  { name: 'mailer' },
  { name: 'small-mailer' },
];
const password = 'hunter2@x';

let top: string;
let server: Server;
let host: string;
let warnings: string[];
/** The command lines of all processes, at each request that has the password. */
let commandLines: string;

beforeAll(async () => {
  top = mkdtempSync(join(tmpdir(), 'farm packages %41-'));
  const files = new Map<string, Buffer>();
  const sha256 = (data: string | Buffer) => createHash('sha256').update(data).digest('hex');
  const stanzas = offered.map((tiny) => {
    const { path, control } = makePackage(top, tiny);
    const deb = readFileSync(path);
    files.set(basename(path), deb);
    return `${control}Filename: ${basename(path)}\nSize: ${deb.length}\nSHA256: ${sha256(deb)}\n`;
  });
  const sums = ['amd64', 'i386'].map((architecture) => {
    const index = stanzas.filter((stanza) => stanza.includes(`Architecture: ${architecture}`)).join('\n');
    const path = `main/binary-${architecture}/Packages`;
    files.set(`dists/trixie/${path}`, Buffer.from(index));
    return ` ${sha256(index)} ${index.length} ${path}\n`;
  });
  const release = `Suite: trixie\nDate: Wed, 01 Jan 2025 00:00:00 UTC\nComponents: main\nSHA256:\n${sums.join('')}`;
  files.set('dists/trixie/InRelease', signWithNewKey(top, [release])[0] ?? Buffer.alloc(0));
  server = createServer(({ url = '', headers }, response) => {
    const [, area, ...path] = decodeURIComponent(url).split('/');
    const file = files.get(path.join('/'));
    if (area === 'closed' && headers.authorization !== `Basic ${btoa(`anna:${password}`)}`)
      return void response.writeHead(401).end();
    if (area === 'closed' && url.endsWith('InRelease')) commandLines += execFileSync('ps', ['-ewwo', 'args']);
    response.statusCode = file === undefined ? 404 : 200;
    response.end(file);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  // With its own Dir::Etc, apt reads no settings of this machine.
  for (const name of ['apt.conf.d', 'auth.conf.d']) mkdirSync(join(top, 'etc', name), { recursive: true });
  writeFileSync(join(top, 'apt.conf'), `Dir::Etc "${top}/etc";\n`);
});
afterAll(() => {
  vi.unstubAllEnvs();
  server.close();
  rmSync(top, { recursive: true });
});
beforeEach(() => {
  vi.stubEnv('APT_CONFIG', join(top, 'apt.conf'));
  vi.stubEnv('http_proxy', undefined);
  writeFileSync(join(top, 'etc/auth.conf.d/site.conf'), '');
  warnings = [];
  commandLines = '';
});

/** Returns the root that the recipe gives, without the files that a build leaves out. `base` has the base's packages. */
async function build(keys: string, base = '[]', mirror = `http://${host}/open`): Promise<string> {
  const head = `from: minimal\nmirror: ${mirror}\nkeyring: vendor.gpg\nupdates: none\nsecurity: none\n`;
  writeFileSync(join(top, 'base.yaml'), `${head}packages: ${base}\n`);
  const recipe = parseRecipe(`from: base\n${keys}`, join(top, 'own.yaml'));
  const temporaryDirectory = mkdtempSync(join(top, 'build-'));
  const options = {
    mode: await chooseBuildMode(temporaryDirectory),
    ids: [],
    temporaryDirectory,
    onProgress: () => {},
    onWarning: (message: string) => void warnings.push(message),
    signal: new AbortController().signal,
  };
  const root = mkdtempSync(join(top, 'root-'));
  const omitted = [...hostFiles, stagingDirectoryName, 'dev'].map((path) => `--exclude=./${path}`);
  execFileSync('tar', ['-xC', root, ...omitted], { input: await bootstrap(recipe, options, buffer) });
  return root;
}

async function unpacked(keys: string, base?: string): Promise<string> {
  const opt = join(await build(keys, base), 'opt');
  const names = existsSync(opt) ? readdirSync(opt).sort() : [];
  return names.map((name) => `${name.replace('_amd64', '')} ${readFileSync(join(opt, name))}`).join(', ');
}

function failure(building: Promise<string>): Promise<string> {
  return building.catch((error: unknown) => {
    if (!(error instanceof FarmError)) throw error;
    return `${error.message}; ${error.hint}`;
  });
}

const pin = (packages: string, version: string) =>
  `files: { /etc/apt/preferences.d/site: { content: "Package: ${packages}\\nPin: version ${version}\\nPin-Priority: 1001\\n" } }`;

describe('a build', { timeout: 120_000 }, () => {
  it.each([
    ['a pin in its files', `packages: [driver]\n${pin('driver', '1.*')}`, '[]', 'driver 1.4'],
    ['a stale pin of a package that it lacks', `packages: [mailer]\n${pin('driver', '0.*')}`, '[]', 'mailer 1.0'],
    [
      "apt's settings in its files",
      `packages: [editor]\nfiles: { /etc/apt/apt.conf.d/10site: { content: 'APT::Install-Recommends "1";' } }`,
      '[]',
      'driver 2.0, editor 1.0, mailer 1.0',
    ],
    [
      "a pattern for a version, in place of its base's, with the dependencies that fit",
      'packages: [suite=1.*]',
      '[suite=2.0]',
      'driver 1.4, libsuite 1.4, suite 1.4',
    ],
    ['a package for i386', 'packages: [libc, libc:i386]', '[]', 'libc 1.0, libc_i386 1.0'],
    ['less than its base', 'packages: [driver-, mailer-]', '[driver, editor]', 'editor 1.0, small-mailer 1.0'],
  ])('takes a recipe with %s', async (_what, keys, base, expected) => {
    expect(await unpacked(keys, base)).toBe(expected);
    expect(warnings).toEqual([]);
  });

  it("takes .deb files with their dependencies, and prefers them to the mirror's", async () => {
    const directory = join(top, 'debs');
    mkdirSync(directory);
    makePackage(directory, { name: 'driver', version: '0.9', fields: 'Depends: mailer' });
    makePackage(directory, { name: 'libsuite', version: '2.0', files: { 'opt/libsuite_amd64': 'patched' } });
    makePackage(directory, { name: 'game', architecture: 'i386', fields: 'Depends: libc' });
    const files = 'debs/driver_0.9_amd64.deb, ./debs/libsuite_2.0_amd64.deb, ./debs/game_1.0_i386.deb';
    expect(await unpacked(`packages: [${files}, suite]`, '[driver]')).toBe(
      'driver 0.9, game_i386 1.0, libc_i386 1.0, libsuite patched, mailer 1.0, suite 2.0',
    );
  });

  it("runs no command of apt's settings on the server", async () => {
    const mark = join(top, 'ran');
    const lists = ['APT::Update::Post-Invoke', 'APT::Install::Pre-Invoke', 'DPkg::Pre-Invoke', 'DPkg::Post-Invoke'];
    const commands = lists.map((key) => `${key} { "touch '${mark}'"; };`).join('\n');
    const files = {
      '/etc/apt/apt.conf.d/10site': { content: commands },
      '/etc/apt/apt.conf': { content: `${commands}\nAPT::Install-Recommends "1";` },
    };
    expect(await unpacked(`packages: [editor]\nfiles: ${JSON.stringify(files)}`)).toContain('driver 2.0');
    expect(existsSync(mark)).toBe(false);
  });

  it('warns if a package that it leaves out does not exist', async () => {
    expect(await unpacked('packages: [gone-]', '[gone, mailer]')).toBe('mailer 1.0');
    expect(warnings).toEqual([expect.stringMatching(/^gone- in the recipe leaves nothing out/)]);
  });

  it.each([
    ['packages: [driver=1.3]', /^packages: in the recipe asks for driver 1.3, but the archives have only 2.0, 1.4;/],
    [`packages: [suite]\n${pin('dri*', '0.*')}`, /^\/etc\/apt\/preferences.d\/site of the recipe pins driver to 0.\*/],
    ['packages: [driver/trixie-backports]', /has driver\/trixie-backports, but no repository with that suite/],
    ['packages: [drivr=1.4]', /^trixie has no package drivr;/],
    ['packages: [suite=1.4, libsuite=2.0]', /^apt cannot install the recipe's packages:\n.*suite : Depends: libsuite/],
    ['packages: [libsuite, driver-]', /libsuite : Depends: driver.*; the recipe leaves out driver;/s],
    ['packages: [./base.yaml.deb]', /base.yaml.deb is not a Debian package/],
    ['packages: [./arm_1.0_arm64.deb]', /is a package for the architecture "arm64"/],
    [
      'packages: [driver]\nfiles: { /etc/apt/apt.conf.d/10site: { content: "a b c" } }',
      /^apt cannot read \/etc\/apt\/apt.conf.d\/10site/,
    ],
  ])('explains why it fails with %j', async (keys, expected) => {
    writeFileSync(join(top, 'base.yaml.deb'), '<html>Please log in</html>');
    makePackage(top, { name: 'arm', architecture: 'arm64' });
    expect(await failure(build(keys))).toMatch(expected);
  });
});

describe("a mirror's password", { timeout: 120_000 }, () => {
  const filesWithPassword = (root: string) =>
    readdirSync(root, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile() && readFileSync(join(entry.parentPath, entry.name)).includes('hunter2'))
      .map(({ name }) => name);

  it("can be in the server's auth.conf.d, as the hint says", async () => {
    const attempt = () => build('packages: [driver]', '[]', `http://${host}/closed`);
    const [, line = ''] = /write the line "(.*)"/.exec(await failure(attempt())) ?? [];
    const entry = line.replace('USER', 'anna').replace('PASSWORD', password);
    writeFileSync(join(top, 'etc/auth.conf.d/site.conf'), `machine other.test login a password b\n${entry}`);
    expect(filesWithPassword(await attempt())).toEqual([]);
  });

  it("can be in the recipe's addresses, and then is in no file and no command line", async () => {
    const url = `http://anna:${encodeURIComponent(password)}@${host}/closed`;
    const vendor = `repositories: { vendor: { url: "${url}", suite: trixie } }\npackages: [driver]`;
    for (const root of [await build(vendor), await build('packages: [driver]', '[]', url)])
      expect(filesWithPassword(root)).toEqual([]);
    expect(commandLines).toContain(`deb http://${host}/closed trixie`);
    expect(commandLines).not.toContain('anna:');
  });

  it('is in no message', async () => {
    const message = await failure(build('packages: [driver]', '[]', `http://anna:hunter3@${host}/closed`));
    expect(message).toContain('401');
    expect(message).not.toContain('hunter');
  });
});
