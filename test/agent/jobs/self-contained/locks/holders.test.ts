// Checks lock conflict rules against a per-byte model.
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  applyLockRequest,
  conflictIn,
  type Holder,
  lockSegments,
  type NodeLockRequest,
  wholeFile,
  wholeFileLockKind,
} from '../../../../../src/agent/jobs/self-contained/locks/holders.ts';

const bytes = 12;
const client = { node: 2, boot: 'first', root: '127.128.0.1', svid: 0, handle: '00' };
const asked = (changes: Partial<NodeLockRequest>): NodeLockRequest => ({
  ...client,
  act: 'lock',
  exclusive: true,
  ...wholeFile,
  ...changes,
});

test('a lock is refused if and only if a byte conflicts, and the helper holds the strongest lock on each byte', async () => {
  const byte = fc.integer({ min: 0, max: bytes - 1 });
  const step = fc.record({ svid: fc.nat(2), one: byte, other: byte, strength: fc.nat(2) });
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 30 }), (steps) => {
      const model = [0, 1, 2].map(() => Array<number>(bytes).fill(0));
      let holders: readonly Holder[] = [];
      for (const { svid, one, other, strength } of steps) {
        const start = Math.min(one, other);
        const end = Math.max(one, other);
        const request = asked({
          svid,
          start: BigInt(start),
          end: BigInt(end),
          act: strength === 0 ? 'unlock' : 'lock',
          exclusive: strength === 2,
        });
        const isRefused = model.some(
          (held, owner) => owner !== svid && held.slice(start, end + 1).some((each) => each + strength > 2),
        );
        if (strength > 0) expect(conflictIn(holders, request) !== undefined).toBe(isRefused);
        if (isRefused) continue;
        holders = applyLockRequest(holders, request);
        model[svid]?.fill(strength, start, end + 1);
        const real = lockSegments(holders, { start: 0n, end: BigInt(bytes - 1) }).flatMap((piece) =>
          Array(Number(piece.end - piece.start) + 1).fill(piece.kind),
        );
        expect(real).toEqual(
          Array.from(
            { length: bytes },
            (_, at) => ['none', 'shared', 'exclusive'][Math.max(...model.map((held) => held[at] ?? 0))],
          ),
        );
        expect(holders).toHaveLength(model.filter((held) => held.some((each) => each > 0)).length);
      }
    }),
  );
});

test.each([{ node: 3 }, { boot: 'second' }, { root: '127.128.0.2' }, { svid: 1 }])(
  'an owner that differs by %o conflicts',
  (difference) => {
    const holders = applyLockRequest([], asked({}));
    expect(conflictIn(holders, asked({}))).toBeUndefined();
    expect(conflictIn(holders, asked(difference))).toEqual({ ...wholeFile, exclusive: true });
  },
);

test('only whole-file locks count for flock', () => {
  const part = applyLockRequest([], asked({ end: 9n }));
  expect([
    wholeFileLockKind(part),
    wholeFileLockKind(applyLockRequest(part, asked({ exclusive: false }))),
    wholeFileLockKind(applyLockRequest(part, asked({}))),
  ]).toEqual(['none', 'shared', 'exclusive']);
});
