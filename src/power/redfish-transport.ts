// Sends Redfish requests to a BMC. It uses node:https, since fetch() cannot pin a BMC's self-signed certificate.
import type { ClientRequest } from 'node:http';
import { type RequestOptions, request } from 'node:https';
import type { Socket } from 'node:net';
import { resolve } from 'node:path';
import { TLSSocket } from 'node:tls';
import { errorMessage, FarmError, systemCode } from '../base/errors.ts';
import { withPlainSpacing } from '../base/files/plain-spacing.ts';
import { readInput } from '../base/files/read-input.ts';
import {
  type CertificateProblem,
  certificateProblem,
  contextTrusting,
  isCertificateError,
  trustedCas,
} from '../base/network/trusted-cas.ts';
import type { RedfishResponse, RedfishTransport } from './redfish-response.ts';
import type { RedfishPower } from './setting.ts';

/** The wait for a reply. Some controllers take seconds to return a system. */
const requestTimeoutMs = 30_000;

/** A ComputerSystem resource is tens of KB. */
const maxBodyBytes = 1 << 20;

/** A controller needs one, to append a slash. */
const maxRedirects = 3;

/** Returns a transport that throws `power.silent`, `power.certificate` and `power.redfish`. */
export function openRedfish(address: string, { insecure, ca }: RedfishPower, directory: string): RedfishTransport {
  const service = new URL(`https://${address}/`);
  const named =
    insecure === true || ca === undefined
      ? undefined
      : withPlainSpacing(readInput(resolve(directory, ca), 'settings').toString());
  const trust = { rejectUnauthorized: insecure !== true };
  return async ({ method, link, body, headers: own }) => {
    const text = body === undefined ? undefined : JSON.stringify(body);
    const headers = {
      accept: 'application/json',
      'odata-version': '4.0',
      ...(text === undefined ? {} : { 'content-type': 'application/json' }),
      ...own,
    };
    let url = urlOf(link, service);
    for (let count = 0; count <= maxRedirects; count++) {
      const response = await exchange(url, { method, headers, ...trust }, text, named);
      const { location } = response.headers;
      // Status 302 and 303 may follow an action that was carried out, which must not be sent twice.
      const redirects = method === 'GET' ? [301, 302, 303, 307, 308] : [301, 307, 308];
      if (location === undefined || !redirects.includes(response.status)) return response;
      url = urlOf(location, url);
    }
    throw new FarmError(
      'power.redfish',
      `${address} redirects ${link} more than ${maxRedirects} times`,
      'check that `address` in farm.yaml names a Redfish service',
    );
  };
}

/** Resolves a link, rejecting other origins because requests carry the password. */
function urlOf(link: string, base: URL): URL {
  const url = URL.canParse(link, base.href) ? new URL(link, base) : undefined;
  if (url?.origin === base.origin) return url;
  throw new FarmError(
    'power.redfish',
    `${base.host} leads to another service: ${encodeURI(link)}`,
    'if that is the same controller, write it as `address`',
  );
}

/**
 * Sends one request. `ca` is PEM text: the controller must present one of its certificates, or one they sign for its
 * address.
 */
function exchange(
  url: URL,
  options: RequestOptions,
  body: string | undefined,
  ca: string | undefined,
): Promise<RedfishResponse> {
  const host = url.hostname;
  // Node.js has no certificate pinning, so verify after the handshake.
  const trust =
    ca === undefined
      ? { secureContext: trustedCas() }
      : { secureContext: contextTrusting(ca), rejectUnauthorized: false };
  return new Promise((settle, reject) => {
    const outgoing = request(
      url,
      { ...options, ...trust, agent: false, signal: AbortSignal.timeout(requestTimeoutMs) },
      (response) => {
        const chunks: Buffer[] = [];
        let size = 0;
        response.on('data', (chunk: Buffer) => {
          size += chunk.length;
          if (size > maxBodyBytes)
            outgoing.destroy(new FarmError('power.redfish', `${host} answers with more than ${maxBodyBytes} bytes`));
          else chunks.push(chunk);
        });
        response.on('error', (error) => reject(failure(error, host)));
        response.on('end', () =>
          settle({
            url,
            status: response.statusCode ?? 0,
            headers: response.headers,
            text: Buffer.concat(chunks).toString(),
          }),
        );
      },
    );
    outgoing.on('error', (error) => reject(failure(error, host)));
    if (ca === undefined) outgoing.end(body);
    else
      outgoing.once('socket', (socket) =>
        socket.once('secureConnect', () => sendIfTrusted(outgoing, socket, body, ca)),
      );
  });
}

/** Nothing is sent before `end`, so the password reaches only a controller that is trusted. */
function sendIfTrusted(outgoing: ClientRequest, socket: Socket, body: string | undefined, ca: string): void {
  if (!(socket instanceof TLSSocket)) throw new Error('an HTTPS request has no TLS socket');
  if (socket.authorized || isPinned(socket, ca)) outgoing.end(body);
  else if (!ca.includes('CERTIFICATE-----')) outgoing.destroy(notPem());
  else outgoing.destroy(untrusted(outgoing.host, certificateProblem(String(socket.authorizationError))));
}

function notPem(): FarmError {
  return new FarmError(
    'power.certificate',
    'the file that `ca` names in farm.yaml has no certificate in PEM format',
    'convert a binary one with: openssl x509 -inform der -in FILE -out ca.pem',
  );
}

/**
 * Checks for an exact match in `ca`, ignoring names, dates and issuer, which are rarely valid in factory certificates.
 */
function isPinned(socket: TLSSocket, ca: string): boolean {
  const shown = socket.getPeerX509Certificate()?.toString();
  return shown !== undefined && ca.replace(/\s/g, '').includes(shown.replace(/\s/g, ''));
}

const hints: Readonly<Record<CertificateProblem['kind'], string>> = {
  name: 'write the name in the certificate as `address` in farm.yaml, or set `ca` to that certificate itself',
  date: "check this server's clock, and renew the certificate, or set `ca` in farm.yaml to that certificate itself",
  issuer: 'set `ca` in farm.yaml to that certificate, or to the CA that issued it for this address',
};

function untrusted(host: string, { kind, reason }: CertificateProblem, cause?: Error): FarmError {
  const hint = `${hints[kind]}; or, in a network that you trust, set \`insecure: true\``;
  return new FarmError('power.certificate', `the certificate of ${host} is not trusted: ${reason}`, hint, cause);
}

function failure(error: Error, host: string): FarmError {
  if (error instanceof FarmError) return error;
  const code = systemCode(error) ?? '';
  if (code === 'ABORT_ERR')
    return new FarmError(
      'power.silent',
      `${host} does not answer`,
      'check that this server can reach the controller',
      error,
    );
  if (isCertificateError(error)) return untrusted(host, certificateProblem(code, errorMessage(error)), error);
  return new FarmError(
    'power.silent',
    `${host} cannot be reached: ${errorMessage(error)}`,
    'check its `address` in farm.yaml, and that Redfish is enabled in the controller',
    error,
  );
}
