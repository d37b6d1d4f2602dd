// Signatures of an agent's reports. Each covers a nonce that the server accepts once, so a report cannot be replayed.
import { hmac } from '../../../base/secrets.ts';
import { reportKey } from '../../key.ts';

/** Request header with the signature, in hex. */
export const signatureHeader = 'x-farm-signature';

/** In a request, the nonce that was signed. In a response, the nonce for the next report. */
export const nonceHeader = 'x-farm-nonce';

/** HTTP status for a correctly signed report with a stale nonce. The agent retries with the nonce from the response. */
export const staleNonceStatus = 428;

export function signReport(clusterKey: Buffer, nonce: string, body: Buffer): string {
  return hmac(reportKey(clusterKey), `${nonce}\n`, body).toString('hex');
}
