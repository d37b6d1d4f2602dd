// Answers router solicitations of machines in their boot loader, so that iPXE need not wait for a router (RFC 4861).
import type { Mac } from '../../base/addresses.ts';
import type { Clock } from '../../base/clock.ts';
import { errorMessage, WireError } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { type FilterInstruction, openFrameSocket } from '../../base/network/ethernet-frames.ts';
import { type LinkLocal, linkLocal } from '../../base/network/link-local.ts';
import type { Service } from '../../base/service.ts';
import { advertisement, evaluateSolicitation, fullReplyBudget, readSolicitation } from './advertise.ts';
import { etherTypeIpv6, icmpTypeOffset, nextHeaderOffset } from './frame.ts';

export interface RouterAdvertiserOptions {
  readonly interface: string;
  /** Called for every solicitation. Only farm machines in their boot loader get a reply. */
  readonly isLoading: (mac: Mac) => boolean;
  readonly log: Log;
  readonly clock: Clock;
}

export interface RouterAdvertiser extends Service {
  /** Event counts since startup: `received`, `sent`, `dropped`, `garbage`, `no-address` and each `IgnoreReason`. */
  counters(): ReadonlyMap<string, number>;
}

// BPF filter: next header is ICMPv6 and type is router solicitation.
const solicitationsOnly: readonly FilterInstruction[] = [
  [0x30, 0, 0, nextHeaderOffset],
  [0x15, 0, 3, 58],
  [0x30, 0, 0, icmpTypeOffset],
  [0x15, 0, 1, 133],
  [0x06, 0, 0, 0xffff],
  [0x06, 0, 0, 0],
];

/**
 * The all-routers multicast group, ff02::2 (RFC 4291 2.7.1). MLD-snooping switches forward solicitations only to its
 * members.
 */
const allRouters = Buffer.from('ff020000000000000000000000000002', 'hex');

/** Logged whenever the service becomes unavailable. */
const consequence = 'iPXE waits 4 to 16 s for an IPv6 router at each boot';

/** Never throws, since nodes only boot more slowly without this service. Failures are logged and retried. */
export async function startRouterAdvertiser(options: RouterAdvertiserOptions): Promise<RouterAdvertiser> {
  const { interface: name, isLoading, log, clock } = options;
  const counters = new Map<string, number>();
  const count = (what: string) => counters.set(what, (counters.get(what) ?? 0) + 1);

  let ownMac: Mac | undefined;
  let budget = fullReplyBudget(clock.now());
  let lastErrorCode: string | undefined;
  let addressKind: LinkLocal['kind'] = 'address';
  const garbage = new Set<string>();

  const sourceAddress = (): Buffer | undefined => {
    const found = linkLocal(name);
    if (found.kind === 'none' && addressKind !== 'none') {
      const hint = `allow IPv6 there with: sysctl -w net/ipv6/conf/${name}/disable_ipv6=0`;
      log('warn', 'ra.no-address', {
        interface: name,
        reason: `${name} has no IPv6 link-local address`,
        consequence,
        hint,
      });
    }
    addressKind = found.kind;
    return found.kind === 'address' ? found.address : undefined;
  };

  const answer = (bytes: Buffer) => {
    const { frame, message } = readSolicitation(bytes);
    const decision = evaluateSolicitation(frame, message, isLoading, budget, clock.now());
    budget = decision.budget;
    const { verdict } = decision;
    if (verdict.kind === 'silent') {
      count(verdict.why);
      log('debug', 'ra.ignore', { mac: frame.from, reason: verdict.why });
      return;
    }
    const source = sourceAddress();
    const sent =
      source !== undefined &&
      ownMac !== undefined &&
      frameSocket.send(advertisement(ownMac, source, verdict.to, verdict.destination));
    count(sent ? 'sent' : source === undefined ? 'no-address' : 'dropped');
    if (sent) log('debug', 'ra.sent', { mac: verdict.to });
  };

  const frameSocket = openFrameSocket({
    interface: name,
    etherType: etherTypeIpv6,
    filter: solicitationsOnly,
    groups: [allRouters],
    onOpen: (address) => {
      ownMac = address;
      if (lastErrorCode !== undefined) log('info', 'ra.ready', { interface: name });
      lastErrorCode = undefined;
    },
    onLost: (error, retryMilliseconds) => {
      ownMac = undefined;
      // Retries continue forever, so log each reason once.
      if (lastErrorCode !== error.code)
        log('warn', 'ra.lost', {
          interface: name,
          reason: errorMessage(error),
          hint: error.hint,
          retryMilliseconds,
          consequence,
        });
      lastErrorCode = error.code;
    },
    onFrame: (bytes) => {
      count('received');
      try {
        answer(bytes);
      } catch (error) {
        count('garbage');
        const code = error instanceof WireError ? error.code : 'fault';
        // Any host can flood bad frames, so log each kind once.
        if (!garbage.has(code)) log('warn', 'ra.garbage', { interface: name, code, detail: errorMessage(error) });
        garbage.add(code);
      }
    },
  });
  await frameSocket.tried;

  return {
    name: 'ra',
    sockets: ownMac === undefined ? [] : [`icmp6 on ${name}`],
    counters: () => new Map(counters),
    close: () => frameSocket.close(),
  };
}
