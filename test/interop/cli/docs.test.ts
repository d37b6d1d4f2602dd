// Runs every command in README and docs/*.md, page by page, and checks the documented output. Commands that cannot run
// here are listed with the reason and where they are tested.
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { type Documented, documentedCommands, isShown } from '../../support/documented.ts';
import { makeImage } from '../../support/made-image.ts';
import { initLab } from '../../support/new-farm.ts';
import { outputInProcess } from '../support/in-process.ts';

const top = fileURLToPath(new URL('../../..', import.meta.url));
const scratch = mkdtempSync(join(tmpdir(), 'farm-docs-'));
afterAll(() => rmSync(scratch, { recursive: true }));

const elsewhere: readonly (readonly [RegExp, string])[] = [
  [/^npm (run demo|test)/, 'takes minutes: test/long/container.test.ts'],
  [/ \/usr\/local\/(lib\/node_modules|bin)\/farm/, 'changes this machine: test/interop/cli/npm-installs.test.ts'],
  [/^npm install/, 'changes this machine: test/machines/installs.test.ts'],
  [/^farm image build/, 'takes minutes: test/machines/image.test.ts; what goes on from it has a made one'],
  [/^farm image import/, 'needs a root: test/interop/image/image-import.test.ts'],
  [/^farm image update/, 'needs a built image: test/long/upgrade.test.ts'],
  [/^farm rollout start/, 'needs a server and nodes: test/interop/features/rollout/rollout.test.ts'],
  [/^farm room (internet|show)/, 'needs a server and nodes: test/interop/features/offline/offline.test.ts'],
  [/^farm exam /, 'needs a server and nodes: test/interop/features/exams/exams.test.ts'],
  [
    /^cp school\.jpg|\.\/whiteboard_/,
    "needs the reader's file: test/long/desktop.test.ts, test/interop/image/image-packages.test.ts",
  ],
  [/^farm image kit/, 'needs a built image: test/long/other-roots.test.ts'],
  [/^npm run package/, 'needs the source tree: test/interop/cli/package-deb.test.ts, scripts/test-deb.mjs'],
  [/^(npm run (bench:|test:long)|node bench\/)/, 'needs the source tree: test/interop/reference/benchmarks.test.ts'],
  [/^farm -C \/srv\/farm (add-node|status)/, 'needs a server and a PC: test/long/quick-start.test.ts'],
  [/^farm serve/, 'needs the NIC eth1: test/interop/server/serve.test.ts, http-nginx.test.ts'],
  [/^farm doctor$/, 'needs the NIC eth1: test/interop/doctor/doctor.test.ts'],
  [/^farm user add/, 'asks for a password: test/interop/users/user-password.test.ts'],
  [
    /^farm user (hand-out|collect)/,
    'needs the homes that farm serve makes: test/interop/features/school/school-years.test.ts',
  ],
  [
    /^farm (ssh|cp|power|log|ctl)\b/,
    'needs nodes or a journal: test/interop/nodes/ssh.test.ts, test/interop/power/power.test.ts, test/cli/server/log.test.ts',
  ],
  [/^farm init \/srv\//, 'writes into /srv: as the other pages do in a directory of their own'],
  [
    /^farm unit .*--install/,
    'writes into /etc: test/host/systemd/unit-install.test.ts, test/interop/host/unit.test.ts, socket-activation.test.ts',
  ],
  [/^farm nginx --out/, 'writes into /etc: test/interop/boot/http-nginx.test.ts'],
  [
    /^farm (-C \S+ )?(backup|restore|verify|unit --backup|serve)\b/,
    'needs another disk: test/interop/features/backup/backup.test.ts',
  ],
  [/^farm accept-loss/, 'needs a replaced directory: test/interop/config/replaced-disks.test.ts'],
  [/^farm -C \S+ standby\b/, 'needs two machines: test/interop/features/standby/standby.test.ts'],
  [/^farm -C \S+ (unit --ha|doctor)\b/, 'needs two servers: test/long/failover.test.ts'],
  [/^farm private (diff|wipe) n1/, 'needs what a node has written: test/interop/vfs/private-sync.test.ts'],
  [/^(systemctl|nginx|useradd|chown|apt-get|ip|journalctl)\b/, 'not ours'],
];

/** Pages that assume an existing farm instead of creating one. */
const prepared = /^(nodes|images)\/|^server\/(service|https)\.md$|^jobs\/slurm\.md$/;
/** test/long/start.test.ts and rack.test.ts follow the two guides, and ../features/optional.test.ts the one on features. */
const excluded = /^reference\/|^getting-started\/(classroom|cluster)\.md$|^writing-a-feature\.md$/;
const files = readdirSync(join(top, 'docs'), { recursive: true, encoding: 'utf8' });
const pages = ['README.md', ...files.filter((name) => name.endsWith('.md') && !excluded.test(name))];
const path = (page: string): string => join(top, page === 'README.md' ? '' : 'docs', page);
const env = { ...process.env, PATH: `${join(scratch, '.bin')}:${process.env['PATH']}`, COLUMNS: '200' };

beforeAll(() => {
  mkdirSync(join(scratch, '.bin'));
  symlinkSync(join(top, 'bin/farm'), join(scratch, '.bin/farm'));
});

async function preparedFarm(directory: string): Promise<void> {
  initLab(directory, { switches: {} });
  const macs = Array.from({ length: 8 }, (_, index) => `52:54:00:12:34:0${index + 1}`);
  await outputInProcess(directory, 'add-node', ...macs, '--tag', 'gpu');
  await makeDebian(directory);
}

/** Returns undefined if the command was emulated here or is tested elsewhere. */
function run(
  cwd: string,
  { command, output }: Documented,
): { readonly printed: string; readonly status: number | null } | undefined {
  const [, file] = /^cat (\S+)$/.exec(command) ?? [];
  if (file !== undefined && output !== undefined) {
    writeFileSync(join(cwd, file), `${output}\n`);
    return undefined;
  }
  const { stdout, stderr, status } = spawnSync('sh', ['-c', command], {
    cwd,
    env,
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'pipe'],
    timeout: 30_000,
  });
  return { printed: `${stderr}${stdout}`, status };
}

