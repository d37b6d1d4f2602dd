// farm leases: lists every dynamic address: leased, free again, or withheld because somebody else uses it.
import { join } from 'node:path';
import { Command } from 'commander';
import type { LeaseView } from '../../dhcp/leases/lease-pool.ts';
import { leasesFile, readLeases } from '../../dhcp/leases/lease-store.ts';
import { stateDirectory } from '../../farm/config/directory.ts';
import { farmDirectory } from '../options.ts';
import { spanText, table } from '../text.ts';

export function leasesCommand(): Command {
  return new Command('leases')
    .description('show the dynamic addresses: who has them, and for how long')
    .option('--json', 'for programs')
    .action((options: { json?: boolean }, command: Command) => {
      const now = Date.now();
      const leases = readLeases(join(stateDirectory(farmDirectory(command)), leasesFile), now);
      if (options.json === true) console.log(JSON.stringify(leases.map(leaseRecord), undefined, 2));
      else process.stdout.write(leasesText(leases, now));
    });
}

/** Returns a lease for programs: times are milliseconds since 1970, and `end` is null for a lease without end. */
function leaseRecord({ address, network, state, mac, key, hostName, since, until }: LeaseView): Readonly<Record<string, unknown>> {
  const start = since === undefined ? undefined : Math.round(since);
  return { address, network, state, mac, clientId: key, hostName, start, end: Number.isFinite(until) ? Math.round(until) : null };
}

/** Writes the table for people. */
export function leasesText(leases: readonly LeaseView[], now: number): string {
  if (leases.length === 0) return 'No dynamic leases. Machines that are not in farm.yaml get some where a network has `dynamic` and `unknown: lease`.\n';
  const rows = leases.map((lease) => [
    lease.address,
    lease.network,
    lease.state,
    lease.mac ?? lease.key ?? '',
    lease.hostName ?? '',
    lease.since === undefined ? '' : `${spanText(now - lease.since)} ago`,
    ending(lease, now),
  ]);
  return table([['ADDRESS', 'NETWORK', 'STATE', 'CLIENT', 'HOST NAME', 'START', 'END'], ...rows]);
}

function ending({ state, until }: LeaseView, now: number): string {
  if (until === Number.POSITIVE_INFINITY) return 'never';
  switch (state) {
    case 'leased':
      return `in ${spanText(until - now)}`;
    case 'expired':
    case 'released':
      return `${state} ${spanText(now - until)} ago`;
    case 'declined':
    case 'answers':
    case 'elsewhere':
      return `not given for ${spanText(until - now)}`;
  }
}
