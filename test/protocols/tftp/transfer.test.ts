// Tests the download state machine, event by event and over a lossy network.
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { wireBlock } from '../../../src/protocols/tftp/block-numbers.ts';
import { blockCount, type DownloadOptions, negotiateDownload } from '../../../src/protocols/tftp/negotiation.ts';
import type { TftpPacket } from '../../../src/protocols/tftp/packet.ts';
import {
  newTransfer,
  stepTransfer,
  type Transfer,
  type TransferEffect,
  type TransferEvent,
} from '../../../src/protocols/tftp/transfer.ts';
import { fuzzMilliseconds } from '../../support/fuzz.ts';
import { simulate } from './network.ts';

function negotiated(size: number, options: Readonly<Record<string, number>> = {}): DownloadOptions {
  const asked = Object.entries(options).map(([name, value]) => ({ name, value: String(value) }));
  return negotiateDownload(asked, size, { blksize: 65464, windowsize: 32767 });
}

const ack = (block: number): TransferEvent => ({ kind: 'packet', packet: { op: 'ack', block } });
const clientError = (code: number, message = ''): TransferEvent => ({
  kind: 'packet',
  packet: { op: 'error', code, message },
});
const timer: TransferEvent = { kind: 'timer' };

/** Runs the events 1 ms apart, and returns each one's effects as text. */
function play(
  agreed: DownloadOptions,
  ...events: TransferEvent[]
): { readonly steps: string[]; readonly state: Transfer } {
  let state = newTransfer(agreed);
  const steps = [{ kind: 'start' } as const, ...events].map((event, now) => {
    const step = stepTransfer(state, event, now);
    state = step.state;
    return step.effects
      .filter((effect) => effect.kind !== 'timer')
      .map(words)
      .join(', ');
  });
  return { steps, state };
}

function words(effect: TransferEffect): string {
  switch (effect.kind) {
    case 'blocks':
      return effect.from === effect.to ? `${effect.from}` : `${effect.from}-${effect.to}`;
    case 'send':
      return effect.packet.op;
    case 'end':
      return effect.outcome.kind === 'done' && !effect.outcome.confirmed ? 'done unconfirmed' : effect.outcome.kind;
    case 'timer':
      return `timer ${effect.after}`;
    case 'last':
      return 'last';
  }
}

describe('a transfer in lock step', () => {
  it('sends one block per ACK, and finishes when the short block is acknowledged', () => {
    expect(play(negotiated(1000), ack(1), ack(2)).steps).toEqual(['1', '2', 'done']);
  });

  it('of an empty file is one empty block', () => {
    expect(play(negotiated(0), ack(1)).steps).toEqual(['1', 'done']);
  });

  it('ends an exact multiple of the block size with an empty block', () => {
    expect(play(negotiated(1024), ack(1), ack(2), ack(3)).steps).toEqual(['1', '2', '3', 'done']);
  });

  it('never sends DATA for a duplicate ACK (RFC 1123 4.2.3.1)', () => {
    expect(play(negotiated(2000), ack(1), ack(1), ack(1), ack(0), ack(2)).steps).toEqual(['1', '2', '', '', '', '3']);
  });

  it('retransmits on timeout, and counts it', () => {
    const { steps, state } = play(negotiated(2000), timer, timer, ack(1));
    expect(steps).toEqual(['1', '1', '1', '2']);
    expect(state.retransmits).toBe(2);
  });

  it('ignores ACKs of unsent blocks', () => {
    expect(play(negotiated(2000), ack(2), ack(9), ack(65535)).steps).toEqual(['1', '', '', '']);
  });

  it('ignores unexpected packets', () => {
    const stray: TftpPacket[] = [
      { op: 'data', block: 1, bytes: Buffer.alloc(0) },
      { op: 'oack', options: [] },
      { op: 'read', file: 'a', mode: 'octet', options: [] },
    ];
    expect(play(negotiated(2000), ...stray.map((packet) => ({ kind: 'packet', packet }) as const)).steps).toEqual([
      '1',
      '',
      '',
      '',
    ]);
  });
});

