// Tests a client that reboots mid-download and retries from the same port, over a lossy network.
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { wireBlock } from '../../../src/protocols/tftp/block-numbers.ts';
import { blockCount, negotiateDownload } from '../../../src/protocols/tftp/negotiation.ts';
import type { TftpPacket } from '../../../src/protocols/tftp/packet.ts';
import { isDuplicateRequest } from '../../../src/protocols/tftp/server.ts';
import {
  newTransfer,
  stepTransfer,
  type Transfer,
  type TransferEvent,
  type TransferOutcome,
} from '../../../src/protocols/tftp/transfer.ts';
import { type NetworkConditions, random, takeEarliest } from './network.ts';

/** Minimum time for a ROM to reboot. */
const minRebootMs = 2000;
const timeout = 1000;

interface Served {
  readonly id: number;
  readonly request: string;
  transfer: Transfer;
  heardAt: number | undefined;
  /** As in `Sender`: set by the first timeout after the client's last packet. */
  silentSince: number | undefined;
  timer: number;
  outcome?: TransferOutcome;
}

/** Returns the source transfer of each accepted block, and how each transfer ended. */
function simulate(
  isSinglePort: boolean,
  names: readonly [string, string],
  rebootAt: number,
  conditions: NetworkConditions,
) {
  const dice = random(conditions.seed);
  const queue: { at: number; run: () => void }[] = [];
  const served: Served[] = [];
  let now = 0;
  const later = (after: number, run: () => void) => queue.push({ at: now + after, run });
  const carry = (run: () => void) => {
    if (dice() < conditions.loss) return;
    later(conditions.delay * (1 - conditions.jitter * dice()), run);
    if (dice() < conditions.duplicates) later(conditions.delay * (1 - conditions.jitter * dice()), run);
  };
  // The current request and the transfer that answered it, identified by port except in single-port mode.
  let generation = 0;
  let isUp = true;
  let answeredBy: number | undefined;
  let askedAt = 0;
  let expected = 1;
  let isDone = false;
  const taken: number[] = [];

  function handle(one: Served, event: TransferEvent): void {
    const step = stepTransfer(one.transfer, event, now);
    one.transfer = step.state;
    for (const effect of step.effects) {
      const sentAt = now;
      if (effect.kind === 'send') carry(() => client(one.id, effect.packet, sentAt));
      else if (effect.kind === 'blocks') {
        for (let block = effect.from; block <= effect.to; block += 1) {
          const packet: TftpPacket = { op: 'data', block: wireBlock(block), bytes: Buffer.alloc(0) };
          carry(() => client(one.id, packet, sentAt));
        }
      } else if (effect.kind === 'timer') {
        one.timer += 1;
        const round = one.timer;
        later(effect.after, () => {
          if (round !== one.timer || one.outcome !== undefined) return;
          one.silentSince = one.heardAt;
          handle(one, { kind: 'timer' });
        });
      } else if (effect.kind === 'end') one.outcome = effect.outcome;
    }
  }

  function asked(request: string): void {
    const before = served.at(-1);
    if (before !== undefined && before.outcome === undefined) {
      if (isDuplicateRequest(before, request, now)) {
        if (before.heardAt === undefined) handle(before, { kind: 'request' });
        return;
      }
      handle(before, { kind: 'gone', reason: 'the client restarted' });
    }
    const transfer = newTransfer(
      negotiateDownload([{ name: 'tsize', value: '0' }], request.length * 512, { blksize: 1468, windowsize: 1 }),
    );
    const one: Served = { id: served.length, request, transfer, heardAt: undefined, silentSince: undefined, timer: 0 };
    served.push(one);
    handle(one, { kind: 'start' });
  }

  function ack(to: number, block: number): void {
    carry(() => {
      // In single-port mode the packet goes to this client's latest transfer. Otherwise each transfer has its own port.
      const one = isSinglePort ? served.at(-1) : served[to];
      if (one === undefined || one.outcome !== undefined) return;
      one.heardAt = now;
      one.silentSince = undefined;
      handle(one, { kind: 'packet', packet: { op: 'ack', block } });
    });
  }

  /** Assumes no packet from before the reboot is in flight, since no client can recognise a stale OACK. */
  function client(from: number, packet: TftpPacket, sentAt: number): void {
    if (!isUp || isDone || sentAt < askedAt) return;
    const isOthers = !isSinglePort && answeredBy !== undefined && answeredBy !== from;
    if (isOthers) return;
    if (packet.op === 'oack' && expected === 1) {
      answeredBy = from;
      ack(from, 0);
    }
    if (packet.op !== 'data' || answeredBy === undefined) return;
    if (packet.block === expected) {
      taken.push(from);
      expected += 1;
    }
    ack(from, expected - 1);
    const current = served.at(-1);
    if (generation === 1 && current !== undefined && expected > blockCount(current.transfer.settings)) isDone = true;
  }

  /** The first request arrives at once, so that the old transfer offers nothing in between. */
  function request(own: number, isFirst = false): void {
    if (own !== generation || !isUp || answeredBy !== undefined) return;
    if (isFirst) {
      askedAt = now;
      asked(names[generation] ?? '');
    } else carry(() => asked(names[generation] ?? ''));
    later(timeout, () => request(own));
  }

  later(0, () => request(0, true));
  later(rebootAt, () => {
    isUp = false;
  });
  later(rebootAt + minRebootMs, () => {
    isUp = true;
    generation = 1;
    answeredBy = undefined;
    expected = 1;
    taken.length = 0;
    request(1, true);
  });
  for (let steps = 0; steps < 200_000 && !(isDone && served.at(-1)?.outcome !== undefined); steps += 1) {
    const event = takeEarliest(queue);
    if (event === undefined) break;
    now = event.at;
    event.run();
  }
  return { isDone, taken, last: served.at(-1), outcomes: served.map(({ outcome }) => outcome?.kind) };
}

describe.each([
  ['a socket for each transfer', false],
  ['a single port', true],
])('a client that reboots and retries from the same port, with %s,', (_, isSinglePort) => {
  const conditions = fc.record({
    seed: fc.integer(),
    loss: fc.double({ min: 0, max: 0.2, noNaN: true }),
    duplicates: fc.double({ min: 0, max: 0.2, noNaN: true }),
    delay: fc.integer({ min: 1, max: 200 }),
    jitter: fc.constantFrom(0, 0.5),
  });
  const name = fc.integer({ min: 1, max: 40 }).map((length) => 'x'.repeat(length));

  it('gets the whole file from a single transfer, and the old transfer ends', async () => {
    await fc.assert(
      fc.property(fc.tuple(name, name), fc.integer({ min: 0, max: 3000 }), conditions, (names, rebootAt, sky) => {
        const { isDone, taken, last, outcomes } = simulate(isSinglePort, names, rebootAt, sky);
        expect(isDone).toBe(true);
        expect(new Set(taken)).toEqual(new Set([last?.id]));
        expect(taken.length).toBe(names[1].length + 1);
        expect(outcomes.every((outcome) => outcome !== undefined)).toBe(true);
      }),
      { numRuns: 300 },
    );
  });
});
