// Job streams deliver each byte exactly once despite migrations, disconnects and back pressure.

import { duplexPair, PassThrough, type Readable, Writable } from 'node:stream';
import * as fc from 'fast-check';
import { describe, expect, test, vi } from 'vitest';
import type { AttachedStreams, RunningJob } from '../../../../../src/agent/jobs/self-contained/job/types.ts';
import { Incoming, maxBacklogBytes, Outgoing } from '../../../../../src/agent/jobs/self-contained/streams/channel.ts';
import { HomeStreams } from '../../../../../src/agent/jobs/self-contained/streams/home-streams.ts';
import { createStreamAttacher } from '../../../../../src/agent/jobs/self-contained/streams/streams.ts';
import { encodeLine } from '../../../../../src/agent/jobs/self-contained/streams/text-lines.ts';
import {
  encodeStreamFrame,
  type StreamFrame,
  streamFrameDecoder,
} from '../../../../../src/agent/messages/stream-frames.ts';
import { type Ended, type StreamsHeader, streamsPurpose } from '../../../../../src/agent/messages/streams.ts';
import { WireError } from '../../../../../src/base/errors.ts';
import type { StreamPositions } from '../../../../../src/cluster/messages/job-metadata.ts';
import type { JobSpec } from '../../../../../src/cluster/messages/job-spec.ts';
import { fakeNetwork } from '../../../../support/fake-link.ts';
import { assertInTime } from '../../../../support/fuzz.ts';
import { memoryNotes } from '../../../../support/memory-notes.ts';

const home = 1;
const spec: JobSpec = {
  id: '1-100-5000',
  home,
  hostname: 'n1',
  deputy: 100,
  args: ['cat'],
  name: undefined,
  environment: [],
  directory: '/',
  umask: 0o22,
  uid: 0,
  gid: 0,
  groups: [],
  niceness: 0,
  limits: [],
  streams: 'separate',
  window: undefined,
  mounts: [],
  image: '',
};

/** A fake job with small pipes. Tests read and write on its behalf, and can migrate it. */
class FakeJob implements RunningJob {
  readonly spec = spec;
  readonly pid = 1;
  readonly output = new PassThrough({ highWaterMark: 300 });
  readonly errors = new PassThrough({ highWaterMark: 300 });
  readonly signals: string[] = [];
  readonly stdin: Buffer[];
  stdinEnded = false;
  frozen = false;
  private pending: (() => void) | undefined;
  private end: (ended: Ended) => void = () => {};
  readonly ended = new Promise<Ended>((resolve) => {
    this.end = resolve;
  });
  readonly input: Writable;

  constructor(stdin: Buffer[]) {
    this.stdin = stdin;
    const job = this;
    this.input = new Writable({
      highWaterMark: 1,
      write(chunk: Buffer, _encoding, done) {
        job.pending = () => {
          job.stdin.push(chunk);
          done();
        };
        if (!job.frozen) setImmediate(() => job.read());
      },
      final(done) {
        job.stdinEnded = true;
        done();
      },
    });
  }

  /** Consumes the pending input. */
  read(): void {
    if (this.frozen) return;
    const { pending } = this;
    this.pending = undefined;
    pending?.();
  }

  thaw(): void {
    this.frozen = false;
    this.read();
  }

  async signal(name: NodeJS.Signals): Promise<void> {
    this.signals.push(name);
  }

  exit(status: number): void {
    this.output.end();
    this.errors.end();
    this.end({ status, cpuTime: 5 });
  }

  readonly hasNewCode = () => false;
  readonly setLowPriority = () => {};
  readonly resize = async () => {};
  readonly usage = async () => ({ cpuTime: 0, waited: 0, memory: 0, processes: 1 });
  readonly blockers = async () => [];
  readonly notes = memoryNotes();
  readonly handOver = () => ({ output: Buffer.alloc(0), errors: Buffer.alloc(0) });
  readonly copy = unused;
  readonly freeze = unused;
  readonly checkpoint = unused;
}

async function unused(): Promise<never> {
  throw new Error('not in these tests');
}

const turn = () => new Promise<void>((resolve) => setImmediate(resolve));
const turns = async (count: number) => {
  for (let i = 0; i < count; i += 1) await turn();
};

