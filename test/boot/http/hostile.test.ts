// Tests that the HTTP server survives slow headers, endless pipelines and garbage.
import { once } from 'node:events';
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterAll, afterEach, describe, expect, it } from 'vitest';
import { assertInTime } from '../../support/fuzz.ts';
import { type Environment, head, startEnvironment } from './fixture.ts';

const place = mkdtempSync(join(tmpdir(), 'farm-hostile-'));
writeFileSync(join(place, 'big'), Buffer.alloc(30_000_000));
let environment: Environment | undefined;
afterEach(async () => {
  await environment?.close();
  environment = undefined;
});
afterAll(() => rmSync(place, { recursive: true }));

const files = async ({ path }: { readonly path: string }) => ({ kind: 'file', directory: place, path }) as const;

describe('a client that holds its connection open', () => {
  it('and sends nothing is disconnected', async () => {
    environment = await startEnvironment({ limits: { head: 100 } });
    expect(await environment.raw('')).toContain(' 408 ');
  });

  it('and sends endless headers byte by byte is disconnected (Slowloris)', async () => {
    environment = await startEnvironment({ limits: { head: 150 } });
    const socket = connect(environment.port, '127.0.0.1');
    let got = '';
    socket.on('data', (piece) => {
      got += piece;
    });
    socket.on('error', () => {});
    socket.write('GET / HTTP/1.1\r\nX-a: ');
    const dripping = setInterval(() => socket.write('b'), 10);
    await once(socket, 'close');
    clearInterval(dripping);
    expect(got).toContain(' 408 ');
  });

  it('after its request is disconnected', async () => {
    environment = await startEnvironment({ limits: { keepAlive: 50 } });
    expect(await environment.raw('GET / HTTP/1.1\r\nHost: x\r\n\r\n')).toMatch(/^HTTP\/1.1 404 /);
  });

  it('and does not read the response is disconnected', async () => {
    environment = await startEnvironment({ routes: files });
    const socket = connect({ port: environment.port, host: '127.0.0.1', allowHalfOpen: true });
    socket.on('error', () => {});
    socket.end(head('GET', '/big'));
    expect(await environment.logged('http.done')).toMatchObject({ aborted: true });
    socket.destroy();
  });
});

describe('a pipeline', () => {
  it('of requests for large files opens one file at a time', async () => {
    environment = await startEnvironment({ routes: files });
    const openFiles = () => readdirSync('/proc/self/fd').length;
    const before = openFiles();
    const socket = connect(environment.port, '127.0.0.1');
    socket.on('error', () => {});
    socket.write(head('GET', '/big').replace('close', 'keep-alive').repeat(20));
    await once(socket, 'readable');
    const open = openFiles() - before;
    socket.destroy();
    expect(await environment.logged('http.done')).toMatchObject({ aborted: true });
    expect(open).toBeLessThan(15);
    expect(environment.events.filter(({ event }) => event === 'http.done').length).toBe(1);
  });

  it('after a refused upload gets no response, because the connection closes', async () => {
    const asked: string[] = [];
    environment = await startEnvironment({
      routes: async ({ path }) => {
        asked.push(path);
        return files({ path });
      },
    });
    const got = await environment.raw(
      `${head('PUT', '/x', { 'Content-Length': 0 }).replace('close', 'keep-alive')}${head('GET', '/big')}`,
    );
    await environment.logged('http.done');
    await new Promise((resolve) => setImmediate(resolve));
    expect(got).toMatch(/^HTTP\/1.1 403 /);
    expect(asked).toEqual([]);
  });

  it('that never ends is disconnected', async () => {
    let asked = 0;
    environment = await startEnvironment({
      routes: async () => {
        asked += 1;
        await new Promise((resolve) => setImmediate(resolve));
        return { kind: 'text', text: '' };
      },
    });
    await environment.raw('GET / HTTP/1.1\r\nHost: x\r\n\r\n'.repeat(3000));
    expect(asked).toBeLessThan(100);
    expect(await environment.raw(head('GET', '/'))).toMatch(/^HTTP\/1.1 200 /);
  });

  it('separates a body from the next request', async () => {
    environment = await startEnvironment({
      routes: async ({ method, path, body }) => ({ kind: 'text', text: `${method} ${path} ${body ?? ''}\n` }),
    });
    const post = 'POST /a HTTP/1.1\r\nHost: x\r\nContent-Length: 27\r\n\r\nGET /evil HTTP/1.1\r\nHost: x\r\n'.slice(
      0,
      -1,
    );
    const got = await environment.raw(
      `${post.slice(0, post.indexOf('GET'))}${'GET /evil HTTP/1.1\r\nHost: x\r\n'.slice(0, 27)}${head('GET', '/b')}`,
    );
    expect(got.match(/^(GET|POST) \/.*$/gm)?.map((line) => line.slice(0, 8).trim())).toEqual(['POST /a', 'GET /b']);
  });
});

describe('unknown machines', () => {
  it('are rate-limited in the log, unlike nodes', async () => {
    let isNode = false;
    const now = Date.now();
    environment = await startEnvironment({ clock: { now: () => now }, isNode: () => isNode });
    const many = async () => {
      for (let round = 0; round < 10; round += 1)
        await environment?.raw(`${'GET /x HTTP/1.1\r\nHost: x\r\n\r\n'.repeat(19)}${head('GET', '/y')}`);
    };
    await many();
    const strange = environment.events.length;
    expect(strange).toBeGreaterThan(0);
    expect(strange).toBeLessThanOrEqual(100);
    isNode = true;
    await many();
    expect(environment.events.length - strange).toBe(200);
  });
});

it('no request crashes the server: each gets a response or a closed connection', async () => {
  environment = await startEnvironment({
    routes: async ({ path, query, body }) =>
      path === '/big' ? files({ path }) : { kind: 'json', value: [path, query.size, body?.length] },
    limits: { head: 100, request: 100, keepAlive: 20 },
  });
  const { raw } = environment;
  const seeds = [
    head('GET', '/a?b=c', { Range: 'bytes=1-2', 'If-None-Match': '"a"' }),
    `${head('POST', '/report', { 'Content-Length': 5 })}hello`,
    `${head('POST', '/report', { 'Transfer-Encoding': 'chunked' })}3\r\nabc\r\n0\r\n\r\n`,
    head('HEAD', 'http://farm/big', { Expect: '100-continue' }),
    head('GET', '/big', { Range: 'bytes=0-99', 'If-Range': '"x"' }),
    head('PUT', '/uploads/x', { 'Content-Length': 3, Upgrade: 'h2c' }),
    head('CONNECT', 'farm:80'),
  ];
  const mutation = fc.record({
    seed: fc.constantFrom(...seeds),
    cuts: fc.array(
      fc.record({
        at: fc.double({ min: 0, max: 1, noNaN: true }),
        drop: fc.nat(8),
        put: fc.string({ unit: 'binary', maxLength: 6 }),
      }),
      {
        maxLength: 4,
      },
    ),
  });
  await assertInTime(
    fc.property(mutation, async ({ seed, cuts }) => {
      let text = seed;
      for (const { at, drop, put } of cuts) {
        const place = Math.floor(at * text.length);
        text = text.slice(0, place) + Buffer.from(put).toString('latin1') + text.slice(place + drop);
      }
      const got = await raw(text);
      expect(got === '' || /^HTTP\/1\.1 [1-5]\d\d /.test(got)).toBe(true);
    }),
  );
  expect(environment.events.filter(({ event }) => event === 'http.failed')).toEqual([]);
  expect(await raw(head('GET', '/fine'))).toMatch(/^HTTP\/1\.1 200 /);
});
