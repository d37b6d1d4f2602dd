// Tests farm serve in a network namespace, with udhcpc and libnfs acting as two nodes and an unknown machine.
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { on, once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { formatMtree, type ManifestEntry } from '../../../src/image/formats/mtree.ts';
import { farm } from '../../support/farm-under-test.ts';
import { makeImage } from '../../support/made-image.ts';
import { initLab } from '../../support/new-farm.ts';
import { outputInProcess, runInProcess } from '../support/in-process.ts';

const top = fileURLToPath(new URL('../../..', import.meta.url));
const command = join(top, 'bin', 'farm');
const lacking =
  process.getuid?.() !== 0
    ? 'root is needed'
    : ['nfs-cat', 'udhcpc', 'ip'].find((name) => spawnSync('sh', ['-c', `command -v ${name}`]).status !== 0);
if (lacking !== undefined && process.env['CI'] !== undefined) throw new Error(`the serve tests cannot run: ${lacking}`);

/** Namespace and link names include the pid so that concurrent runs do not collide. */
const unique = String(process.pid % 10_000);
const spaces = { server: `fs${unique}`, n1: `fa${unique}`, n2: `fb${unique}`, stranger: `fc${unique}` };
const addresses = { n1: '10.11.0.11', n2: '10.11.0.12', stranger: '10.11.0.77' } as const;
type Client = keyof typeof addresses;

let directory: string;
let server: ChildProcess | undefined;

function ip(...args: readonly string[]): void {
  execFileSync('ip', args);
}

function inside(space: keyof typeof spaces, program: string, ...args: readonly string[]): string {
  return execFileSync('ip', ['netns', 'exec', spaces[space], program, ...args], {
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'pipe'],
    timeout: 20_000,
  });
}

function url(path: string): string {
  return `nfs://10.11.0.1${path}?nfsport=2049&mountport=2049&version=3&autoreconnect=2`;
}

function macOf(client: Client): string {
  return { n1: '52:54:00:11:00:01', n2: '52:54:00:11:00:02', stranger: '52:54:00:11:00:77' }[client];
}

async function serve(): Promise<ChildProcess> {
  const child = spawn(
    'ip',
    ['netns', 'exec', spaces.server, process.execPath, command, '-C', directory, 'serve', '--log-format', 'json'],
    {
      stdio: ['ignore', 'pipe', 'pipe'],
    },
  );
  let errors = '';
  child.stderr.on('data', (chunk: Buffer) => {
    errors += chunk.toString();
  });
  for await (const line of createInterface({ input: child.stdout })) {
    if (JSON.parse(line).event === 'serve.ready') {
      child.stdout.resume();
      return child;
    }
  }
  throw new Error(`farm serve ended: ${errors}`);
}

async function restart(): Promise<void> {
  const ended = once(server!, 'exit');
  server?.kill('SIGTERM');
  await ended;
  server = await serve();
}

/** Runs in an empty network namespace, so that no probe leaves this machine or is waited for. */
function doctor(): string {
  const args = ['--net', process.execPath, command, '-C', directory, 'doctor'];
  return spawnSync('unshare', args, { encoding: 'utf8' }).stdout;
}

/** The next event of that name, with these fields, in the server's log. */
async function eventOf(child: ChildProcess, name: string, fields: object = {}): Promise<object> {
  for await (const [line] of on(createInterface({ input: child.stdout! }), 'line', {
    signal: AbortSignal.timeout(60_000),
  })) {
    const event = JSON.parse(line);
    if (event.event === name && Object.entries(fields).every(([key, value]) => event[key] === value)) return event;
  }
  throw new Error(`no ${name}`);
}

/** Runs a farm command, and waits for the reload. nfs-cat cannot poll: it never ends if its file shrinks. */
async function changeNodes(nodes: number, ...args: readonly string[]): Promise<void> {
  const loaded = eventOf(server!, 'config.loaded', { nodes });
  await outputInProcess(directory, ...args);
  await loaded;
}

const status = (): Promise<string> => outputInProcess(directory, 'status');

function expectFirstNodeServed(): void {
  expect(inside('n1', 'sh', '-c', 'udhcpc -i eth0 -n -q -t 15 -T 1 -s /bin/true 2>&1')).toContain(
    `lease of ${addresses.n1} obtained`,
  );
  expect(inside('n1', 'nfs-cat', url('/etc/hostname'))).toBe('n1\n');
}