function environment() {
  const network = fakeNetwork();
  const pipes = {
    input: new PassThrough({ highWaterMark: 500 }),
    output: new PassThrough({ highWaterMark: 500 }),
    errors: new PassThrough({ highWaterMark: 500 }),
  };
  const faults: string[] = [];
  const ends: Ended[] = [];
  let stops = 0;
  const streams = new HomeStreams({
    pipes,
    onStopped: () => {
      stops += 1;
    },
    onEnded: (ended) => void ends.push(ended),
    onProtocolError: (why) => void faults.push(why),
  });
  network.link(home).serve(streamsPurpose, (_from, header, stream) => streams.connect(stream, header as StreamsHeader));
  const stopped = { now: false };
  const attachAt = (node: number, job: RunningJob, from?: StreamPositions): AttachedStreams =>
    createStreamAttacher({
      link: network.link(node),
      log: () => {},
      notifyKilled() {},
      isStopped: async () => stopped.now,
    })(job, from);
  return { network, pipes, faults, ends, streams, attachAt, stopped, stops: () => stops };
}

/** Collects output like a user who occasionally stops reading. */
function collect(stream: Readable): { readonly text: () => string; readonly read: () => void } {
  let text = '';
  return {
    text: () => text,
    read() {
      const chunk: Buffer | null = stream.read();
      if (chunk !== null) text += chunk.toString('latin1');
    },
  };
}

type Step = 'input' | 'output' | 'errors' | 'read' | 'cut' | 'move' | 'fail' | 'abort' | 'signal' | 'wait';

describe('a migrating job', () => {
  test('loses no byte and repeats none, wherever the network breaks', async () => {
    const step = fc.constantFrom<Step>(
      'input',
      'output',
      'errors',
      'input',
      'output',
      'read',
      'read',
      'cut',
      'move',
      'fail',
      'abort',
      'signal',
      'wait',
    );
    await assertInTime(
      fc.property(fc.array(step, { minLength: 5, maxLength: 50 }), async (steps) => {
        const { network, pipes, faults, ends, streams, attachAt } = environment();
        const stdin: Buffer[] = [];
        const wrote = { input: '', output: '', errors: '' };
        const out = collect(pipes.output);
        const errors = collect(pipes.errors);
        let signals = 0;
        let count = 0;
        let node = 2;
        let job = new FakeJob(stdin);
        const jobs = [job];
        let attached = attachAt(node, job);
        const more = (which: keyof typeof wrote, stream: Writable) => {
          count += 1;
          const text = `${which}-${count};`.repeat(1 + ((count * 37) % 400));
          if (stream.writableNeedDrain) return;
          wrote[which] += text;
          stream.write(text);
        };
        const freezeAndMove = async (arrives: boolean) => {
          job.frozen = true;
          const reading = setInterval(() => {
            out.read();
            errors.read();
          }, 1);
          const at = await attached.detach();
          clearInterval(reading);
          if (!arrives) {
            job.thaw();
            attached.resume();
            return;
          }
          attached.release();
          node = node === 2 ? 3 : 2;
          job = new FakeJob(stdin);
          jobs.push(job);
          attached = attachAt(node, job, JSON.parse(JSON.stringify(at)));
        };
        const acts: Record<Step, () => unknown> = {
          input: () => more('input', pipes.input),
          output: () => more('output', job.output),
          errors: () => more('errors', job.errors),
          read() {
            out.read();
            errors.read();
          },
          cut: network.cut,
          async fail() {
            network.fail(node);
            await turns(3);
            network.heal(node);
          },
          move: () => freezeAndMove(true),
          abort: () => freezeAndMove(false),
          signal() {
            signals += 1;
            streams.control({ signal: 'SIGUSR1' });
          },
          wait: () => turns(4),
        };
        for (const each of steps) {
          await acts[each]();
          await turn();
        }
        pipes.input.end();
        job.exit(3);
        for (let i = 0; i < 5000 && ends.length === 0; i += 1) {
          out.read();
          errors.read();
          await (i % 50 === 49 ? new Promise((resolve) => setTimeout(resolve, 10)) : turn());
        }
        await turns(20);
        out.read();
        errors.read();
        expect(ends).toEqual([{ status: 3, cpuTime: 5 }]);
        expect(out.text()).toBe(wrote.output);
        expect(errors.text()).toBe(wrote.errors);
        expect(faults).toEqual([]);
        // The job may have ended before it read all of its input.
        expect(wrote.input.startsWith(Buffer.concat(stdin).toString())).toBe(true);
        expect(jobs.flatMap((each) => each.signals).length).toBeLessThanOrEqual(signals);
      }),
      { most: 60, milliseconds: 2000 },
    );
  });

  test('receives all input, EOF and each signal exactly once', async () => {
    const { network, pipes, streams, attachAt } = environment();
    const stdin: Buffer[] = [];
    const first = new FakeJob(stdin);
    const attached = attachAt(2, first);
    const text = 'abcdefghij'.repeat(30_000);
    pipes.input.end(text);
    streams.control({ signal: 'SIGHUP' });
    while (Buffer.concat(stdin).length < 50_000) await turn();
    network.cut();
    first.frozen = true;
    await expect.poll(() => first.signals).toEqual(['SIGHUP']);
    const at = await attached.detach();
    attached.release();
    streams.control({ signal: 'SIGUSR2' });
    const second = new FakeJob(stdin);
    attachAt(3, second, at);
    await expect.poll(() => second.stdinEnded).toBe(true);
    expect(Buffer.concat(stdin).toString()).toBe(text);
    await expect.poll(() => second.signals).toEqual(['SIGUSR2']);
  });

  test('still sees EOF on stdin after migrating', async () => {
    const { pipes, attachAt } = environment();
    const first = new FakeJob([]);
    const attached = attachAt(2, first);
    pipes.input.end();
    await expect.poll(() => first.stdinEnded).toBe(true);
    const at = await attached.detach();
    expect(at.inputEnded).toBe(true);
    attached.release();
    const second = new FakeJob([]);
    attachAt(3, second, at);
    await expect.poll(() => second.stdinEnded).toBe(true);
  });
});

