// Sends HTTP requests directly or through a proxy: CONNECT for TLS (RFC 9110 9.3.6), absolute-form otherwise (RFC 9112
// 3.2.2).

import { type ClientRequest, request as plainRequest, type RequestOptions } from 'node:http';
import { request as httpsRequest } from 'node:https';
import { isIP, type Socket } from 'node:net';
import { connect as tlsConnect } from 'node:tls';
import { errorMessage, FarmError, hasCode } from '../../base/errors.ts';
import { trustedCas } from '../../base/network/trusted-cas.ts';

export interface RequestSettings {
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly timeout: number;
  readonly signal: AbortSignal;
}

/**
 * Opens a tunnel if needed and returns a function that starts the request. Throws `FarmError` `registry.proxy` or a
 * connection error.
 */
export async function prepareRequest(
  url: URL,
  proxy: URL | undefined,
  settings: RequestSettings,
): Promise<() => ClientRequest> {
  const isEncrypted = url.protocol === 'https:';
  if (proxy === undefined) return () => (isEncrypted ? tlsRequest : plainRequest)(url, { ...settings, agent: false });
  if (!isEncrypted)
    return () =>
      proxyRequest(proxy, {
        ...settings,
        path: url.href,
        headers: { ...settings.headers, host: url.host, ...proxyAuthHeader(proxy) },
      });
  const socket = await tunnel(url, proxy, settings);
  const host = withoutBrackets(url.hostname);
  return () =>
    tlsRequest(url, {
      ...settings,
      defaultPort: 443,
      createConnection: () =>
        tlsConnect({ socket, host, secureContext: trustedCas(), ...(isIP(host) === 0 ? { servername: host } : {}) }),
    });
}

/** Returns undefined for errors that may be transient. */
export function proxyUnreachableError(proxy: URL, error: Error): FarmError | undefined {
  return hasCode(error, ['ECONNREFUSED', 'ENOTFOUND'])
    ? proxyError(proxy, `cannot be reached: ${errorMessage(error)}`, error)
    : undefined;
}

export function proxyError(proxy: URL, why: string, cause?: unknown): FarmError {
  const hint =
    'correct HTTPS_PROXY or HTTP_PROXY; NO_PROXY=HOST leaves the proxy out for a registry in your own network';
  return new FarmError('registry.proxy', `the proxy ${proxy.host} ${why}`, hint, cause);
}

function tlsRequest(url: URL, options: RequestOptions): ClientRequest {
  const trust = { secureContext: trustedCas() };
  return httpsRequest(url, { ...options, ...trust });
}

function proxyRequest(proxy: URL, options: RequestOptions): ClientRequest {
  // The origin has no user and password, which Node.js would send to the registry as `Authorization`.
  const origin = new URL(proxy.origin);
  return (proxy.protocol === 'https:' ? tlsRequest : plainRequest)(origin, { ...options, agent: false });
}

function tunnel(url: URL, proxy: URL, { timeout, signal }: RequestSettings): Promise<Socket> {
  const to = `${url.hostname}:${url.port || '443'}`;
  return new Promise((settle, reject) => {
    const refuse = (status: number): void => {
      const why = status === 407 ? 'requires a valid user and password' : `cannot connect to ${to}: status ${status}`;
      reject(status >= 500 ? new Error(`the proxy ${proxy.host} ${why}`) : proxyError(proxy, why));
    };
    const request = proxyRequest(proxy, {
      method: 'CONNECT',
      path: to,
      headers: { host: to, ...proxyAuthHeader(proxy) },
      timeout,
      signal,
    });
    request.on('connect', ({ statusCode = 0 }, socket: Socket) => {
      if (statusCode >= 200 && statusCode < 300) return settle(socket);
      socket.destroy();
      refuse(statusCode);
    });
    request.on('timeout', () => request.destroy(new Error(`the proxy ${proxy.host} timed out`)));
    request.on('error', (error) => reject(proxyUnreachableError(proxy, error) ?? error));
    request.end();
  });
}

function proxyAuthHeader({ username, password }: URL): Readonly<Record<string, string>> {
  if (username === '') return {};
  const login = `${decodeURIComponent(username)}:${decodeURIComponent(password)}`;
  return { 'proxy-authorization': `Basic ${Buffer.from(login).toString('base64')}` };
}

function withoutBrackets(host: string): string {
  return host.replace(/^\[|\]$/g, '');
}
