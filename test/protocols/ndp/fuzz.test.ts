// Fuzzes neighbour discovery: the codecs may throw only WireError, and the rules never throw.
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { WireError } from '../../../src/base/errors.ts';
import {
  advertisement,
  evaluateSolicitation,
  fullReplyBudget,
  readSolicitation,
} from '../../../src/protocols/ndp/advertise.ts';
import { decodeIcmpFrame, encodeIcmpFrame } from '../../../src/protocols/ndp/frame.ts';
import { decodeMessage, encodeMessage } from '../../../src/protocols/ndp/packet.ts';
import { fuzzMilliseconds, untilTimeIsUp } from '../../support/fuzz.ts';
import { client, clientLinkLocal, dnsmasqAdvertisement, ipxeSolicitation, solicitation } from './frames.ts';

const timeout = fuzzMilliseconds + 30_000;

const mutated = fc
  .tuple(
    fc.constantFrom(ipxeSolicitation, solicitation({ message: dnsmasqAdvertisement })),
    fc.array(fc.tuple(fc.nat(160), fc.oneof(fc.nat(255), fc.constantFrom(0, 1, 255))), { maxLength: 8 }),
    fc.option(fc.nat(160), { nil: undefined, freq: 4 }),
    fc.boolean(),
  )
  .map(([seed, edits, cut, sealed]) => {
    const bytes = Buffer.from(seed);
    for (const [at, value] of edits) if (at < bytes.length) bytes[at] = value;
    const whole = cut === undefined ? bytes : bytes.subarray(0, cut);
    // Recompute the checksum, or most mutations would get no further than that check.
    if (!sealed || whole.length < 58) return whole;
    const { from, to, source, destination, hopLimit } = decodeIcmpFrame(ipxeSolicitation);
    return encodeIcmpFrame({ from, to, source, destination, hopLimit, message: whole.subarray(54) });
  });

test('a mutated frame is parsed or rejected, and any reply goes to its sender', { timeout }, async () => {
  let answered = 0;
  const check = (bytes: Buffer) => {
    let read: ReturnType<typeof readSolicitation>;
    try {
      read = readSolicitation(bytes);
    } catch (error) {
      if (error instanceof WireError) return;
      throw error;
    }
    const { verdict } = evaluateSolicitation(read.frame, read.message, () => true, fullReplyBudget(0), 0);
    if (verdict.kind === 'silent') return;
    answered += 1;
    expect(verdict.to).toBe(read.frame.from);
    expect(advertisement(client, clientLinkLocal, verdict.to, verdict.destination)).toHaveLength(70);
  };
  await fc.assert(fc.property(mutated, check), untilTimeIsUp);
  expect(answered).toBeGreaterThan(0);
});

test('arbitrary bytes round-trip or throw a WireError', { timeout }, async () => {
  const check = (bytes: Uint8Array) => {
    const given = Buffer.from(bytes);
    given[0] = 133 + ((given[0] ?? 0) & 1);
    given.fill(0, 1, Math.min(4, given.length)); // code, checksum
    try {
      const message = decodeMessage(given);
      if (message.kind === 'solicitation') given.fill(0, 4, 8); // reserved
      expect(encodeMessage(message)).toEqual(given);
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
    }
  };
  await fc.assert(fc.property(fc.uint8Array({ minLength: 1, maxLength: 80 }), check), untilTimeIsUp);
});
