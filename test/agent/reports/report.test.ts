// Tests how often an agent reports, including while the server is down. test/interop/agent/agents.test.ts covers the rest
// with real agents.
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { backOff, Reporter } from '../../../src/agent/reports/report.ts';
import type { AgentReport } from '../../../src/cluster/messages/server/report.ts';
import { idleReport } from '../../cluster/reports.ts';

describe('the backoff after failure', () => {
  test.each([
    [1, 1000],
    [2, 2000],
    [3, 4000],
    [4, 8000],
    [6, 30_000],
    [1000, 30_000],
  ])('number %i is at most %i ms, with a report every 5 s', (failures, most) => {
    expect(backOff(failures, 5000, 0)).toBe(most);
    expect(backOff(failures, 5000, 1)).toBe(most / 2);
  });

  test('stays between a tenth of the report interval and six intervals', async () => {
    await fc.assert(
      fc.property(
        fc.integer({ min: 1, max: 10_000 }),
        fc.integer({ min: 1, max: 3_600_000 }),
        fc.double({ min: 0, max: 1, noNaN: true }),
        (failures, interval, random) => {
          const pause = backOff(failures, interval, random);
          expect(pause).toBeGreaterThanOrEqual(interval / 10);
          expect(pause).toBeLessThanOrEqual(interval * 6);
        },
      ),
    );
  });
});

describe('a reporter', () => {
  const report: AgentReport = { ...idleReport, stage: 'agent', system: 'starting' };

  test('logs the first failure and the recovery', async () => {
    const events: string[] = [];
    let bad = 3;
    let done: () => void = () => {};
    const resumed = new Promise<void>((resolve) => {
      done = resolve;
    });
    const server = createServer((_request, response: ServerResponse) => {
      bad -= 1;
      response.writeHead(bad >= 0 ? 503 : 204).end();
    }).listen(0, '127.0.0.1');
    await once(server, 'listening');
    const reporter = new Reporter({
      server: '127.0.0.1',
      port: (server.address() as AddressInfo).port,
      interval: 50,
      report: () => report,
      key: () => Buffer.alloc(32),
      log: (_level, event, fields) => {
        events.push(`${event} ${fields?.['reason'] ?? fields?.['after']}`);
        if (event === 'report.resumed') done();
      },
    });
    await resumed;
    await reporter.sendFinal(500);
    expect(events).toEqual(['report.failed the server answered 503', 'report.resumed 3']);
    server.close();
  });

  test('waits a limited time for the response to its final report', async () => {
    const server = createServer(() => {}).listen(0, '127.0.0.1');
    await once(server, 'listening');
    const events: string[] = [];
    const log = (_level: string, _event: string, fields?: Readonly<Record<string, unknown>>) =>
      events.push(String(fields?.['reason']));
    const reporter = new Reporter({
      server: '127.0.0.1',
      port: (server.address() as AddressInfo).port,
      interval: 50,
      report: () => report,
      key: () => Buffer.alloc(32),
      log,
    });
    await once(server, 'request');
    await reporter.sendFinal(100);
    expect(events).toEqual(['no answer within 100 ms']);
    server.closeAllConnections();
    server.close();
  });
});