describe('back pressure', () => {
  test('blocks a job whose output is not read', async () => {
    const { attachAt } = environment();
    const job = new FakeJob([]);
    attachAt(2, job);
    let written = 0;
    const piece = Buffer.alloc(10_000, 'x');
    for (let i = 0; i < 2000; i += 1) {
      if (!job.output.writableNeedDrain) {
        job.output.write(piece);
        written += piece.length;
      }
      await turn();
    }
    expect(written).toBeGreaterThan(60_000);
    expect(written).toBeLessThan(200_000);
  });

  test('blocks a user whose job does not read', async () => {
    const { pipes, attachAt } = environment();
    const job = new FakeJob([]);
    job.frozen = true;
    attachAt(2, job);
    let written = 0;
    const piece = Buffer.alloc(10_000, 'x');
    for (let i = 0; i < 2000; i += 1) {
      if (!pipes.input.writableNeedDrain) {
        pipes.input.write(piece);
        written += piece.length;
      }
      await turn();
    }
    expect(written).toBeLessThan(200_000);
  });
});

describe('the end of a stream', () => {
  test("a job's writes fail once the reader at home is gone", async () => {
    const { pipes, attachAt } = environment();
    const job = new FakeJob([]);
    attachAt(2, job);
    pipes.output.destroy();
    job.output.write('x');
    await expect.poll(() => job.output.destroyed).toBe(true);
    expect(job.errors.destroyed).toBe(false);
  });

  test('a job whose reader is gone may still write on the next node until notified', async () => {
    const { pipes, attachAt, ends, faults } = environment();
    const job = new FakeJob([]);
    const attached = attachAt(2, job);
    pipes.output.destroy();
    job.output.write('x');
    await expect.poll(() => job.output.destroyed).toBe(true);
    await turns(10);
    const from = await attached.detach();
    attached.release();
    const next = new FakeJob([]);
    next.output.write('more');
    attachAt(3, next, from);
    await expect.poll(() => next.output.destroyed).toBe(true);
    next.exit(4);
    await expect.poll(() => ends.map(({ status }) => status)).toEqual([4]);
    expect(faults).toEqual([]);
  });

  test('the writer notices when the job closes its input', async () => {
    const { pipes, attachAt } = environment();
    const job = new FakeJob([]);
    attachAt(2, job);
    pipes.input.write('x');
    await turns(10);
    job.input.destroy();
    await expect.poll(() => pipes.input.destroyed).toBe(true);
  });

  test('a job counts as exited once its home is notified, even if the connection closes at once', async () => {
    const [near, far] = duplexPair();
    const ends: Ended[] = [];
    const output = new PassThrough();
    const pipes = { input: new PassThrough(), output, errors: undefined };
    const streams = new HomeStreams({
      pipes,
      onStopped() {},
      onEnded: (ended) => ends.push(ended),
      onProtocolError: (why) => expect.unreachable(why),
    });
    const at = { input: 0, control: 0, output: 0, errors: 0, events: 0 };
    streams.connect(near, {
      id: spec.id,
      begins: true,
      at,
      unused: { input: '', control: '' },
      inputEnded: false,
      life: 0,
    });
    const said = encodeLine({ ended: { status: 3, cpuTime: 0 } });
    far.write(encodeStreamFrame({ kind: 'data', channel: 'output', offset: 0, bytes: Buffer.from('x') }));
    far.write(encodeStreamFrame({ kind: 'end', channel: 'output', offset: 1 }));
    far.write(encodeStreamFrame({ kind: 'end', channel: 'errors', offset: 0 }));
    far.write(encodeStreamFrame({ kind: 'data', channel: 'events', offset: 0, bytes: said }));
    await turns(20);
    far.destroy();
    await expect.poll(() => ends).toEqual([{ status: 3, cpuTime: 0 }]);
    expect(String(output.read())).toBe('x');
  });

  test('a job is killed if its home does not know it', async () => {
    const network = fakeNetwork();
    const { rejectUnknownJob } = await import('../../../../../src/agent/jobs/self-contained/streams/home-streams.ts');
    network.link(home).serve(streamsPurpose, (_from, _header, stream) => rejectUnknownJob(stream));
    const job = new FakeJob([]);
    const notifyKilled = vi.fn();
    await createStreamAttacher({ link: network.link(2), log: () => {}, notifyKilled, isStopped: async () => false })(
      job,
      undefined,
    ).over;
    expect(job.signals).toEqual(['SIGKILL']);
    expect(notifyKilled.mock.calls).toMatchObject([
      [{ uid: job.spec.uid, reason: `no mosrun on its home, node ${home}, waits for this copy of it any more` }],
    ]);
  });
});