describe('a transfer with options', () => {
  it('sends an OACK, and starts on ACK 0', () => {
    expect(play(negotiated(10, { blksize: 1468 }), ack(0), ack(1)).steps).toEqual(['oack', '1', 'done']);
  });

  it('retransmits the OACK on timeout', () => {
    expect(play(negotiated(10, { tsize: 0 }), timer, ack(0)).steps).toEqual(['oack', 'oack', '1']);
  });

  it('ends as a size probe when the client replies with an error (EDK2: error 8)', () => {
    expect(
      play(negotiated(10, { tsize: 0, blksize: 1468, windowsize: 4 }), clientError(8, 'User aborted the transfer'))
        .steps,
    ).toEqual(['oack', 'probe']);
  });

  it('ends as a size probe when the client just closes its port', () => {
    expect(play(negotiated(10, { tsize: 0 }), { kind: 'gone', reason: 'port closed' }).steps).toEqual([
      'oack',
      'probe',
    ]);
  });

  it('fails if the client refuses the options without having requested the size', () => {
    expect(play(negotiated(10, { blksize: 1468 }), clientError(8)).steps).toEqual(['oack', 'failed']);
  });
});

describe('a transfer with a window of 4', () => {
  const agreed = negotiated(512 * 20, { windowsize: 4 });

  it('sends four blocks for each ACK', () => {
    expect(play(agreed, ack(0), ack(4), ack(8)).steps).toEqual(['oack', '1-4', '5-8', '9-12']);
  });

  it('sends only what is left at the end', () => {
    expect(play(negotiated(512 * 5, { windowsize: 4 }), ack(0), ack(4), ack(6)).steps).toEqual([
      'oack',
      '1-4',
      '5-6',
      'done',
    ]);
  });

  it('goes back to the first lost block (RFC 7440 4)', () => {
    const { steps, state } = play(agreed, ack(0), ack(2));
    expect(steps).toEqual(['oack', '1-4', '3-6']);
    expect(state.retransmits).toBe(2);
  });

  it('rewinds only once for several duplicate ACKs', () => {
    expect(play(agreed, ack(0), ack(2), ack(2), ack(2)).steps).toEqual(['oack', '1-4', '3-6', '', '']);
  });

  it('resends a window once if its first block is missing', () => {
    expect(play(agreed, ack(0), ack(4), ack(4), ack(4), timer).steps).toEqual([
      'oack',
      '1-4',
      '5-8',
      '5-8',
      '',
      'last',
    ]);
  });

  it.each([
    ['the whole flight', 0, '1-4'],
    ['some of it', 2, '3-6'],
    ['nothing but the answer', 4, '5-8'],
  ])('probes with its last block on timeout, and resends what was lost: %s', (_, has, then) => {
    expect(play(agreed, ack(0), timer, ack(has)).steps).toEqual(['oack', '1-4', 'last', then]);
  });

  it('resends the whole window if the probe gets no reply, even if parts had arrived', () => {
    expect(play(agreed, ack(0), timer, timer, ack(2), ack(2), timer, ack(4)).steps).toEqual([
      'oack',
      '1-4',
      'last',
      '1-4',
      '',
      '',
      'last',
      '5-8',
    ]);
  });

  it.each([false, true])(
    'sends one extra packet for any single loss (client ACKs every out-of-order block: %s)',
    (talkative) => {
      const long = negotiated(512 * 400, { windowsize: 4 });
      for (const loses of [97, 98, 99, 100]) {
        const { sent } = simulate(
          long,
          { seed: 1, loss: 0, duplicates: 0, delay: 1, jitter: 0, loses },
          { talkative, timeout: 5000 },
        );
        expect(sent - 1 - blockCount(long)).toBe(101 - loses);
      }
    },
  );

  it('does not mistake duplicate ACKs after a retransmission for a new loss', () => {
    // Blocks 1 to 4 were sent twice, so the client repeats ACK 4 for each duplicate.
    const steps = ['oack', '1-4', 'last', '1-4', '5-8', '', '', '9-12', '9-12'];
    expect(play(agreed, ack(0), timer, timer, ack(4), ack(4), ack(4), ack(8), ack(8)).steps).toEqual(steps);
  });

  it('does not treat a second ACK 0 as a loss after two OACKs', () => {
    expect(play(agreed, timer, ack(0), ack(0)).steps).toEqual(['oack', 'oack', '1-4', '']);
  });
});

