// How an agent learns that a standby has taken over from a copy that is older than the node's boot. The call goes
// outside the tunnel of a sealed farm, whose key the copy lacks.
import { hmac } from '../../../base/secrets.ts';
import { takeOverKey } from '../../key.ts';

/** Takes `nonce`, `uptime` and `agent` (its running time), both in seconds. Answers `continue`, or `reboot SIGNATURE...`. */
export const takeOverPath = '/take-over';

/** In the response to a report: the farm has a standby. */
export const standbyHeader = 'x-farm-standby';

export function signReboot(clusterKey: Buffer, query: URLSearchParams): string {
  return hmac(takeOverKey(clusterKey), query.toString()).toString('hex');
}
