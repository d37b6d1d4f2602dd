// Tests streams across agent restarts. A clean shutdown loses and repeats nothing; after a kill, the next agent asks
// the peer for the offsets.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable, Writable } from 'node:stream';
import * as fc from 'fast-check';
import { afterAll, describe, expect, test } from 'vitest';
import { jobNotes } from '../../../../../src/agent/jobs/self-contained/job/notes.ts';
import { readHomeStreams } from '../../../../../src/agent/jobs/self-contained/job/saved-streams.ts';
import { consumeHandoverFile, saveHandoverFile } from '../../../../../src/agent/jobs/self-contained/job/state-file.ts';
import type { AttachedStreams, RunningJob } from '../../../../../src/agent/jobs/self-contained/job/types.ts';
import { HomeStreams } from '../../../../../src/agent/jobs/self-contained/streams/home-streams.ts';
import { createStreamAttacher } from '../../../../../src/agent/jobs/self-contained/streams/streams.ts';
import { positionsCall } from '../../../../../src/agent/messages/jobs.ts';
import { type Ended, type StreamsHeader, streamsPurpose } from '../../../../../src/agent/messages/streams.ts';
import { FarmError } from '../../../../../src/base/errors.ts';
import { serveCall } from '../../../../../src/cluster/link/link.ts';
import { jobSpec } from '../../../../support/fake-engine.ts';
import { fakeNetwork } from '../../../../support/fake-link.ts';
import { assertInTime } from '../../../../support/fuzz.ts';

const home = 1;
const away = 2;
const spec = jobSpec(home, 100);
const place = mkdtempSync(join(tmpdir(), 'farm-notes-'));
afterAll(() => rmSync(place, { recursive: true }));

/**
 * Simulates a kernel pipe, which outlives its writers. Bytes that do not fit are buffered in the writer and lost with
 * it.
 */
function pipe(room: number) {
  let text = '';
  const waiting = new Set<() => void>();
  const writer = (): Writable => {
    let attempt: (() => void) | undefined;
    return new Writable({
      write(chunk: Buffer, _encoding, done) {
        attempt = () => {
          if (text.length > 0 && text.length + chunk.length > room) return;
          waiting.delete(attempt as () => void);
          text += chunk.toString('latin1');
          done();
        };
        waiting.add(attempt);
        attempt();
      },
      destroy(error, done) {
        if (attempt !== undefined) waiting.delete(attempt);
        done(error);
      },
    });
  };
  const read = (): string => {
    const all = text;
    text = '';
    for (const each of [...waiting]) each();
    return all;
  };
  return { writer, read };
}

/** Likewise for readers: unread bytes remain for the next reader. */
function source() {
  let rest = Buffer.alloc(0);
  let isOver = false;
  let wanting: Readable | undefined;
  const serve = (): void => {
    const to = wanting;
    if (to === undefined || (rest.length === 0 && !isOver)) return;
    wanting = undefined;
    const piece = rest.subarray(0, 8192);
    rest = rest.subarray(8192);
    to.push(piece.length === 0 ? null : piece);
  };
  return {
    write(text: string): void {
      rest = Buffer.concat([rest, Buffer.from(text)]);
      serve();
    },
    end(): void {
      isOver = true;
      serve();
    },
    reader: () =>
      new Readable({
        read() {
          wanting = this;
          serve();
        },
        destroy(error, done) {
          if (wanting === this) wanting = undefined;
          done(error);
        },
      }),
  };
}

/** Drains a stream's read buffer. */
function taken(from: Readable, most?: number): Buffer {
  const parts: Buffer[] = [];
  for (let chunk: Buffer | null = from.read(most); chunk !== null; chunk = from.read(most)) {
    parts.push(chunk);
    if (most !== undefined) break;
    if (from.readableLength === 0) break;
  }
  return Buffer.concat(parts);
}

/** Returns a function that reads more and returns all text read so far. */
function gathered(read: () => string): () => string {
  let text = '';
  return () => {
    text += read();
    return text;
  };
}

const turn = () => new Promise<void>((resolve) => setImmediate(resolve));
const turns = async (count: number) => {
  for (let i = 0; i < count; i += 1) await turn();
};

