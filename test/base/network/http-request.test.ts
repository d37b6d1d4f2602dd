import { once } from 'node:events';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { acceptedText, requestText, type TextRequest } from '../../../src/base/network/http-request.ts';

async function ask(listener: RequestListener, more: Partial<TextRequest> = {}) {
  const server = createServer(listener);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => server.close().closeAllConnections());
  const { port } = server.address() as AddressInfo;
  return await requestText({ host: '127.0.0.1', port, timeoutMs: 15_000, maxResponseLength: 10, ...more });
}

test('a body is sent with its length in bytes', async () => {
  const response = await ask(({ headers }, reply) => reply.end(headers['content-length']), {
    method: 'POST',
    body: 'Zoë',
  });
  expect(acceptedText(response)).toBe('4');
});

test('a refusal is a response, but not an accepted one', async () => {
  const response = await ask((_, reply) => reply.writeHead(403).end('no'));
  expect(response).toMatchObject({ status: 403, text: 'no' });
  expect(() => acceptedText(response)).toThrow('the server answered 403');
});

test.each<readonly [string, RequestListener, Partial<TextRequest>, string]>([
  ['never comes', () => {}, { timeoutMs: 100 }, 'no answer within 100 ms'],
  ['stalls', (_, reply) => reply.write('half'), { timeoutMs: 300 }, 'no answer within 300 ms'],
  ['is too long', (_, reply) => reply.write('x'.repeat(11)), {}, 'the response is too long'],
  ['is cut off', (_, reply) => reply.write('half', () => reply.destroy()), {}, 'aborted'],
])('a response that %s is an error', async (_, listener, more, message) => {
  await expect(ask(listener, more)).rejects.toThrow(message);
});
