// `cheap-restic-key.ts REPOSITORY <PASSWORD` encrypts the only key of a new repository again, with scrypt's lowest cost.
// The format is in restic's "References", section "Keys, Encryption and MAC".
import { createCipheriv, hash, randomBytes, scryptSync } from 'node:crypto';
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

const keys = join(process.argv[2] ?? '', 'keys');
const password = readFileSync(0, 'utf8').trim();
const file = join(keys, readdirSync(keys).join());
const old = JSON.parse(readFileSync(file, 'utf8'));
const cost = { N: 2, r: 1, p: 1 };

function derive({ N, r, p }: typeof cost): Buffer {
  return scryptSync(password, Buffer.from(old.salt, 'base64'), 64, { N, r, p, maxmem: 2 ** 30 });
}

/** Encrypts or decrypts. */
function inCounterMode(key: Buffer, nonce: Buffer, data: Buffer): Buffer {
  return createCipheriv('aes-256-ctr', key.subarray(0, 32), nonce).update(data);
}

const littleEndian = (bytes: Uint8Array): bigint => BigInt(`0x${Buffer.from(bytes).reverse().toString('hex')}`);

/** Poly1305-AES, which Node.js lacks. */
function mac(key: Buffer, nonce: Buffer, data: Buffer): Buffer {
  const r = littleEndian(key.subarray(48)) & 0x0fff_fffc_0fff_fffc_0fff_fffc_0fff_ffffn;
  let sum = 0n;
  for (let at = 0; at < data.length; at += 16)
    sum = ((sum + littleEndian(Buffer.from([...data.subarray(at, at + 16), 1]))) * r) % (2n ** 130n - 5n);
  sum += littleEndian(createCipheriv('aes-128-ecb', key.subarray(32, 48), null).update(nonce));
  return Buffer.from(BigInt.asUintN(128, sum).toString(16).padStart(32, '0'), 'hex').reverse();
}

const stored = Buffer.from(old.data, 'base64');
const masterKey = inCounterMode(derive(old), stored.subarray(0, 16), stored.subarray(16, -16));
const key = derive(cost);
const nonce = randomBytes(16);
const encrypted = inCounterMode(key, nonce, masterKey);
const data = Buffer.concat([nonce, encrypted, mac(key, nonce, encrypted)]).toString('base64');
const text = JSON.stringify({ ...old, ...cost, data });
writeFileSync(join(keys, hash('sha256', text)), text, { mode: 0o400 });
rmSync(file);
