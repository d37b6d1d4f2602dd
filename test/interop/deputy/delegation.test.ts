// A guest uses delegated files on its own node, with the results that it would get at home. The home sees the files of
// /srv/files through overlay mounts, which have inodes of their own, as a network file system has.
import { execFileSync, spawn } from 'node:child_process';
import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { Protection } from '../../../src/agent/jobs/adoption/state-files.ts';
import { Mover } from '../../support/deputy/moves.ts';
import { compileDeputy, compileTimeoutMs } from '../../support/deputy/program.ts';

const top = mkdtempSync(join(tmpdir(), 'farm-delegation-'));
const program = join(top, 'farm-deputy');
const interpreter = readFileSync(new URL('../../support/deputy/files.py', import.meta.url), 'utf8');

const block = 65_536;
const data = randomBytes(128 * block);
const md5 = (bytes: Buffer): string => createHash('md5').update(bytes).digest('hex');
const blocks = (from: number, to: number): string => md5(data.subarray(from * block, to * block));

/** The guest's node is 3. */
const own = '/srv/mfs/3/srv/files';
const third = '/srv/mfs/2';
const shared = '/srv/home';
const image = '/srv/usr';
const delegation = ['/srv/mfs', 1, 3, image, shared];

const homeMounts = /* sh */ `set -e
mount -t tmpfs tmpfs /srv; cd /srv; mkdir -p lower files ${own} ${third} ${shared} ${image}; chmod 777 files
for view in ${own} ${third} ${shared} ${image}; do
  mount -t overlay -o "lowerdir=lower,upperdir=files,workdir=$(mktemp -dp .),index=off" overlay "$view"
done
echo; exec cat`;
const guestMounts = /* sh */ `for view in ${third} ${shared} ${image}; do mount --bind /srv/files "$view"; done`;

/** Holds the home's mount namespace. */
const holder = spawn('unshare', ['--mount', 'sh', '-c', homeMounts], { stdio: ['pipe', 'pipe', 'inherit'] });
const enter = [`--mount=/proc/${holder.pid}/ns/mnt`, '--wd=.'];
const shell = (line: string, input?: Buffer): string =>
  String(execFileSync('nsenter', [...enter, 'sh', '-ec', line], { input })).trim();

beforeAll(() => Promise.all([once(holder.stdout, 'data'), compileDeputy(program)]), compileTimeoutMs);
afterAll(() => {
  holder.stdin.end();
  rmSync(top, { recursive: true });
});

let fileCount = 0;

/** Starts a program of user 1000 at home, which has a new file of `data` open as `f`. */
async function startWithFile(directory: string, flags = 'os.O_RDONLY') {
  const name = `file${++fileCount}`;
  const path = `${directory}/${name}`;
  const real = `/srv/files/${name}`;
  shell(`cat > ${real}; chown 1000:1000 ${real}`, data);
  const user = ['setpriv', '--reuid=1000', '--regid=1000', '--groups=77'];
  const child = spawn('nsenter', [...enter, ...user, '/usr/bin/python3', '-c', interpreter], { cwd: '/' });
  child.stderr.pipe(process.stderr);
  const exited = once(child, 'exit');
  const lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  const run = async (expression: string): Promise<string> => {
    child.stdin.write(`${expression}\n`);
    return (await lines.next()).value!;
  };
  await lines.next();
  await run(`(f := os.open('${path}', ${flags}))`);
  const pid = child.pid ?? 0;
  const home = { address: '127.0.0.1', enter: ['/usr/bin/nsenter', ...enter] };
  const guest = { ...home, enter: [...home.enter, 'unshare', '--mount', 'sh', '-c', '', '-'] };
  const mover = new Mover(program, top, pid, { home, guest });
  mover.delegation = delegation;
  // No process may keep the file, whose space would be freed during a later test.
  onTestFinished(async () => {
    const guestEnded = mover.guest?.kill('SIGKILL') && once(mover.guest, 'exit');
    child.kill('SIGKILL');
    await Promise.all([exited, guestEnded]);
    shell(`rm -f ${real}`);
    expect(mover.errors).toBe('');
  });

  /** Returns the blocks that the original has read and written. */
  const atHome = (): number =>
    (readFileSync(`/proc/${pid}/io`, 'utf8').match(/(?<=char: )\d+/g) ?? []).reduce((sum, n) => sum + Number(n), 0) /
    block;
  return {
    path,
    real,
    pid,
    mover,
    run,
    exited,
    /** `mounts`: further commands that shape the guest's view. */
    async leave({ protection = 'none' as Protection, mounts = ':' } = {}): Promise<void> {
      guest.enter[guest.enter.length - 2] = `${guestMounts}; ${mounts}; exec "$@"`;
      expect(await mover.leave({ protection })).toMatchObject({ hasLeft: true });
    },
    /** Returns the value, and where most of the `count` blocks were transferred. */
    async transfer(expression: string, count: number): Promise<readonly string[]> {
      const before = atHome();
      const value = await run(expression);
      return [value, atHome() - before >= count ? 'home' : atHome() - before < count / 4 ? 'guest' : 'both'];
    },
  };
}

