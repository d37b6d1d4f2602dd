// A stay that nobody has asked for keeps to its budgets for progress, memory and response. These tests use counters.
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { describe, expect, onTestFinished, test } from 'vitest';
import { loseNode, startInterpreter } from '../../support/deputy/interpreter.ts';
import { Mover } from '../../support/deputy/moves.ts';
import { program, right, startC, top } from '../../support/deputy/started.ts';
import { itInLongForm } from '../../support/long-form.ts';

const unasked = { protection: 'required' } as const;
const megabyte = 2 ** 20;

function field(pid: number | undefined, file: string, name: string): number {
  return Number(new RegExp(`^${name}:\\s*(\\d+)`, 'm').exec(readFileSync(`/proc/${pid}/${file}`, 'utf8'))?.[1]);
}

/** A signal that arrives while the original still makes a call is delivered on that trip. */
function isParked(pid: number): boolean {
  const pause = '34 ';
  return readFileSync(`/proc/${pid}/syscall`, 'utf8').startsWith(pause);
}

describe('progress', () => {
  async function shareOfWork(action: string): Promise<number> {
    const { run, mover } = await startInterpreter();
    await mover.leave(unasked);
    void run(`repeat(${action}, 600)`);
    const { workMs = 0, cpuMs } = await mover.until(({ cpuMs }) => cpuMs > 700);
    return workMs / cpuMs;
  }

  test('computing counts as work', async () => {
    expect(await shareOfWork('lambda: sum(range(1000))')).toBeGreaterThan(0.8);
  });

  test('the CPU time of stops does not', async () => {
    expect(await shareOfWork('os.getpid')).toBeLessThan(0.7);
  });

  test('neither do readings of the clock', async () => {
    expect(await shareOfWork('lambda: list(map(time.clock_gettime, [1] * 100))')).toBeLessThan(0.8);
  });

  test('no way to read the time stops the copy, and a replay repeats each', async () => {
    const { run, mover } = await startInterpreter();
    await run('(t := (ctypes.c_long * 2)())');
    await mover.leave(unasked);
    const clocks = 'libc.time(None), libc.gettimeofday(t, None) + t[0] + t[1] / 1e6, time.clock_gettime(5)';
    const began = Date.now() / 1000;
    const last = await run(`(s := [(${clocks}) for _ in range(10_000)])[-1]`);
    expect(field(mover.guestStatus()?.pid, 'status', 'voluntary_ctxt_switches')).toBeLessThan(5000);
    for (const seconds of last.slice(1, -1).split(',').map(Number)) {
      expect(seconds).toBeGreaterThan(began - 2);
      expect(seconds).toBeLessThan(Date.now() / 1000 + 0.01);
    }
    expect(await loseNode(mover)).toMatchObject({ phase: 'home', isNodeLost: true });
    expect(await run('s[-1]')).toBe(last);
    expect(await run('all(list(each) == sorted(each) for each in zip(*s))')).toBe('True');
  });

  test('a heap that keeps growing and shrinking needs no trips, and ends where the program left it', async () => {
    const { run, mover } = await startInterpreter();
    await run('setattr(libc.sbrk, "restype", ctypes.c_long)');
    await mover.leave(unasked);
    await run('(p := [(libc.sbrk(MEGABYTE), libc.sbrk(-MEGABYTE)) and 0 for _ in range(300)]) and 0');
    expect((await mover.recall()).trips).toBeLessThan(100);
    expect(await run('(libc.syscall(12, 0) - libc.sbrk(0)) % 2**32')).toBe('0');
  });

  test("it may shrink while another thread's call reads its end", async () => {
    const { mover, child, finish } = await startC('threads', 'heap');
    await mover.leave(unasked);
    child.stdin.write('\n');
    expect(await finish()).toEqual(right);
  });

  itInLongForm('a process comes home instead of taking a checkpoint that it cannot afford', async () => {
    const { run, nextLine, mover, child, pid } = await startInterpreter();
    await run('len(a := filled(250))');
    await mover.leave(unasked);
    await run('compute_until_signal(signal.SIGUSR1, a)');
    await expect.poll(() => isParked(pid)).toBe(true);
    child.kill('SIGUSR1');
    expect(await nextLine()).toBe('handled');
    expect(await mover.ended()).toMatchObject({ phase: 'home', isProtected: true, needsConsent: true });
  });

  const hasHugePages = !readFileSync('/sys/kernel/mm/transparent_hugepage/enabled', 'utf8').includes('[never]');
  (hasHugePages ? test : test.todo)('a process keeps its huge pages, away and back at home', async () => {
    const { run, mover, pid } = await startInterpreter();
    await run('len(a := huge(32))');
    await mover.leave(unasked);
    await mover.until(({ memory }) => memory > 0);
    expect(field(mover.guestStatus()?.pid, 'smaps_rollup', 'AnonHugePages')).toBeGreaterThan(0);
    await mover.recall();
    expect(field(pid, 'smaps_rollup', 'AnonHugePages')).toBeGreaterThan(0);
  });
});

