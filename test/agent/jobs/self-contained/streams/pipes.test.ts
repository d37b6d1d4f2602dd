// Tests pipes that CRIU can migrate, and the job wrapper scripts, with a real sh.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  closeSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  readSync,
  rmSync,
  writeSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { finished } from 'node:stream/promises';
import * as fc from 'fast-check';
import { describe, expect, it, vi } from 'vitest';
import { reopen } from '../../../../../src/agent/jobs/proc/descriptors.ts';
import { scriptEnvironment, startScript, wrapperArgs } from '../../../../../src/agent/jobs/self-contained/criu/init.ts';
import {
  closeAgentFds,
  closePipeEnds,
  type Pipe,
  startHolder,
} from '../../../../../src/agent/jobs/self-contained/criu/pipe-holder.ts';
import {
  drainPipe,
  InputPipe,
  OutputPipe,
  peekPipe,
} from '../../../../../src/agent/jobs/self-contained/streams/pipes.ts';
import { quoted } from '../../../../../src/base/shell.ts';
import type { JobSpec } from '../../../../../src/cluster/messages/job-spec.ts';
import { needs } from '../../../../support/needs.ts';

/** Returns a pipe that only this process has open. */
async function onePipe(): Promise<Pipe> {
  const { holder, ends, sides } = await startHolder('/nonexistent', '/nonexistent', false);
  process.kill(holder, 'SIGKILL');
  await vi.waitUntil(() => !existsSync(`/proc/${holder}`), { timeout: 10_000, interval: 2 });
  closeAgentFds(sides);
  for (const { reader, writer } of [ends.input, ends.status]) for (const fd of [reader, writer]) closeSync(fd);
  return ends.output;
}

