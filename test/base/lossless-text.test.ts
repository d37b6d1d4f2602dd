// Tests that editing a text preserves all untouched bytes, whatever their encoding.
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { decodeLossless, encodeLossless } from '../../src/base/lossless-text.ts';

it('arbitrary bytes round-trip', async () => {
  const word = fc.oneof(
    fc.uint8Array({ maxLength: 6 }),
    fc.string({ unit: 'binary', maxLength: 4 }).map((text) => Buffer.from(text)),
  );
  await fc.assert(
    fc.property(fc.array(word, { maxLength: 8 }), (words) => {
      const bytes = Buffer.concat(words);
      expect(encodeLossless(decodeLossless(bytes))).toEqual(bytes);
    }),
    { numRuns: 2000 },
  );
});

it('UTF-8 mixed with Latin-1 is read as text', () => {
  const bytes = Buffer.concat([Buffer.from('Straße 𝄞, '), Buffer.from('Büro', 'latin1')]);
  expect(decodeLossless(bytes)).toMatch(/^Straße 𝄞, B.ro$/);
  expect(encodeLossless(decodeLossless(bytes).replace('Straße', 'Weg')).toString('latin1')).toBe(
    `${Buffer.from('Weg 𝄞, ').toString('latin1')}Büro`,
  );
});
