// Tests which HTTP responses wait in the download queue. The queue's timer is stopped, and advanced by hand.
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { get, type IncomingMessage } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { afterAll, afterEach, beforeEach, expect, it, vi } from 'vitest';
import { ipv4 } from '../../../src/base/addresses.ts';
import { systemClock } from '../../../src/base/clock.ts';
import { minDownloads } from '../../../src/boot/http/download-limit.ts';
import { DownloadQueue, maxUnqueuedBytes, type QueuedDownload } from '../../../src/boot/http/download-queue.ts';
import { type Environment, startEnvironment } from './fixture.ts';

const directory = mkdtempSync(join(tmpdir(), 'farm-admission-'));
const large = randomBytes(maxUnqueuedBytes + 1);
writeFileSync(join(directory, 'file'), large);
writeFileSync(join(directory, 'small'), large.subarray(1));
afterAll(() => rmSync(directory, { recursive: true }));

let environment: Environment;
let downloads: DownloadQueue;
/** These fill all slots. */
let others: QueuedDownload[];

beforeEach(async () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  downloads = new DownloadQueue(systemClock);
  others = Array.from({ length: minDownloads }, (_, index) => downloads.join(ipv4(`10.0.0.${index + 1}`)));
  environment = await startEnvironment({
    routes: async ({ path }) =>
      path === '/bytes' ? { kind: 'bytes', bytes: large, type: 'a/b' } : { kind: 'file', directory, path },
    downloads,
    limits: { progressCheckIntervalMs: 2000 },
  });
});

afterEach(async () => {
  await environment.close();
  vi.useRealTimers();
});

function request(path: string, headers = {}): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    get({ host: '127.0.0.1', port: environment.port, path, headers, agent: false }, resolve).on('error', reject);
  });
}

async function stallOnceAdmitted(download: QueuedDownload): Promise<void> {
  for (let trickles = 0; trickles < 10; trickles += 1) if (!(await download.next(0)).isTrickle) return;
}

it.each(['/file', '/bytes'])('a large response, %s, gets its headers at once and its body in turn', async (path) => {
  const response = await request(path);
  expect(response.headers['content-length']).toBe(String(large.length));
  expect(downloads.waitingClients()).toEqual(['127.0.0.1']);
  others[0]?.leave();
  expect((await buffer(response)).equals(large)).toBe(true);
});

it('small responses and ranges never wait', async () => {
  expect(await buffer(await request('/small'))).toHaveLength(maxUnqueuedBytes);
  expect(await buffer(await request('/file', { Range: 'bytes=0-' }))).toHaveLength(large.length);
});

it('a client that disconnects while it waits leaves the queue', async () => {
  (await request('/file')).destroy();
  expect(await environment.logged('http.done')).toMatchObject({ aborted: true });
  expect(downloads.waitingClients()).toEqual([]);
});

it('a waiting client gets a trickle, and is not cut off as too slow', async () => {
  // Enough others, with earlier positions, to take the slots of those that stall.
  for (let index = 0; index < 1000; index += 1) others.push(downloads.join(ipv4(`10.1.${index >> 8}.${index & 255}`)));
  for (const other of others) void stallOnceAdmitted(other);
  const response = await request('/bytes');
  const pieces: Buffer[] = [];
  response.on('data', (piece: Buffer) => pieces.push(piece));
  await once(response, 'data');
  for (let checks = 0; checks < 3; checks += 1) {
    vi.advanceTimersByTime(2000);
    await once(response, 'data');
  }
  expect(downloads.waitingClients()).toContain('127.0.0.1');
  for (const other of others) other.leave();
  await once(response, 'end');
  expect(Buffer.concat(pieces).equals(large)).toBe(true);
});
