// Freezes an ext4 loop mount under a real `farm serve`. The server runs in a network namespace whose loopback has the
// nodes' addresses too. A call that wrongly waits for the disk fails by the test's timeout. Needs root.
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { createInterface } from 'node:readline';
import { assert, expect, it, onTestFinished } from 'vitest';
import { defaultLimits } from '../../../src/protocols/rpc/limits.ts';
import { command } from '../../support/farm-under-test.ts';
import { makeImage } from '../../support/made-image.ts';
import { Nfs3Client } from '../../support/nfs3-client.ts';
import { exchangeOver } from '../../support/rpc-client.ts';
import { makeSmallFarm } from '../../support/small-farm.ts';
import { ip, makeSpaces, removeNamespaces } from '../support/namespaces.ts';

const space = `fb${process.pid}`;
const inSpace = ['netns', 'exec', space];
const fileSync = 2;
const jukebox = 10_008;
/** No NFS process has more threads. */
const poolThreads = 200;

const farmYaml = [
  'name: lab',
  'nfs: { processes: 2 }',
  'sealed: false',
  'networks: { main: { interface: lo, address: 10.11.0.1/24 } }',
  'profiles: { default: { root_access: { privileged: false }, shared: [{ path: /home, squash: none, privileged: false }] } }',
  'nodes:',
  ...[1, 2, 3, 4].map((id) => `  n${id}: { id: ${id}, mac: "52:54:00:00:01:0${id}", ip: 10.11.0.1${id} }`),
];

/** Serves a new farm, of which the directory `part` is on a disk of its own. Cleanups run in reverse order. */
async function serveWithDisk(part: string) {
  const top = mkdtempSync(join(tmpdir(), 'farm-busy-'));
  onTestFinished(() => rmSync(top, { recursive: true }));
  const farm = join(top, 'farm');
  const mountPoint = join(farm, part);
  execFileSync('mke2fs', ['-q', '-t', 'ext4', '-J', 'size=16', join(top, 'disk'), '8G']);
  execFileSync('mount', ['--mkdir', '-o', 'loop,noinit_itable', join(top, 'disk'), mountPoint]);
  onTestFinished(() => void execFileSync('umount', ['--lazy', mountPoint]));
  const device = basename(execFileSync('findmnt', ['-no', 'SOURCE', mountPoint], { encoding: 'utf8' }).trim());

  const version = await makeImage(join(farm, 'images'), { name: 'debian-13', files: { motd: 'image', 'home/x': '' } });
  makeSmallFarm(farm, farmYaml);
  mkdirSync(join(farm, 'shared/home'), { recursive: true });
  writeFileSync(join(farm, 'shared/home/notes'), 'home');

  makeSpaces([space]);
  onTestFinished(() => removeNamespaces([space]));
  ip('-n', space, 'address', 'add', '10.11.0.1/24', 'dev', 'lo');
  const args = [
    ...inSpace,
    process.execPath,
    command,
    '-C',
    farm,
    'serve',
    '--only',
    'nfs,http',
    '--log-format',
    'json',
  ];
  const server = spawn('ip', args, { stdio: ['ignore', 'pipe', 'inherit'] });
  const exited = once(server, 'exit');
  onTestFinished(async () => {
    server.kill();
    await exited;
  });
  await new Promise<void>((resolve, reject) => {
    createInterface({ input: server.stdout }).on(
      'line',
      (line) => JSON.parse(line).event === 'serve.ready' && resolve(),
    );
    server.on('exit', (code) => reject(new Error(`farm serve ended with ${code}`)));
  });
  return { farm, mountPoint, device, boot: (id: number) => mountAs(id, `/debian-13/${version}`) };
}

/** Returns the function that thaws. The shell also thaws if this process dies, since its input then ends. */
async function freeze(mountPoint: string): Promise<() => Promise<void>> {
  const script = /* sh */ `fsfreeze --freeze "$1" && echo frozen; read -r _; fsfreeze --unfreeze "$1"`;
  const shell = spawn('sh', ['-c', script, 'sh', mountPoint], { detached: true, stdio: ['pipe', 'pipe', 'inherit'] });
  const exited = once(shell, 'exit');
  const thaw = async () => {
    shell.stdin.end();
    await exited;
  };
  onTestFinished(thaw);
  await once(shell.stdout, 'data');
  return thaw;
}

/** Mounts a node's root and /home over one connection, as Linux does. A child opens it in the namespace. */
async function mountAs(id: number, rootPath: string) {
  const program = `const socket = net.connect({ host: '10.11.0.1', port: 2049, localAddress: '10.11.0.1${id}' },
    () => process.send('connected', socket))`;
  const child = spawn('ip', [...inSpace, process.execPath, '-e', program], {
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  });
  const [[, socket]] = await Promise.all([once(child, 'message'), once(child, 'exit')]);
  const nfs = new Nfs3Client(exchangeOver(socket).exchange);
  return { name: `n${id}`, nfs, root: handleOf(await nfs.mount(rootPath)), home: handleOf(await nfs.mount('/home')) };
}

function handleOf({ status, handle }: { readonly status: number; readonly handle?: Buffer | undefined }): Buffer {
  assert(handle !== undefined, `NFS status ${status}`);
  return handle;
}

