// Reads the proxy for a registry from HTTPS_PROXY, HTTP_PROXY and NO_PROXY, and explains its failures. The agents of
// node:http and node:https make the connection, and apply NO_PROXY.
import type { ProxyEnv } from 'node:http';
import { errorMessage, FarmError, hasCode } from '../../base/errors.ts';

export interface ProxySettings {
  readonly url: URL;
  /** The option of an agent. */
  readonly proxyEnv: ProxyEnv;
}

/** A proxy would take these for its own machine. */
const loopback = 'localhost,127.0.0.0-127.255.255.255,::1';

/** Returns undefined if no proxy is set for the protocol of `target`. Throws `FarmError` `registry.proxy`. */
export function proxyFor(target: URL, env: NodeJS.ProcessEnv): ProxySettings | undefined {
  const name = target.protocol === 'https:' ? 'HTTPS_PROXY' : 'HTTP_PROXY';
  const value = env[name] || env[name.toLowerCase()];
  if (!value) return undefined;
  const url = URL.parse(value.includes('://') ? value : `http://${value}`);
  // Node.js would ignore any other value, and connect directly. The message omits it, since it may have a password.
  if (url === null || !/^https?:$/.test(url.protocol))
    throw new FarmError(
      'registry.proxy',
      `${name} is not the URL of an HTTP proxy`,
      'write it as http://proxy.lan:3128, or http://USER:PASSWORD@proxy.lan:3128',
    );
  return { url, proxyEnv: { [name]: url.href, NO_PROXY: `${loopback},${env['NO_PROXY'] || env['no_proxy'] || ''}` } };
}

/** Returns undefined unless the proxy has caused `error`, and another attempt would fail too. */
export function proxyFailure(proxy: URL, target: URL, error: Error): FarmError | undefined {
  // A host with several addresses has an error for each.
  const [first] = error instanceof AggregateError ? error.errors : [error];
  const { statusCode, hostname, port }: { statusCode?: number; hostname?: string; port?: number } = first;
  if (statusCode === 407) return proxyLoginError(proxy);
  if (statusCode !== undefined && statusCode < 500)
    return proxyError(proxy, `cannot connect to ${target.hostname}:${portOf(target)}: status ${statusCode}`);
  const isAboutProxy = hostname === proxy.hostname || port === portOf(proxy);
  return isAboutProxy && hasCode(error, ['ECONNREFUSED', 'ENOTFOUND'])
    ? proxyError(proxy, `cannot be reached: ${errorMessage(first)}`, error)
    : undefined;
}

export function proxyLoginError(proxy: URL): FarmError {
  return proxyError(proxy, 'requires a valid user and password');
}

function proxyError(proxy: URL, why: string, cause?: unknown): FarmError {
  const hint =
    'correct HTTPS_PROXY or HTTP_PROXY; NO_PROXY=HOST leaves the proxy out for a registry in your own network';
  return new FarmError('registry.proxy', `the proxy ${proxy.host} ${why}`, hint, cause);
}

function portOf({ port, protocol }: URL): number {
  return Number(port || (protocol === 'https:' ? 443 : 80));
}
