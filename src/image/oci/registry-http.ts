// Sends a registry request and follows redirects (RFC 9110 15.4). Never forwards credentials across origins or
// downgrades from TLS.

import { addAbortListener } from 'node:events';
import http, { type IncomingMessage } from 'node:http';
import https from 'node:https';
import { errorMessage, FarmError, systemCode } from '../../base/errors.ts';
import {
  type CertificateProblem,
  certificateProblem,
  isCertificateError,
  trustedCas,
} from '../../base/network/trusted-cas.ts';
import { proxyFailure, proxyFor, proxyLoginError } from './proxy.ts';

export interface RegistryRequest {
  readonly url: URL;
  readonly method: 'GET' | 'POST';
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string;
  /** For the proxy variables. */
  readonly env: NodeJS.ProcessEnv;
  readonly signal: AbortSignal;
}

const idleTimeoutMs = 60_000;
/** The most redirects that are followed. Registries redirect to their storage, which may redirect again. */
const maxRedirects = 5;

/** A retryable failure: a dropped connection or an overloaded server. */
export class TransientError extends Error {
  /** Retry-After, in seconds. */
  readonly retryAfter: number | undefined;

  constructor(message: string, retryAfter?: number, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause });
    this.name = 'Broken';
    this.retryAfter = retryAfter;
  }
}

/**
 * The caller must consume or destroy the response body. Throws `TransientError`, `FarmError` (`registry.*`) or the
 * abort reason.
 */
export async function sendRegistryRequest(request: RegistryRequest): Promise<IncomingMessage> {
  let { url, headers } = request;
  for (let redirects = 0; ; redirects += 1) {
    const response = await sendOnce({ ...request, url, headers });
    const status = response.statusCode ?? 0;
    const { location } = response.headers;
    if (![301, 302, 303, 307, 308].includes(status) || location === undefined) return response;
    response.destroy();
    const next = URL.canParse(location, url.href) ? new URL(location, url) : undefined;
    if (next === undefined || redirects === maxRedirects || request.method !== 'GET')
      throw new FarmError(
        'registry.answer',
        `${url.host} sent an invalid redirect, or too many: ${location.slice(0, 200)}`,
      );
    if (next.protocol !== url.protocol && next.protocol !== 'https:')
      throw new FarmError(
        'registry.answer',
        `${url.host} redirects to ${next.protocol}//${next.host}, which is not encrypted`,
      );
    if (next.origin !== url.origin)
      headers = Object.fromEntries(Object.entries(headers).filter(([name]) => name !== 'authorization'));
    url = next;
  }
}

async function sendOnce({ url, method, headers, body, env, signal }: RegistryRequest): Promise<IncomingMessage> {
  const proxy = proxyFor(url, env);
  const { Agent, request } = url.protocol === 'https:' ? https : http;
  const outgoing = request(url, {
    method,
    headers: { ...headers, 'user-agent': 'farm', 'accept-encoding': 'identity' },
    agent: new Agent({ proxyEnv: proxy?.proxyEnv, secureContext: trustedCas() }),
    timeout: idleTimeoutMs,
    signal,
  });
  const { promise, resolve, reject } = Promise.withResolvers<IncomingMessage>();
  // A request reports its abort only once the proxy has opened the tunnel.
  using _ = addAbortListener(signal, () => reject(signal.reason));
  outgoing.on('response', resolve);
  outgoing.on('timeout', () =>
    outgoing.destroy(new TransientError(`${url.host} has been silent for ${idleTimeoutMs / 1000} s`)),
  );
  outgoing.on('error', (error) => reject((proxy && proxyFailure(proxy.url, url, error)) ?? failure(error, url)));
  outgoing.end(body);
  const response = await promise;
  if (proxy === undefined || response.statusCode !== 407) return response;
  response.destroy();
  throw proxyLoginError(proxy.url);
}

const certificateHints: Readonly<Record<CertificateProblem['kind'], string>> = {
  name: 'call the registry by the name in its certificate, or give it a certificate for this name',
  date: "check this server's clock, and renew the registry's certificate",
  issuer:
    'add its CA, or the certificate itself if it is self-signed, to those of this machine (update-ca-certificates), ' +
    'or set NODE_EXTRA_CA_CERTS to that file',
};

function failure(error: Error, url: URL): Error {
  if (error instanceof TransientError || error instanceof FarmError) return error;
  const code = systemCode(error) ?? '';
  if (isCertificateError(error)) {
    const { kind, reason } = certificateProblem(code, errorMessage(error));
    const message = `the certificate of ${url.host} is not trusted: ${reason}`;
    return new FarmError('registry.certificate', message, certificateHints[kind], error);
  }
  if (code === 'EPROTO' || code === 'ERR_SSL_WRONG_VERSION_NUMBER' || /wrong version number/i.test(error.message)) {
    return new FarmError(
      'registry.unreachable',
      `${url.host} does not speak TLS`,
      'write http:// before its name, or --insecure, in a network that you trust',
      error,
    );
  }
  if (code === 'ENOTFOUND')
    return new FarmError(
      'registry.unreachable',
      `there is no host ${url.hostname}`,
      'check the name; did you mean a local file?',
      error,
    );
  if (code === 'ECONNREFUSED')
    return new FarmError(
      'registry.unreachable',
      `nothing answers at ${url.host}`,
      'check the name and port; is the registry running?',
      error,
    );
  // A port that speaks only TLS closes a plain connection without an answer.
  const mayNeedTls = url.protocol === 'http:' && code === 'ECONNRESET';
  const note = mayNeedTls ? '; if it speaks TLS, leave out --insecure and http://, which mean plain HTTP' : '';
  return new TransientError(`${url.host} cannot be reached: ${errorMessage(error)}${note}`, undefined, error);
}

/** Throws `FarmError` `registry.answer` beyond `max` bytes, or `TransientError` if the body is truncated. */
export async function readResponseBody(response: IncomingMessage, max: number, what: string): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let size = 0;
  try {
    for await (const chunk of response) {
      const bytes: Buffer = chunk;
      size += bytes.length;
      if (size > max) throw new FarmError('registry.answer', `${what} has more than ${max} bytes`);
      chunks.push(bytes);
    }
  } catch (error) {
    if (error instanceof FarmError) throw error;
    throw new TransientError(`the answer broke off: ${errorMessage(error)}`, undefined, error);
  }
  return Buffer.concat(chunks);
}