describe('the end of a transfer', () => {
  it.each([
    ['an error of the client', clientError(3, 'Disk full'), ['1', 'failed']],
    ['a closed port', { kind: 'gone', reason: 'closed' } as const, ['1', 'failed']],
    ['a stop, of which the client is told', { kind: 'stop', message: 'unreadable' } as const, ['1', 'error, failed']],
  ])('is triggered by %s', (_, event, steps) => {
    expect(play(negotiated(2000), event).steps).toEqual(steps);
  });

  it('is final', () => {
    expect(play(negotiated(2000), clientError(0), ack(1), timer, clientError(0)).steps).toEqual([
      '1',
      'failed',
      '',
      '',
      '',
    ]);
  });

  it('quotes the client', () => {
    const step = stepTransfer(
      stepTransfer(newTransfer(negotiated(2000)), { kind: 'start' }, 0).state,
      clientError(3, 'Disk\x1b full'),
      1,
    );
    expect(step.effects).toEqual([{ kind: 'end', outcome: { kind: 'failed', reason: 'client: error 3, Disk? full' } }]);
  });

  it('is not confirmed when the client closes its port after the last block', () => {
    expect(play(negotiated(600), ack(1), { kind: 'gone', reason: 'closed' }).steps).toEqual([
      '1',
      '2',
      'done unconfirmed',
    ]);
  });

  it('comes after 90 s of silence, with limited retransmissions and backoff', () => {
    let step = stepTransfer(newTransfer(negotiated(100_000)), { kind: 'start' }, 0);
    const gaps: number[] = [];
    for (let guard = 0; guard < 1000 && step.state.phase !== 'ended'; guard += 1) {
      for (const effect of step.effects) if (effect.kind === 'timer') gaps.push(effect.after);
      step = stepTransfer(step.state, timer, 0);
    }
    expect(step.effects.map(words)).toEqual(['error', 'failed']);
    expect(gaps.slice(0, 6)).toEqual([500, 1000, 2000, 4000, 6000, 6000]);
    expect(gaps.length).toBeLessThan(30);
  });

  it('is not delayed by duplicate ACKs', () => {
    let step = stepTransfer(newTransfer(negotiated(100_000)), { kind: 'start' }, 0);
    for (let rounds = 0; rounds < 30; rounds += 1) {
      step = stepTransfer(step.state, ack(0), 0);
      step = stepTransfer(step.state, timer, 0);
    }
    expect(step.state.phase).toBe('ended');
  });
});

