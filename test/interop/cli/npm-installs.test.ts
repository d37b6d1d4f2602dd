// Installs farm by the manual's commands with only Node.js and the tools that it names, and serves real clients.
import { execFile, execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { registryCertificates } from '../../support/certificates.ts';
import { top } from '../../support/farm-under-test.ts';
import { itInLongForm } from '../../support/long-form.ts';
import { WiredRoom } from '../support/wired-room.ts';

const scratch = mkdtempSync(join(tmpdir(), 'farm-versions-'));
const { version } = JSON.parse(readFileSync(join(top, 'package.json'), 'utf8'));
const env = { ...process.env, ...registryCertificates, npm_config_prefer_offline: 'true', npm_config_audit: 'false' };
/** The latest major version of npm is installed here, since the one that comes with Node.js may be older. */
const npmPrefix = join(top, '.farm/npm12');
const path = `${npmPrefix}/bin:${dirname(process.execPath)}`;
/** The compiler is there only under its plain name. Git's scripts need basename, sed and uname. */
const buildTools = ['npm', 'sh', 'git', 'basename', 'sed', 'uname', 'gcc', 'as', 'ld'];

beforeAll(() => {
  if (!existsSync(join(npmPrefix, 'bin/npm')))
    execFileSync('npm', ['install', '--global', '--prefix', npmPrefix, 'npm@12'], { env, stdio: 'pipe' });
  // Older versions of npm would rebuild the program under the other tests, in spite of --ignore-scripts.
  execFileSync('npm', ['pack', '--ignore-scripts', '--silent', '--pack-destination', scratch], {
    cwd: top,
    env: { ...env, PATH: path },
  });
}, 600_000);
afterAll(() => rmSync(scratch, { recursive: true }));

/** Returns the command of the installation page that contains `word`. */
function documented(word: string): string {
  const page = 'docs/getting-started/installation.md';
  const commands = readFileSync(join(top, page), 'utf8').match(/^ {4}.*/gm);
  const found = commands?.find((line) => line.includes(word));
  if (found === undefined) throw new Error(`${page} has no command with ${word}`);
  return found.replace('VERSION', version).replace('/srv/git/farm', top);
}

/** Runs `script` where only Node.js and `tools` can be found, and returns the prefix that it has installed into. */
async function install(tools: readonly string[], script: string): Promise<string> {
  const prefix = mkdtempSync(join(scratch, 'prefix-'));
  const bin = join(prefix, 'bin');
  mkdirSync(bin);
  for (const tool of ['node', ...tools]) {
    const found = `${path}:/usr/bin`.split(':').find((directory) => existsSync(join(directory, tool)));
    symlinkSync(`${found}/${tool}`, join(bin, tool));
  }
  await promisify(execFile)('/bin/sh', ['-ec', script.replaceAll('/usr/local', prefix)], {
    cwd: scratch,
    env: { ...env, PATH: bin, npm_config_prefix: prefix },
  });
  return prefix;
}

async function expectToServe(prefix: string): Promise<void> {
  for (const program of ['agent/farm-deputy', 'initramfs/farm-pack'])
    expect(existsSync(`${prefix}/lib/node_modules/farm/dist/${program}`), program).toBe(true);
  const room = new WiredRoom('nv');
  onTestFinished(() => room.remove());
  await room.build();
  // The server reads ACLs through a private part of Node.js (docs/packages.md).
  const note = join(room.directory, 'shared/home/note');
  writeFileSync(note, 'for one user', { mode: 0o600 });
  execFileSync('setfacl', ['-m', 'u:1234:r', note]);
  // A deprecation warns of the next version in which the server would not start.
  await room.serve([join(prefix, 'bin/node'), '--throw-deprecation', join(prefix, 'bin/farm')]);
  expect(await room.lease('n1')).toContain('10.11.0.11,');
  for (const scheme of ['tftp', 'http'])
    expect(await room.sh('n1', `curl -sS ${scheme}://10.11.0.1/ipxe.efi`)).toContain('a loader');
  expect(await room.nfs('n1', 'nfs-cat URL/etc/hostname')).toMatch(/^n1\n/);
  expect(await room.nfs('n1', 'nfs-cat URL/home/note', 1234)).toContain('for one user');
}

describe('farm serves DHCP, TFTP, HTTP and NFS', { timeout: 600_000 }, () => {
  test('from the tarball, with only Node.js and npm', async () => {
    await expectToServe(await install(['npm'], documented('-g ./farm-VERSION.tgz')));
  });

  test('from the tarball, without npm', async () => {
    const script = ['mkdir -p', 'tar -xzf', 'ln -s'].map((word) => documented(word)).join('\n');
    await expectToServe(await install(['mkdir', 'tar', 'gzip', 'ln'], script));
  });

  itInLongForm('from a git URL, with npm 12 and a plain gcc', async () => {
    await expectToServe(await install(buildTools, documented('git+file')));
  });

  itInLongForm('from a clone, with npm 12 and a plain gcc', async () => {
    const script = `git clone -q ${top} clone; cd clone; ${documented('npm install && ')}`;
    await expectToServe(await install(buildTools, script));
  });
});
