// Tests client identification behind nginx, which is trusted only with the right secret.
import { afterEach, expect, it } from 'vitest';
import { originOf, proxySecret } from '../../../src/boot/http/forwarded.ts';
import type { HttpRequest } from '../../../src/boot/http/server.ts';
import { type Environment, head, startEnvironment } from './fixture.ts';

const secret = proxySecret(Buffer.alloc(32, 7));
const proxyHeaders = { 'x-farm-proxy': secret, 'x-forwarded-for': '10.11.0.7' };

it.each([
  ['the proxy', '127.0.0.1', proxyHeaders, secret, { kind: 'forwarded', client: '10.11.0.7' }],
  [
    'the proxy on a dual-stack socket',
    '::ffff:127.0.0.1',
    proxyHeaders,
    secret,
    { kind: 'forwarded', client: '10.11.0.7' },
  ],
  ['another host who knows the secret', '10.11.0.66', proxyHeaders, secret, { kind: 'peer', client: '10.11.0.66' }],
  [
    'a program of this machine without the secret',
    '127.0.0.1',
    { 'x-forwarded-for': '10.11.0.7' },
    secret,
    { kind: 'peer', client: '127.0.0.1' },
  ],
  [
    'one that guesses it',
    '127.0.0.1',
    { ...proxyHeaders, 'x-farm-proxy': `${secret.slice(1)}0` },
    secret,
    { kind: 'peer', client: '127.0.0.1' },
  ],
  [
    'one that guesses it too short',
    '127.0.0.1',
    { ...proxyHeaders, 'x-farm-proxy': '' },
    secret,
    { kind: 'peer', client: '127.0.0.1' },
  ],
  [
    'one that knows nothing, where no proxy is believed',
    '127.0.0.1',
    proxyHeaders,
    undefined,
    { kind: 'peer', client: '127.0.0.1' },
  ],
  [
    'a proxy that adds to a list',
    '127.0.0.1',
    { ...proxyHeaders, 'x-forwarded-for': '10.11.0.7, 10.11.0.8' },
    secret,
    { kind: 'unnamed' },
  ],
  ['a proxy that says nothing', '127.0.0.1', { 'x-farm-proxy': secret }, secret, { kind: 'unnamed' }],
  ['a node', '10.11.0.7', {}, secret, { kind: 'peer', client: '10.11.0.7' }],
  ['a unix socket', undefined, proxyHeaders, secret, { kind: 'peer', client: undefined }],
] as const)('the origin of a request is determined for %s', (_, peer, headers, known, client) => {
  expect(originOf(peer, headers, known)).toEqual(client);
});

it('the proxy secret does not reveal the farm key', () => {
  expect(secret).toMatch(/^[0-9a-f]{64}$/);
  expect(secret).not.toBe(proxySecret(Buffer.alloc(32, 8)));
});

let environment: Environment | undefined;
afterEach(() => environment?.close());

it('a forwarded request is logged and served as the node’s, never as a local one', async () => {
  const seen: HttpRequest[] = [];
  const routes = async (request: HttpRequest) => {
    seen.push(request);
    return { kind: 'text', text: '' } as const;
  };
  environment = await startEnvironment({ proxySecret: secret, routes, limits: { connectionsPerClient: 1 } });
  await environment.raw(head('GET', '/', { 'X-Farm-Proxy': secret, 'X-Forwarded-For': '10.11.0.7' }));
  expect(await environment.logged('http.done')).toMatchObject({ client: '10.11.0.7' });
  await environment.raw(head('GET', '/', { 'X-Forwarded-For': '10.11.0.7' }));
  expect(seen.map(({ client }) => client)).toEqual(['10.11.0.7', '127.0.0.1']);
  expect(await environment.raw(head('GET', '/', { 'X-Farm-Proxy': secret, 'X-Forwarded-For': 'unix:' }))).toMatch(
    /^HTTP\/1.1 400 /,
  );
  expect(seen.length).toBe(2);
});