/** A root of a few files, in the layout that `farm image build` publishes. */
function smallImage(images: string): void {
  const version = join(images, 'debian-13', '0123456789ab');
  const common = {
    mode: 0o755,
    uid: 0,
    gid: 0,
    size: 0,
    mtime: { seconds: 1_750_000_000, nanoseconds: 0 },
    target: undefined,
    device: undefined,
    inode: undefined,
    sha256: undefined,
  };
  const entries: ManifestEntry[] = ['.', 'etc', 'root', 'usr', 'usr/lib', 'usr/bin'].map((path) => ({
    ...common,
    path,
    kind: 'directory',
  }));
  entries.push(
    { ...common, path: 'etc/issue', kind: 'file', mode: 0o644, size: 6, sha256: 'ab'.repeat(32) },
    { ...common, path: 'lib', kind: 'symlink', target: 'usr/lib' },
  );
  mkdirSync(join(version, 'root', 'etc'), { recursive: true });
  writeFileSync(join(version, 'root', 'etc', 'issue'), 'image\n');
  writeFileSync(join(version, 'root.mtree'), formatMtree(entries));
  symlinkSync('0123456789ab', join(images, 'debian-13', 'current'));
}

describe.skipIf(lacking !== undefined)(`farm serve${lacking === undefined ? '' : ` (${lacking})`}`, () => {
  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'farm-serve-'));
    initLab(directory, { interface: 'farm0', range: '10.11.0.11-10.11.0.50' });
    smallImage(join(directory, 'images'));
    await outputInProcess(directory, 'add-node', macOf('n1'), macOf('n2'));
    for (const space of Object.values(spaces)) {
      ip('netns', 'add', space);
      ip('-n', space, 'link', 'set', 'lo', 'up');
    }
    ip('-n', spaces.server, 'link', 'add', 'farm0', 'type', 'bridge');
    ip('-n', spaces.server, 'addr', 'add', '10.11.0.1/24', 'dev', 'farm0');
    ip('-n', spaces.server, 'link', 'set', 'farm0', 'up');
    for (const client of Object.keys(addresses) as Client[]) {
      ip(
        '-n',
        spaces.server,
        'link',
        'add',
        `v-${client}`,
        'type',
        'veth',
        'peer',
        'name',
        'eth0',
        'netns',
        spaces[client],
      );
      ip('-n', spaces.server, 'link', 'set', `v-${client}`, 'master', 'farm0', 'up');
      ip('-n', spaces[client], 'link', 'set', 'eth0', 'address', macOf(client), 'up');
      ip('-n', spaces[client], 'addr', 'add', `${addresses[client]}/24`, 'dev', 'eth0');
    }
    server = await serve();
  });

  afterAll(() => {
    server?.kill('SIGKILL');
    for (const space of Object.values(spaces)) spawnSync('ip', ['netns', 'delete', space]);
    if (directory !== undefined) rmSync(directory, { recursive: true, force: true });
  });

  it('gives a DHCP address to a node, but not to an unknown machine', async () => {
    expectFirstNodeServed();
    expect(() =>
      inside('stranger', 'udhcpc', '-i', 'eth0', '-n', '-q', '-t', '2', '-T', '1', '-s', '/bin/true'),
    ).toThrow();
    const { unknown } = JSON.parse(await outputInProcess(directory, 'status', '--json'));
    expect(unknown.map(({ mac }: { mac: string }) => mac)).toEqual([macOf('stranger')]);
  });

  it('gives each node its own view of the shared root', () => {
    expect(inside('n1', 'nfs-cat', url('/etc/hostname'))).toBe('n1\n');
    expect(inside('n2', 'nfs-cat', url('/etc/hostname'))).toBe('n2\n');
    expect(inside('n1', 'nfs-cat', url('/etc/issue'))).toBe('image\n');
    expect(inside('n1', 'nfs-ls', url('/etc'))).not.toContain('$$');
    expect(() => inside('stranger', 'nfs-cat', url('/etc/issue'))).toThrow(/ACCES|denied/i);
  });

  it('refuses an unprivileged program on a node, which could claim to be root', () => {
    const asNobody = [
      'setpriv',
      '--reuid=65534',
      '--regid=65534',
      '--clear-groups',
      'nfs-cat',
      url('/etc/issue').replace('autoreconnect=2', 'autoreconnect=0'),
    ] as const;
    expect(() => inside('n1', ...asNobody)).toThrow();
    expect(inside('n1', 'nfs-cat', url('/etc/issue'))).toBe('image\n');
  });

  it("keeps a node's writes private, and preserves them when the server is killed", async () => {
    const note = join(directory, 'note');
    writeFileSync(note, 'of n1\n');
    inside('n1', 'nfs-cp', note, url('/root/note'));
    expect(inside('n1', 'nfs-cat', url('/root/note'))).toBe('of n1\n');
    expect(() => inside('n2', 'nfs-cat', url('/root/note'))).toThrow(/NOENT/);
    server?.kill('SIGKILL');
    await once(server!, 'exit');
    server = await serve();
    expect(inside('n1', 'nfs-cat', url('/root/note'))).toBe('of n1\n');
  });

  it('explains which file a node gets while the server runs, also by exit status', async () => {
    const explain = (...args: readonly string[]) => runInProcess(directory, 'explain', ...args);
    const hostname = await explain('n2', '/etc/hostname');
    expect(hostname.stdout).toMatch(/^n2 gets \/etc\/hostname from the overlays: etc\/hostname\$\$HOST=n2\$\$/);
    expect(hostname.status).toBe(0);
    const absent = await explain('n1', '/etc/nothing', '--json');
    expect(JSON.parse(absent.stdout)).toMatchObject({
      verdict: 'absent',
      missing: '/etc/nothing: no layer has that name',
    });
    expect(absent.status).toBe(1);
    expect((await explain('n99', '/')).status).toBe(2);
  });

  it("picks up a new node, and adds it to every node's files, without a restart", async () => {
    await changeNodes(3, 'add-node', '--name', 'late', macOf('stranger'), '--ip', addresses.stranger);
    expect(inside('n1', 'nfs-cat', url('/etc/hosts'))).toContain('late');
    expect(inside('stranger', 'nfs-cat', url('/etc/hostname'))).toBe('late\n');
    expect(inside('n1', 'nfs-cat', url('/etc/openmosix.map'))).toBe(await outputInProcess(directory, 'map'));
  });

  it('adds the next machine that netboots, ignoring DHCP from operating systems', async () => {
    // Only there can the command reach the node.
    expect(() => inside('server', command, '-C', directory, 'node', 'remove', 'late')).toThrow(
      /late is running, and loses its root/,
    );
    await changeNodes(2, 'node', 'remove', 'late', '--force');
    await expect.poll(status).toMatch(/late: farm.yaml was changed while the node was running/);
    expect(inside('n1', 'nfs-cat', url('/etc/hosts'))).not.toContain('late');
    const finder = spawn(command, ['-C', directory, 'add-node', '--discover', '1', '--tag', 'found'], {
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    const ended = once(finder, 'exit');
    await once(finder.stderr, 'data'); // the command is now waiting
    const ask = (...options: readonly string[]): unknown =>
      spawnSync('ip', [
        'netns',
        'exec',
        spaces.stranger,
        'udhcpc',
        '-i',
        'eth0',
        '-n',
        '-q',
        '-t',
        '2',
        '-T',
        '1',
        '-s',
        '/bin/true',
        ...options,
      ]);
    ask();
    expect(finder.exitCode).toBeNull();
    ask('-V', 'PXEClient:Arch:00000:UNDI:002001');
    expect((await ended)[0]).toBe(0);
    expect(JSON.parse(await outputInProcess(directory, 'node', 'list', '@found', '--json'))).toMatchObject([
      { name: 'n3', mac: macOf('stranger') },
    ]);
    await changeNodes(2, 'node', 'remove', '@found');
  });

  it('keeps the last good state when farm.yaml is broken, and says so', async () => {
    const path = join(directory, 'farm.yaml');
    const good = readFileSync(path, 'utf8');
    const event = eventOf(server!, 'config.rejected');
    writeFileSync(path, good.replace('id: 1', 'id: none'));
    expect(await event).toMatchObject({
      level: 'error',
      event: 'config.rejected',
      error: expect.stringMatching(/farm\.yaml:\d+:\d+: nodes\.n1\.id/),
    });
    expect(inside('n1', 'nfs-cat', url('/etc/hostname'))).toBe('n1\n');
    writeFileSync(path, good);
  });

  it('starts despite a broken template, a FIFO and a file without a place in the overlays, and reports them', async () => {
    await makeImage(join(directory, 'images'), { name: 'debian-13', files: { 'etc/issue': 'image\n' } });
    const etc = join(directory, 'overlays/root/etc');
    mkdirSync(join(etc, 'issue'), { recursive: true });
    writeFileSync(join(etc, 'issue/line'), 'no place\n');
    writeFileSync(join(etc, 'motd'), 'hello\n');
    writeFileSync(join(etc, 'news.hbs'), '{{farm.nothing}}');
    execFileSync('mkfifo', [join(etc, 'pipe')]);
    await restart();
    expectFirstNodeServed();
    expect(['issue', 'motd'].map((name) => inside('n1', 'nfs-cat', url(`/etc/${name}`)))).toEqual([
      'image\n',
      'hello\n',
    ]);
    const shown = await status();
    const findings = doctor();
    expect(shown).toMatch(/news\.hbs:1:1: .*farm\.nothing[\s\S]*pipe is a FIFO/);
    expect(findings).toMatch(/overlays .*news\.hbs[\s\S]*overlays .*pipe/);
    for (const text of [shown, findings])
      expect(text).toContain('etc/issue/line cannot be added to image debian-13: /etc/issue is not a directory');
    rmSync(etc, { recursive: true });
  });

  it('reports images with corrupt files, and still starts for nodes on other images', async () => {
    const damaged = [
      { name: 'one', file: 'manifest.json', says: 'manifest.json is missing or invalid' },
      { name: 'two', file: 'root.mtree', says: 'root.mtree has 3 bytes instead of' },
      { name: 'three', file: 'kernel', says: 'kernel has 3 bytes instead of 6' },
    ];
    for (const { name, file } of damaged)
      await makeImage(join(directory, 'images'), { name, files: { 'etc/issue': file } });
    const nodes = damaged.map(
      ({ name }, at) =>
        `  ${name}: { id: 2${at}, mac: "52:54:00:11:00:2${at}", ip: 10.11.0.2${at}, image: ${name}, root: ram }\n`,
    );
    const path = join(directory, 'farm.yaml');
    const loaded = eventOf(server!, 'config.loaded', { nodes: 5 });
    writeFileSync(path, readFileSync(path, 'utf8').replace(/^nodes:\n/m, `$&${nodes.join('')}`));
    await loaded;
    for (const { name, file } of damaged) writeFileSync(join(directory, 'images', name, 'current', file), 'bad');
    for (const { says } of damaged) await expect.poll(status, { interval: 500 }).toContain(says);
    await restart();
    const findings = doctor();
    for (const { name, says } of damaged)
      expect(findings).toMatch(new RegExp(`BAD +image ${name} .*${says}[\\s\\S]*farm image build ${name}`));
    expectFirstNodeServed();
  });

  it('lets a command see the changes of the previous one', () => {
    farm(directory, 'add-node', '52:54:00:11:00:99', '--name', 'newest');
    expect(farm(directory, 'status')).toContain('newest');
  });

  it('refuses a second server for the same farm', () => {
    const second = spawnSync(
      'ip',
      ['netns', 'exec', spaces.server, process.execPath, command, '-C', directory, 'serve'],
      {
        encoding: 'utf8',
        timeout: 20_000,
      },
    );
    expect(second.status).toBe(2);
    expect(second.stderr).toMatch(
      /^farm: this farm is served already: another server listens at .*control\.sock\n {2}\S/,
    );
  });

  it('reports a port in use, and how to find its owner', () => {
    const other = mkdtempSync(join(tmpdir(), 'farm-other-'));
    initLab(other, { name: 'other', interface: 'farm0' });
    const second = spawnSync('ip', ['netns', 'exec', spaces.server, process.execPath, command, '-C', other, 'serve'], {
      encoding: 'utf8',
      timeout: 20_000,
    });
    expect(second.status).toBe(2);
    expect(second.stderr).toMatch(/^farm: UDP port 67 .*\n {2}.*ss -l/);
    rmSync(other, { recursive: true });
  });

  it('gives a hint when it lacks permission to open the ports', () => {
    const other = mkdtempSync(join(tmpdir(), 'farm-other-'));
    initLab(other, { name: 'other', interface: 'eth0', address: '10.11.0.12/24' });
    const args = [
      'netns',
      'exec',
      spaces.n2,
      'setpriv',
      '--inh-caps=-net_bind_service',
      '--bounding-set=-net_bind_service',
      process.execPath,
      command,
      '-C',
      other,
      'serve',
    ];
    const refused = spawnSync('ip', args, { encoding: 'utf8', timeout: 20_000 });
    expect(refused.status).toBe(2);
    expect(refused.stderr).toMatch(/^farm: UDP port 67 .*\n {2}run as root/);
    rmSync(other, { recursive: true });
  });

  it('exits cleanly on SIGTERM', async () => {
    const ended = once(server!, 'exit');
    server?.kill('SIGTERM');
    expect((await ended)[0]).toBe(0);
    server = undefined;
  });
});