describe('Ctrl-Z', () => {
  test.each([
    ['stops the mosrun process when the foreground stays stopped', true, 1],
    ['does not stop the mosrun process when a program uses the key itself', false, 0],
  ])('%s', async (_name, stops, count) => {
    const { pipes, attachAt, stopped, stops: told } = environment();
    stopped.now = stops;
    const job = Object.assign(new FakeJob([]), { spec: { ...spec, streams: 'terminal' } });
    attachAt(2, job);
    pipes.input.write('\x1a');
    await new Promise((resolve) => setTimeout(resolve, 1100));
    expect(told()).toBe(count);
  });
});

describe('frames', () => {
  const offset = fc.nat();
  const channel = fc.constantFrom('input', 'control', 'output', 'errors', 'events');
  const frame: fc.Arbitrary<StreamFrame> = fc.oneof(
    fc.record({
      kind: fc.constant('data'),
      channel,
      offset,
      bytes: fc.uint8Array().map((bytes) => Buffer.from(bytes)),
    }),
    fc.record({ kind: fc.constant('have'), channel, received: offset, used: offset }),
    fc.record({ kind: fc.constant('end'), channel, offset }),
    fc.record({ kind: fc.constant('gone'), channel }),
    fc.constant({ kind: 'unknown' }),
  ) as fc.Arbitrary<StreamFrame>;

  test('round-trip with any chunking', async () => {
    await fc.assert(
      fc.property(fc.array(frame), fc.integer({ min: 1, max: 50 }), (frames, size) => {
        const bytes = Buffer.concat(frames.map(encodeStreamFrame));
        const cut = streamFrameDecoder();
        const found: StreamFrame[] = [];
        for (let at = 0; at < bytes.length; at += size) found.push(...cut(bytes.subarray(at, at + size)));
        expect(found).toEqual(frames);
      }),
      { plugins: [fc.interruptAfterTimeLimit(800)] },
    );
  });

  test('arbitrary bytes yield frames or a WireError', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), (bytes) => {
        try {
          streamFrameDecoder()(Buffer.from(bytes));
        } catch (error) {
          expect(error).toBeInstanceOf(WireError);
        }
      }),
      { plugins: [fc.interruptAfterTimeLimit(500)] },
    );
  });

  test('a channel refuses gaps, floods, and acknowledgements of bytes that were never sent', () => {
    const into = new Incoming(10);
    expect(() => into.take(11, Buffer.from('a'))).toThrow(WireError);
    expect(into.take(8, Buffer.from('abc')).toString()).toBe('c');
    expect(() => into.take(11, Buffer.alloc(maxBacklogBytes + 1))).toThrow(WireError);
    const out = new Outgoing(10);
    expect(() => out.acknowledge(11, 11)).toThrow(WireError);
    expect(() => out.restart(9, 9)).toThrow(WireError);
  });
});
