// Tests the upload state machine event by event.
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type NegotiatedUploadOptions, negotiateUpload } from '../../../src/protocols/tftp/negotiation.ts';
import {
  newUploadState,
  stepUpload,
  type UploadEffect,
  type UploadEvent,
  type UploadState,
} from '../../../src/protocols/tftp/upload-state.ts';
import { fuzzMilliseconds } from '../../support/fuzz.ts';
import { simulateUpload } from './upload-network.ts';

function negotiated(options: Readonly<Record<string, number>> = {}): NegotiatedUploadOptions {
  const asked = Object.entries(options).map(([name, value]) => ({ name, value: String(value) }));
  return negotiateUpload(asked, { blksize: 65464, windowsize: 64 });
}

const data = (block: number, length = 512): UploadEvent => ({
  kind: 'packet',
  packet: { op: 'data', block, bytes: Buffer.alloc(length) },
});
const clientError: UploadEvent = { kind: 'packet', packet: { op: 'error', code: 0, message: 'I give up' } };
const timer: UploadEvent = { kind: 'timer' };
const stored: UploadEvent = { kind: 'stored' };

/** Runs the events, and returns each one's effects as text. */
function play(
  agreed: NegotiatedUploadOptions,
  ...events: UploadEvent[]
): { readonly steps: string[]; readonly state: UploadState } {
  let state = newUploadState(agreed, 10_000);
  const steps = [{ kind: 'start' } as const, ...events].map((event) => {
    const step = stepUpload(state, event);
    state = step.state;
    return step.effects
      .filter(({ kind }) => kind !== 'timer')
      .map(words)
      .join(', ');
  });
  return { steps, state };
}

function words(effect: UploadEffect): string {
  switch (effect.kind) {
    case 'send':
      return effect.packet.op === 'ack'
        ? `ack ${effect.packet.block}`
        : effect.packet.op === 'error'
          ? `error ${effect.packet.code}`
          : effect.packet.op;
    case 'keep':
      return `keep ${effect.bytes.length}`;
    case 'outcome':
      return effect.outcome.kind;
    default:
      return effect.kind;
  }
}

describe('an upload', () => {
  it('is acknowledged block by block, the last one when it is safe on the disk', () => {
    expect(play(negotiated(), data(1), data(2, 3), stored, timer).steps).toEqual([
      'ack 0',
      'keep 512, ack 1',
      'keep 3',
      'ack 2, done',
      'close',
    ]);
  });

  it('of zero bytes is one empty block', () => {
    expect(play(negotiated(), data(1, 0), stored).steps).toEqual(['ack 0', 'keep 0', 'ack 1, done']);
  });

  it('with options starts with an OACK', () => {
    expect(play(negotiated({ blksize: 600 }), data(1, 600), data(2, 0)).steps).toEqual([
      'oack',
      'keep 600, ack 1',
      'keep 0',
    ]);
  });

  it('stores a duplicate block once, and resends the lost ACK', () => {
    const { steps, state } = play(negotiated(), data(1), data(1), data(1), data(2, 1), data(2, 1), stored, data(2, 1));
    expect(steps).toEqual(['ack 0', 'keep 512, ack 1', 'ack 1', 'ack 1', 'keep 1', '', 'ack 2, done', 'ack 2']);
    expect(state.repeats).toBe(3);
  });

  it('in windows is acknowledged window by window', () => {
    expect(play(negotiated({ windowsize: 2 }), data(1), data(2), data(3), data(4, 0), stored).steps).toEqual([
      'oack',
      'keep 512',
      'keep 512, ack 2',
      'keep 512',
      'keep 0',
      'ack 4, done',
    ]);
  });

  it('reports a gap in a window once (RFC 7440 4)', () => {
    expect(play(negotiated({ windowsize: 4 }), data(1), data(3), data(4), data(2)).steps).toEqual([
      'oack',
      'keep 512',
      'ack 1',
      '',
      'keep 512',
    ]);
  });

  it('requests missing blocks, and gives up after a minute', () => {
    let step = stepUpload(newUploadState(negotiated(), 100), { kind: 'start' });
    const gaps: number[] = [];
    for (let guard = 0; guard < 100 && step.state.phase !== 'ended'; guard += 1) {
      for (const effect of step.effects) if (effect.kind === 'timer') gaps.push(effect.after);
      step = stepUpload(step.state, timer);
    }
    expect(step.effects.map(words)).toEqual(['error 0', 'failed', 'close']);
    expect(gaps.slice(0, 5)).toEqual([500, 1000, 2000, 4000, 6000]);
    expect(gaps.reduce((sum, gap) => sum + gap)).toBeGreaterThanOrEqual(60_000);
  });

  it.each([
    ['more bytes than may be stored', data(1, 512), data(2, 512), 'error 3, failed, close'],
    ['a block larger than agreed', data(1, 512), data(2, 513), 'error 4, failed, close'],
    ['an error of the client', data(1, 512), clientError, 'failed, close'],
    [
      'a full disk',
      data(1, 512),
      { kind: 'stop', code: 3, message: 'The disk is full' } as const,
      'error 3, failed, close',
    ],
    ['a client that is gone', data(1, 512), { kind: 'gone', reason: 'closed' } as const, 'failed, close'],
  ])('ends with %s', (_, first, last, words_) => {
    let state = stepUpload(newUploadState(negotiated(), 1000), { kind: 'start' }).state;
    state = stepUpload(state, first).state;
    const step = stepUpload(state, last);
    expect(step.effects.map(words).join(', ')).toBe(words_);
    expect(stepUpload(step.state, data(2)).effects).toEqual([]);
  });

  it('is kept if the client disappears after the last block', () => {
    expect(play(negotiated(), data(1, 0), stored, { kind: 'gone', reason: 'closed' }).steps).toEqual([
      'ack 0',
      'keep 0',
      'ack 1, done',
      'close',
    ]);
  });

  it.each([
    [0, 0],
    [1, 1],
  ])('wraps from 65535 to %i if the client does', (first, rollover) => {
    let state = stepUpload(newUploadState(negotiated({ blksize: 8 }), 1e9), { kind: 'start' }).state;
    for (let block = 1; block <= 65_535; block += 1) state = stepUpload(state, data(block, 8)).state;
    const step = stepUpload(state, data(first, 8));
    expect(step.effects.map(words)).toContain(`ack ${first}`);
    expect([step.state.taken, step.state.rollover]).toEqual([65_536, rollover]);
  });
});