describe('memory', () => {
  test.each([
    ['write', "os.write(os.open('/dev/null', os.O_WRONLY), a)"],
    ['writev', "os.writev(os.open('/dev/null', os.O_WRONLY), [a[:4], memoryview(a)[4:]])"],
    ['preadv2', "os.preadv(os.open('/dev/zero', os.O_RDONLY), [a], 0)"],
  ])('a process comes home for a very large %s', async (_, call) => {
    const { run, mover } = await startInterpreter();
    await run('len(a := mmap.mmap(-1, 100 * MEGABYTE, mmap.MAP_PRIVATE))');
    await mover.leave(unasked);
    expect(await run(call)).toBe(String(100 * megabyte));
    expect(await mover.ended()).toMatchObject({ phase: 'home', reason: 'it read or wrote a very large block' });
  });

  test('memory that is to have no huge pages has none in the copy either', async () => {
    const { run, mover } = await startInterpreter();
    const small = '(a := mmap.mmap(-1, 100 * MEGABYTE, mmap.MAP_PRIVATE)).madvise(mmap.MADV_NOHUGEPAGE) or a';
    const before = await run(`address(b := ${small})`);
    await mover.leave(unasked);
    const during = await run(`address(${small})`);
    await mover.until(({ memory }) => memory > 0);
    const mappings = readFileSync(`/proc/${mover.guestStatus()?.pid}/smaps`, 'utf8').matchAll(
      /^(\w+)-(\w+) .*?^VmFlags:([^\n]*)/gms,
    );
    const never = [...mappings].filter(([, , , flags]) => flags?.includes(' nh'));
    for (const at of [before, during].map(Number))
      expect(never.some(([, start, end]) => Number(`0x${start}`) <= at && at < Number(`0x${end}`))).toBe(true);
  });

  test('a limit that another process sets holds at once', async () => {
    const { run, mover, pid } = await startInterpreter();
    const allocate = 'libc.mmap(None, 50 * MEGABYTE, 3, mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS, -1, 0)';
    await mover.leave(unasked);
    expect(await run(`[libc.munmap(ctypes.c_long(${allocate}), 50 * MEGABYTE) for _ in range(3)]`)).toBe('[0, 0, 0]');
    execFileSync('prlimit', [`--pid=${pid}`, `--as=${50 * megabyte}`], { uid: 1000, gid: 1000 });
    expect(await run(`${allocate}, errno.errorcode[ctypes.get_errno()]`)).toBe("(-1, 'ENOMEM')");
    expect(await mover.ended()).toMatchObject({ phase: 'home', reason: 'a limit on its memory has changed' });
  });
});

