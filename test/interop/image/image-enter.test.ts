// Tests farm image shell, exec and update with real mounts. Images must survive full or read-only disks, wrong owners and
// kills.
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  chownSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { zstdCompressSync } from 'node:zlib';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { unpackInitramfs } from '../../../src/image/boot/initramfs-compression.ts';
import { finalizeImage } from '../../../src/image/build/finalize.ts';
import { cpioFile, decodeCpio, encodeCpio } from '../../../src/image/formats/cpio.ts';
import { formatMtree, parseMtree } from '../../../src/image/formats/mtree.ts';
import { manifestFormat } from '../../../src/image/manifest.ts';
import { openBuildDirectory } from '../../../src/image/publish.ts';
import { readRoot, rootSource } from '../../../src/image/root/root-source.ts';
import { RootWriter } from '../../../src/image/root/root-writer.ts';
import { packSplitRoot } from '../../../src/image/root/split-root.ts';
import { unpack } from '../../../src/image/root/unpack-root.ts';
import { verifyVersion } from '../../../src/image/verify.ts';
import { makeImage } from '../../support/made-image.ts';
import { initLab } from '../../support/new-farm.ts';
import { makeTinyRoot } from '../../support/tiny-root.ts';
import { runInProcess } from '../support/in-process.ts';

const command = fileURLToPath(new URL('../../../bin/farm', import.meta.url));
const nobody = 65534;
const busyboxNote = "note: the image's kernel is 6.1.0-1; busybox's built-in uname reports the server's\n";
const { PATH: systemPath = '' } = process.env;

let top: string;
let farm: string;
let images: string;
let first: string;

