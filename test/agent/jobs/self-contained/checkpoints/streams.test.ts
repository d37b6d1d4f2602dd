// Tests exactly-once streams across a rollback: repeated output is dropped, and input since the checkpoint is replayed.

import { PassThrough, Writable } from 'node:stream';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { AttachedStreams, RunningJob } from '../../../../../src/agent/jobs/self-contained/job/types.ts';
import {
  maxBacklogBytes,
  maxReplayBytes,
  Outgoing,
} from '../../../../../src/agent/jobs/self-contained/streams/channel.ts';
import { HomeStreams } from '../../../../../src/agent/jobs/self-contained/streams/home-streams.ts';
import { createStreamAttacher } from '../../../../../src/agent/jobs/self-contained/streams/streams.ts';
import { type Ended, type StreamsHeader, streamsPurpose } from '../../../../../src/agent/messages/streams.ts';
import type { StreamPositions } from '../../../../../src/cluster/messages/job-metadata.ts';
import { jobSpec } from '../../../../support/fake-engine.ts';
import { fakeNetwork } from '../../../../support/fake-link.ts';
import { assertInTime } from '../../../../support/fuzz.ts';
import { memoryNotes } from '../../../../support/memory-notes.ts';

const home = 1;

/** A program that doubles each input byte, so its output shows exactly what it read. */
function doubler(life: number): RunningJob & { readonly exit: () => void; readonly signals: string[] } {
  const output = new PassThrough();
  const signals: string[] = [];
  let end: (ended: Ended) => void = () => {};
  const ended = new Promise<Ended>((resolve) => {
    end = resolve;
  });
  const exit = (): void => {
    output.end();
    end({ status: 0, cpuTime: 1 });
  };
  const input = new Writable({
    write(chunk: Buffer, _encoding, done) {
      output.write(Buffer.concat([...chunk].map((byte) => Buffer.from([byte, byte]))), () => done());
    },
    final(done) {
      exit();
      done();
    },
  });
  const unused = (): Promise<never> => Promise.reject(new Error('not in these tests'));
  return {
    spec: jobSpec(home, 100, { life }),
    pid: 1,
    input,
    output,
    errors: undefined,
    ended,
    exit,
    signals,
    signal: (name) => Promise.resolve(void signals.push(name)),
    resize: () => Promise.resolve(),
    setLowPriority() {},
    hasNewCode: () => false,
    usage: () => Promise.resolve({ cpuTime: 0, waited: 0, memory: 0, processes: 1 }),
    blockers: () => Promise.resolve([]),
    copy: unused,
    freeze: unused,
    checkpoint: unused,
    notes: memoryNotes(),
    handOver: () => ({ output: Buffer.alloc(0), errors: Buffer.alloc(0) }),
  };
}

const turns = async (count: number) => {
  for (let turn = 0; turn < count; turn += 1) await new Promise((resolve) => setImmediate(resolve));
};

function environment() {
  const network = fakeNetwork();
  const pipes = { input: new PassThrough(), output: new PassThrough(), errors: undefined };
  const faults: string[] = [];
  const ends: Ended[] = [];
  const streams = new HomeStreams({
    pipes,
    onStopped: () => {},
    onEnded: (ended) => void ends.push(ended),
    onProtocolError: (why) => void faults.push(why),
  });
  let refused = 0;
  network.link(home).serve(streamsPurpose, (_from, value, stream) => {
    const header = value as StreamsHeader;
    if (streams.canResume(header)) return streams.connect(stream, header);
    refused += 1;
    stream.destroy();
  });
  let text = '';
  pipes.output.on('data', (chunk: Buffer) => {
    text += chunk.toString('latin1');
  });
  const attach = (node: number, job: RunningJob, from?: StreamPositions): AttachedStreams =>
    createStreamAttacher({ link: network.link(node), log: () => {}, notifyKilled() {}, isStopped: async () => false })(
      job,
      from,
    );
  return { network, pipes, faults, ends, streams, attach, text: () => text, refused: () => refused };
}

const begins: StreamPositions = { input: 0, inputEnded: false, output: 0, errors: 0 };

/** Takes a checkpoint: the home starts retaining input, the job freezes, and its output is flushed. */
async function checkpoint(
  streams: ReturnType<typeof environment>['streams'],
  attached: AttachedStreams,
): Promise<StreamPositions> {
  streams.retainFrom(undefined);
  attached.pause();
  await turns(6);
  const at = attached.pausedPositions();
  attached.unpause();
  await attached.delivered(at);
  streams.retainFrom({ input: at.input, control: at.control ?? 0 });
  return at;
}

type Step =
  { readonly kind: 'input'; readonly size: number } | { readonly kind: 'checkpoint' | 'lost' | 'cut' | 'wait' };

const step: fc.Arbitrary<Step> = fc.oneof(
  fc.record({ kind: fc.constant('input' as const), size: fc.integer({ min: 1, max: 6000 }) }),
  fc.constantFrom<Step>({ kind: 'checkpoint' }, { kind: 'lost' }, { kind: 'cut' }, { kind: 'wait' }),
);