describe('reading', () => {
  test.each([
    ["the guest's own node", own],
    ['a third node', third],
    ['a shared path', shared],
  ])('a file of %s needs no trips, and the position follows at home', async (_, directory) => {
    const { run, leave, transfer, mover } = await startWithFile(directory);
    await leave();
    expect(await transfer('digest(f, 32)', 32)).toEqual([blocks(0, 32), 'guest']);
    expect(await run('position(f), os.lseek(f, 64 * BLOCK, 0)')).toBe(`(${32 * block}, ${64 * block})`);
    const elsewhere = 'hashlib.md5(os.pread(f, 40 * BLOCK, BLOCK)).hexdigest()';
    expect(await transfer(elsewhere, 40)).toEqual([blocks(1, 41), 'guest']);
    expect(await transfer('digest(f, 32)', 32)).toEqual([blocks(64, 96), 'guest']);
    expect((await mover.recall()).delegatedBytes).toBeGreaterThan(96 * block);
    expect(await transfer('digest(f, 99)', 32)).toEqual([blocks(96, 128), 'home']);
  });

  test('the guest reports the node, bytes and time of transfers in /mfs', async () => {
    const { run, leave, mover } = await startWithFile(third);
    await leave();
    expect(await run('sum(len(os.pread(f, BLOCK, 0)) for _ in range(2000))')).toBe(String(2000 * block));
    const { delegatedBytes } = await mover.recall();
    expect(mover.guestStatus()).toMatchObject({ dataNode: 2, dataBytes: delegatedBytes });
    expect(mover.guestStatus()?.dataMs).toBeGreaterThan(0);
  });

  test('the data does not follow on later trips', async () => {
    const { run, leave, mover } = await startWithFile(own);
    await leave();
    // The original keeps a buffer this small from the first reads, which are trips.
    const steps = 'all(file.readinto(buffer) and os.fstat(f) for _ in range(400))';
    await run('len(buffer := bytearray(BLOCK // 4)), (file := open(f, "rb", 0))');
    const before = await mover.linkBytes();
    expect(await run(steps)).toBe('True');
    expect((await mover.linkBytes()) - before).toBeLessThan(60 * block);
  });

  test('the end of the file, what is appended and errors are as at home', async () => {
    const { run, leave, transfer, real } = await startWithFile(own);
    await leave();
    expect(await transfer('digest(f, 130)', 128)).toEqual([blocks(0, 128), 'guest']);
    expect([await run('os.pread(f, 1, -1)'), await run('os.write(f, b"x")')]).toEqual(['EINVAL', 'EBADF']);
    shell(`printf more >> ${real}`);
    expect(await run('os.read(f, 9), os.read(f, 9)')).toBe("(b'more', b'')");
  });

  test.each([
    ['closed', 'os.close(f), os.open("/dev/zero", 0)'],
    ['replaced by dup2', 'os.dup2(os.open("/dev/zero", 0), f)'],
  ])('a descriptor that is %s no longer reads the file', async (_, change) => {
    const { run, leave, transfer } = await startWithFile(own);
    await leave();
    expect(await transfer('digest(f, 32)', 32)).toEqual([blocks(0, 32), 'guest']);
    await run(change);
    expect(await run('digest(f, 1)')).toBe(md5(Buffer.alloc(block)));
  });

  test.each([
    ['deleted', 'rm $real'],
    ['replaced', 'tr -c x y < $real > $real.new; chown 1000:1000 $real.new; mv $real.new $real'],
    ['closed to its user', 'chmod 0 $real'],
  ])('a file that is %s meanwhile is read at home from then on', async (_, change) => {
    const { leave, transfer, real } = await startWithFile(own);
    await leave();
    expect(await transfer('digest(f, 32)', 32)).toEqual([blocks(0, 32), 'guest']);
    shell(`real=${real}; ${change}`);
    expect(await transfer('digest(f, 32)', 32)).toEqual([blocks(32, 64), 'home']);
  });

  test('a file is read at home once a neighbour there opens it for writing', async () => {
    const { leave, transfer, path } = await startWithFile(shared);
    await leave();
    expect(await transfer('digest(f, 32)', 32)).toEqual([blocks(0, 32), 'guest']);
    const writer = spawn('nsenter', [...enter, 'sh', '-c', `exec 3<> ${path}; echo; exec cat`]);
    onTestFinished(() => void writer.stdin.end());
    await once(writer.stdout, 'data');
    expect(await transfer('digest(f, 32)', 32)).toEqual([blocks(32, 64), 'home']);
  });

  test.each([
    ['is shared with another descriptor', 'os.dup(f)'],
    ['is shared with another process', 'os.fork() or (os.closerange(0, 3), signal.pause())'],
    ['is locked', 'fcntl.flock(f, fcntl.LOCK_SH)'],
    ['has a writer', 'os.open(PATH, os.O_WRONLY)'],
    ['is mapped for writing', '(w := os.open(PATH, os.O_RDWR), m := mmap.mmap(w, 1), os.closerange(w, w + 2))'],
    ['belongs to a process with threads', '__import__("_thread").start_new_thread(__import__("time").sleep, (999,))'],
  ])('a file that %s is read at home', async (_, preparation) => {
    const { run, leave, transfer, path } = await startWithFile(shared);
    const value = await run(preparation.replace('PATH', `'${path}'`));
    if (preparation.includes('fork')) onTestFinished(() => void process.kill(Number(value), 'SIGKILL'));
    await leave();
    expect(await transfer('digest(f, 32)', 32)).toEqual([blocks(0, 32), 'home']);
  });

  test.each([
    [
      'has another file under that name',
      'tr -c x y < $real > $real.new; touch -r $real $real.new; mount --bind $real.new $real',
    ],
    [
      'lets only root reach it',
      'mkdir -m 700 /srv/closed; mount --rbind /srv/files /mnt; mount --bind /srv/closed /srv/files; touch $real; mount --bind /mnt/$(basename $real) $real',
    ],
  ])('a file is read at home if the other node %s', async (_, mounts) => {
    const { leave, transfer, real } = await startWithFile(own);
    await leave({ mounts: `real=${real}; ${mounts}` });
    expect(await transfer('digest(f, 32)', 32)).toEqual([blocks(0, 32), 'home']);
  });

  test("a file is opened with its user's groups", async () => {
    const { leave, transfer, real } = await startWithFile(own);
    shell(`chown 0:77 ${real}; chmod 640 ${real}`);
    await leave();
    expect(await transfer('digest(f, 32)', 32)).toEqual([blocks(0, 32), 'guest']);
  });

  test("a file that a node has written in place of the image's is read at home", async () => {
    const { leave, transfer, real } = await startWithFile(image);
    shell(`touch ${real}; while stat -c %z ${real} | grep -q '\\.000000000'; do touch ${real}; done`);
    await leave();
    expect(await transfer('digest(f, 32)', 32)).toEqual([blocks(0, 32), 'home']);
  });
});

