// Sends HTTPS requests to a Redfish service, and follows its links and redirects as long as they stay on it.
import { readFileSync } from 'node:fs';
import type { ClientRequest } from 'node:http';
import { type RequestOptions, request } from 'node:https';
import type { Socket } from 'node:net';
import { resolve } from 'node:path';
import { TLSSocket } from 'node:tls';
import { FarmError, sentence, systemCode } from '../base/errors.ts';
import type { RedfishAnswer, RedfishDoor } from './redfish-answer.ts';
import type { RedfishPower } from './setting.ts';

/** Time for one request, in milliseconds: controllers are slow, and some take seconds for a system. */
const patience = 30_000;

/** Bytes of the longest answer; a computer system has some ten KB. */
const bodyMax = 1 << 20;

/** Redirects that are followed for one request. A controller needs one, to add a slash to a path. */
const redirectsMax = 3;

/** Returns the function that sends requests, which throws `power.silent`, `power.certificate` and `power.redfish`. */
export function openRedfish(address: string, { insecure, ca }: RedfishPower, directory: string): RedfishDoor {
  const service = new URL(`https://${address}/`);
  const named = insecure === true || ca === undefined ? undefined : readFileSync(resolve(directory, ca), 'utf8');
  const trust = { rejectUnauthorized: insecure !== true };
  return async ({ method, link, body, headers: own }) => {
    const text = body === undefined ? undefined : JSON.stringify(body);
    const headers = { accept: 'application/json', 'odata-version': '4.0', ...(text === undefined ? {} : { 'content-type': 'application/json' }), ...own };
    let url = urlOf(link, service);
    for (let count = 0; count <= redirectsMax; count++) {
      const answer = await exchange(url, { method, headers, ...trust }, text, named);
      const { location } = answer.headers;
      // Status 302 and 303 may follow an action that was carried out, which must not be sent twice.
      const redirects = method === 'GET' ? [301, 302, 303, 307, 308] : [301, 307, 308];
      if (location === undefined || !redirects.includes(answer.status)) return answer;
      url = urlOf(location, url);
    }
    throw new FarmError('power.redfish', `${address} redirects ${link} more than ${redirectsMax} times`, 'is it a Redfish service?');
  };
}

/** Resolves a link. Requests carry the password, so a controller must not lead them elsewhere. */
function urlOf(link: string, base: URL): URL {
  const url = URL.canParse(link, base.href) ? new URL(link, base) : undefined;
  if (url?.origin === base.origin) return url;
  throw new FarmError('power.redfish', `${base.host} leads to another service: ${encodeURI(link)}`, 'if that is the same controller, write it as `address`');
}

/** Sends one request. `ca` is the text of the file of that name: the controller must have one of its certificates, or one that they sign for its address. */
function exchange(url: URL, options: RequestOptions, body: string | undefined, ca: string | undefined): Promise<RedfishAnswer> {
  const host = url.hostname;
  // Node.js cannot accept a certificate by its bytes, so its verdict is read after the handshake.
  const trust = ca === undefined ? {} : { ca, rejectUnauthorized: false };
  return new Promise((settle, reject) => {
    const asked = request(url, { ...options, ...trust, agent: false, signal: AbortSignal.timeout(patience) }, (response) => {
      const chunks: Buffer[] = [];
      let size = 0;
      response.on('data', (chunk: Buffer) => {
        size += chunk.length;
        if (size > bodyMax) asked.destroy(new FarmError('power.redfish', `${host} answers with more than ${bodyMax} bytes`));
        else chunks.push(chunk);
      });
      response.on('error', (error) => reject(failure(error, host)));
      response.on('end', () => settle({ url, status: response.statusCode ?? 0, headers: response.headers, text: Buffer.concat(chunks).toString() }));
    });
    asked.on('error', (error) => reject(failure(error, host)));
    if (ca === undefined) asked.end(body);
    else asked.once('socket', (socket) => socket.once('secureConnect', () => sendIfTrusted(asked, socket, body, ca)));
  });
}

/** Nothing is sent before `end`, so the password reaches only a controller that is trusted. */
function sendIfTrusted(asked: ClientRequest, socket: Socket, body: string | undefined, ca: string): void {
  if (!(socket instanceof TLSSocket)) throw new Error('an HTTPS request has no TLS socket');
  if (socket.authorized || isPinned(socket, ca)) asked.end(body);
  else asked.destroy(untrusted(asked.host, String(socket.authorizationError)));
}

/** Returns true if the controller has one of the very certificates in `ca`. Its names, dates and issuer do not matter then: those from the factory rarely fit. */
function isPinned(socket: TLSSocket, ca: string): boolean {
  const shown = socket.getPeerX509Certificate()?.toString();
  return shown !== undefined && ca.replace(/\s/g, '').includes(shown.replace(/\s/g, ''));
}

function untrusted(host: string, reason: string, cause?: Error): FarmError {
  const hint = 'name that very certificate, or the one that signs it for this address, as `ca`; or, in a network that you trust, write `insecure: true`';
  return new FarmError('power.certificate', `the certificate of ${host} is not trusted: ${reason}`, hint, cause);
}

function failure(error: Error, host: string): FarmError {
  if (error instanceof FarmError) return error;
  const code = systemCode(error) ?? '';
  if (code === 'ABORT_ERR') return new FarmError('power.silent', `${host} does not answer`, 'is it reachable from here?', error);
  if (/CERT|SELF_SIGNED|ALTNAME/.test(code)) return untrusted(host, sentence(error), error);
  return new FarmError('power.silent', `${host} cannot be reached: ${sentence(error)}`, 'compare its address; is Redfish switched on there?', error);
}
