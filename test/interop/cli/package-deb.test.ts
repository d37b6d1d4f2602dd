// Tests that the Debian package is reproducible, follows Debian's layout, and runs. For a clean Debian 13, use npm run
// test:deb.
import { execFile, execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readdirSync, readFileSync, readlinkSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';

const top = fileURLToPath(new URL('../../..', import.meta.url));
const work = mkdtempSync(join(tmpdir(), 'farm-deb-'));
const root = join(work, 'root');
afterAll(() => rmSync(work, { recursive: true }));

let deb = '';
/** The same package, built by a user with another umask, in another time zone. */
let again = '';
const { version } = JSON.parse(readFileSync(join(top, 'package.json'), 'utf8'));

async function build(out: string, umask: string): Promise<string> {
  const env = { ...process.env, SOURCE_DATE_EPOCH: '1763740800', TZ: umask === '077' ? 'Asia/Tokyo' : 'UTC' };
  const line = `umask ${umask}; exec "$0" scripts/package-deb.mjs --without-node --out "$1"`;
  const { stdout } = await promisify(execFile)('sh', ['-c', line, process.execPath, join(work, out)], {
    cwd: top,
    env,
  });
  return stdout.trim();
}

const dpkg = (...words: readonly string[]): string => execFileSync('dpkg-deb', words, { encoding: 'utf8' });

beforeAll(async () => {
  [deb, again] = await Promise.all([build('one', '022'), build('two', '077')]);
  dpkg('-x', deb, root);
}, 300_000);

describe('the Debian package', () => {
  it('is identical when built by another user in another time zone', () => {
    expect(deb).toBe(join(work, 'one', `farm_${version}_all.deb`));
    expect(again).not.toBe(deb);
    expect(readFileSync(again).equals(readFileSync(deb))).toBe(true);
  });

  it('has a manual whose links and pictures lead to its own files', () => {
    const doc = join(root, 'usr/share/doc/farm');
    const pages = readdirSync(doc, { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.md'));
    const targets = pages.flatMap((page) =>
      [...readFileSync(join(doc, page), 'utf8').matchAll(/(?:\]\(|\bsrc(?:set)?=")([^\s()":#]+)[#)"]/g)].map(
        ([, link = '']) => join(doc, dirname(page), link),
      ),
    );
    expect(targets).toEqual(expect.arrayContaining(['README.md', 'page-dark.png'].map((name) => join(doc, name))));
    expect(targets.length).toBeGreaterThan(800);
    expect(targets.filter((path) => !existsSync(path))).toEqual([]);
  });

  it('has no checksum for a file behind a symlink, which dpkg does not count as its own', () => {
    const sums = dpkg('--info', deb, 'md5sums');
    expect(sums).toContain('  usr/share/farm/manual/index.html\n');
    expect(sums).not.toContain('usr/share/doc/farm/html/');
  });

  it("has the manual's site where the server and a reader look for it, and the licences of its theme", () => {
    for (const site of ['usr/share/farm/manual', 'usr/share/doc/farm/html'])
      expect(readFileSync(join(root, site, 'search/search_index.json'), 'utf8')).toContain('PXE-E53');
    expect(readFileSync(join(root, 'usr/share/doc/farm/copyright'), 'utf8')).toMatch(
      /mkdocs-material \d.*\n {2}rxjs: Apache.*Martin Donath/s,
    );
  });

  it('prints the sections that messages cite', () => {
    const words = [join(root, 'usr/bin/farm'), 'docs', 'images/building#firmware'];
    expect(execFileSync(process.execPath, words, { encoding: 'utf8' })).toMatch(/^## Firmware\n/);
  });

  it('declares its dependencies', () => {
    const field = (name: string): string => dpkg('-f', deb, name).trim();
    expect([field('Version'), field('Architecture')]).toEqual([version, 'all']);
    expect(field('Depends')).toBe('iproute2, nftables, wireguard-tools');
    expect(field('Recommends').split(', ')).toEqual(
      expect.arrayContaining(['mmdebstrap', 'squashfs-tools', 'openssh-client']),
    );
    expect(field('Suggests')).toContain('qemu-system-x86');
  });

  it('has only root-owned, architecture-independent files with the given timestamp', () => {
    const lines = dpkg('-c', deb).trim().split('\n');
    expect(lines.length).toBeGreaterThan(500);
    expect(
      lines.filter(
        (line) => !/^[-dl]rwxr[-w]xr-x root\/root |^[-l]rw-r--r-- root\/root |^lrwxrwxrwx root\/root /.test(line),
      ),
    ).toEqual([]);
    expect(lines.filter((line) => !/ 2025-11-21 \d\d:\d\d /.test(line))).toEqual([]);
    // The library for CRIU runs on the nodes, like the deputy. koffi is there for servers of every architecture.
    const builds = ['arm', 'arm64', 'ia32', 'loong64', 'ppc64', 'riscv64', 'x64'].flatMap((name) => `${name}-glibc`);
    expect(lines.filter((line) => /\.(?:node|bare|so|map|ts)$|node_modules/.test(line))).toEqual([
      expect.stringMatching(/\/farm-criu\.so$/),
      ...builds.map((build) => expect.stringContaining(`/dist/native/koffi-${build}.node`)),
    ]);
  });

  it('puts each kind of file where Debian looks for it', () => {
    expect(readlinkSync(join(root, 'usr/bin/farm'))).toBe('../share/farm/bin/farm');
    const page = execFileSync('gzip', ['-dc', join(root, 'usr/share/man/man1/farm-node-list.1.gz')], {
      encoding: 'utf8',
    });
    expect(page).toMatch(/^\.TH /);
    expect(readdirSync(join(root, 'usr/share/man/man5'))).toEqual(['farm-recipe.5.gz', 'farm.yaml.5.gz']);
    // Users' files name these paths in their first line.
    expect(readdirSync(join(root, 'usr/share/farm/dist/schemas'))).toEqual(['farm.json', 'recipe.json']);
    expect(readFileSync(join(root, 'usr/share/bash-completion/completions/farm'), 'utf8')).toContain(
      'complete -o default -F _farm farm',
    );
    expect(readFileSync(join(root, 'usr/share/zsh/vendor-completions/_farm'), 'utf8')).toMatch(/^#compdef farm\n/);
    expect(readFileSync(join(root, 'usr/share/fish/vendor_completions.d/farm.fish'), 'utf8')).toContain(
      'complete -c farm',
    );
    expect(readFileSync(join(root, 'usr/share/doc/farm/reference/errors.md'), 'utf8')).toContain('`port.taken`');
    expect(readFileSync(join(root, 'usr/share/doc/farm/CHANGELOG.md'), 'utf8')).toContain(`\n## ${version}\n`);
    const copyright = readFileSync(join(root, 'usr/share/doc/farm/copyright'), 'utf8');
    const packagesIn = (text: string): readonly string[] =>
      [...text.matchAll(/^([\w@/-]+) \d[\w.-]*, [\w.-]+:$/gm)].map(([, name = '']) => name);
    const copied = packagesIn(readFileSync(join(top, 'dist/licences.txt'), 'utf8'));
    expect(copied).toEqual(expect.arrayContaining(['zod', 'yaml', 'pino', 'handlebars', 'commander', 'diff']));
    expect(copyright).toMatch(/To get the source.*\nical\.js [\d.]+, MPL-2\.0:/s);
    expect(packagesIn(copyright)).toEqual(expect.arrayContaining([...copied]));
  });

  it('has a service for /srv/farm that is not started automatically', () => {
    const unit = readFileSync(join(root, 'usr/lib/systemd/system/farm.service'), 'utf8');
    expect(unit).toContain('\nExecStart=/usr/bin/farm -C /srv/farm serve\n');
    expect(unit).toContain('\nAssertPathExists=/srv/farm/farm.yaml\n');
    const scripts = dpkg('-I', deb, 'postinst') + dpkg('-I', deb, 'prerm') + dpkg('-I', deb, 'postrm');
    expect(scripts).not.toMatch(/enable|\bstart\b|try-restart/);
  });

  it("keeps needrestart from restarting farm's services, and no others", () => {
    const settings = '/etc/needrestart/conf.d/farm.conf';
    expect(dpkg('-I', deb, 'conffiles')).toBe(`${settings}\n`);
    // needrestart.conf evaluates the file like this, and needrestart then takes the first pattern that matches.
    const spared = /* perl */ `
      our %nrconf = (override_rc => { qr/^dbus/ => 0 });
      my ($file, @units) = @ARGV;
      defined do $file or die "$file: $@$!";
      for my $unit (@units) {
        print "$unit\\n" if grep { $unit =~ $_ && !$nrconf{override_rc}{$_} } keys %{ $nrconf{override_rc} };
      }`;
    const kept = ['dbus.service', 'farm.service', 'farm-batch.service', 'farm-nfsd.service'];
    const args = ['-e', spared, join(root, settings), ...kept, 'farmer.service', 'ssh.service'];
    expect(execFileSync('perl', args, { encoding: 'utf8' }).trimEnd().split('\n')).toEqual(kept);
  });

  /** Runs one of the package's scripts on a system with these versions of Node.js, each of which prints its name. */
  function withNodes(script: string, versions: Readonly<Record<string, string>>, ...args: readonly string[]) {
    const directory = mkdtempSync(join(work, 'nodes-'));
    for (const [name, says] of Object.entries(versions)) {
      const program = `#!/bin/sh\n[ "$1" = --version ] && echo ${says} || echo ${name} "$1"\n`;
      writeFileSync(join(directory, name), program, { mode: 0o755 });
    }
    const moved = script
      .replace('/usr/libexec/farm/nodejs/bin/node', join(directory, 'own'))
      .replace(/in \/usr\/local\/bin\/node( \$own|) \/usr\/bin\/node/, `in ${directory}/local$1 ${directory}/system`);
    const env = { ...process.env, DPKG_MAINTSCRIPT_ARCH: 'own' in versions ? 'amd64' : 'all' };
    const { status, stdout, stderr } = spawnSync('sh', ['-c', moved, 'sh', ...args], { encoding: 'utf8', env });
    return { status, stdout, stderr };
  }
  const chooser = (): string => readFileSync(join(root, 'usr/libexec/farm/node'), 'utf8');

  it.each([
    [{ own: 'v26.1.0' }, 'own'],
    [{ own: 'v26.1.0', system: 'v20.19.2', local: '' }, 'own'],
    [{ own: 'v26.1.0', system: 'v26.2.0' }, 'own'],
    [{ own: 'v26.1.0', local: 'v26.2.0' }, 'local'],
    [{ system: 'v30.1.0', local: 'v25.9.0' }, 'system'],
    [{ system: 'v20.19.2', local: 'v26.0.0' }, 'local'],
  ])('with Node.js %j, installs and chooses the %s one', (versions, chosen) => {
    expect(withNodes(dpkg('-I', deb, 'preinst'), versions, 'install')).toEqual({ status: 0, stdout: '', stderr: '' });
    expect(withNodes(chooser(), versions, 'a b')).toEqual({ status: 0, stdout: `${chosen} a b\n`, stderr: '' });
  });

  it.each([{}, { system: 'v20.19.2', local: 'v25.9.0' }])('with Node.js %j, neither installs nor runs', (versions) => {
    const stderr = expect.stringContaining('Node.js 26 or newer');
    for (const action of ['install', 'upgrade'])
      expect(withNodes(dpkg('-I', deb, 'preinst'), versions, action)).toEqual({ status: 1, stdout: '', stderr });
    expect(withNodes(chooser(), versions)).toEqual({ status: 2, stdout: '', stderr });
  });

  it.each([
    ['sealed: true\nusers_from_server: 1000-1999\n', 1],
    ['sealed: true\nusers_from_server:\n  uids: 1000-1999\n  # passwords: true\n', 1],
    ['sealed: true\nusers_from_server: { uids: 1000-1999, passwords: true }\n', 0],
    ['sealed: false\nusers_from_server: 1000-1999\n', 0],
  ])('before an upgrade of a farm with %j, ends with %i', (text, status) => {
    const farm = mkdtempSync(join(work, 'farm-'));
    writeFileSync(join(farm, 'farm.yaml'), text);
    // The rest of the script concerns this machine's running servers.
    const [checks = ''] = dpkg('-I', deb, 'preinst').replace('/srv/farm', farm).split('# A running server');
    const stderr = status === 0 ? '' : expect.stringContaining('passwords: true');
    expect(withNodes(checks, { own: 'v26.1.0' }, 'upgrade')).toEqual({ status, stdout: '', stderr });
  });

  it.each([
    ['hours_time_zone: Europe/London', 0, /^$/],
    ['hours_time_zone: EST', 1, /farm\.yaml:3:.*America\/New_York.*dpkg --configure farm/s],
    ['profiles: { default: { hours: Mon 1:00-5:00 } }', 1, /two meanings.*would not run again/s],
  ])('after an upgrade of a farm with %j, ends with %i', (line, status, stderr) => {
    const farm = mkdtempSync(join(work, 'farm-'));
    const networks = 'networks: { main: { interface: eth1, address: 10.11.0.1/24 } }';
    writeFileSync(join(farm, 'farm.yaml'), `name: lab\n${networks}\n${line}\n`);
    const script = dpkg('-I', deb, 'postinst')
      .replace('/srv/farm', farm)
      .replace(/\/(?:run|etc)\/systemd\/system/g, join(farm, 'none'))
      .replace('/usr/bin/farm', `${process.execPath} ${root}/usr/bin/farm`);
    expect(withNodes(script, {}, 'configure', '0.6.0')).toMatchObject({
      status,
      stderr: expect.stringMatching(stderr),
    });
  });

  it('runs from its unpacked location', () => {
    const farm = (...words: readonly string[]): string =>
      execFileSync(process.execPath, [join(root, 'usr/bin/farm'), ...words], { encoding: 'utf8', cwd: '/' });
    expect(farm('--version')).toBe(`${version}\n`);
    const directory = join(work, 'lab');
    farm('init', directory, '--interface', 'eth1', '--address', '10.11.0.1/24');
    farm('-C', directory, 'add-node', '52:54:00:12:34:56');
    farm('-C', directory, 'render', '--out', join(work, 'rendered'));
    expect(readFileSync(join(work, 'rendered/etc/openmosix.map$$CLIENT$$'), 'utf8')).toMatch(/^1 +10\.11\.0\.10 +1$/m);
  });
});