/** A remote job with a replaceable agent at each end. */
function environment(name: string) {
  const directory = mkdtempSync(join(place, name));
  const network = fakeNetwork();
  const stdin = pipe(9000);
  const stdout = pipe(9000);
  const typed = source();
  const writes = source();
  const ends: Ended[] = [];
  const faults: string[] = [];
  const events: { readonly event: string; readonly fields: Record<string, unknown> }[] = [];
  let readsOutput: Readable | undefined;

  const openHome = (): { readonly streams: HomeStreams; readonly input: Readable; readonly output: Writable } => {
    const input = typed.reader();
    const output = stdout.writer();
    const streams = new HomeStreams({
      pipes: { input, output, errors: undefined },
      onStopped() {},
      onEnded: (ended) => void ends.push(ended),
      onProtocolError: (why) => void faults.push(why),
    });
    return { streams, input, output };
  };
  let atHome: ReturnType<typeof openHome> | undefined = openHome();
  network.link(home).serve(streamsPurpose, (_from, value, stream) => {
    const header = value as StreamsHeader;
    if (atHome === undefined) stream.destroy();
    else if (!atHome.streams.canResume(header)) faults.push(`the home cannot follow ${JSON.stringify(header)}`);
    else atHome.streams.connect(stream, header);
  });
  serveCall(network.link(home), positionsCall, () => {
    if (atHome === undefined) throw new FarmError('job.starting', 'its mosrun process is not back');
    return atHome.streams.positions() ?? {};
  });

  const openJob = (): RunningJob => {
    const unused = (): Promise<never> => Promise.reject(new Error('not in these tests'));
    const input = stdin.writer();
    const output = writes.reader();
    readsOutput = output;
    const ended = new Promise<Ended>((resolve) => output.on('end', () => resolve({ status: 4, cpuTime: 1 })));
    return {
      spec,
      pid: 1,
      input,
      output,
      errors: undefined,
      ended,
      notes: jobNotes(directory),
      setLowPriority() {},
      hasNewCode: () => false,
      signal: async () => {},
      resize: async () => {},
      usage: unused,
      blockers: async () => [],
      copy: unused,
      freeze: unused,
      checkpoint: unused,
      handOver() {
        input.destroy();
        const rest = taken(output);
        output.destroy();
        return { output: rest, errors: Buffer.alloc(0) };
      },
    };
  };
  const log = (_level: string, event: string, fields: Record<string, unknown> = {}): void =>
    void events.push({ event, fields });
  const attach = createStreamAttacher({
    link: network.link(away),
    log,
    notifyKilled() {},
    isStopped: async () => false,
  });
  let job = openJob();
  let attached: AttachedStreams | undefined = attach(job, undefined);

  return {
    network,
    typed,
    writes,
    ends,
    faults,
    events,
    stdin,
    stdout,
    directory,
    async stopJobsAgent() {
      await attached?.leave();
      attached = undefined;
    },
    /** Disconnects the home without the job's node noticing. */
    hush: () => network.fail(home),
    /** Kills the agent and returns the bytes lost in its buffers. */
    killJobsAgent() {
      network.fail(away);
      network.heal(away);
      attached?.release();
      attached = undefined;
      const lost = readsOutput === undefined ? '' : taken(readsOutput).toString();
      readsOutput?.destroy();
      return lost;
    },
    async move() {
      const at = await attached?.detach();
      job.handOver();
      attached?.release();
      job = openJob();
      attached = attach(job, at);
    },
    startJobsAgent() {
      attached ??= attach(openJob(), 'found');
    },
    async stopHome() {
      if (atHome === undefined) return;
      const { streams, input, output } = atHome;
      atHome = undefined;
      const state = await streams.leave(() => {
        for (const stream of [input, output]) stream.destroy();
        return Buffer.alloc(0);
      });
      saveHandoverFile(join(directory, 'home'), state);
    },
    killHome() {
      network.cut();
      atHome?.streams.close();
      atHome?.input.destroy();
      atHome?.output.destroy();
      atHome = undefined;
    },
    startHome() {
      if (atHome !== undefined) return;
      atHome = openHome();
      const left = consumeHandoverFile(join(directory, 'home'), readHomeStreams);
      if (left !== undefined) atHome.streams.restoreState(left);
    },
  };
}

