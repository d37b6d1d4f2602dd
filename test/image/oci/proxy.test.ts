// Sends a registry's requests through a real local proxy.
import { once } from 'node:events';
import { createServer, request, type Server } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { type AddressInfo, connect, type Socket } from 'node:net';
import { createSecureContext } from 'node:tls';
import { afterEach, describe, expect, it } from 'vitest';
import { readResponseBody, sendRegistryRequest } from '../../../src/image/oci/registry-http.ts';
import { serverCertificate, serverKey } from '../../boot/http/certificates.ts';

describe('a request through a proxy', () => {
  const servers: Server[] = [];
  const sockets: Socket[] = [];
  afterEach(() => {
    for (const socket of sockets.splice(0)) socket.destroy();
    for (const server of servers.splice(0)) server.close().closeAllConnections();
  });
  async function listening(server: Server): Promise<number> {
    servers.push(server);
    await once(server.listen(0, '127.0.0.1'), 'listening');
    return (server.address() as AddressInfo).port;
  }

  /** Starts a proxy that forwards every host to the local `port` and records requests. */
  async function proxyTo(port: number, asked: string[], status?: number): Promise<string> {
    const proxy = createServer(({ url = '', headers, method }, response) => {
      asked.push(`${method} ${url} ${headers['proxy-authorization']} ${headers.host}`);
      const { pathname } = new URL(url);
      if (status === undefined)
        request({ host: '127.0.0.1', port, path: pathname }, (answer) => answer.pipe(response)).end();
      else response.writeHead(status).end();
    });
    proxy.on('connect', ({ url, headers }, socket: Socket) => {
      asked.push(`CONNECT ${url} ${headers['proxy-authorization']} ${headers.host}`);
      if (status !== undefined) return void socket.end(`HTTP/1.1 ${status} no\r\n\r\n`);
      const to = connect(port, '127.0.0.1', () => socket.write('HTTP/1.1 200 OK\r\n\r\n'));
      sockets.push(to, socket);
      to.on('error', () => socket.destroy()).pipe(socket);
      socket.on('error', () => to.destroy()).pipe(to);
    });
    return `ann:se%3Acret@127.0.0.1:${await listening(proxy)}`;
  }
  const ask = (url: string, env: NodeJS.ProcessEnv) =>
    sendRegistryRequest({ url: new URL(url), method: 'GET', headers: {}, env, signal: AbortSignal.timeout(10_000) });
  const login = `Basic ${Buffer.from('ann:se:cret').toString('base64')}`;

  it('without TLS uses the absolute URL', async () => {
    const asked: string[] = [];
    const registry = await listening(createServer(({ url }, response) => response.end(`at ${url}`)));
    const answer = await ask('http://registry.invalid:5000/v2/', { HTTP_PROXY: await proxyTo(registry, asked) });
    expect((await readResponseBody(answer, 100, 'it')).toString()).toBe('at /v2/');
    expect(asked).toEqual([`GET http://registry.invalid:5000/v2/ ${login} registry.invalid:5000`]);
  });

  it('with TLS goes through a tunnel, and checks the certificate of the registry', async () => {
    const asked: string[] = [];
    const names: string[] = [];
    const context = createSecureContext({ key: serverKey, cert: serverCertificate });
    const SNICallback = (name: string, done: (error: null, found: typeof context) => void): void => {
      names.push(name);
      done(null, context);
    };
    const registry = await listening(createTlsServer({ SNICallback }, (_request, response) => response.end()));
    const answer = ask('https://registry.invalid/v2/', { HTTPS_PROXY: await proxyTo(registry, asked) });
    await expect(answer).rejects.toMatchObject({
      code: 'registry.certificate',
      message: expect.stringContaining('registry.invalid'),
    });
    expect([asked, names]).toEqual([
      [`CONNECT registry.invalid:443 ${login} registry.invalid:443`],
      ['registry.invalid'],
    ]);
  });

  it.each([
    ['127.0.0.1', {}],
    ['localhost', {}],
    // This is loopback too, but in a form for which farm makes no exception.
    ['[::ffff:7f00:1]', { NO_PROXY: 'a.lan, ::ffff:7f00:1' }],
    ['[::ffff:7f00:1]', { no_proxy: '*' }],
    ['[::ffff:7f00:1]', { http_proxy: '' }],
  ])('is direct for %s with %j', async (host, exceptions) => {
    const asked: string[] = [];
    const port = await listening(createServer((_request, response) => response.end()));
    const env = { http_proxy: await proxyTo(port, asked) };
    expect((await ask(`http://${host}:${port}/`, { ...env, ...exceptions })).statusCode).toBe(200);
    expect(asked).toEqual([]);
    await ask(`http://[::ffff:7f00:1]:${port}/`, env);
    expect(asked).toHaveLength(1);
  });

  it('is refused if the proxy is not for HTTP, without its password', async () => {
    await expect(ask('https://127.0.0.1/', { HTTPS_PROXY: 'socks5://ann:secret@127.0.0.1' })).rejects.toThrow(
      /^HTTPS_PROXY is not the URL of an HTTP proxy$/,
    );
  });

  it('can be aborted while the proxy is silent', async () => {
    const stop = new AbortController();
    const proxy = createServer().on('connect', (_request, socket: Socket) => {
      sockets.push(socket);
      stop.abort(new Error('stopped'));
    });
    const env = { HTTPS_PROXY: `127.0.0.1:${await listening(proxy)}` };
    const url = new URL('https://registry.invalid/');
    await expect(sendRegistryRequest({ url, method: 'GET', headers: {}, env, signal: stop.signal })).rejects.toThrow(
      'stopped',
    );
  });

  it.each([
    ['http', 407, 'registry.proxy', 'requires a valid user and password'],
    ['https', 407, 'registry.proxy', 'requires a valid user and password'],
    ['https', 403, 'registry.proxy', 'cannot connect to registry.invalid:443: status 403'],
  ])(
    'over %s that the proxy refuses with %i fails with an error naming the proxy',
    async (scheme, status, code, says) => {
      const proxy = await proxyTo(0, [], status);
      const message = expect.stringMatching(new RegExp(`^the proxy 127.0.0.1:\\d+ ${says}`));
      await expect(
        ask(`${scheme}://registry.invalid/`, { HTTP_PROXY: proxy, HTTPS_PROXY: proxy }),
      ).rejects.toMatchObject({ code, message });
    },
  );

  it.each(['http', 'https'])('by %s reports an unreachable proxy', async (scheme) => {
    const port = await listening(createServer());
    await new Promise((done) => servers.splice(0)[0]?.close(done));
    const proxy = `127.0.0.1:${port}`;
    const refused = {
      code: 'registry.proxy',
      message: expect.stringContaining(`the proxy ${proxy} cannot be reached`),
    };
    await expect(ask(`${scheme}://registry.invalid/`, { HTTP_PROXY: proxy, HTTPS_PROXY: proxy })).rejects.toMatchObject(
      refused,
    );
  });
});