describe('pipes', () => {
  it('are anonymous, and a holder whose job never started reports it as killed', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'farm-pipes-'));
    const { holder, ends, sides } = await startHolder(directory, directory, true);
    const pipes = [ends.input, ends.output, ends.errors ?? expect.unreachable()];
    expect(new Set(pipes.map(({ name }) => name)).size).toBe(3);
    for (const { name, reader, writer } of pipes) {
      expect(name).toMatch(/^pipe:\[\d+\]$/);
      expect(readlinkSync(`/proc/self/fd/${reader}`)).toBe(name);
      writeSync(writer, 'x');
      expect(readSync(reader, Buffer.alloc(8))).toBe(1);
    }
    closePipeEnds(ends);
    closeAgentFds(sides);
    await expect.poll(() => readFileSync(join(directory, 'status'), 'utf8')).toBe('137\n');
    process.kill(holder, 'SIGKILL');
    rmSync(directory, { recursive: true });
  });

  const fast = async (output: OutputPipe, writer: number): Promise<string> => {
    output.on('readable', () => {}); // simulates a reader under back pressure
    let written = '';
    for (let round = 0; round < 12; round += 1) {
      for (;;) {
        const piece = `${written.length}`.padEnd(4096, '.');
        try {
          writeSync(writer, piece);
        } catch {
          break; // EAGAIN: the pipe is full
        }
        written += piece;
      }
      await new Promise((resolve) => setImmediate(resolve));
    }
    return written;
  };
  const textIn = (output: OutputPipe): string => {
    const parts: Buffer[] = [];
    for (let chunk: Buffer | null = output.read(); chunk !== null; chunk = output.read()) parts.push(chunk);
    return Buffer.concat(parts).toString('latin1');
  };

  it("deliver a frozen job's output exactly once, however much was already read", async () => {
    const { reader, writer } = await onePipe();
    const output = new OutputPipe(reopen('self', reader, 'read'), () => {});
    const side = reopen('self', writer, 'write');
    const written = await fast(output, side);
    output.drain();
    expect(textIn(output) === written).toBe(true);
    output.destroy();
    for (const fd of [reader, writer, side]) closeSync(fd);
  });

  it('pass bytes left unread by an exiting agent to the next reader exactly once', async () => {
    const { reader, writer } = await onePipe();
    let told = 0;
    const output = new OutputPipe(reopen('self', reader, 'read'), () => {
      told += 1;
    });
    const side = reopen('self', writer, 'write');
    const written = await fast(output, side);
    const taken = output.handOver().toString('latin1');
    await new Promise((resolve) => setImmediate(resolve));
    expect(told).toBe(0);
    const next = new OutputPipe(reopen('self', reader, 'read'), () => {});
    for (const fd of [reader, writer, side]) closeSync(fd);
    const parts: Buffer[] = [];
    for await (const part of next) parts.push(part as Buffer);
    expect(taken.length).toBeGreaterThan(65_536);
    expect(taken + Buffer.concat(parts).toString('latin1') === written).toBe(true);
  });

  it('return unread input, even beyond their capacity, and accept it again', async () => {
    const { reader, writer } = await onePipe();
    const input = new InputPipe(reopen('self', writer, 'write'), () => {});
    closeSync(writer);
    const sent = Buffer.alloc(300_000, 'abcdefg');
    for (let at = 0; at < sent.length; at += 50_000) input.write(sent.subarray(at, at + 50_000));
    const unread = await input.reclaim();
    expect(unread.equals(sent)).toBe(true);
    input.write('later');
    const output = new OutputPipe(reopen('self', reader, 'read'), () => {});
    closeSync(reader);
    input.release(unread);
    input.end('last');
    const parts: Buffer[] = [];
    for await (const part of output) parts.push(part as Buffer);
    expect(Buffer.concat(parts).equals(Buffer.concat([sent, Buffer.from('laterlast')]))).toBe(true);
  });

  it('expose unread input after EOF without consuming it', async () => {
    const { reader, writer } = await onePipe();
    const job = spawn('/bin/sh', ['-c', 'kill -STOP $$; cat'], { stdio: [reader, 'pipe', 'inherit'] });
    closeSync(reader);
    const text = 'line\n'.repeat(5000);
    writeSync(writer, text);
    closeSync(writer);
    const { pid = 0 } = job;
    await vi.waitUntil(() => readFileSync(`/proc/${pid}/stat`, 'utf8').includes(') T '), { timeout: 10_000 });
    for (let time = 0; time < 2; time += 1) expect(peekPipe(pid, 0).toString() === text).toBe(true);
    job.kill('SIGCONT');
    const read: Buffer[] = [];
    for await (const part of job.stdout ?? []) read.push(part as Buffer);
    expect(Buffer.concat(read).toString() === text).toBe(true);
  });

  it('hand a stopping agent the input that a migration reclaimed and that no longer fits', async () => {
    const { reader, writer } = await onePipe();
    const input = new InputPipe(reopen('self', writer, 'write'), () => {});
    closeSync(writer);
    const sent = Buffer.alloc(150_000, 'abcdefg');
    input.write(sent);
    input.release(await input.reclaim());
    input.write('is still with its writer');
    await new Promise((resolve) => setImmediate(resolve));
    const left = input.handOver();
    const there = drainPipe(reopen('self', reader, 'read'));
    closeSync(reader);
    expect(there.length).toBeGreaterThan(30_000);
    expect(left.length).toBeGreaterThan(30_000);
    expect(Buffer.concat([there, left]).equals(sent)).toBe(true);
  });

  it('hold back new input while a migration has reclaimed the unread input', async () => {
    const { reader, writer } = await onePipe();
    const input = new InputPipe(reopen('self', writer, 'write'), () => {});
    closeSync(writer);
    const delivered: string[] = [];
    const write = (text: string) =>
      new Promise<void>((resolve) => input.write(text, () => resolve(void delivered.push(text))));
    const before = write('before');
    const unread = await input.reclaim();
    await before;
    expect(unread.toString()).toBe('before');
    const after = [write('after'), write('last')];
    await new Promise((resolve) => setImmediate(resolve));
    expect(delivered).toEqual(['before']); // otherwise a migration would count these bytes as read and lose them
    input.release(unread);
    await Promise.all(after);
    expect(delivered).toEqual(['before', 'after', 'last']);
    const buffer = Buffer.alloc(64);
    expect(buffer.toString('latin1', 0, readSync(reader, buffer))).toBe('beforeafterlast');
    input.destroy();
    closeSync(reader);
  });

  it('are drained even if there is no consumer yet', async () => {
    const { reader, writer } = await onePipe();
    const output = new OutputPipe(reopen('self', reader, 'read'), () => {});
    closeSync(reader);
    const sent = Buffer.alloc(60_000, 'x');
    writeSync(writer, sent);
    output.drain();
    writeSync(writer, sent);
    output.drain();
    expect(output.readableLength).toBe(120_000);
    closeSync(writer);
    let length = 0;
    for await (const part of output) length += (part as Buffer).length;
    expect(length).toBe(120_000);
  });

  it('are also closed by their holder when the reader is gone, so the writer gets SIGPIPE', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'farm-pipes-'));
    const { holder, ends, sides } = await startHolder(directory, directory, true);
    const { input, output, errors = expect.unreachable(), status } = ends;
    const job = spawn('yes', { stdio: ['ignore', output.writer, errors.writer] });
    const ended = once(job, 'exit');
    const out = new OutputPipe(sides.output, () => process.kill(holder, 'SIGUSR2'));
    const err = new OutputPipe(sides.errors, () => process.kill(holder, 'SIGHUP'));
    for (const { reader, writer } of [input, output, errors]) for (const fd of [reader, writer]) closeSync(fd);
    closeSync(sides.input ?? expect.unreachable());
    closeSync(status.reader);
    await once(out, 'readable');
    out.destroy();
    expect(await ended).toEqual([null, 'SIGPIPE']);
    err.destroy();
    const held = () => readdirSync(`/proc/${holder}/fd`).filter((fd) => ['4', '5'].includes(fd));
    await vi.waitUntil(() => held().length === 0, { timeout: 10_000 });
    writeSync(status.writer, '141\n');
    closeSync(status.writer);
    await vi.waitUntil(
      () => existsSync(join(directory, 'status')) && readFileSync(join(directory, 'status'), 'utf8') === '141\n',
      { timeout: 10_000 },
    );
    process.kill(holder, 'SIGKILL');
    rmSync(directory, { recursive: true });
  });

  it('reach EOF when empty, even without a listener', async () => {
    const { reader, writer } = await onePipe();
    const output = new OutputPipe(reopen('self', reader, 'read'), () => {});
    for (const fd of [reader, writer]) closeSync(fd);
    await finished(output);
  });

  it('drop input once the reader is gone', async () => {
    const { reader, writer } = await onePipe();
    let ended = false;
    const input = new InputPipe(reopen('self', writer, 'write'), () => {
      ended = true;
    });
    for (const fd of [reader, writer]) closeSync(fd);
    input.write('one');
    input.end('two');
    await finished(input);
    expect(ended).toBe(true);
  });
});

