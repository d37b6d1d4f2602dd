// Tests which PUT uploads from nodes are stored and which are refused.
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeEach, describe, expect, it } from 'vitest';
import { openUpload } from '../../../src/base/upload.ts';
import type { UploadTo } from '../../../src/boot/http/upload.ts';
import { type Environment, head, startEnvironment } from './fixture.ts';

const place = mkdtempSync(join(tmpdir(), 'farm-upload-'));
let environment: Environment;
let directory = '';
let count = 0;
const limit = 100_000;

beforeEach(async () => {
  count += 1;
  directory = join(place, String(count), 'n1');
  environment = await startEnvironment({ upload: () => ({ directory, limit }), limits: { body: 10 } });
});
afterEach(() => environment.close());
afterAll(() => rmSync(place, { recursive: true }));

const status = (reply: string) => reply.slice(9, 12);
const put = (name: string, body: string) =>
  environment.raw(`${head('PUT', `/uploads/${name}`, { 'Content-Length': body.length })}${body}`);

describe('an uploaded file', () => {
  it('is stored under its name, readable only by the server', async () => {
    expect(await put('dmesg.1', 'x'.repeat(70_000))).toMatch(/^HTTP\/1.1 201 [\s\S]*70000 bytes are kept\n$/);
    expect(readFileSync(join(directory, 'dmesg.1'), 'utf8')).toBe('x'.repeat(70_000));
    expect([statSync(join(directory, 'dmesg.1')).mode & 0o777, statSync(directory).mode & 0o777]).toEqual([
      0o600, 0o700,
    ]);
    expect(await environment.logged('http.upload')).toEqual({ client: '127.0.0.1', file: 'dmesg.1', bytes: 70_000 });
  });

  it('needs no Content-Length', async () => {
    const reply = await environment.raw(
      `${head('PUT', '/uploads/log', { 'Transfer-Encoding': 'chunked' })}3\r\nabc\r\n2\r\nde\r\n0\r\n\r\n`,
    );
    expect([status(reply), readFileSync(join(directory, 'log'), 'utf8')]).toEqual(['201', 'abcde']);
  });

  it('replaces the previous version, which no longer counts against the quota', async () => {
    for (const letter of ['a', 'b', 'c']) expect(status(await put('core', letter.repeat(80_000)))).toBe('201');
    expect(readFileSync(join(directory, 'core'), 'utf8')).toBe('c'.repeat(80_000));
  });

  it('leaves the previous version if overwriting is disabled', async () => {
    await environment.close();
    environment = await startEnvironment({ upload: () => ({ directory, limit, replace: false }) });
    expect([status(await put('core', 'a')), status(await put('core', 'b'))]).toEqual(['201', '409']);
    expect(readFileSync(join(directory, 'core'), 'utf8')).toBe('a');
  });

  it('may be empty', async () => {
    expect(status(await put('empty', ''))).toBe('201');
    expect(statSync(join(directory, 'empty')).size).toBe(0);
  });

  it('is cleaned up if the node disconnects mid-transfer', async () => {
    const socket = connect(environment.port, '127.0.0.1');
    socket.write(`${head('PUT', '/uploads/half', { 'Content-Length': 1000 })}abc`, () => socket.resetAndDestroy());
    expect(await environment.logged('http.done')).toMatchObject({ aborted: true });
    await expect
      .poll(() => (statSync(directory, { throwIfNoEntry: false }) === undefined ? [] : readdirSync(directory)))
      .toEqual([]);
  });

  it('replaces a partial file left by a killed server', async () => {
    mkdirSync(directory, { recursive: true });
    writeFileSync(join(directory, '.upload-0123456789abcdef'), 'x'.repeat(90_000));
    expect(status(await put('core', 'x'.repeat(80_000)))).toBe('201');
    expect(readdirSync(directory)).toEqual(['core']);
  });

  it('shares its quota with TFTP uploads to the same directory, partial or complete', async () => {
    const file = await openUpload({ directory, limit, name: 'by-tftp', replace: true });
    await file.write(Buffer.alloc(50_000));
    expect(status(await put('a', 'x'.repeat(50_000)))).toBe('413');
    await file.commit();
    expect(status(await put('a', 'x'.repeat(50_000)))).toBe('413');
    expect(status(await put('a', 'x'.repeat(30_000)))).toBe('201');
    await expect(openUpload({ directory, limit, name: 'more', replace: true }, 20_000)).rejects.toMatchObject({
      code: 'upload.full',
    });
  });
});

describe('a file is refused', () => {
  it('where uploads are not accepted', async () => {
    await environment.close();
    environment = await startEnvironment({});
    expect(await put('x', 'abc')).toMatch(/^HTTP\/1.1 403 [\s\S]*This server does not accept uploads from you\n$/);
  });

  it('from a client without an upload directory', async () => {
    await environment.close();
    const upload: UploadTo = (client) => (client === '10.11.0.7' ? { directory, limit } : undefined);
    environment = await startEnvironment({ upload });
    expect(status(await put('x', 'abc'))).toBe('403');
  });

  it.each([['..'], ['.hidden'], ['a/b'], ['%2e%2e%2fx'], ['a%00b'], ['a%0ab'], [''], ['x'.repeat(201)]])(
    'when it is named %s',
    async (name) => {
      expect(status(await put(name, 'abc'))).toMatch(/40[03]/);
      expect(statSync(directory, { throwIfNoEntry: false })).toBe(undefined);
    },
  );

  it('before the transfer if its size alone exceeds the limit', async () => {
    expect(await environment.raw(head('PUT', '/uploads/x', { 'Content-Length': limit + 1 }))).toMatch(
      /^HTTP\/1.1 413 /,
    );
  });

  it('when it grows too large or the quota is used up', async () => {
    expect(status(await put('a', 'x'.repeat(50_000)))).toBe('201');
    expect(status(await put('b', 'x'.repeat(50_000)))).toBe('413');
    const chunk = `${(30_000).toString(16)}\r\n${'x'.repeat(30_000)}\r\n`;
    expect(
      status(
        await environment.raw(
          `${head('PUT', '/uploads/c', { 'Transfer-Encoding': 'chunked' })}${chunk.repeat(2)}0\r\n\r\n`,
        ),
      ),
    ).toBe('413');
    expect(readdirSync(directory)).toEqual(['a']);
  });

  it('when there are too many concurrent uploads', async () => {
    const replies = await Promise.all(['a', 'b', 'c', 'd'].map((name) => put(name, 'x'.repeat(30_000))));
    expect(replies.map(status).sort()).toEqual(['201', '201', '413', '413']);
  });

  it('when the directory fills with empty files', async () => {
    const replies: string[] = [];
    for (let number = 0; number < 26; number += 1) replies.push(status(await put(`e${number}`, '')));
    expect(replies.filter((reply) => reply === '201').length).toBe(Math.floor(limit / 4096));
  });

  it('when the disk write fails, which is logged', async () => {
    mkdirSync(join(place, String(count)), { recursive: true });
    writeFileSync(directory, 'in the way');
    expect(status(await put('x', 'abc'))).toBe('500');
    expect(await environment.logged('http.failed')).toMatchObject({
      reason: expect.stringContaining('cannot be written'),
    });
  });
});