describe('an upload over a lossy network', () => {
  it('delivers each block once and in order, with bounded traffic', async () => {
    const weather = fc.record({
      seed: fc.integer(),
      loss: fc.double({ min: 0, max: 0.3, noNaN: true }),
      duplicates: fc.double({ min: 0, max: 0.3, noNaN: true }),
      delay: fc.integer({ min: 1, max: 300 }),
      jitter: fc.constantFrom(0, 0.1, 0.5),
    });
    await fc.assert(
      fc.property(
        fc.nat(60),
        fc.integer({ min: 1, max: 16 }),
        weather,
        fc.integer({ min: 300, max: 3000 }),
        (blocks, windowsize, sky, timeout) => {
          const result = simulateUpload(negotiated(windowsize === 1 ? {} : { windowsize }), blocks, sky, timeout);
          expect(result.outcome).toEqual({ kind: 'done' });
          expect(result.kept).toEqual(Array.from({ length: blocks + 1 }, (_, at) => at + 1));
          expect(result.acks).toBeLessThanOrEqual(result.heard + result.now / 500 + 2);
        },
      ),
      { numRuns: 500 },
    );
  });

  it('arbitrary packets cause no exception or flood', async () => {
    const until = Date.now() + fuzzMilliseconds;
    const events: fc.Arbitrary<UploadEvent> = fc.oneof(
      {
        weight: 8,
        arbitrary: fc
          .tuple(fc.oneof(fc.nat(20), fc.nat(65535)), fc.constantFrom(0, 8, 511, 512, 513))
          .map(([block, length]) => data(block, length)),
      },
      { weight: 3, arbitrary: fc.constantFrom(timer, stored, clientError) },
    );
    while (Date.now() < until) {
      await fc.assert(
        fc.property(fc.array(events, { maxLength: 60 }), fc.integer({ min: 1, max: 8 }), (list, windowsize) => {
          let state = newUploadState(negotiated({ windowsize }), 5000);
          const effects: UploadEffect[] = [];
          for (const event of [{ kind: 'start' } as const, ...list]) {
            const step = stepUpload(state, event);
            state = step.state;
            effects.push(...step.effects);
            expect(step.effects.filter(({ kind }) => kind === 'send').length).toBeLessThanOrEqual(1);
          }
          expect(effects.filter(({ kind }) => kind === 'outcome').length).toBeLessThanOrEqual(1);
          const kept = effects.reduce((sum, effect) => sum + (effect.kind === 'keep' ? effect.bytes.length : 0), 0);
          expect(kept).toBeLessThanOrEqual(5000);
        }),
        { numRuns: 200 },
      );
    }
  });
});