describe.each(pages)('%s', (page) => {
  const commands = documentedCommands(readFileSync(path(page), 'utf8'));

  it(`has ${commands.length} commands, and the runnable ones work`, async () => {
    const directory = join(scratch, page);
    mkdirSync(directory, { recursive: true });
    if (commands.length > 0 && prepared.test(page)) await preparedFarm(directory);
    expect(await wrongOf(page, directory, commands)).toEqual([]);
  });
});

async function wrongOf(page: string, directory: string, commands: readonly Documented[]): Promise<readonly string[]> {
  let cwd = directory;
  const wrong: string[] = [];
  for (const documented of commands) {
    const { command, line, output } = documented;
    const [, below] = /^cd (\S+)$/.exec(command) ?? [];
    if (below !== undefined) cwd = resolve(cwd, below);
    else if (/^farm image build( debian-13)? *$/.test(command) && !prepared.test(page)) await makeDebian(cwd);
    if (below !== undefined || elsewhere.some(([pattern]) => pattern.test(command))) continue;
    const ran = run(cwd, documented);
    const isRight =
      ran === undefined ||
      (ran.status === 0 && (output === undefined || prepared.test(page) || isShown(output, ran.printed)));
    if (!isRight) wrong.push(`${page}:${line}: ${command}\n${ran.printed}(status ${ran.status})`);
  }
  return wrong;
}

async function makeDebian(directory: string): Promise<void> {
  await makeImage(join(directory, 'images'), { name: 'debian-13', files: { 'etc/hostname': 'x' } });
}

it('every command listed as tested elsewhere appears in the docs', () => {
  const all = pages.flatMap((page) =>
    documentedCommands(readFileSync(path(page), 'utf8')).map(({ command }) => command),
  );
  expect(all.length).toBeGreaterThan(50);
  const unused = elsewhere.filter(([pattern]) => !all.some((command) => pattern.test(command)));
  expect(unused.map(([pattern]) => String(pattern))).toEqual([]);
});
