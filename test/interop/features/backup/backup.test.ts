// Tests restic backups while a node writes, and restores that keep its file handles valid.
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  chownSync,
  existsSync,
  linkSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface, type Interface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { backupFindings } from '../../../../src/features/backup/last-backup.ts';
import { prune } from '../../../../src/features/backup/prune.ts';
import {
  backupsIn,
  filesOfTag,
  filesTag,
  snapshots,
  stateSnapshotTag,
} from '../../../../src/features/backup/repository.ts';
import { restic } from '../../../../src/features/backup/restic.ts';
import { backupSchema } from '../../../../src/features/backup/settings.ts';
import { makeSmallImage } from '../../../support/small-farm.ts';
import { bundle, ip, makeSpaces, removeNamespaces } from '../../support/namespaces.ts';
import { useQuickRestic } from '../../support/quick-restic.ts';

const command = fileURLToPath(new URL('../../../../bin/farm', import.meta.url));
const lacking =
  process.getuid?.() !== 0
    ? 'root is needed'
    : spawnSync('restic', ['version']).status === 0
      ? undefined
      : 'restic is missing';
if (lacking !== undefined && process.env['CI'] !== undefined)
  throw new Error(`the tests of backups cannot run: ${lacking}`);

useQuickRestic();

const commandTimeoutMs = 120_000;
/** Some containers cannot loop-mount a btrfs. */
const unmountable =
  spawnSync('sh', ['-c', 'losetup -f && { grep -qw btrfs /proc/filesystems || modprobe btrfs; }']).status !== 0;
const unique = String(process.pid % 10_000);
const spaces = { server: `bs${unique}`, node: `bn${unique}` };
const version = '0123456789ab';

let top: string;
let server: ChildProcess | undefined;
let node: ChildProcess;
let answers: Interface;

const farmIn = (name: string): string => join(top, name);

/** Returns ip(8) arguments that run farm in the server's namespace. */
function inServer(directory: string, ...args: readonly string[]): readonly string[] {
  return ['netns', 'exec', spaces.server, process.execPath, command, '-C', directory, ...args];
}

function farm(directory: string, ...args: readonly string[]): string {
  return execFileSync('ip', inServer(directory, ...args), { encoding: 'utf8', timeout: commandTimeoutMs });
}

function refusal(directory: string, ...args: readonly string[]): string {
  const { status, stderr } = spawnSync('ip', inServer(directory, ...args), {
    encoding: 'utf8',
    timeout: commandTimeoutMs,
  });
  return `${stderr}status ${status}`;
}

