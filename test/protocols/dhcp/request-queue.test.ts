// Tests DHCP request priorities and load shedding.
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { ipv4 } from '../../../src/base/addresses.ts';
import { encodePacket } from '../../../src/protocols/dhcp/packet.ts';
import {
  maxQueueDelayMs,
  maxQueueLength,
  overloadQueueLength,
  RequestQueue,
} from '../../../src/protocols/dhcp/request-queue.ts';
import { message, request, type types } from './packets.ts';

const chaddr = (client: number) => Buffer.from([2, 0, 0, 0, client >> 8, client & 255]);
const from = (type: keyof typeof types, client: number, fields: object = {}) =>
  encodePacket(message(type, [], { chaddr: chaddr(client), ...fields }));

/** Dequeues all requests in service order. */
function drain(intake: RequestQueue<string>): string[] {
  const order: string[] = [];
  for (let arrived = intake.next(); arrived !== undefined; arrived = intake.next()) order.push(arrived.from);
  return order;
}

type Message = { readonly client: number; readonly type: 'discover' | 'request' };

/**
 * Simulates `offered` new machines per ms on a server that handles `able` messages per ms. Returns the exchanges
 * completed between 1 s and 2 s.
 */
function finished(offered: number, able: number): number {
  const intake = new RequestQueue<Message>();
  const admit = (type: Message['type'], client: number, now: number) =>
    intake.admit(from(type, client & 0xffff, { xid: client }), { client, type }, now);
  let done = 0;
  for (let now = 0; now < 2_000; now++) {
    for (let index = 0; index < offered; index++) admit('discover', now * offered + index, now);
    for (let index = 0; index < able; index++) {
      const message = intake.next()?.from;
      // A machine that got its OFFER sends its REQUEST at once.
      if (message?.type === 'discover') admit('request', message.client, now);
      else if (message?.type === 'request' && now >= 1_000) done += 1;
    }
  }
  return done;
}

test('requests are served in arrival order', () => {
  const intake = new RequestQueue<string>();
  for (const client of [1, 2, 3]) expect(intake.admit(from('discover', client), `${client}`, client)).toBe('waiting');
  expect(drain(intake)).toEqual(['1', '2', '3']);
  expect(intake.size).toBe(0);
});

test('a REQUEST overtakes earlier DISCOVERs, since its exchange is already under way', () => {
  const intake = new RequestQueue<string>();
  for (const client of [1, 2]) intake.admit(from('discover', client), `discover ${client}`, 0);
  for (const type of ['request', 'release', 'decline', 'inform'] as const) intake.admit(from(type, 3), type, 1);
  expect(drain(intake)).toEqual(['request', 'release', 'decline', 'inform', 'discover 1', 'discover 2']);
});

test('BOOTP starts an exchange, like DISCOVER', () => {
  const intake = new RequestQueue<string>();
  intake.admit(encodePacket(request([])), 'bootp', 0);
  intake.admit(encodePacket(request([], { cookie: false })), 'bootp without cookie', 0);
  intake.admit(from('request', 3), 'request', 0);
  expect(drain(intake)[0]).toBe('request');
});

test('a renewal flood does not starve new clients, which get every eighth reply', () => {
  const intake = new RequestQueue<string>();
  intake.admit(from('discover', 1), 'discover', 0);
  for (let client = 0; client < 20; client++) intake.admit(from('request', client), 'request', 0);
  expect(drain(intake).indexOf('discover')).toBe(7);
});

describe('a duplicate of a queued request is dropped:', () => {
  test.each([
    ['the seconds count on', from('discover', 1, { secs: 9 }), 'repeated'],
    ['another client', from('discover', 2), 'waiting'],
    ['another transaction', from('discover', 1, { xid: 1 }), 'waiting'],
    ['another message', from('request', 1), 'waiting'],
    ['through another relay', from('discover', 1, { giaddr: ipv4('10.12.0.1') }), 'waiting'],
  ])('%s', (_, second, admission) => {
    const intake = new RequestQueue<string>();
    intake.admit(from('discover', 1), 'first', 0);
    expect(intake.admit(second, 'second', 1)).toBe(admission);
  });

  test('but is queued again once the first is answered', () => {
    const intake = new RequestQueue<string>();
    intake.admit(from('discover', 1), 'first', 0);
    intake.next();
    expect(intake.admit(from('discover', 1), 'again', 1)).toBe('waiting');
  });
});

describe('overload', () => {
  test('the newest request is dropped only while the oldest has waited too long', () => {
    const intake = new RequestQueue<string>();
    intake.admit(from('discover', 0), 'oldest', 0);
    for (let client = 1; client <= overloadQueueLength; client++) intake.admit(from('discover', client), 'later', 100);
    expect(intake.admit(from('discover', 9999), 'newest', maxQueueDelayMs)).toBe('overload');
    intake.next();
    expect(intake.admit(from('discover', 9999), 'newest', maxQueueDelayMs)).toBe('waiting');
  });

  test('a room of 2,000 PCs waits in order, however slow the server is', () => {
    const intake = new RequestQueue<string>();
    for (let client = 1; client < 2000; client++) intake.admit(from('discover', client), 'early', 0);
    expect(intake.admit(from('discover', 2000), 'newest', 10 * maxQueueDelayMs)).toBe('waiting');
  });

  test('no REQUEST is dropped because DISCOVERs have waited too long', () => {
    const intake = new RequestQueue<string>();
    for (let client = 0; client < 2 * overloadQueueLength; client++) intake.admit(from('discover', client), 'early', 0);
    expect(intake.admit(from('request', 2), 'request', 10 * maxQueueDelayMs)).toBe('waiting');
  });

  test('the queue length is limited at any arrival rate', () => {
    const intake = new RequestQueue<string>();
    const admissions = Array.from({ length: maxQueueLength + 10 }, (_, client) =>
      intake.admit(from('discover', client), '', 0),
    );
    expect(admissions.filter((admission) => admission === 'overload')).toHaveLength(10);
    expect(intake.size).toBe(maxQueueLength);
  });

  test.each([2, 4, 8])(
    'a server that is offered %i times its capacity still finishes exchanges at full capacity',
    (times) => {
      expect(finished(2 * times, 4)).toBeGreaterThan(1_950); // four replies per ms complete two exchanges
    },
  );
});

test('any bytes are queued or dropped, and come out of the queue unchanged', async () => {
  await fc.assert(
    fc.property(fc.array(fc.uint8Array({ maxLength: 320 }), { maxLength: 30 }), (datagrams) => {
      const intake = new RequestQueue<number>();
      const admitted = datagrams.flatMap((bytes, index) =>
        intake.admit(Buffer.from(bytes), index, 0) === 'waiting' ? [index] : [],
      );
      const out: number[] = [];
      for (let arrived = intake.next(); arrived !== undefined; arrived = intake.next()) {
        expect(arrived.datagram.equals(datagrams[arrived.from] ?? Buffer.alloc(0))).toBe(true);
        out.push(arrived.from);
      }
      expect(out.sort((a, b) => a - b)).toEqual(admitted);
    }),
    { plugins: [fc.interruptAfterTimeLimit(800)] },
  );
});