describe('writing', () => {
  const written = (count: number): string =>
    md5(Buffer.concat([Buffer.alloc(count * block, 'x'), data.subarray(count * block)]));
  const digestOf = (path: string): string => shell(`md5sum < ${path}`).slice(0, 32);

  test("a file of the guest's own node needs no trips, and neighbours at home see it", async () => {
    const { run, leave, transfer, mover, path } = await startWithFile(own, 'os.O_RDWR');
    await leave();
    expect(await transfer('fill(f, 200, b"x")', 200)).toEqual([String(200 * block), 'guest']);
    expect(await run('os.fstat(f).st_size == position(f) == 200 * BLOCK')).toBe('True');
    expect(await run('os.pwrite(f, b"y", 1), os.pread(f, 3, 0)')).toBe("(1, b'xyx')");
    expect(await run('os.pwrite(f, b"x", 1)')).toBe('1');
    expect(digestOf(path)).toBe(written(200));
    await mover.recall();
    await run('fill(f, 1, b"x")');
    expect(digestOf(path)).toBe(written(201));
  });

  test.each([
    ['in a shared path', shared, '0'],
    ['of a third node', third, '0'],
    ['under a limit on its size', own, 'resource.setrlimit(resource.RLIMIT_FSIZE, (1 << 30, 1 << 30))'],
    ['that is appended to', own, 'os.ftruncate(f, 0), fcntl.fcntl(f, fcntl.F_SETFL, os.O_APPEND)'],
  ])('a file %s is written at home', async (_, directory, preparation) => {
    const { run, leave, transfer, real } = await startWithFile(directory, 'os.O_WRONLY');
    await run(preparation);
    await leave();
    expect(await transfer('fill(f, 128, b"x")', 128)).toEqual([String(128 * block), 'home']);
    expect(digestOf(real)).toBe(written(128));
  });

  test('a full disk gives a short write and then the error', async () => {
    const { run, leave, transfer } = await startWithFile(own, 'os.O_WRONLY | os.O_TRUNC');
    const usedBytes = Number(shell('df -B1 --output=used /srv | tail -n 1'));
    shell(`mount -o remount,size=${usedBytes + 64.5 * block} /srv`);
    onTestFinished(() => void shell('mount -o remount,size=50% /srv'));
    await leave();
    expect(await transfer('fill(f, 65, b"x")', 65)).toEqual([String(64.5 * block), 'guest']);
    expect([await run('fill(f, 1, b"x")'), await run('position(f)')]).toEqual(['ENOSPC', String(64.5 * block)]);
  });
});

