// Signatures of an agent's reports. Each covers a nonce that the server accepts once, so a report cannot be replayed.
import { createHmac } from 'node:crypto';
import { reportKey } from '../../key.ts';

/** Request header with the signature, in hex. */
export const signatureHeader = 'x-farm-signature';

/** In a request, the nonce that was signed. In a response, the nonce for the next report. */
export const nonceHeader = 'x-farm-nonce';

/** HTTP status for a correctly signed report with a stale nonce. The agent retries with the nonce from the response. */
export const staleNonceStatus = 428;

export function signReport(clusterKey: Buffer, nonce: string, body: Buffer): string {
  return createHmac('sha256', reportKey(clusterKey)).update(`${nonce}\n`).update(body).digest('hex');
}
