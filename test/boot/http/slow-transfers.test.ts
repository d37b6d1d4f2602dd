// Tests that excessively slow downloads and uploads are aborted.
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, expect, it } from 'vitest';
import { isTooSlow } from '../../../src/boot/http/slow-transfers.ts';
import { type Environment, head, startEnvironment } from './fixture.ts';

const place = mkdtempSync(join(tmpdir(), 'farm-pace-'));
writeFileSync(join(place, 'huge'), Buffer.alloc(50_000_000));
let environment: Environment | undefined;
afterEach(() => environment?.close());
afterAll(() => rmSync(place, { recursive: true }));

it.each([
  ['has just begun', undefined, 0, false],
  ['moved nothing', 5000, 5000, true],
  ['moved a byte less than it must', 5000, 5999, true],
  ['moved what it must', 5000, 6000, false],
])('a transfer that %s', (_, seen, moved, slow) => {
  expect(isTooSlow({ moved, seen }, 1000)).toBe(slow);
});

it('a client that reads at a trickle is disconnected, although it is never idle', async () => {
  environment = await startEnvironment({
    routes: async ({ path }) => ({ kind: 'file', directory: place, path }),
    limits: { progressCheckIntervalMs: 150 },
  });
  const socket = connect({ port: environment.port, host: '127.0.0.1' });
  socket.on('error', () => {});
  socket.write(head('GET', '/huge'));
  await once(socket, 'readable');
  const sipping = setInterval(() => socket.read(1), 10);
  const done = await environment.logged('http.done');
  clearInterval(sipping);
  expect(done).toMatchObject({ status: 200, aborted: true, reason: 'too slow' });
  socket.destroy();
});

it('a stalled upload is aborted and cleaned up', async () => {
  environment = await startEnvironment({
    upload: () => ({ directory: join(place, 'up'), limit: 1_000_000 }),
    limits: { progressCheckIntervalMs: 100 },
  });
  const got = await environment.raw(`${head('PUT', '/uploads/dump', { 'Content-Length': 1000 })}abc`);
  expect(got).toBe('');
  expect(await environment.logged('http.done')).toMatchObject({
    method: 'PUT',
    status: undefined,
    aborted: true,
    reason: 'too slow',
  });
});

it('a report whose body times out is refused', async () => {
  environment = await startEnvironment({ limits: { request: 50 } });
  expect(await environment.raw(`${head('POST', '/report', { 'Content-Length': 1000 })}abc`)).toMatch(/^HTTP\/1.1 408 /);
});