interface Outcome {
  readonly status: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

function run(
  args: readonly string[],
  options: { readonly input?: string; readonly as?: number; readonly path?: string; readonly env?: object } = {},
): Outcome {
  const as = options.as === undefined ? {} : { uid: options.as, gid: options.as };
  const { path = systemPath, input = '' } = options;
  const env = { ...process.env, PATH: path, ...options.env };
  const { status, stdout, stderr } = spawnSync(process.execPath, [command, '-C', farm, ...args], {
    encoding: 'utf8',
    input,
    env,
    ...as,
  });
  return { status, stdout, stderr };
}

/** Runs a command that starts nothing in the image, whose output this process could not capture. */
const runHere = (args: readonly string[]) => runInProcess(farm, ...args);

function current(): string {
  return readlinkSync(join(images, 'tiny/current'));
}

function paths(version: string): readonly string[] {
  return parseMtree(readFileSync(join(images, 'tiny', version, 'root.mtree'))).map(({ path }) => path);
}

/** Lists the image directory, excluding versions and their symlinks. */
function left(): readonly string[] {
  return readdirSync(join(images, 'tiny')).filter((name) => name.startsWith('.'));
}

function expectWhole(): void {
  for (const version of readdirSync(join(images, 'tiny')).filter((name) => /^[0-9a-f]{12}$/.test(name))) {
    const directory = join(images, 'tiny', version);
    expect(
      verifyVersion(directory, version, JSON.parse(readFileSync(join(directory, 'manifest.json'), 'utf8')), () => {}),
    ).toEqual([]);
  }
  expect(readFileSync('/proc/mounts', 'latin1')).not.toContain(`${images}/tiny`);
}

beforeAll(async () => {
  top = mkdtempSync(join(tmpdir(), 'farm-enter-'));
  chmodSync(top, 0o755);
  farm = join(top, 'farm');
  // A separate file system, small enough to fill.
  mkdirSync(farm);
  execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=96m,mode=0755', 'tmpfs', farm]);
  initLab(farm, { name: 'tiny', interface: 'lo' });
  images = join(farm, 'images');
  await makeImage(images, { name: 'donor', files: {} });
  makeTinyRoot(join(top, 'root'));
  symlinkSync('busybox', join(top, 'root/bin/uname'));
  writeFileSync(join(top, 'root/usr/sbin/depmod'), '#!/bin/sh\necho "$@"\n', { mode: 0o755 });
  expect(await runHere(['image', 'import', 'tiny', join(top, 'root')])).toMatchObject({ status: 0 });
  first = current();
});
afterAll(() => {
  spawnSync('mount', ['-o', 'remount,rw', farm]);
  execFileSync('umount', [farm]);
  rmSync(top, { recursive: true });
});
beforeEach(async () => {
  if (current() !== first) await runHere(['image', 'use', `tiny/${first}`]);
});

describe('farm image update', () => {
  const file = (path: string): string => join(images, 'tiny/current', path);
  const manifest = () => JSON.parse(readFileSync(file('manifest.json'), 'utf8'));
  const inInitramfs = async (path: string) => cpioFile(await unpackInitramfs(file('initramfs'), {}), path);

  /** Makes a current version whose manifest and init are as an older farm's. It can lack the modules in its root. */
  async function makeOutdated(hasModules: boolean): Promise<string> {
    const building = openBuildDirectory(join(images, 'tiny'));
    const signal = AbortSignal.timeout(60_000);
    const root = new RootWriter(join(building, 'root'));
    const route = (path: string) => (hasModules || !path.includes('lib/modules/') ? { writer: root, path } : undefined);
    const { attributes } = await readRoot(rootSource(join(top, 'root')), [], signal, (tar) =>
      unpack(tar, { route, onEntry: () => {} }),
    );
    const entries = root.finish();
    writeFileSync(join(building, 'root.mtree'), formatMtree(entries));
    await packSplitRoot({
      entries,
      attributes,
      rootDirectory: join(building, 'root'),
      building,
      epoch: 0,
      onProgress: () => {},
      signal,
    });
    for (const name of ['kernel', 'kernel.nbi', 'loaders'])
      cpSync(file(name), join(building, name), { recursive: true });
    const files = decodeCpio(await unpackInitramfs(file('initramfs'), {})).filter(({ path }) => path !== 'init');
    writeFileSync(join(building, 'initramfs'), zstdCompressSync(encodeCpio(files, 0)));
    const about = { ...manifest(), format: 1, initramfs: { modules: 1, unpackedBytes: 1 } };
    return (await finalizeImage(building, join(images, 'tiny'), about, undefined, signal)).version;
  }

  it.each([true, false])(
    "gives an outdated image today's initramfs, with modules in its root: %s",
    async (hasModules) => {
      const old = await makeOutdated(hasModules);
      expect(await runHere(['image', 'update'])).toMatchObject({
        status: 0,
        stdout: expect.stringContaining(`based on ${old}`),
      });
      expect(manifest().format).toBe(manifestFormat);
      // With its modules, the root is that of the import, and so is the result.
      expect(current() === first).toBe(hasModules);
      expect(paths(current())).toEqual(paths(old));
      for (const path of ['init', 'lib/modules/6.1.0-1/kernel/fs/nfs.ko'])
        expect(await inInitramfs(path)).toBeDefined();
      expect(readlinkSync(join(images, 'tiny/previous'))).toBe(old);
      expect((await runHere(['image', 'update'])).stdout).toBe('no image is outdated\n');
      expect((await runHere(['image', 'update', 'tiny'])).stdout).toContain('is up to date');
      expectWhole();
      const updated = current();
      await runHere(['image', 'use', `tiny/${first}`]);
      // The file system is small.
      for (const version of hasModules ? [old] : [old, updated])
        rmSync(join(images, 'tiny', version), { recursive: true });
    },
  );
});

describe('an installer in an image', () => {
  const exec = (binds: readonly string[], script: string) =>
    run(['image', 'exec', 'tiny', ...binds.flatMap((bind) => ['--bind', bind]), '--', 'sh', '-ec', script]);
  let source: string;
  beforeEach(() => {
    source = mkdtempSync(join(top, 'my files,'));
    writeFileSync(join(source, 'a'), 'bound\n');
  });

  it.each([
    [['uname', '-srm'], 'Linux 6.1.0-1 x86_64'],
    [
      ['sh', '-c', 'echo $FARM_KERNEL $(/usr/sbin/uname -r); $(which depmod) -a; $(which depmod) -a 6.2.0'],
      '6.1.0-1 6.1.0-1\n6.1.0-1 -a\n-a 6.2.0',
    ],
  ])('finds the kernel with %j', (words, output) => {
    expect(run(['image', 'exec', '--discard', 'tiny', '--', ...words]).stdout).toBe(`${output}\n`);
  });

  it('finds the closed files, which are packed apart, and keeps them', () => {
    expect(exec([], 'umask 077; mkdir -p /etc/shut/in; echo kept >/etc/shut/in/file').status).toBe(0);
    const closed = () => readFileSync(join(images, 'tiny/current/root.mtree'), 'latin1').match(/^\.\/etc\/shut.*/gm);
    const before = closed();
    expect(existsSync(join(images, 'tiny/current/closed.squashfs'))).toBe(true);
    expect(exec([`${source}:/etc/shut/in/place`], 'cat /etc/shut/in/file; echo >/etc/copy').stdout).toBe('kept\n');
    expect(closed()).toEqual(before);
    expectWhole();
  });

  it('reads bound directories and files, of which the image keeps nothing', () => {
    const binds = [source, `${source}:/opt/new/place`, `${source}/a:/etc/licence:ro`];
    expect(exec(binds, `cat '${source}/a' /opt/new/place/a /etc/licence >/etc/copy`).status).toBe(0);
    expect(readFileSync(join(images, 'tiny/current/root/etc/copy'), 'utf8')).toBe('bound\n'.repeat(3));
    expect(paths(current()).filter((path) => path !== 'etc/copy')).toEqual(paths(first));
    expect(readdirSync(source)).toEqual(['a']);
  });

  it("gets the proxy of the server's apt and environment, of which the image keeps nothing", () => {
    const line = 'Acquire::http::Proxy "http://anna:secret@proxy.test";';
    writeFileSync(join(source, 'apt.conf'), line);
    const env = { APT_CONFIG: join(source, 'apt.conf'), no_proxy: 'lan.test' };
    const script = 'cat "$APT_CONFIG"; echo "$no_proxy"; echo new >/etc/copy';
    expect(run(['image', 'exec', 'tiny', '--', 'sh', '-ec', script], { env }).stdout).toBe(`${line}\nlan.test\n`);
    expect(paths(current()).filter((path) => path !== 'etc/copy')).toEqual(paths(first));
  });

  it("gets those of the server's passwords that its apt needs, of which the image keeps nothing", () => {
    const entry = 'machine http://proxy.test login anna password secret\n';
    writeFileSync(join(source, 'auth.conf'), `machine other.test\nlogin bert\npassword his\n${entry}`);
    const config = `Acquire::http::Proxy "http://proxy.test:3128"; Dir::Etc::netrc "${source}/auth.conf";`;
    writeFileSync(join(source, 'apt.conf'), config);
    const env = { APT_CONFIG: join(source, 'apt.conf') };
    const script = 'cat "$(grep netrc "$APT_CONFIG" | cut -d \\" -f 2)"; echo new >/etc/copy';
    expect(run(['image', 'exec', 'tiny', '--', 'sh', '-ec', script], { env }).stdout).toBe(entry);
    expect(paths(current()).filter((path) => path !== 'etc/copy')).toEqual(paths(first));
  });

  it('writes to a bind unless that is read-only', () => {
    expect(exec([`${source}:/mnt:ro`], 'rm /mnt/a').stderr).toContain('Read-only file system');
    expect(exec([`${source}:/mnt`], 'touch /mnt/b').stderr).toBe(`${busyboxNote}image tiny: nothing was changed\n`);
    expect(readdirSync(source)).toEqual(['a', 'b']);
  });

  it.each([
    ['/absent', 'the source does not exist'],
    [':mnt', 'must be an absolute path'],
    [':/mnt:readonly', 'only ro or rw'],
    [':/lib/new', 'symbolic link'],
    [':/etc/one', 'another kind of file'],
  ])('is not started with the bind SOURCE%s', async (suffix, message) => {
    expect(await runHere(['image', 'exec', 'tiny', '--bind', source + suffix, '--', 'touch', '/etc/ran'])).toEqual({
      status: 2,
      stdout: '',
      stderr: expect.stringContaining(message),
    });
    expect(current()).toBe(first);
  });

  it('adds the driver of a NIC to the initramfs, and no other', async () => {
    const script = /* sh */ `cd /lib/modules/6.1.0-1 || exit
mkdir updates
printf 'alloc_etherdev_mqs\\0' >updates/nic.ko
echo other >updates/gpu.ko
printf '%s:\\n' updates/* >>modules.dep`;
    expect(exec([], script).status).toBe(0);
    const archive = await unpackInitramfs(join(images, 'tiny/current/initramfs'));
    expect(['nic', 'gpu'].filter((name) => cpioFile(archive, `lib/modules/6.1.0-1/updates/${name}.ko`))).toEqual([
      'nic',
    ]);
  });
});

it('an import names the masked units that nodes need', async () => {
  const root = join(top, 'container');
  makeTinyRoot(root);
  mkdirSync(join(root, 'etc/systemd/system'), { recursive: true });
  for (const unit of ['getty.target', 'apt-daily.timer'])
    symlinkSync('/dev/null', join(root, 'etc/systemd/system', unit));
  expect((await runHere(['image', 'import', 'container', root])).stdout).toContain('systemctl unmask getty.target\n');
  rmSync(join(images, 'container'), { recursive: true });
});

describe('a command in an image', () => {
  it('creates a new version with only its changes', async () => {
    const { status, stdout, stderr } = run([
      'image',
      'exec',
      'tiny',
      '--',
      'sh',
      '-c',
      'echo hello; echo new >/etc/new; rm /etc/os-release; echo x >/tmp/t; echo x >/var/lib/apt/lists/deb_main_Packages',
    ]);
    expect({ status, stdout }).toEqual({ status: 0, stdout: 'hello\n' });
    const version = current();
    expect(version).not.toBe(first);
    expect(stderr).toContain(`image tiny ${version}, based on ${first}, is current\n`);
    expect(readlinkSync(join(images, 'tiny/previous'))).toBe(first);
    const diff = JSON.parse((await runHere(['image', 'diff', `tiny/${first}`, 'tiny', '--json'])).stdout);
    expect(diff.files).toEqual([
      { path: 'etc/new', change: 'added', what: [] },
      { path: 'etc/os-release', change: 'removed', what: [] },
    ]);
    expect(paths(version)).toEqual(
      paths(first).flatMap((path) =>
        path === 'etc/os-release' ? [] : path === 'etc/one' ? ['etc/new', path] : [path],
      ),
    );
    const [before, after] = [first, version].map((each) =>
      parseMtree(readFileSync(join(images, 'tiny', each, 'root.mtree'))),
    );
    expect(after?.find(({ path }) => path === 'bin/busybox')).toEqual(
      before?.find(({ path }) => path === 'bin/busybox'),
    );
    expect(after?.find(({ path }) => path === 'bin/busybox')?.mode).toBe(0o4755);
    const manifest = JSON.parse(readFileSync(join(images, 'tiny/current/manifest.json'), 'utf8'));
    expect(manifest).toMatchObject({ from: first, kernel: { release: '6.1.0-1' } });
    // The versions share an unchanged file: by a hard link, or by a reflink if the disk has them.
    const unchanged = join(images, 'tiny', version, 'root/bin/busybox');
    expect(statSync(unchanged).nlink > 1 || execFileSync('filefrag', ['-sv', unchanged]).includes('shared')).toBe(true);
    expect(left()).toEqual([]);
    expectWhole();
  });

  it('yields the same version when repeated, and no new version if it changes nothing', async () => {
    const same = ['image', 'exec', 'tiny', '--', 'sh', '-c', 'echo same >/etc/same; chmod 0600 /etc/same'];
    run(same);
    const version = current();
    await runHere(['image', 'use', `tiny/${first}`]);
    expect(run(same).stderr).toContain(version);
    await runHere(['image', 'use', `tiny/${first}`]);
    expect(run(['image', 'exec', 'tiny', '--', 'cat', '/etc/one']).stderr).toBe(
      `${busyboxNote}image tiny: nothing was changed\n`,
    );
    expect(run(['image', 'exec', 'tiny', '--', 'touch', '/etc/os-release']).stderr).toContain(
      'image tiny: nothing was changed\n',
    );
    expect(current()).toBe(first);
  });

  it('rebuilds the initramfs if it changes modules', () => {
    const before = readFileSync(join(images, 'tiny', first, 'initramfs'));
    expect(
      run(['image', 'exec', 'tiny', '--', 'sh', '-c', 'echo another >/lib/modules/6.1.0-1/kernel/fs/nfs.ko']),
    ).toMatchObject({ status: 0 });
    expect(readFileSync(join(images, 'tiny/current/initramfs')).equals(before)).toBe(false);
    expectWhole();
  });

  it('passes on its exit status, and saves nothing on failure or discard', () => {
    const failed = run(['image', 'exec', 'tiny', '--', 'sh', '-c', 'echo x >/etc/x; exit 7']);
    expect(failed).toEqual({
      status: 7,
      stdout: '',
      stderr: `${busyboxNote}image tiny: the command exited with 7, so its changes are discarded\n`,
    });
    expect(run(['image', 'exec', 'tiny', '--', 'no-such-program'])).toMatchObject({ status: 127 });
    expect(run(['image', 'exec', 'tiny', '--', 'sh', '-c', 'kill -9 $$']).status).toBe(137);
    expect(run(['image', 'exec', '--discard', 'tiny', '--', 'touch', '/etc/x'])).toEqual({
      status: 0,
      stdout: '',
      stderr: busyboxNote,
    });
    expect(current()).toBe(first);
    expect(left()).toEqual([]);
  });

  it("sees only the image and the server's network and name servers, which are not saved", () => {
    const script =
      'hostname; id -u; ls /; cat /etc/resolv.conf; ls /proc | grep -c "^[0-9]"; ls /dev; echo "$HOME $FARM_IMAGE"; /usr/sbin/policy-rc.d; echo $?';
    const { stdout } = run([
      'image',
      'exec',
      'tiny',
      '--discard',
      '--',
      'sh',
      '-c',
      script.replace('grep', 'busybox grep'),
    ]);
    const lines = stdout.split('\n');
    expect(lines.slice(0, 2)).toEqual(['tiny', '0']);
    expect(stdout).toContain(readFileSync('/etc/resolv.conf', 'utf8').trim());
    expect(lines).toEqual(expect.arrayContaining(['null', 'pts', 'urandom', '/root tiny', '101']));
    expect(lines).not.toContain('vda');
    const processes = lines.slice(
      lines.indexOf(readFileSync('/etc/resolv.conf', 'utf8').trim().split('\n').at(-1) ?? '') + 1,
    )[0];
    expect(Number(processes)).toBeLessThan(6);
    run(['image', 'exec', 'tiny', '--', 'sh', '-c', 'echo x >/etc/x; echo x >/usr/sbin/x']);
    expect(paths(current())).not.toContain('etc/resolv.conf');
    expect(paths(current())).not.toContain('usr/sbin/policy-rc.d');
  });

  it("can be passed on a shell's stdin", () => {
    const { status, stdout } = run(['image', 'shell', 'tiny'], { input: 'echo from the shell\necho s >/etc/shell\n' });
    expect({ status, stdout }).toEqual({ status: 0, stdout: 'from the shell\n' });
    expect(paths(current())).toContain('etc/shell');
  });

  it('requires root', () => {
    const { status, stderr } = run(['image', 'exec', 'tiny', '--', 'true'], { as: nobody });
    expect({ status, stderr }).toEqual({
      status: 2,
      stderr: 'farm: only root can mount an image and run commands in it\n  run it with sudo\n',
    });
  });
});

describe('while a command runs in an image', () => {
  async function sleeper() {
    const child = spawn(
      process.execPath,
      [command, '-C', farm, 'image', 'exec', 'tiny', '--', 'sh', '-c', 'echo x >/etc/x; echo in; sleep 1000'],
      {
        stdio: ['ignore', 'pipe', 'pipe'],
      },
    );
    let stderr = '';
    child.stderr.on('data', (chunk: Buffer) => {
      stderr += chunk.toString();
    });
    await once(child.stdout, 'data');
    return { child, ended: once(child, 'exit'), stderr: () => stderr };
  }

  it('other changes are refused', async () => {
    const { child, ended } = await sleeper();
    expect((await runHere(['image', 'exec', 'tiny', '--', 'true'])).stderr).toContain(
      `process ${child.pid} is building or changing this image`,
    );
    child.kill('SIGTERM');
    await ended;
  });

  it.each(['SIGTERM', 'SIGINT', 'SIGHUP'] as const)('%s terminates it and leaves nothing behind', async (signal) => {
    const { child, ended, stderr } = await sleeper();
    child.kill(signal);
    expect(await ended).toEqual([2, null]);
    expect(stderr()).toContain('interrupted; nothing has changed');
    expect(left()).toEqual([]);
    expect(current()).toBe(first);
    expectWhole();
  });

  it('SIGKILL leaves no mounts, only files that gc removes', async () => {
    const { child, ended } = await sleeper();
    const silent = once(child.stdout, 'close');
    child.kill('SIGKILL');
    await ended;
    await silent; // the inner command got the signal too
    expect(left()).toHaveLength(1);
    expect(current()).toBe(first);
    const { stdout, status } = await runHere(['image', 'gc', '--keep', '9']);
    expect({ status, line: stdout.includes('tiny: removed what an interrupted build left') }).toEqual({
      status: 0,
      line: true,
    });
    expect(left()).toEqual([]);
    expectWhole();
  });
});

describe('a build', () => {
  it.each(['SIGINT', 'SIGTERM'] as const)('that receives %s reports it and cleans up', async (signal) => {
    const child = spawn(process.execPath, [command, '-C', farm, 'image', 'build', 'minimal'], {
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    let stderr = '';
    child.stderr.on('data', (chunk: Buffer) => {
      stderr += chunk.toString();
    });
    await once(child.stdout, 'data');
    child.kill(signal);
    expect(await once(child, 'exit')).toEqual([2, null]);
    expect(stderr).toBe('farm: interrupted; nothing has changed\n');
    expect(readdirSync(join(images, 'minimal'))).toEqual([]);
    expect(readFileSync('/proc/mounts', 'latin1')).not.toContain(`${images}/minimal`);
  });
});

describe('a failure to create a version leaves the old ones intact:', () => {
  const changes: readonly (readonly [string, () => readonly string[]])[] = [
    ['import', () => ['image', 'import', 'tiny', join(top, 'root')]],
    ['exec', () => ['image', 'exec', 'tiny', '--', 'touch', '/etc/new']],
    ['build', () => ['image', 'build', 'minimal']],
    ['use', () => ['image', 'use', `tiny/${first}`]],
    ['gc', () => ['image', 'gc']],
    ['copy', () => ['image', 'copy', 'tiny', 'other']],
    ['rename', () => ['image', 'rename', 'tiny', 'other']],
    ['remove', () => ['image', 'remove', 'tiny']],
  ];

  it.each(changes)('a read-only disk, when %s', async (_name, args) => {
    execFileSync('mount', ['-o', 'remount,ro', farm]);
    const { status, stderr } = await runHere(args());
    execFileSync('mount', ['-o', 'remount,rw', farm]);
    expect({ status, stderr }).toEqual({
      status: 2,
      stderr: expect.stringMatching(/^farm: .*cannot be changed: EROFS.*\n {2}remount its file system writable/),
    });
    expect(left()).toEqual([]);
    expectWhole();
  });

  it.each(changes.filter(([name]) => name !== 'exec'))('a different owner, when %s', (_name, args) => {
    const { status, stderr } = run(args(), { as: nobody });
    expect({ status, stderr }).toEqual({
      status: 2,
      stderr: expect.stringMatching(
        /^farm: .*(cannot be changed by this user: EACCES|EACCES: |this user may not ask farm serve).*\n {2}/,
      ),
    });
    expect(stderr).not.toContain('internal error');
    expect(left()).toEqual([]);
    expectWhole();
  });

  /** Fills the farm's disk until only `free` remains. */
  function fill(free: number): void {
    const available = Number(execFileSync('stat', ['-f', '-c', '%a', farm]).toString()) * 4096;
    writeFileSync(join(farm, 'filling'), Buffer.alloc(Math.max(0, available - free)));
  }

  it.each([
    ['import', 1_000_000, () => ['image', 'import', 'tiny', join(top, 'root')]],
    ['import, when the root is packed', 2_300_000, () => ['image', 'import', 'tiny', join(top, 'root')]],
    ['build', 1_000_000, () => ['image', 'build', 'minimal']],
    ['exec, before the command', 0, () => ['image', 'exec', 'tiny', '--', 'touch', '/etc/new']],
    ['exec, after the command', 1_000_000, () => ['image', 'exec', 'tiny', '--', 'touch', '/etc/new']],
  ] as const)('a full disk, when %s', (_name, free, args) => {
    fill(free);
    const { status, stderr } = run(args());
    rmSync(join(farm, 'filling'));
    expect({ status, stderr }).toEqual({
      status: 2,
      stderr: expect.stringMatching(/farm: (there is not enough space for the image|ENOSPC).*\n {2}/),
    });
    expect(left()).toEqual([]);
    expect(current()).toBe(first);
    expectWhole();
  });

  it('a full disk, when apt-get hangs', () => {
    const programs = join(top, 'programs');
    mkdirSync(programs);
    writeFileSync(join(programs, 'mmdebstrap'), '#!/bin/sh\n[ "$1" = --version ] || exec sleep 1000\n', {
      mode: 0o755,
    });
    fill(500_000);
    const { status, stderr } = run(['image', 'build', 'minimal'], { path: `${programs}:${systemPath}` });
    rmSync(join(farm, 'filling'));
    expect({ status, stderr }).toEqual({
      status: 2,
      stderr: expect.stringMatching(/farm: there is not enough space for the image.*\n {2}/),
    });
    expectWhole();
  });

  it('a full disk, when a command writes and reports the error itself', () => {
    fill(1_000_000);
    const { status, stderr } = run([
      'image',
      'exec',
      'tiny',
      '--',
      'dd',
      'if=/dev/zero',
      'of=/home/large',
      'bs=1M',
      'count=4',
    ]);
    rmSync(join(farm, 'filling'));
    expect({ status, stderr }).toEqual({ status: 1, stderr: expect.stringContaining('No space left on device') });
    expect(left()).toEqual([]);
    expect(current()).toBe(first);
  });

  it('another user’s file in the image, whose owner is reported', () => {
    // A farm owned by `nobody` in which root has changed an image.
    const own = [images, join(images, 'tiny'), join(farm, 'state')];
    for (const path of own) chownSync(path, nobody, nobody);
    const { status, stderr } = run(
      [
        'image',
        'remove',
        `tiny/${readdirSync(join(images, 'tiny')).find((name) => /^[0-9a-f]{12}$/.test(name) && name !== first)}`,
      ],
      {
        as: nobody,
      },
    );
    for (const path of own) chownSync(path, 0, 0);
    expect({ status, stderr }).toEqual({
      status: 2,
      stderr: expect.stringMatching(/^farm: .*EACCES.*\n {2}it belongs to another user/),
    });
    expect(existsSync(join(images, 'tiny', first))).toBe(true);
    expect(left()).toEqual([]);
    expectWhole();
  });
});
