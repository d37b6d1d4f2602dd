// Tests the verification of TPM quotes: one recorded from swtpm, and others signed here.
import { createHash, generateKeyPairSync, sign } from 'node:crypto';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { verifyQuote } from '../../../src/features/sealed/tpm-quote.ts';

const data = Buffer.alloc(32, 0xab);
/** tpm2_checkquote accepts this quote of `data`. */
const recorded = [
  '0023000b00050472000000100018000b0003001000200d33a4a53d446b97f694154c368ffbc5a35825d73975047f17b8d84d327399f9',
  '00209ba478c8b152c517e01eb3b63ac8e0e0ca506255094c09eca13b276e08aad0de.',
  'ff54434780180022000bd7a8d877abf387303142b7e380a0915a4f16df61e5d206e66d08d911c9a6dfdb0020abababababababababab',
  'abababababababababababababababababababababab00000000000003f00000000100000000012019102300163636000000000020e3',
  'b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855.',
  '0018000b002055034fe771304d7aed0ccf1e25acfb4dc44ac3e0e0f796c1ff0fe2bd8a2832a8',
  '0020fc7c8e96fb0ac3008573d77108c6c5b1497b182cc082e76c541fb28e2eb1706e',
].join('');
/** From tpm2_createprimary on the same TPM, and `openssl pkey -pubin -outform der | sha256sum`. */
const recordedFingerprint = 'f5fdd531468416232ffb7049f59f2de54adb5a9c0b6e0b0712374dd2a76a8bcc';

const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const spki = publicKey.export({ type: 'spki', format: 'der' });
const fingerprint = createHash('sha256').update(spki).digest('hex');

const sized = (bytes: Buffer): string => bytes.length.toString(16).padStart(4, '0') + bytes.toString('hex');

function signedLine({ attributes = '00050472', header = 'ff5443478018', extraData = data as Buffer } = {}): string {
  const point = sized(spki.subarray(-64, -32)) + sized(spki.subarray(-32));
  const attest = `${header}${sized(Buffer.alloc(34))}${sized(extraData)}${'00'.repeat(31)}`;
  const signature = sign('sha256', Buffer.from(attest, 'hex'), { key: privateKey, dsaEncoding: 'ieee-p1363' });
  const integers = sized(signature.subarray(0, 32)) + sized(signature.subarray(32));
  return `0023000b${attributes}000000100018000b00030010${point}.${attest}.0018000b${integers}`;
}

test('a real quote gives the fingerprint of its key, with or without a newline', () => {
  expect(verifyQuote(recorded, data)).toBe(recordedFingerprint);
  expect(verifyQuote(`${recorded}\n`, data)).toBe(recordedFingerprint);
});

test('a quote is valid for exactly its own data', async () => {
  const bytes = fc.uint8Array({ maxLength: 64 }).map((array) => Buffer.from(array));
  await fc.assert(
    fc.property(bytes, bytes, (extraData, other) => {
      const line = signedLine({ extraData });
      expect(verifyQuote(line, extraData)).toBe(fingerprint);
      for (const wrong of [other, extraData.subarray(0, -1), Buffer.concat([extraData, other])])
        if (!wrong.equals(extraData)) expect(verifyQuote(line, wrong)).toBeUndefined();
    }),
  );
});

test('an integer may come without its leading zero', () => {
  const prefix = '.0018000b002000';
  let line = '';
  for (let attempt = 0; attempt < 20_000 && !line.includes(prefix); attempt++) line = signedLine();
  expect(line).toContain(prefix);
  expect(verifyQuote(line.replace(prefix, '.0018000b001f'), data)).toBe(fingerprint);
});

test.each([
  ['by an unrestricted key', signedLine({ attributes: '00040472' })],
  ['that the TPM did not generate', signedLine({ header: '005443478018' })],
  ['that is another kind of attestation', signedLine({ header: 'ff5443478017' })],
  ['with the key of another TPM', recorded.replace(/^\w+/, signedLine().replace(/\..*/, ''))],
  ['with bytes after the key', recorded.replace('.', '00.')],
  ['with bytes after the signature', `${recorded}00`],
  ['with an integer of 33 bytes', recorded.replace('.0018000b0020', '.0018000b002100')],
  ['with an empty signature', recorded.replace(/\w+$/, '0018000b00000000')],
  ['with a fourth field', `${recorded}.00`],
  ['with a second line', `${recorded}\n${recorded}`],
  ['of a megabyte', recorded + '00'.repeat(500_000)],
])('a quote %s is refused', (_, line) => {
  expect(verifyQuote(line, data)).toBeUndefined();
});

test('a quote is refused if any character is changed, or any field is cut short', () => {
  for (let index = 0; index < recorded.length; index++) {
    const before = recorded.slice(0, index);
    const after = recorded.slice(index + 1);
    expect(verifyQuote(before + (recorded[index] === '0' ? '1' : '0') + after, data)).toBeUndefined();
    expect(verifyQuote(before + after.replace(/^\w*/, ''), data)).toBeUndefined();
  }
});

test('arbitrary text is refused without an exception, also inside a quote', async () => {
  const hex = fc.uint8Array().map((array) => Buffer.from(array).toString('hex'));
  const text = fc.oneof(hex, fc.string({ unit: 'binary' }));
  await fc.assert(
    fc.property(text, fc.nat(recorded.length), fc.nat(80), (inserted, start, removed) => {
      const line = recorded.slice(0, start) + inserted + recorded.slice(start + removed);
      fc.pre(line !== recorded && line !== `${recorded}\n`);
      expect(verifyQuote(inserted, data)).toBeUndefined();
      expect(verifyQuote(line, data)).toBeUndefined();
    }),
    { numRuns: 1000 },
  );
});
