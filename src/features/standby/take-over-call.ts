// Tells a node whether it must reboot after a take-over, because this server's copy of the farm lacks its boot.

import type { Ipv4 } from '../../base/addresses.ts';
import type { HttpResponse } from '../../boot/http/responses.ts';
import { signReboot } from '../../cluster/messages/server/take-over.ts';
import { trustOf } from '../../config/trust.ts';
import type { BootSessions } from '../../nodes/machines/boot-sessions.ts';
import type { LiveFarm } from '../../overlays/live.ts';
import type { Term } from './records.ts';
import { termFile } from './records.ts';

export function onTakeOver(
  { directory, published }: LiveFarm,
  sessions: BootSessions,
  client: Ipv4,
  query: URLSearchParams,
  now: number,
): HttpResponse {
  const node = published.byAddress.get(client);
  if (node === undefined) return { kind: 'error', status: 403, message: `${client} is not a node of this farm` };
  const start = (name: string): number => now - 1000 * Number.parseFloat(query.get(name) ?? '');
  const term = termFile(directory).read();
  const needsServer = node.profile.root !== 'ram' || trustOf(published.farm).tunnel(published.farm) !== undefined;
  if (term === undefined || !needsServer || !isNewerThanCopy(term, start('uptime'), start('agent')))
    return { kind: 'text', text: 'continue\n' };
  const signatures = sessions.keysOf(node).map((key) => signReboot(key, query));
  return { kind: 'text', text: `reboot ${signatures.join(' ')}\n` };
}

/** A node mounts its root, and opens its tunnel, within this time after its kernel starts. */
const bootMs = 120_000;

/** Returns true if the node booted after the copy was made, and before the take-over. Times are since the epoch. */
export function isNewerThanCopy({ takeOver }: Term, kernelStart: number, agentStart: number): boolean {
  return takeOver !== undefined && kernelStart + bootMs > takeOver.copyTime && agentStart < takeOver.time;
}
