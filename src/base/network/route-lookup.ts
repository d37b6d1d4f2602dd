// Asks the kernel which route a packet would take, with ip-route(8). No packet is sent.
import type { Ipv4 } from '../addresses.ts';
import { isInstalled, ProgramError, run } from '../processes.ts';

export type Route =
  | { readonly kind: 'none' }
  | { readonly kind: 'found'; readonly nic: string; readonly isDefault: boolean; readonly hasGateway: boolean };

/** `from` must be an address of this machine. Returns undefined without ip, and for a route with several paths. */
export async function lookUpRoute(from: Ipv4, to: Ipv4): Promise<Route | undefined> {
  if (!isInstalled('ip')) return undefined;
  try {
    const text = String(await run('ip', ['-4', 'route', 'get', 'fibmatch', to, 'from', from]));
    const nic = / dev (\S+)/.exec(text)?.[1];
    if (nic === undefined || text.includes('nexthop') || text.startsWith('local ')) return undefined;
    return { kind: 'found', nic, isDefault: text.startsWith('default '), hasGateway: text.includes(' via ') };
  } catch (error) {
    // The kernel answers with an error for a missing route, and for the types unreachable, prohibit and blackhole.
    if (error instanceof ProgramError) return { kind: 'none' };
    throw error;
  }
}
