// Tests commands from the server to mosctl on a node, with the real tools in a child process and HTTP on loopback.
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { createCommandRunner } from '../../../src/agent/reports/run-commands.ts';
import { commandKey } from '../../../src/cluster/key.ts';
import { decodeResults, encodeCommands, resultsPath } from '../../../src/cluster/messages/server/ctl-commands.ts';
import { CtlQueue } from '../../../src/nodes/machines/ctl-queue.ts';
import { hpcNode } from '../../support/hpc-cluster.ts';

const farmKey = Buffer.from('c0ffee00'.repeat(8));
const key = commandKey(farmKey);
const incarnation = 12;

let place: string;
let server: Server;
let orders: CtlQueue;
let posts = 0;
let postsToLose = 0;

beforeAll(async () => {
  place = mkdtempSync(join(tmpdir(), 'farm-orders-'));
  const entry = fileURLToPath(new URL('../../../src/agent/tools/main.ts', import.meta.url));
  await build({
    entryPoints: [entry],
    outfile: join(place, 'farm-tools.mjs'),
    bundle: true,
    platform: 'node',
    format: 'esm',
    target: 'node26',
    logLevel: 'error',
  });
  for (const directory of ['info', 'admin']) mkdirSync(join(place, directory));
  writeFileSync(join(place, 'info/self'), JSON.stringify({ ...hpcNode(3), gateways: 0, abroad: 0 }));
  writeFileSync(join(place, 'info/nodes'), `${JSON.stringify(hpcNode(3))}\n`);
  writeFileSync(join(place, 'admin/stay'), '0\n');
  orders = new CtlQueue(1000);
  server = createServer((request, response) => {
    let body = '';
    request.setEncoding('utf8').on('data', (chunk: string) => {
      body += chunk;
    });
    request.on('end', () => {
      expect(request.url).toBe(resultsPath);
      posts += 1;
      if (postsToLose-- > 0) return void request.socket.destroy();
      orders.take(3, decodeResults(body, 3, incarnation, [key]));
      response.end('noted\n');
    });
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
});

afterAll(async () => {
  server.closeAllConnections();
  server.close();
  rmSync(place, { recursive: true, force: true });
});

function taker(log = vi.fn()) {
  const { port } = server.address() as AddressInfo;
  const keys = (): readonly [Buffer] => [farmKey];
  return createCommandRunner({
    server: '127.0.0.1',
    port,
    node: 3,
    incarnation: () => incarnation,
    keys,
    hpc: place,
    tools: join(place, 'farm-tools.mjs'),
    log,
  });
}

describe('a command', () => {
  test('runs once and returns the output of mosctl', async () => {
    const take = taker();
    const whois = orders.submit(3, ['whois']);
    const stay = orders.submit(3, ['stay']);
    const bad = orders.submit(3, ['dance']);
    const body = orders.body(3, incarnation, key)!;
    take(body);
    take(body);
    expect(await whois).toMatchObject({ kind: 'done', status: 0, out: 'This is openMosix #3, n3 at 10.11.0.13\n' });
    expect(await stay).toMatchObject({ kind: 'done', status: 0 });
    expect(await bad).toMatchObject({
      kind: 'done',
      status: 2,
      complaint: expect.stringContaining('"dance" is not a command of mosctl'),
    });
    expect(readFileSync(join(place, 'admin/stay'), 'utf8')).toBe('1\n');
    expect(posts).toBe(1);
    expect(orders.body(3, incarnation, key)).toBeUndefined();
  });

  test('whose result was lost does not run again, and its result is sent when the server repeats it', async () => {
    const log = vi.fn();
    const take = taker(log);
    postsToLose = 2;
    const whois = orders.submit(3, ['whois']);
    for (let report = 0; report < 3; report += 1) take(orders.body(3, incarnation, key)!);
    expect(await whois).toMatchObject({ kind: 'done', status: 0, out: 'This is openMosix #3, n3 at 10.11.0.13\n' });
    expect(log.mock.calls.map(([, event]) => event)).toEqual(['order.done', 'order.untold', 'order.untold']);
  });

  test('from another farm is refused and logged, and a response without commands is ignored', () => {
    const log = vi.fn();
    const take = taker(log);
    take('noted\n');
    expect(log).not.toHaveBeenCalled();
    take(encodeCommands([{ node: 3, incarnation, number: 1, words: ['stay'] }], Buffer.from('another key')));
    expect(log.mock.calls).toEqual([['warn', 'order.refused', expect.objectContaining({ code: 'order.signature' })]]);
  });
});

describe('the server', () => {
  test('resends a command with the same number until answered, and with a new one after an agent restart', () => {
    const own = new CtlQueue(5);
    void own.submit(3, ['stay'], 60_000);
    const first = own.body(3, 1, key);
    expect(own.body(3, 1, key)).toBe(first);
    expect(own.body(3, 2, key)).not.toBe(first);
    expect(own.body(4, 1, key)).toBeUndefined();
    own.take(3, [{ number: 7, status: 0, out: '', complaint: '' }]);
    expect(own.body(3, 2, key)).toBeUndefined();
  });

  test('times out on a silent node, and refuses a 17th command for one node', async () => {
    vi.useFakeTimers();
    try {
      const own = new CtlQueue(0);
      const waiting = Array.from({ length: 16 }, () => own.submit(3, ['stay'], 1000));
      expect(() => own.submit(3, ['stay'], 1000)).toThrow(expect.objectContaining({ code: 'orders.many' }));
      await vi.advanceTimersByTimeAsync(1000);
      expect(await Promise.all(waiting)).toEqual(waiting.map(() => ({ kind: 'silent' })));
      expect(own.body(3, 1, key)).toBeUndefined();
    } finally {
      vi.useRealTimers();
    }
  });
});