describe('failures', () => {
  test('a protected program writes its files at home, and goes on there when its node is lost', async () => {
    const { leave, transfer, mover, run } = await startWithFile(own, 'os.O_RDWR');
    await leave({ protection: 'preferred' });
    expect(await transfer('fill(f, 8, b"x")', 8)).toEqual([String(8 * block), 'home']);
    mover.guest?.kill('SIGKILL');
    expect(await mover.ended()).toMatchObject({ phase: 'home', isNodeLost: true });
    expect(await run('digest(f, 8)')).toBe(blocks(8, 16));
  });

  test('a protected program reads a file where it runs, and goes on at the right position after a loss', async () => {
    const { leave, transfer, mover, run } = await startWithFile(own);
    await leave({ protection: 'required' });
    expect(await transfer('digest(f, 100)', 100)).toEqual([blocks(0, 100), 'guest']);
    mover.guest?.kill('SIGKILL');
    expect(await mover.ended()).toMatchObject({ phase: 'home', isNodeLost: true });
    expect(await run('digest(f, 8)')).toBe(blocks(100, 108));
  });

  test('without consent, a program writes at home however much it writes', async () => {
    const { leave, transfer, mover } = await startWithFile(own, 'os.O_WRONLY');
    await leave({ protection: 'required' });
    expect(await transfer('fill(f, 300, b"x")', 300)).toEqual([String(300 * block), 'home']);
    expect(await mover.recall()).toMatchObject({ isProtected: true, reason: 'it was called home' });
  });

  test('a program that has written on a lost node is killed, so that it repeats nothing', async () => {
    const { leave, transfer, mover, exited } = await startWithFile(own, 'os.O_WRONLY');
    await leave({ protection: 'preferred' });
    expect(await transfer('fill(f, 800, b"x")', 800)).toEqual([String(800 * block), 'guest']);
    mover.guest?.kill('SIGKILL');
    expect(await mover.ended()).toMatchObject({ phase: 'lost' });
    expect(await exited).toEqual([null, 'SIGKILL']);
  });

  test('a program is killed if a hidden neighbour moves its position', async () => {
    const { leave, transfer, run, mover, pid } = await startWithFile(own);
    await leave();
    expect(await transfer('digest(f, 32), f', 32)).toEqual([`('${blocks(0, 32)}', 3)`, 'guest']);
    const pidfdGetfd = `ctypes.CDLL(None).syscall(438, os.pidfd_open(${pid}), 3, 0)`;
    execFileSync('/usr/bin/python3', ['-c', `import ctypes, os; os.lseek(${pidfdGetfd}, 0, 0)`]);
    expect(await run('digest(f, 1)')).toBeUndefined();
    expect(await mover.ended()).toMatchObject({ reason: 'another process has moved the position of its descriptor 3' });
  });

  test('a node of a sealed farm refuses a delegation', async () => {
    const { leave, run, mover } = await startWithFile(own);
    mover.takesFiles = false;
    await leave({ protection: 'preferred' });
    expect(await run('digest(f, 8)')).toBe(blocks(0, 8));
    expect(await mover.ended()).toMatchObject({ reason: 'the other node reports: this node takes no files' });
  });

  test('nothing is delegated to an older node', async () => {
    const { leave, transfer, mover } = await startWithFile(own);
    Object.assign(mover, { takesFiles: false, delegation: [] });
    await leave();
    expect(await transfer('digest(f, 32)', 32)).toEqual([blocks(0, 32), 'home']);
  });
});