type Step =
  | 'type'
  | 'write'
  | 'write much'
  | 'read'
  | 'take'
  | 'cut'
  | 'stop there'
  | 'start there'
  | 'stop here'
  | 'start here'
  | 'wait';

describe('agents that shut down cleanly', () => {
  test('hand buffered bytes to their successors, even if one stops before learning of the job', async () => {
    const { writes, stdout, stdin, typed, faults, ends, ...agents } = environment('full-');
    const seen = gathered(stdout.read);
    const came = gathered(stdin.read);
    const input = 'input;'.repeat(40_000);
    const output = 'output;'.repeat(40_000);
    typed.write(input);
    writes.write(output);
    await turns(200);
    await agents.stopJobsAgent();
    await agents.stopHome();
    for (let time = 0; time < 2; time += 1) {
      agents.startHome();
      await turns(5);
      await agents.stopHome();
    }
    agents.startJobsAgent();
    await turns(5);
    await agents.stopJobsAgent();
    agents.startHome();
    agents.startJobsAgent();
    await expect
      .poll(() => came().length + seen().length, { interval: 1, timeout: 4000 })
      .toBe(input.length + output.length);
    expect(came() === input && seen() === output).toBe(true);
    writes.end();
    await expect.poll(() => ends).toEqual([{ status: 4, cpuTime: 1 }]);
    expect(faults).toEqual([]);
  });

  test('hand over streams with each byte once, in any order of stops and starts', async () => {
    const words: readonly Step[] = [
      'type',
      'write',
      'type',
      'write',
      'write much',
      'read',
      'take',
      'cut',
      'stop there',
      'start there',
      'stop here',
      'start here',
      'wait',
    ];
    await assertInTime(
      fc.property(fc.array(fc.constantFrom(...words), { minLength: 5, maxLength: 40 }), async (steps) => {
        const { network, typed, writes, ends, faults, stdin, stdout, events, ...agents } = environment('property-');
        const wanted = { input: '', output: '' };
        const got = { input: '', output: '' };
        let count = 0;
        const more = (which: keyof typeof wanted, to: ReturnType<typeof source>): void => {
          count += 1;
          const text = `${which}-${count};`.repeat(1 + ((count * 370) % 900));
          wanted[which] += text;
          to.write(text);
        };
        const acts: Record<Step, () => unknown> = {
          type: () => more('input', typed),
          write: () => more('output', writes),
          'write much'() {
            for (let i = 0; i < 12; i += 1) more('output', writes);
          },
          read() {
            got.output += stdout.read();
          },
          take() {
            got.input += stdin.read();
          },
          cut: network.cut,
          'stop there': agents.stopJobsAgent,
          'start there': agents.startJobsAgent,
          'stop here': agents.stopHome,
          'start here': agents.startHome,
          wait: () => turns(6),
        };
        for (const each of steps) {
          await acts[each]();
          await turn();
        }
        agents.startHome();
        agents.startJobsAgent();
        for (let i = 0; i < 4000 && got.input.length < wanted.input.length; i += 1) {
          got.input += stdin.read();
          got.output += stdout.read();
          await (i % 50 === 49 ? new Promise((resolve) => setTimeout(resolve, 10)) : turn());
        }
        writes.end();
        for (let i = 0; i < 4000 && ends.length === 0; i += 1) {
          got.output += stdout.read();
          await (i % 50 === 49 ? new Promise((resolve) => setTimeout(resolve, 10)) : turn());
        }
        got.output += stdout.read();
        expect(faults).toEqual([]);
        expect(got.input === wanted.input, `input: ${got.input.length} of ${wanted.input.length}`).toBe(true);
        expect(got.output === wanted.output, `output: ${got.output.length} of ${wanted.output.length}`).toBe(true);
        expect(ends).toEqual([{ status: 4, cpuTime: 1 }]);
        expect(events.filter(({ event }) => event === 'job.doubtful')).toEqual([]);
      }),
      { most: 60, milliseconds: 1000 },
    );
  });
});