const spec: JobSpec = {
  id: '1-2-3',
  home: 1,
  hostname: 'n1',
  deputy: 2,
  args: ['printf', '%s|'],
  name: undefined,
  environment: ['PATH=/usr/bin:/bin'],
  directory: '/',
  umask: 0o027,
  uid: 1000,
  gid: 100,
  groups: [100, 5],
  niceness: 0,
  limits: [],
  streams: 'separate',
  window: undefined,
  mounts: [],
  image: '',
};

const started = (change: Partial<JobSpec>): string => {
  const { environment, shell } = scriptEnvironment(startScript({ ...spec, ...change }));
  const [command = '', ...args] = shell;
  return execFileSync(command, args, { env: { PATH: '/usr/bin:/bin', ...environment }, encoding: 'utf8' });
};

describe('a program', () => {
  it('gets its arguments unchanged, whatever they contain', async () => {
    const words = ["it's", '$HOME `id`', 'a\nb', '', '-n', '\\', '"', 'ü'];
    expect(started({ args: ['printf', '%s|', ...words] })).toBe(words.map((word) => `${word}|`).join(''));
    await fc.assert(
      fc.property(
        fc.string({ maxLength: 20 }).filter((word) => !word.includes('\0')),
        (word) => {
          expect(quoted(word)).toBe(`'${word.split("'").join("'\\''")}'`);
        },
      ),
      { numRuns: 100 },
    );
  });

  it('gets exactly its own environment, even variables with names that no shell allows', () => {
    const environment = [
      'PATH=/usr/bin:/bin',
      "A=it's\nso",
      'BASH_FUNC_f%%=() { :; }',
      'IFS=x',
      'OPTIND=abc',
      `LONG=${'y'.repeat(100_000)}`,
    ];
    const seen = started({ args: ['env', '-0'], environment })
      .split('\0')
      .filter((line) => line !== '' && !line.startsWith('PWD='));
    expect(seen.sort()).toEqual([...environment].sort());
  });

  it('starts in its directory with its umask', () => {
    expect(started({ args: ['sh', '-c', 'pwd; umask'], directory: '/usr' })).toBe('/usr\n0027\n');
  });

  it('has the niceness, the limits and the identity of its user', needs('root'), () => {
    const limits = [
      { resource: 'nofile', soft: 50, hard: 60 },
      { resource: 'fsize', soft: 2 ** 40, hard: undefined },
    ];
    const shown = (change: Partial<JobSpec>, line: string): string => {
      const [command = '', ...args] = wrapperArgs({ ...spec, ...change });
      return execFileSync(command, [...args, 'sh', '-c', line], { encoding: 'utf8', cwd: '/' });
    };
    expect(shown({ niceness: 19, limits }, 'nice; prlimit -n -f --raw --noheadings -o SOFT,HARD')).toBe(
      '19\n50 60\n1099511627776 unlimited\n',
    );
    expect(shown({}, 'grep -E "^(Uid|Gid|Groups|CapPrm)" /proc/self/status | xargs')).toBe(
      'Uid: 1000 1000 1000 1000 Gid: 100 100 100 100 Groups: 5 100 CapPrm: 0000000000000000\n',
    );
    expect(shown({ groups: [] }, 'id -G')).toBe('100\n');
  });

  it('gets a terminal of the right size, and no limits unknown to Linux', () => {
    expect(wrapperArgs({ ...spec, streams: 'terminal', window: { columns: 80, rows: 24 } }).slice(-2)).toEqual([
      '24',
      '80',
    ]);
    expect(() => wrapperArgs({ ...spec, limits: [{ resource: 'nofile=1 --as', soft: 1, hard: 1 }] })).toThrow(
      /no limit/,
    );
  });
});
