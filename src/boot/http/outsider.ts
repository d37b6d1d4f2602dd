// The answer to a machine that is outside the farm's networks.
import type { Ipv4 } from '../../base/addresses.ts';
import type { HttpResponse } from './responses.ts';

export function outsiderRefusal(client: Ipv4 | undefined): HttpResponse {
  return {
    kind: 'error',
    status: 403,
    message: `${client} is in none of this farm's networks`,
    hint: 'a node needs its network under `networks` in farm.yaml; to read the status or the metrics, add the address to `page.viewers`',
  };
}