describe('after an agent was killed', () => {
  test('the next agent resumes at the home’s offsets and logs how much was lost', async () => {
    const { network, writes, stdout, stdin, typed, events, faults, ends, ...agents } = environment('killed-');
    writes.write('a'.repeat(5000));
    typed.write('input');
    const seen = gathered(stdout.read);
    const came = gathered(stdin.read);
    await expect.poll(() => seen().length).toBe(5000);
    await expect.poll(came).toBe('input');
    await expect
      .poll(() => readFileSync(join(agents.directory, 'positions.json'), 'utf8'), { timeout: 3000 })
      .toContain('"output":5000');
    agents.hush();
    writes.write('b'.repeat(700));
    await turns(3);
    agents.killJobsAgent();
    writes.write('c'.repeat(900));
    typed.write(' more');
    network.heal(home);
    agents.startJobsAgent();
    await expect.poll(() => seen().length).toBe(5900);
    // Bytes that the agent had read but not yet delivered to the home are lost.
    expect(seen()).toBe(`${'a'.repeat(5000)}${'c'.repeat(900)}`);
    await expect.poll(came).toBe('input more');
    writes.end();
    await expect.poll(() => ends).toEqual([{ status: 4, cpuTime: 1 }]);
    expect(faults).toEqual([]);
    expect(events.filter(({ event }) => event === 'job.doubtful').map(({ fields }) => fields)).toEqual([
      { job: spec.id, home, known: 'there', input: 5, output: 5000, errors: 0, lost: 0 },
    ]);
  });

  test('a home gets unread input back, so the job can keep reading and migrate', async () => {
    const { typed, stdin, faults, events, ...agents } = environment('unread-');
    const came = gathered(stdin.read);
    typed.write('first;'.repeat(8000));
    await turns(100); // all of the input is at the job's node, and fills the pipe
    agents.killHome();
    agents.startHome();
    typed.write('second;'.repeat(100));
    await turns(5); // the connection closes when the home's agent dies
    await agents.move();
    await expect.poll(() => came().length, { interval: 1 }).toBe(48_700);
    expect(came()).toBe(`${'first;'.repeat(8000)}${'second;'.repeat(100)}`);
    expect([faults, events]).toEqual([[], []]);
  });

  test('streams wait for a silent home, and resume from the saved offsets if it has none', async () => {
    const { network, writes, stdout, typed, stdin, events, faults, ...agents } = environment('silent-');
    writes.write('a'.repeat(100));
    typed.write('in');
    const came = gathered(stdin.read);
    await expect.poll(() => stdout.read().length).toBe(100);
    await expect.poll(came).toBe('in');
    await expect
      .poll(() => readFileSync(join(agents.directory, 'positions.json'), 'utf8'), { timeout: 3000 })
      .toContain('"output":100');
    agents.killHome();
    agents.killJobsAgent();
    network.fail(home);
    agents.startJobsAgent();
    writes.write('b'.repeat(50));
    await turns(50);
    expect(events).toEqual([]);
    network.heal(home);
    agents.startHome();
    await expect.poll(() => stdout.read(), { timeout: 5000 }).toBe('b'.repeat(50));
    expect(events.map(({ event, fields }) => [event, fields['known'], fields['input'], fields['output']])).toEqual([
      ['job.doubtful', 'here', 2, 100],
    ]);
    typed.write('put');
    await expect.poll(came).toBe('input');
    expect(faults).toEqual([]);
  });

  test('truncated offsets are ignored, and cleanly saved state is returned once', () => {
    const directory = mkdtempSync(join(place, 'notes-'));
    writeFileSync(join(directory, 'positions.json'), '{"input":');
    expect(jobNotes(directory).left()).toBeUndefined();
    jobNotes(directory).keep({
      sends: {},
      receives: { input: { used: 3, end: undefined, isEnded: false, rest: Buffer.from('rest') } },
      isSure: true,
    });
    const notes = jobNotes(directory);
    expect(notes.left()).toEqual({
      kind: 'whole',
      state: {
        sends: {},
        receives: { input: { used: 3, end: undefined, isEnded: false, rest: Buffer.from('rest') } },
        isSure: true,
      },
    });
    expect(notes.left()).toBeUndefined();
    writeFileSync(join(directory, 'streams'), 'of another version');
    expect(jobNotes(directory).left()).toBeUndefined();
  });
});