describe('the ACK timeout', () => {
  it('adapts to the client', () => {
    let step = stepTransfer(newTransfer(negotiated(512 * 100)), { kind: 'start' }, 0);
    for (let block = 1; block < 50; block += 1) step = stepTransfer(step.state, ack(block), block * 3);
    expect(step.effects).toContainEqual({ kind: 'timer', after: 20 });
    for (let block = 50; block < 90; block += 1) step = stepTransfer(step.state, ack(block), 150 + (block - 49) * 400);
    const waits = step.effects.flatMap((effect) => (effect.kind === 'timer' ? [effect.after] : []));
    expect(waits[0]).toBeGreaterThan(400);
  });

  it('ignores samples from retransmitted packets (Karn)', () => {
    let step = stepTransfer(newTransfer(negotiated(5000)), { kind: 'start' }, 0);
    step = stepTransfer(step.state, timer, 500);
    step = stepTransfer(step.state, ack(1), 501);
    expect(step.effects).toContainEqual({ kind: 'timer', after: 1000 });
  });

  it('stays short before the first sample, once the client has replied', () => {
    let step = stepTransfer(newTransfer(negotiated(5000, { tsize: 0 })), { kind: 'start' }, 0);
    for (let round = 0; round < 4; round += 1) step = stepTransfer(step.state, timer, 0);
    expect(stepTransfer(step.state, ack(0), 7500).effects).toContainEqual({ kind: 'timer', after: 1000 });
  });

  it('shrinks again only if a retransmission is answered as quickly as usual', () => {
    let step = stepTransfer(newTransfer(negotiated(512 * 100)), { kind: 'start' }, 0);
    for (let block = 1; block < 20; block += 1) step = stepTransfer(step.state, ack(block), block * 2);
    const lost = stepTransfer(stepTransfer(step.state, timer, 100).state, timer, 200).state;
    expect(stepTransfer(lost, ack(20), 202).effects).toContainEqual({ kind: 'timer', after: 20 });
    expect(stepTransfer(lost, ack(20), 390).effects).toContainEqual({ kind: 'timer', after: 80 });
  });

  it('survives a clock that steps', () => {
    let step = stepTransfer(newTransfer(negotiated(5000)), { kind: 'start' }, 1_000_000);
    step = stepTransfer(step.state, ack(1), 5);
    step = stepTransfer(step.state, ack(2), 1e12);
    expect(step.effects).toContainEqual({ kind: 'timer', after: 500 });
  });

  it.each([
    [1, 1200],
    [5, 6000],
    [255, 12_000],
  ])('backs off until it exceeds a client timeout of %i s', (timeout, longest) => {
    let step = stepTransfer(newTransfer(negotiated(5000, { timeout })), { kind: 'start' }, 0);
    for (let round = 0; round < 6; round += 1) step = stepTransfer(step.state, timer, 0);
    expect(step.effects).toContainEqual({ kind: 'timer', after: longest });
  });
});

describe('block numbers', () => {
  it('wrap from 65535 to 0', () => {
    expect([65534, 65535, 65536, 65537].map((block) => wireBlock(block))).toEqual([65534, 65535, 0, 1]);
  });

  it('wrap to 1 for a client that rejects 0', () => {
    let step = stepTransfer(newTransfer(negotiated(8 * 70_000, { blksize: 8 })), { kind: 'start' }, 0);
    step = stepTransfer(step.state, ack(0), 0);
    for (let block = 1; block <= 65_535; block += 1) step = stepTransfer(step.state, ack(block), block);
    const tried: number[] = [];
    for (let round = 0; round < 4; round += 1) {
      tried.push(wireBlock(step.state.sent, step.state.rollover));
      step = stepTransfer(stepTransfer(step.state, ack(65_535), 70_000).state, timer, 70_000);
    }
    expect(tried).toEqual([0, 0, 1, 0]);
    step = stepTransfer(step.state, ack(1), 70_000);
    expect([step.state.acked, step.state.rollover, wireBlock(step.state.sent, step.state.rollover)]).toEqual([
      65_536, 1, 2,
    ]);
    for (let block = 65_537; block <= 70_001; block += 1) step = stepTransfer(step.state, ack(block - 65_535), 70_000);
    expect(step.effects).toEqual([{ kind: 'end', outcome: { kind: 'done', confirmed: true } }]);
  });

  it('still wrap to 0 for a client that has lost block 65536 three times', () => {
    let step = stepTransfer(newTransfer(negotiated(8 * 70_000, { blksize: 8 })), { kind: 'start' }, 0);
    step = stepTransfer(step.state, ack(0), 0);
    for (let block = 1; block <= 65_535; block += 1) step = stepTransfer(step.state, ack(block), block);
    for (let round = 0; round < 3; round += 1) step = stepTransfer(step.state, timer, 70_000);
    step = stepTransfer(step.state, ack(0), 70_000);
    expect([step.state.acked, step.state.rollover, wireBlock(step.state.sent, step.state.rollover)]).toEqual([
      65_536, 0, 1,
    ]);
  });

  it.each([1, 3, 64])(
    'wrap three times with a window of %i, and every block arrives once and in order',
    (windowsize) => {
      const agreed = negotiated(8 * 200_000, { blksize: 8, windowsize });
      const result = simulate(
        agreed,
        { seed: 7, loss: 0, duplicates: 0, delay: 1, jitter: 0 },
        { talkative: false, timeout: 1000 },
      );
      expect(result.outcome).toEqual({ kind: 'done', confirmed: true });
      expect(result.taken.length).toBe(200_001);
      expect(result.transfer.retransmits).toBe(0);
    },
  );
});