async function serve(directory: string): Promise<void> {
  const child = spawn('ip', inServer(directory, 'serve', '--only', 'nfs', '--log-format', 'json'), {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  server = child;
  await new Promise<void>((resolve, reject) => {
    createInterface({ input: child.stdout }).on(
      'line',
      (line) => JSON.parse(line).event === 'serve.ready' && resolve(),
    );
    child.on('exit', (code) => reject(new Error(`farm serve ended with ${code}`)));
  });
}

async function endServer(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
  if (server === undefined || server.exitCode !== null || server.signalCode !== null) return;
  const ended = once(server, 'exit');
  server.kill(signal);
  await ended;
}

/** Sends the node a command and returns its reply. */
async function sendToNode(...words: readonly string[]): Promise<unknown> {
  const answer = once(answers, 'line');
  node.stdin?.write(`${JSON.stringify(words)}\n`);
  const [line] = await answer;
  return JSON.parse(String(line));
}

function makeFarm(directory: string): void {
  makeSmallImage(directory, version, ['home']);
  mkdirSync(join(directory, 'state'), { mode: 0o700 });
  writeFileSync(join(directory, 'state', 'key'), `${'5a'.repeat(32)}\n`, { mode: 0o600 });
  const lines = [
    ...[
      'name: lab',
      'nfs: { processes: 2 }',
      'sealed: false',
      `backup: { to: ${join(top, 'backups')}, password_file: ${join(top, 'password')} }`,
      'networks:',
      '  main: { interface: eth0, address: 10.11.0.1/24 }',
    ],
    ...[
      'profiles:',
      '  default: { root_access: { privileged: false }, shared: [{ path: /home, squash: none, privileged: false }] }',
    ],
    ...['nodes:', '  n1: { id: 1, mac: "52:54:00:00:01:01", ip: 10.11.0.11 }'],
  ];
  writeFileSync(join(directory, 'farm.yaml'), `${lines.join('\n')}\n`);
}

describe.skipIf(lacking !== undefined)(
  `backups${lacking === undefined ? '' : ` (${lacking})`}`,
  { timeout: 3 * commandTimeoutMs },
  () => {
    beforeAll(async () => {
      top = mkdtempSync(join(tmpdir(), 'farm-backup-'));
      writeFileSync(join(top, 'password'), 'correct horse\n');
      makeFarm(farmIn('old'));
      makeSpaces(Object.values(spaces));
      ip('-n', spaces.server, 'link', 'add', 'eth0', 'type', 'veth', 'peer', 'name', 'eth0', 'netns', spaces.node);
      for (const [name, address] of [
        [spaces.server, '10.11.0.1/24'] as const,
        [spaces.node, '10.11.0.11/24'] as const,
      ]) {
        ip('-n', name, 'address', 'add', address, 'dev', 'eth0');
        ip('-n', name, 'link', 'set', 'eth0', 'up');
      }
      const program = join(top, 'node.mjs');
      await bundle(new URL('backup-node.ts', import.meta.url), program);
      await serve(farmIn('old'));
      node = spawn('ip', ['netns', 'exec', spaces.node, process.execPath, program], {
        stdio: ['pipe', 'pipe', 'inherit'],
      });
      answers = createInterface({ input: node.stdout ?? process.stdin });
      await sendToNode('mount', '', `/debian-13/${version}`);
      await sendToNode('mount', '/home', '/home');
    });

    afterAll(async () => {
      node?.stdin?.end();
      await endServer();
      removeNamespaces(Object.values(spaces));
      rmSync(top, { recursive: true, force: true });
    });

    it('a node continues with the last backup after its server loses its disk', async () => {
      await sendToNode('write', '/etc/motd', 'private');
      await sendToNode('write', '/home/thesis', 'chapter 1');
      await sendToNode('write', '/home/later', 'x');
      await sendToNode('count', '/etc/first', '/etc/second');
      const output = farm(farmIn('old'), 'backup');
      expect(output).toMatch(/backup [0-9a-f]+: \d+ files/);
      expect(Number(await sendToNode('stop'))).toBeGreaterThan(10);
      await sendToNode('write', '/etc/motd', 'PRIVATE');
      await sendToNode('write', '/home/thesis', 'CHAPTER 2');
      await sendToNode('write', '/home/after', 'made after the backup');
      await sendToNode('write', '/etc/after', 'made after the backup');
      const password = join(top, 'password');
      await endServer('SIGKILL');
      rmSync(farmIn('old'), { recursive: true });

      const restore = ['restore', '--from', join(top, 'backups'), '--password-file', password, '--to', farmIn('new')];
      expect(farm('/', ...restore)).toContain(`${farmIn('new')} is as it was at`);
      await serve(farmIn('new'));
      await sendToNode('reconnect');
      expect(await sendToNode('read', '/etc/motd')).toBe('private');
      expect(await sendToNode('read', '/home/thesis')).toBe('chapter 1');
      const stale = 'status 70';
      expect(await sendToNode('read', '/home/after')).toBe(stale);
      expect(await sendToNode('read', '/etc/after')).toBe(stale);
      const first = Number(await sendToNode('read', '/etc/first'));
      const second = Number(await sendToNode('read', '/etc/second'));
      expect(first - second, `${first} and ${second} are of one moment`).toBeGreaterThanOrEqual(0);
      expect(first - second).toBeLessThanOrEqual(1);
      // New objects must not reuse the numbers of lost ones.
      await sendToNode('write', '/home/new', 'new');
      await sendToNode('write', '/etc/new', 'new');
      expect(await sendToNode('read', '/home/after')).toBe(stale);
      expect(await sendToNode('read', '/etc/after')).toBe(stale);
      expect(readdirSync(join(farmIn('new'), 'state', 'backup'))).toEqual([]);
    });

    it('restores a file, a directory to another location, and a node, as of a given time', async () => {
      const directory = farmIn('new');
      const home = join(directory, 'shared', 'home');
      mkdirSync(join(home, 'ann [*]'));
      writeFileSync(join(home, 'ann [*]', 'poem'), 'first');
      await sendToNode('write', '/etc/motd', 'monday.');
      farm(directory, 'backup');
      const [{ id: monday }] = JSON.parse(farm(directory, 'backup', 'list', '--json')).slice(-1);
      writeFileSync(join(home, 'ann [*]', 'poem'), 'second');
      await sendToNode('write', '/etc/motd', 'tuesday');
      farm(directory, 'backup');
      rmSync(join(home, 'ann [*]', 'poem'));

      expect(refusal(directory, 'restore', '/home/ann [*]')).toMatch(/ann \[\*\] already exists\n.*--to DIR\nstatus 2/);
      farm(directory, 'restore', '/home/ann [*]/poem');
      expect(readFileSync(join(home, 'ann [*]', 'poem'), 'utf8')).toBe('second');
      farm(directory, 'restore', '/home/ann [*]', '--at', monday, '--to', join(top, 'ann'));
      expect(readFileSync(join(top, 'ann', 'poem'), 'utf8')).toBe('first');
      expect(refusal(directory, 'restore', '/home/bob')).toMatch(/does not have shared\/home\/bob/);
      expect(refusal(directory, 'restore', 'farm.yaml', '--at', '2001-01-01', '--to', top)).toMatch(
        /no backup of 2001-01-01 or before/,
      );
      expect(readdirSync(home).filter((name) => name.startsWith('.farm'))).toEqual([]);

      expect(farm(directory, 'restore', '--node', 'n1', '--at', monday, '--force')).toContain(
        'what n1 has written is as it was',
      );
      expect(await sendToNode('read', '/etc/motd')).toBe('monday.');
      await sendToNode('write', '/etc/motd', 'goes on');
      expect(await sendToNode('read', '/etc/motd')).toBe('goes on');
    });

    it('names the files whose data is damaged', () => {
      const directory = farmIn('new');
      const place = join(top, 'fragile');
      farm(directory, 'backup', '--to', place);
      expect(farm(directory, 'verify', '--from', place)).toBe(`Everything in local:${place} can be read.\n`);
      const poem = Buffer.from('0123456789'.repeat(100_000));
      writeFileSync(join(directory, 'shared', 'home', 'long'), poem);
      const before = new Set(readdirSync(join(place, 'data'), { recursive: true, encoding: 'utf8' }));
      farm(directory, 'backup', '--to', place);
      const added = readdirSync(join(place, 'data'), { recursive: true, encoding: 'utf8' }).filter(
        (name) => !before.has(name) && name.length > 60,
      );
      for (const name of added) {
        const path = join(place, 'data', name);
        const bytes = readFileSync(path);
        bytes.writeUInt8(bytes.readUInt8(20) ^ 1, 20);
        chmodSync(path, 0o600);
        writeFileSync(path, bytes);
      }
      const { stdout, status } = spawnSync('ip', inServer(directory, 'verify', '--from', place), {
        encoding: 'utf8',
        timeout: commandTimeoutMs,
      });
      expect(status).toBe(1);
      expect(stdout).toMatch(/^ {2}\/shared\/home\/long {2}\d{4}-\d\d-\d\d /m);
      expect(stdout).not.toMatch(/poem/);
    });

    it('works over ssh, and explains an unusable location', () => {
      const directory = farmIn('new');
      // A fake ssh that runs the remote program locally.
      writeFileSync(join(top, 'ssh'), '#!/bin/sh\necho "$@" >> "$0-calls"\nexec /usr/lib/openssh/sftp-server\n', {
        mode: 0o755,
      });
      const place = `sftp:keeper@nas:${join(top, 'far')}`;
      const env = { ...process.env, PATH: `${top}:${process.env['PATH']}` };
      execFileSync('ip', inServer(directory, 'backup', '--to', place), {
        env,
        stdio: 'pipe',
        timeout: commandTimeoutMs,
      });
      expect(readFileSync(join(top, 'ssh-calls'), 'utf8')).toMatch(/^nas -l keeper -s sftp$/m);
      expect(readdirSync(join(top, 'far'))).toContain('snapshots');

      expect(refusal(directory, 'backup', '--to', join(directory, 'backups'))).toMatch(/would be lost with it/);
      expect(refusal(directory, 'backup', 'list', '--to', join(top, 'nothing'))).toMatch(
        /there are no backups in .*nothing/,
      );
      writeFileSync(join(top, 'wrong'), 'wrong\n');
      expect(refusal(directory, 'restore', '/home/x', '--password-file', join(top, 'wrong'))).toMatch(
        /this password does not open/,
      );
      const bare = { ...process.env, PATH: join(top, 'bin') };
      mkdirSync(bare.PATH);
      for (const name of ['setpriv', 'ip'])
        symlinkSync(execFileSync('which', [name], { encoding: 'utf8' }).trim(), join(bare.PATH, name));
      const { stderr } = spawnSync('/usr/bin/env', ['ip', ...inServer(directory, 'backup')], {
        env: bare,
        encoding: 'utf8',
      });
      expect(stderr).toBe('farm: restic, which stores the backups, is not installed\n  apt-get install restic\n');
    });

    it('keeps the last backup of each day, week and month, with its files', async () => {
      const repository = {
        location: `local:${join(top, 'many')}`,
        passwordFile: join(top, 'many-password'),
        cache: join(top, 'cache'),
      };
      await expect(restic(repository, ['init'])).rejects.toMatchObject({
        code: 'backup.password',
        message: expect.stringContaining('many-password does not exist'),
      });
      writeFileSync(join(top, 'many-password'), 'secret\n');
      await restic(repository, ['init']);
      const store = async (time: string, ...tags: readonly string[]): Promise<string> => {
        let id = '';
        const onMessage = (message: Readonly<Record<string, unknown>>): void => {
          id = String(message['snapshot_id']);
        };
        const about = ['--host', 'lab', '--time', `${time}:00`, ...tags.flatMap((tag) => ['--tag', tag])];
        await restic(repository, ['backup', '--json', ...about, join(top, 'many-password')], { onMessage });
        return id;
      };
      const times = [
        '2026-01-31 10:00',
        '2026-02-01 10:00',
        '2026-02-01 20:00',
        '2026-02-02 10:00',
        '2026-02-03 10:00',
      ];
      for (const time of times)
        await store(time, stateSnapshotTag, filesOfTag(await store(time.replace(':00', ':01'), filesTag)));
      const interrupted = await store('2026-02-03 11:00', filesTag);
      expect(await prune(repository, 'lab', { daily: 2, weekly: 0, monthly: 2 })).toBe(2);
      const left = await snapshots(repository, 'lab');
      const backups = backupsIn(left);
      expect(backups.map(({ time }) => new Date(time).toISOString().slice(0, 16).replace('T', ' '))).toEqual([
        times[0],
        times[3],
        times[4],
      ]);
      expect(left.filter(({ tags }) => tags.includes(filesTag)).map(({ id }) => id.slice(0, 8))).toEqual([
        ...backups.map(({ files }) => files),
        interrupted,
      ]);
    });

    it("backs up symlinked parts of the farm, and restores a path without following a user's symlink", () => {
      const directory = farmIn('linked');
      const big = join(top, 'big');
      const place = join(top, 'big', 'home', 'backups');
      const ann = join(big, 'home', 'ann');
      makeFarm(directory);
      for (const path of [join(ann, 'work'), join(big, 'closed'), join(directory, 'shared')])
        mkdirSync(path, { recursive: true, mode: 0o700 });
      for (let index = 0; index < 20; index++) writeFileSync(join(big, 'home', `user${index}`), '');
      symlinkSync(join(big, 'home'), join(directory, 'shared', 'home'));
      for (const name of ['uploads', 'certificates', 'state/accounts']) mkdirSync(join(directory, name));
      const files = ['farm.yaml', 'state/key', 'images/own.yaml', 'certificates/key', 'state/accounts/ids'];
      for (const name of files.slice(2)) writeFileSync(join(directory, name), name);
      const linked = [
        ...files.slice(0, 3),
        `images/debian-13/${version}`,
        'images',
        'state/accounts',
        'state',
        'uploads',
        'certificates',
      ];
      for (const name of linked) {
        renameSync(join(directory, name), join(big, name.replaceAll('/', '-')));
        symlinkSync(join(big, name.replaceAll('/', '-')), join(directory, name));
      }
      const sparse = join(ann, 'work', 'disk');
      writeFileSync(sparse, 'start', { mode: 0o440 });
      truncateSync(sparse, 50_000_000);
      linkSync(sparse, join(ann, 'work', 'same'));
      symlinkSync(join(big, 'closed'), join(ann, 'out'));
      for (const path of [ann, join(ann, 'work'), sparse]) chownSync(path, 1500, 1501);
      const facts = (): unknown =>
        [ann, join(ann, 'work'), sparse]
          .map((path) => statSync(path, { bigint: true }))
          .map(({ uid, gid, mode, mtimeNs }) => [uid, gid, mode, mtimeNs]);
      execFileSync('setfacl', ['-m', 'u:1600:r', sparse]);
      execFileSync('setfacl', ['-m', 'g:1700:rx,d:g:1700:rwx', ann, join(big, 'home')]);
      const acls = (cwd = join(big, 'home')): string =>
        execFileSync('getfacl', ['-n', '.', 'ann', 'ann/work', 'ann/work/disk'], { cwd, encoding: 'utf8' });
      const before = facts();
      const aclsBefore = acls();
      expect(farm(directory, 'backup', '--to', place)).not.toContain('symlink');

      const again = farmIn('unlinked');
      farm('/', 'restore', '--from', place, '--password-file', join(top, 'password'), '--to', again);
      expect(readdirSync(join(again, 'shared', 'home'))).toEqual(
        readdirSync(join(big, 'home')).filter((name) => name !== 'backups'),
      );
      expect(['shared/home', ...linked].filter((path) => lstatSync(join(again, path)).isSymbolicLink())).toEqual([]);
      expect(readlinkSync(join(again, 'images/debian-13/current'))).toBe(version);
      for (const path of files) expect(readFileSync(join(again, path))).toEqual(readFileSync(join(directory, path)));
      farm(directory, 'restore', 'images/own.yaml', '--from', place, '--to', join(top, 'own.yaml'));
      expect(lstatSync(join(top, 'own.yaml')).isFile()).toBe(true);

      rmSync(ann, { recursive: true });
      farm(directory, 'restore', '/home/ann/work', '--from', place);
      expect(facts()).toEqual(before);
      expect([acls(), acls(join(again, 'shared', 'home'))]).toEqual([aclsBefore, aclsBefore]);
      expect(statSync(join(again, 'shared', 'home', 'ann', 'work', 'same')).nlink).toBe(2);
      expect(statSync(sparse)).toMatchObject({ size: 50_000_000, nlink: 2 });
      expect(statSync(sparse).blocks * 512).toBeLessThan(10_000_000);

      rmSync(join(ann, 'work'), { recursive: true });
      symlinkSync(join(big, 'closed'), join(ann, 'work'));
      for (const to of [[], ['--to', join(ann, 'work')]]) {
        expect(refusal(directory, 'restore', '/home/ann/work/disk', '--from', place, ...to)).toMatch(
          /ann\/work is a symlink in a shared path/,
        );
      }
      expect(readdirSync(join(big, 'closed'))).toEqual([]);
    });

    it('detects a missing backup or home disk', () => {
      const directory = farmIn('unmounted');
      const place = join(top, 'usb');
      makeFarm(directory);
      mkdirSync(join(directory, 'shared'));
      symlinkSync(join(top, 'absent'), join(directory, 'shared', 'home'));
      expect(refusal(directory, 'backup', '--to', place)).toMatch(
        /shared\/home: a symlink to .*absent, which is missing\n.*\nstatus 2/,
      );
      expect(backupFindings({ directory, backup: backupSchema.parse({}) }, Date.now())).toMatchObject([
        { state: 'warn', message: expect.stringContaining('lacks files') },
      ]);
      mkdirSync(join(top, 'absent', 'ann'), { recursive: true });
      rmSync(place, { recursive: true });
      expect(refusal(directory, 'backup', '--to', place)).toMatch(
        /but this farm has made some there\n.*--init\nstatus 2/,
      );
      expect(existsSync(place)).toBe(false);
      farm(directory, 'backup', '--to', place, '--init');
      expect(backupFindings({ directory, backup: backupSchema.parse({}) }, Date.now())).toMatchObject([
        { state: 'ok' },
      ]);
    });

    it('backs up a bind mount, excluding the backups in it, and fails while it is unmounted', () => {
      const directory = farmIn('bound');
      const disk = join(top, 'bound-disk');
      const home = join(directory, 'shared', 'home');
      const place = join(disk, 'backups');
      makeFarm(directory);
      // A mount point need not be empty.
      for (const path of [join(home, 'new'), join(disk, 'ann')]) mkdirSync(path, { recursive: true });
      execFileSync('mount', ['--bind', disk, home]);
      try {
        farm(directory, 'backup', '--to', place);
      } finally {
        execFileSync('umount', [home]);
      }
      expect(refusal(directory, 'backup', '--to', place)).toMatch(
        /shared\/home: the disk is not mounted.*\n.*--forget-disks\nstatus 2/,
      );
      const [first, second] = JSON.parse(farm(directory, 'backup', 'list', '--json', '--to', place));
      expect([first.incomplete, second.incomplete]).toEqual([undefined, true]);
      farm(directory, 'restore', '/home', '--from', place, '--at', first.id, '--to', join(top, 'unbound'));
      expect(readdirSync(join(top, 'unbound'))).toEqual(['ann']);
      const whole = ['--from', place, '--password-file', join(top, 'password'), '--to', farmIn('partial')];
      expect(refusal('/', 'restore', ...whole)).toMatch(/from an incomplete backup.*status 2/s);
    });

    it('marks a backup as incomplete if an overlay is unreadable', () => {
      const directory = farmIn('unreadable');
      const place = join(top, 'of-unreadable');
      makeFarm(directory);
      mkdirSync(join(directory, 'overlays'));
      writeFileSync(join(directory, 'overlays', 'secret'), 'text', { mode: 0 });
      const args = [
        '--bounding-set=-dac_override,-dac_read_search',
        '--inh-caps=-all',
        process.execPath,
        command,
        '-C',
        directory,
        'backup',
        '--to',
        place,
      ];
      const { status, stdout } = spawnSync('setpriv', args, { encoding: 'utf8', timeout: commandTimeoutMs });
      expect(status).toBe(2);
      expect(farm(directory, 'backup', 'list', '--to', place)).toMatch(
        new RegExp(`^${/backup (\w{8})/.exec(stdout)?.[1]} .* incomplete$`, 'm'),
      );
    });

    it('syncs a path with async first, and marks the backup as incomplete if that fails', () => {
      const directory = farmIn('async');
      const place = join(top, 'of-async');
      const tools = join(top, 'tools');
      makeFarm(directory);
      const settings = join(directory, 'farm.yaml');
      writeFileSync(settings, readFileSync(settings, 'utf8').replace('path: /home,', 'path: /home, async: true,'));
      for (const path of [tools, join(directory, 'shared', 'home')]) mkdirSync(path, { recursive: true });
      writeFileSync(join(tools, 'sync'), '#!/bin/sh\necho "$*: Input/output error" >&2; exit 1\n', { mode: 0o755 });
      const { status, stderr } = spawnSync(process.execPath, [command, '-C', directory, 'backup', '--to', place], {
        encoding: 'utf8',
        timeout: commandTimeoutMs,
        env: { ...process.env, PATH: `${tools}:${process.env['PATH']}` },
      });
      expect(stderr).toMatch(/shared\/home: its latest changes, which could not be synced .*Input\/output error/);
      expect(status).toBe(2);
    });

    it("preserves a node's files if a restore fills the disk or is killed", async () => {
      const directory = farmIn('new');
      const place = join(top, 'of-full');
      const trees = join(directory, 'state', 'private');
      await sendToNode('write', '/etc/large', 'x'.repeat(20_000));
      await endServer();
      renameSync(trees, join(top, 'trees'));
      mkdirSync(trees);
      execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=16m', 'trees', trees]);
      try {
        execFileSync('cp', ['-a', join(top, 'trees', 'n1'), trees]);
        farm(directory, 'backup', '--to', place);
        spawnSync('cp', ['/dev/zero', join(trees, '.filler')]);
        const restore = ['restore', '--node', 'n1', '--from', place, '--force'];
        expect(refusal(directory, ...restore)).toMatch(/no space left on the disk of .*n1; nothing has changed/);
        execFileSync('diff', ['-r', join(top, 'trees', 'n1'), join(trees, 'n1')]);
        rmSync(join(trees, '.filler'));
        // sync(1) runs after unpacking; this fake one kills the restore.
        mkdirSync(join(top, 'killing'));
        writeFileSync(join(top, 'killing', 'sync'), '#!/bin/sh\nkill -KILL "$PPID"\n', { mode: 0o755 });
        const env = { ...process.env, PATH: `${join(top, 'killing')}:${process.env['PATH']}` };
        expect(spawnSync('ip', inServer(directory, ...restore), { env, timeout: commandTimeoutMs }).signal).toBe(
          'SIGKILL',
        );
        execFileSync('diff', ['-r', join(top, 'trees', 'n1'), join(trees, 'n1')]);
        farm(directory, ...restore);
        expect(readdirSync(trees)).toEqual(['n1']);
      } finally {
        execFileSync('umount', [trees]);
      }
    });

    it.skipIf(unmountable).each(['btrfs', 'ext4'])(
      'captures shared files on %s atomically, or reports which changed',
      async (kind) => {
        const disk = join(top, kind);
        mkdirSync(disk);
        execFileSync('truncate', ['-s', '200M', `${disk}.img`]);
        execFileSync(`mkfs.${kind}`, ['-q', `${disk}.img`], { stdio: 'pipe' });
        execFileSync('mount', ['-o', 'loop', `${disk}.img`, disk]);
        const home = join(disk, 'lab', 'shared', 'home');
        let writer: ChildProcess | undefined;
        try {
          makeFarm(join(disk, 'lab'));
          mkdirSync(join(home, 'ann'), { recursive: true });
          // Sync the writes, as a node does on close. btrfs flushes unsynced data file by file before the snapshot.
          const numbers = `use Fcntl; my @files = map { sysopen(my $file, $_, O_WRONLY | O_CREAT | O_SYNC) or die $!; $file } "first", "second";
        for (my $n = 1; ; $n++) { for (@files) { sysseek $_, 0, 0; syswrite $_, sprintf "%09d", $n } }`;
          writer = spawn('perl', ['-e', numbers], { cwd: join(home, 'ann'), stdio: 'ignore' });
          const place = join(top, `of-${kind}`);
          const output = farm(join(disk, 'lab'), 'backup', '--to', place);
          expect(output.includes('changed while they were read')).toBe(kind === 'ext4');
          expect(output.includes('  shared/home/ann/first\n')).toBe(kind === 'ext4');
          expect(readdirSync(home)).toEqual(['ann']);
          if (kind === 'ext4') return;
          farm(join(disk, 'lab'), 'restore', '/home/ann', '--from', place, '--to', join(disk, 'then'));
          const [first, second] = ['first', 'second'].map((name) =>
            Number(readFileSync(join(disk, 'then', name), 'utf8')),
          );
          expect([0, 1]).toContain(Number(first) - Number(second));
        } finally {
          if (writer !== undefined) {
            const ended = once(writer, 'exit');
            writer.kill();
            await ended;
          }
          execFileSync('umount', [disk]);
        }
      },
    );
  },
);