/** Runs `steps` and returns all input typed. */
async function live(place: ReturnType<typeof environment>, steps: readonly Step[]): Promise<string> {
  const { network, pipes, ends, streams, attach } = place;
  let attached = attach(2, doubler(0));
  await turns(10);
  let last = await checkpoint(streams, attached);
  let said = '';
  let life = 0;
  const act = async (step: Step): Promise<void> => {
    if (step.kind === 'input') {
      const letters = String.fromCharCode(97 + (said.length % 26)).repeat(step.size);
      said += letters;
      pipes.input.write(letters);
    } else if (step.kind === 'checkpoint') last = await checkpoint(streams, attached);
    else if (step.kind !== 'wait') network.cut();
    if (step.kind !== 'lost') return;
    attached.release();
    life += 1;
    attached = attach(2 + life, doubler(life), last);
  };
  for (const step of steps) {
    await act(step);
    await turns(step.kind === 'wait' ? 20 : 3);
  }
  pipes.input.end();
  for (let wait = 0; wait < 500 && ends.length === 0; wait += 1) await new Promise((resolve) => setTimeout(resolve, 2));
  return said;
}

describe('a job that is rolled back', () => {
  test('writes and reads each byte once, whenever it is lost', async () => {
    await assertInTime(
      fc.property(fc.array(step, { maxLength: 14 }), async (steps) => {
        const place = environment();
        const said = await live(place, steps);
        expect(place.faults).toEqual([]);
        expect(place.ends).toEqual([{ status: 0, cpuTime: 1 }]);
        expect(place.text()).toBe([...said].map((letter) => letter + letter).join(''));
      }),
      { most: 12, milliseconds: 4000 },
    );
  }, 15_000);

  test('receives the signals since its checkpoint again', async () => {
    const { streams, attach } = environment();
    const first = doubler(0);
    const attached = attach(2, first);
    await turns(10);
    const at = await checkpoint(streams, attached);
    streams.control({ signal: 'SIGUSR1' });
    await turns(10);
    attached.release();
    const second = doubler(1);
    attach(3, second, at);
    await turns(20);
    expect([first.signals, second.signals]).toEqual([['SIGUSR1'], ['SIGUSR1']]);
  });

  test('fails if its home has not retained the input since the checkpoint', async () => {
    const { pipes, attach, refused } = environment();
    const attached = attach(2, doubler(0));
    pipes.input.write('spent');
    await turns(30);
    attached.release();
    attach(3, doubler(1), begins);
    await turns(20);
    expect(refused()).toBe(1);
  });
});

describe('a job whose agent was restarted', () => {
  for (const life of [0, 1]) {
    test(`resumes at the stream positions of its home, in generation ${life}`, async () => {
      const { pipes, ends, faults, streams, attach, text } = environment();
      const job = doubler(life);
      const before = attach(2, job);
      pipes.input.write('abc');
      await turns(30);
      before.release();
      expect(streams.positions()).toMatchObject({ input: 3, output: 6, errors: 0 });
      job.output.removeAllListeners('readable');
      attach(2, job, streams.positions());
      pipes.input.write('de');
      pipes.input.end();
      for (let wait = 0; wait < 500 && ends.length === 0; wait += 1)
        await new Promise((resolve) => setTimeout(resolve, 2));
      expect([faults, text(), ends.length]).toEqual([[], 'aabbccddee', 1]);
    });
  }
});

describe('the sending side', () => {
  test('drops data retained for a checkpoint when it exceeds its quota', () => {
    const out = new Outgoing(0);
    out.hold(0);
    const piece = Buffer.alloc(64 * 1024);
    for (let sent = 0; sent <= maxReplayBytes; sent += piece.length) {
      out.append(piece);
      while (out.next(piece.length) !== undefined);
      out.acknowledge(out.end, out.end);
    }
    expect(out.canResendFrom(out.end - maxReplayBytes)).toBe(true);
    expect(out.canResendFrom(0)).toBe(false);
  });

  test('replays no more at once than the receiver accepts', () => {
    const out = new Outgoing(0);
    out.hold(0);
    const piece = Buffer.alloc(1024 * 1024);
    for (let count = 0; count < 4; count += 1) {
      out.append(piece);
      while (out.next(piece.length) !== undefined);
      out.acknowledge(out.end, out.end);
    }
    out.restart(0, 0);
    while (out.next(16 * 1024) !== undefined);
    expect(out.sent).toBeLessThan(maxBacklogBytes);
    out.acknowledge(out.sent, out.sent);
    while (out.next(16 * 1024) !== undefined);
    expect(out.sent).toBe(out.end);
  });

  test('tracks the job’s position during replay, and resumes after the data already received', () => {
    const out = new Outgoing(100, 'repeats');
    out.restart(110, 110);
    expect(out.position).toBe(100);
    out.append(Buffer.from('repeated--new'));
    expect([out.position, out.next(50)]).toEqual([113, { offset: 110, bytes: Buffer.from('new') }]);
  });

  test('appends new events to those of the previous generation', () => {
    const out = new Outgoing(5, 'follows');
    out.append(Buffer.from('ended'));
    out.restart(25, 25);
    expect(out.next(50)).toEqual({ offset: 25, bytes: Buffer.from('ended') });
  });

  test('rejects a position beyond the data sent', () => {
    expect(() => new Outgoing(0).restart(1, 1)).toThrow('not at 0 to 0');
  });
});
