// Tests the encoding of commands and results. Foreign, misaddressed and replayed ones have no effect.
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { WireError } from '../../../../src/base/errors.ts';
import {
  acceptCommands,
  type CtlCommand,
  decodeCommands,
  decodeResults,
  encodeCommands,
  encodeResults,
  validateCtlArgs,
} from '../../../../src/cluster/messages/server/ctl-commands.ts';
import { untilFuzzed } from '../../../support/fuzz.ts';

const key = Buffer.from('the key of this farm, derived');
const other = Buffer.from('the key of another farm');
const order = (number: number, more: Partial<CtlCommand> = {}): CtlCommand => ({
  node: 3,
  incarnation: 77,
  number,
  words: ['stay'],
  ...more,
});
const result = { number: 1, status: 0, out: 'yes\n', complaint: '' };

describe('commands', () => {
  test('round-trip with the new key, and with the old one during rotation', () => {
    const orders = [order(1), order(2, { words: ['setspeed', '5000'] })];
    expect(decodeCommands(encodeCommands(orders, key), [key])).toEqual(orders);
    expect(decodeCommands(encodeCommands(orders, key), [other, key])).toEqual(orders);
  });

  test('are rejected if foreign, tampered with, or actually results', () => {
    const text = encodeCommands([order(1)], key);
    expect(() => decodeCommands(text, [other])).toThrow(expect.objectContaining({ code: 'order.signature' }));
    for (let at = 0; at < text.length; at += 1) {
      const mutated = `${text.slice(0, at)}${text[at] === 'x' ? 'y' : 'x'}${text.slice(at + 1)}`;
      expect(() => decodeCommands(mutated, [key])).toThrow(expect.objectContaining({ code: 'order.signature' }));
    }
    expect(() => decodeCommands(encodeResults({ node: 3, incarnation: 77, results: [] }, key), [key])).toThrow(
      WireError,
    );
  });

  test.each([
    [{ words: [] }],
    [{ words: Array(9).fill('x') }],
    [{ words: ['a b'] }],
    [{ words: ['$(reboot)'] }],
    [{ words: ['../../bin/sh'] }],
    [{ node: 0 }],
    [{ number: 0 }],
    [{ number: 1.5 }],
    [{ incarnation: -1 }],
  ])('with invalid fields are rejected despite a valid signature: %j', (more) => {
    expect(() => decodeCommands(encodeCommands([order(1, more)], key), [key])).toThrow(
      expect.objectContaining({ code: 'order.shape' }),
    );
  });

  test('never crash the parser', async () => {
    await untilFuzzed(
      fc.oneof(
        fc.string(),
        fc.string().map((text) => `${'0'.repeat(64)} ${text}`),
      ),
      (text) => {
        expect(() => decodeCommands(text, [key])).toThrow(WireError);
      },
    );
  });

  test('contain only shell-safe mosctl arguments', () => {
    for (const words of [['stay'], ['-stay'], ['whois', '10.11.0.12'], ['whois', 'n1.farm.lan'], ['setspeed', '500']])
      expect(validateCtlArgs(words)).toBeUndefined();
    for (const words of [[], [''], ['a;b'], ['a\n'], ['x'.repeat(65)]]) expect(validateCtlArgs(words)).toMatch(/\w/);
  });
});

describe('an agent receiving commands', () => {
  const taken = { node: 3, incarnation: 77, last: 5 };

  test('accepts each once, in sequence', () => {
    const first = acceptCommands(taken, [order(8), order(6), order(5)]);
    expect([first.fresh.map(({ number }) => number), first.taken.last]).toEqual([[6, 8], 8]);
    expect(acceptCommands(first.taken, [order(8), order(6), order(7)]).fresh).toEqual([]);
  });

  test('ignores those for another node or incarnation', () => {
    expect(
      acceptCommands(taken, [order(9, { node: 4 }), order(9, { incarnation: 76 }), order(9, { incarnation: 78 })]),
    ).toEqual({ fresh: [], taken });
  });

  test('an agent never accepts a sequence number twice, however commands are replayed', async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.array(fc.integer({ min: 1, max: 20 }), { maxLength: 6 }), { maxLength: 20 }),
        (bodies) => {
          let state = { ...taken, last: 0 };
          const done: number[] = [];
          for (const numbers of bodies) {
            const step = acceptCommands(
              state,
              numbers.map((number) => order(number)),
            );
            done.push(...step.fresh.map(({ number }) => number));
            state = step.taken;
          }
          expect(done).toEqual([...new Set(done)].sort((a, b) => a - b));
        },
      ),
    );
  });
});

describe('results', () => {
  test('round-trip, truncated and without cursor controls', () => {
    expect(decodeResults(encodeResults({ node: 3, incarnation: 77, results: [result] }, key), 3, 77, [key])).toEqual([
      result,
    ]);
    const long = { ...result, out: `\u001b[2J${'x'.repeat(10_000)}` };
    const [shown] = decodeResults(encodeResults({ node: 3, incarnation: 77, results: [long] }, key), 3, 77, [key]);
    expect([shown!.out.length, shown!.out.slice(0, 5)]).toEqual([8192, '?[2Jx']);
  });

  test('a crash of mosctl is an error with its likely cause and cure, and no negative answer', () => {
    const decoded = (complaint: string) =>
      decodeResults(
        encodeResults({ node: 3, incarnation: 77, results: [{ ...result, status: 1, complaint }] }, key),
        3,
        77,
        [key],
      );
    expect(decoded('')).toMatchObject([{ status: 1, complaint: '' }]);
    const complaint = expect.stringMatching(/^farm-tools.mjs:1\nmosctl has crashed\. After an upgrade.*farm ssh NODE/s);
    expect(decoded(`farm-tools.mjs:1\n${'x'.repeat(60_000)}`)).toMatchObject([{ status: 2, complaint }]);
  });

  test('results from another node or agent run are refused', () => {
    const text = encodeResults({ node: 3, incarnation: 77, results: [result] }, key);
    for (const [node, incarnation] of [[4, 77] as const, [3, 78] as const]) {
      expect(() => decodeResults(text, node, incarnation, [key])).toThrow(
        expect.objectContaining({ code: 'order.signature' }),
      );
    }
  });
});