describe('response', () => {
  async function startComputing(megabytes: number, signal: NodeJS.Signals) {
    const started = await startInterpreter();
    await started.run(`len(a := filled(${megabytes}))`);
    await started.mover.leave(unasked);
    await started.run(`compute_until_signal(signal.${signal}, a)`);
    await expect.poll(() => isParked(started.pid)).toBe(true);
    return started;
  }

  test("SIGTERM's handler waits for no large checkpoint, which follows later", async () => {
    const { run, nextLine, mover, child } = await startComputing(60, 'SIGTERM');
    child.kill('SIGTERM');
    expect(await nextLine()).toBe('handled');
    expect(await mover.until(({ isEnding }) => isEnding === true)).toMatchObject({
      isProtected: false,
      checkpoints: 0,
    });
    const sum = await run('(d := md5(a))');
    await mover.until(({ isProtected }) => isProtected === true);
    expect(await loseNode(mover)).toMatchObject({ phase: 'home' });
    expect(await run('d, md5(a)')).toBe(`('${sum}', '${sum}')`);
  });

  test('a process whose node is lost just then is killed, and not replayed wrongly', async () => {
    const { nextLine, mover, child, finish } = await startComputing(60, 'SIGTERM');
    child.kill('SIGTERM');
    await nextLine();
    expect(await loseNode(mover)).toMatchObject({ phase: 'lost' });
    expect((await finish())[1]).toBe('SIGKILL');
  });

  test('a small process stays protected meanwhile', async () => {
    const { nextLine, mover, child } = await startComputing(1, 'SIGTERM');
    child.kill('SIGTERM');
    expect(await nextLine()).toBe('handled');
    expect(await loseNode(mover)).toMatchObject({ phase: 'home', isNodeLost: true });
  });

  test("a stop of several threads reaches their parent without the other node's help", async () => {
    const { run } = await startInterpreter();
    const pid = Number(await run('fork_worker()'));
    onTestFinished(() => void process.kill(pid, 'SIGKILL'));
    const mover = new Mover(program, top, pid);
    await run(`ask(${pid}, 'start_idle_threads()')`);
    await mover.leave(unasked);
    await run(`ask(${pid}, '0')`);
    mover.guest?.kill('SIGSTOP');
    expect(await run(`os.kill(${pid}, signal.SIGSTOP) or os.WIFSTOPPED(os.waitpid(${pid}, os.WUNTRACED)[1])`)).toBe(
      'True',
    );
    mover.guest?.kill('SIGCONT');
    expect(await mover.ended()).toMatchObject({ phase: 'home', isNodeLost: false, reason: 'it was stopped' });
    expect(await run(`os.kill(${pid}, signal.SIGCONT) or ask(${pid}, '6 * 7')`)).toBe('42');
  });

  test('Ctrl-C in an outage reaches the main thread', async () => {
    for (let round = 0; round < 4; round++) {
      const { run, nextLine, mover, child, pid } = await startInterpreter();
      await run('wait_among_threads()');
      await mover.leave(unasked);
      await expect.poll(() => isParked(pid)).toBe(true);
      mover.guest?.kill('SIGSTOP');
      child.kill('SIGINT');
      expect(await loseNode(mover)).toMatchObject({ phase: 'home', isNodeLost: true });
      expect(await nextLine()).toBe('interrupted');
    }
  });

  test('and so it does in a process that is traced at home for its CPU clock', async () => {
    const { mover, child, finish } = await startC('threads', 'signals');
    mover.awayMs = 60_000;
    await mover.leave(unasked);
    child.stdin.write('\n');
    await mover.until(({ isFollowed }) => isFollowed);
    await mover.recall();
    child.stdin.write('\n');
    expect(await finish()).toEqual(right);
  });

  itInLongForm('a signal ends a long departure', async () => {
    const { run, nextLine, mover, child, pid } = await startInterpreter();
    await run('compute_until_signal(signal.SIGTERM, a := filled(100))');
    const leaving = mover.leave(unasked);
    await expect.poll(() => field(pid, 'status', 'RssAnon'), { interval: 1 }).toBeLessThan(98_000);
    mover.guest?.kill('SIGSTOP');
    child.kill('SIGTERM');
    setTimeout(() => mover.guest?.kill('SIGCONT'), 300);
    expect(await leaving).toMatchObject({ hasLeft: false, reason: 'it got a signal while it was leaving' });
    expect(await nextLine()).toBe('handled');
  });
});
