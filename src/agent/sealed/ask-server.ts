// Sends a request to the server from a privileged port, which proves that it comes from root.
import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import { errorMessage, FarmError, systemCode } from '../../base/errors.ts';

/** Returns the body of the response. Throws `FarmError` `sealed.server`. */
export type AskServer = (path: string) => Promise<string>;

/** Between the boot pack's port 614 and the boot key's port 913. */
const [firstPort, lastPort] = [665, 899];
const maxPortAttempts = 20;
const responseTimeoutMs = 5000;
const maxResponseBytes = 8 * 2 ** 20;

export function serverClient(host: string, port: number): AskServer {
  return async (path) => {
    for (let attempt = 1; ; attempt++) {
      try {
        return await post(host, port, path);
      } catch (error) {
        const isPortTaken = ['EADDRINUSE', 'EADDRNOTAVAIL'].includes(systemCode(error) ?? '');
        if (isPortTaken && attempt < maxPortAttempts) continue;
        const reason = systemCode(error) === 'ABORT_ERR' ? `no answer in ${responseTimeoutMs} ms` : errorMessage(error);
        throw new FarmError('sealed.server', `the server cannot be asked: ${reason}`, 'is farm serve running?', error);
      }
    }
  };
}

async function post(host: string, port: number, path: string): Promise<string> {
  const localPort = randomInt(firstPort, lastPort + 1);
  const signal = AbortSignal.timeout(responseTimeoutMs);
  const call = request({ host, port, path, method: 'POST', localPort, agent: false, signal }).end();
  const [response] = (await once(call, 'response')) as [IncomingMessage];
  call.on('error', (error) => response.destroy(error));
  let body = '';
  for await (const chunk of response.setEncoding('utf8')) {
    body += chunk;
    if (body.length > maxResponseBytes) throw new Error('its response is too long');
  }
  if (response.statusCode !== 200) throw new Error(`it answered ${response.statusCode}`);
  return body;
}