async function read(nfs: Nfs3Client, directory: Buffer, name: string): Promise<string> {
  return String((await nfs.read(handleOf(await nfs.lookup(directory, name)), 0, 4096)).data);
}

/** Writes a file's name into it, and returns the status. */
async function save(nfs: Nfs3Client, directory: Buffer, name: string): Promise<number> {
  return (await nfs.write(handleOf(await nfs.create(directory, name)), 0, Buffer.from(name), fileSync)).status;
}

function createFiles(nfs: Nfs3Client, directory: Buffer, prefix: string, count: number) {
  const names = Array.from({ length: count }, (_, index) => `${prefix}-${index}`);
  return Promise.all(
    names.map(async (name) => {
      const handle = handleOf(await nfs.create(directory, name));
      return { name, write: async (text = name) => (await nfs.write(handle, 0, Buffer.from(text), fileSync)).status };
    }),
  );
}

function metric(series: string): number {
  const text = execFileSync('ip', [...inSpace, 'curl', '-sf', '--noproxy', '*', 'http://10.11.0.1/metrics']);
  const lines = String(text).split('\n');
  return Number(lines.find((line) => line.startsWith(`${series} `))?.slice(series.length));
}

function doctor(farm: string) {
  return spawnSync('ip', [...inSpace, process.execPath, command, '-C', farm, 'doctor'], { encoding: 'utf8' });
}

it('a frozen /home delays only its own changes, is reported, and loses nothing', async () => {
  const { farm, mountPoint, device, boot } = await serveWithDisk('shared/home');
  // The process of n2 and n4 owns /home. That of n1 and n3 relays their calls.
  const [n1, n2, n3, n4] = await Promise.all([boot(1), boot(2), boot(3), boot(4)]);
  const ofWriters = await Promise.all(
    [n1, n2].map(({ nfs, home, name }) => createFiles(nfs, home, name, defaultLimits.inFlight)),
  );
  const files = ofWriters.flat();

  const thaw = await freeze(mountPoint);
  const writes = Promise.all(files.map(({ write }) => write()));
  await expect.poll(() => metric(`farm_disk_pending_operations{device="${device}"}`)).toBeGreaterThan(poolThreads);
  await expect.poll(() => metric(`farm_disk_stalled_seconds{device="${device}"}`)).toBeGreaterThan(0);

  // The connections of n1 and n2 are full.
  for (const { nfs, root, home } of [n3, n4, n1, n2]) {
    expect(await read(nfs, root, 'motd')).toBe('image');
    expect(await save(nfs, root, 'saved')).toBe(0);
    expect(await read(nfs, root, 'saved')).toBe('saved');
    expect(await read(nfs, home, 'notes')).toBe('home');
  }
  for (const [file] of ofWriters) expect(await file?.write('one too many')).toBe(jukebox);

  const { stdout, status } = doctor(farm);
  expect(stdout).toMatch(new RegExp(`^BAD +disk ${device} +the disk with shared/home has kept nodes waiting`));
  expect(stdout).toContain(`fsfreeze --unfreeze ${mountPoint}\n`);
  expect(status).toBe(1);
  expect(metric(`farm_disk_info{device="${device}",directory="shared/home"}`)).toBe(1);
  expect(metric(`farm_disk_busy_seconds_total{device="${device}",node="n2"}`)).toBeGreaterThan(0);

  await thaw();
  expect(await writes).toEqual(files.map(() => 0));
  for (const { name } of files) expect(readFileSync(join(mountPoint, name), 'utf8')).toBe(name);
  await expect.poll(() => metric(`farm_disk_stalled_seconds{device="${device}"}`)).toBe(0);
});

it('mounted roots can be read while the whole farm is frozen', async () => {
  const { mountPoint, device, boot } = await serveWithDisk('.');
  const nodes = await Promise.all([boot(1), boot(2), boot(4)]);
  const [n1, n2] = nodes;
  for (const { nfs, root } of nodes) expect(await save(nfs, root, 'before')).toBe(0);
  const files = await createFiles(n2.nfs, n2.root, 'during', 50);

  const thaw = await freeze(mountPoint);
  const changes = [...files.map(({ write }) => write()), save(n1.nfs, n1.home, 'new'), save(n1.nfs, n1.root, 'new')];
  await expect.poll(() => metric(`farm_disk_stalled_seconds{device="${device}"}`)).toBeGreaterThan(0);
  for (const { nfs, root } of nodes) {
    expect(await read(nfs, root, 'motd')).toBe('image');
    expect(await read(nfs, root, 'before')).toBe('before');
  }

  await thaw();
  expect(await Promise.all(changes)).toEqual(changes.map(() => 0));
  for (const { name } of files) expect(await read(n2.nfs, n2.root, name)).toBe(name);
});

it('opens a private tree for reading on a frozen disk', async () => {
  const { farm, mountPoint, boot } = await serveWithDisk('state/private');
  const first = await boot(1);
  expect(await save(first.nfs, first.root, 'mine')).toBe(0);
  cpSync(join(farm, 'state/private/n1'), join(farm, 'state/private/n2'), { recursive: true });
  await freeze(mountPoint);
  const { nfs, root } = await boot(2);
  expect(await read(nfs, root, 'mine')).toBe('mine');
}, 30_000);
