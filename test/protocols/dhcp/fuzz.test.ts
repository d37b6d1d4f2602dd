// Fuzzes DHCP with mutated captures: the codec may throw only WireError, and the rules never throw.
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { WireError } from '../../../src/base/errors.ts';
import { answerDhcp } from '../../../src/protocols/dhcp/answer.ts';
import { decodePacket, encodePacket } from '../../../src/protocols/dhcp/packet.ts';
import { describePacket } from '../../support/describe-dhcp.ts';
import { fuzzFarms, fuzzOnce } from '../../support/dhcp-fuzz.ts';
import { goldenPayloads } from '../../support/dhcp-goldens.ts';
import { fuzzMilliseconds, untilTimeIsUp } from '../../support/fuzz.ts';
import { farmOf, message, node, nodeMac, pxeRom, request, wants } from './packets.ts';

const timeout = fuzzMilliseconds + 30_000;

const seeds: readonly Buffer[] = [
  ...goldenPayloads(),
  encodePacket(request([])),
  encodePacket(request([], { cookie: false })),
  encodePacket(message('request', [...pxeRom, wants(1, 3, 6, 15, 66, 67)], { ciaddr: node.address })),
];

/** Changes bytes, truncates, duplicates a range, or corrupts a length. */
const mutated = fc
  .tuple(
    fc.constantFrom(...seeds),
    fc.array(
      fc.tuple(
        fc.nat(600),
        fc.oneof(fc.nat(255), fc.constantFrom(0, 52, 53, 54, 55, 57, 60, 61, 77, 82, 93, 97, 175, 255)),
      ),
      { maxLength: 12 },
    ),
    fc.option(fc.nat(600), { nil: undefined, freq: 3 }),
    fc.option(fc.tuple(fc.nat(600), fc.nat(200)), { nil: undefined }),
  )
  .map(([seed, edits, cut, repeat]) => {
    let bytes: Buffer = Buffer.from(seed);
    for (const [at, value] of edits) if (at < bytes.length) bytes[at] = value;
    if (repeat !== undefined)
      bytes = Buffer.concat([
        bytes.subarray(0, repeat[0]),
        bytes.subarray(repeat[0], repeat[0] + repeat[1]),
        bytes.subarray(repeat[0]),
      ]);
    return cut === undefined ? bytes : bytes.subarray(0, cut);
  });

function wireErrorOrNothing(act: () => void): void {
  try {
    act();
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
  }
}

test("a mutated datagram is parsed or rejected, and any reply fits the client's size limit", {
  timeout,
}, async () => {
  let answered = 0;
  await fc.assert(
    fc.property(mutated, fc.constantFrom(...fuzzFarms), (datagram, context) => {
      if (fuzzOnce(datagram, context) === 'reply') answered += 1;
    }),
    untilTimeIsUp,
  );
  expect(answered).toBeGreaterThan(0);
});

test('random bytes are parsed or rejected', { timeout }, async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 1500, size: 'max' }), (bytes) =>
      wireErrorOrNothing(() => decodePacket(Buffer.from(bytes))),
    ),
    untilTimeIsUp,
  );
});

test('decoded packets can be re-encoded, unless a name leaves no space for its NUL', { timeout }, async () => {
  await fc.assert(
    fc.property(mutated, (datagram) => {
      wireErrorOrNothing(() => {
        const packet = decodePacket(datagram);
        expect(describePacket(packet)).toContain('xid=');
        if (packet.file.length === 128 || packet.sname.length === 64) return;
        const again = decodePacket(encodePacket(packet));
        expect([...again.options].sort(([a], [b]) => a - b)).toEqual([...packet.options].sort(([a], [b]) => a - b));
      });
    }),
    untilTimeIsUp,
  );
});

test('the unmutated seeds get replies', () => {
  const verdicts = seeds.map((seed) => answerDhcp(decodePacket(seed), farmOf()).exchange);
  expect(verdicts.filter(({ mac }) => mac === nodeMac).length).toBeGreaterThan(20);
});