describe('on a lossy network', () => {
  const weather = fc.record({
    seed: fc.integer(),
    loss: fc.double({ min: 0, max: 0.3, noNaN: true }),
    duplicates: fc.double({ min: 0, max: 0.3, noNaN: true }),
    delay: fc.integer({ min: 1, max: 300 }),
    jitter: fc.constantFrom(0, 0.1, 0.5),
  });
  const habits = fc.record({ talkative: fc.boolean(), timeout: fc.integer({ min: 300, max: 3000 }) });

  it('each block arrives once and in order, with bounded traffic', async () => {
    await fc.assert(
      fc.property(
        fc.nat(60),
        fc.integer({ min: 1, max: 16 }),
        fc.boolean(),
        weather,
        habits,
        (blocks, windowsize, withOptions, sky, client) => {
          const agreed = negotiated(blocks * 512 + 100, withOptions ? { windowsize, tsize: 0 } : {});
          const result = simulate(agreed, sky, client);
          expect(result.outcome.kind).toBe('done');
          expect(result.taken).toEqual(Array.from({ length: blockCount(agreed) }, (_, at) => at + 1));
          const timeouts = result.now / 20;
          expect(result.sent).toBeLessThanOrEqual((2 * blockCount(agreed) + timeouts + 2) * agreed.windowsize);
        },
      ),
      { numRuns: 1000 },
    );
  });

  it.each([
    [1, 1, 1002],
    [8, 1, 2000],
    [8, 0.002, 1050],
  ])('duplicate packets are not amplified, with a window of %i and a share of %d', (windowsize, duplicates, most) => {
    const agreed = negotiated(512 * 1000, { windowsize });
    for (const talkative of [false, true]) {
      const result = simulate(
        agreed,
        { seed: 3, loss: 0, duplicates, delay: 2, jitter: 0 },
        { talkative, timeout: 1000 },
      );
      expect(result.outcome.kind).toBe('done');
      expect(result.sent).toBeLessThanOrEqual(most);
    }
  });

  it('arbitrary packets cause no exception or flood', async () => {
    const until = Date.now() + fuzzMilliseconds;
    const events: fc.Arbitrary<TransferEvent> = fc.oneof(
      { weight: 8, arbitrary: fc.oneof(fc.nat(20), fc.nat(65535)).map(ack) },
      { weight: 3, arbitrary: fc.constant(timer) },
      { weight: 1, arbitrary: fc.nat(65535).map((code) => clientError(code, 'x')) },
      { weight: 1, arbitrary: fc.constant<TransferEvent>({ kind: 'gone', reason: 'closed' }) },
    );
    while (Date.now() < until) {
      await fc.assert(
        fc.property(
          fc.array(events, { maxLength: 60 }),
          fc.integer({ min: 1, max: 8 }),
          fc.nat(5000),
          (list, windowsize, size) => {
            let state = newTransfer(negotiated(size, { windowsize }));
            for (const [now, event] of [{ kind: 'start' } as const, ...list].entries()) {
              const step = stepTransfer(state, event, now);
              state = step.state;
              for (const effect of step.effects) {
                if (effect.kind === 'blocks') expect(effect.to - effect.from).toBeLessThan(windowsize);
              }
              expect(state.acked).toBeLessThanOrEqual(state.sent);
            }
          },
        ),
        { numRuns: 200 },
      );
    }
  });
});
