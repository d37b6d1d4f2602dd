// Records what a node has done since its boot last made progress, and finds the cause if it is stuck. Pure.
//
// Each step of a boot names the next: an offer names a loader, a loader asks for its menu, a kernel for an address. A
// boot is stuck if that request does not come in time, if the same loader comes again and again, or if the request
// comes under an address that is not the node's. A menu or a kernel starts a new trail, and the initramfs ends it.
import type { Ipv4, Mac } from '../../../base/addresses.ts';
import { isIpxeFile } from '../../../boot/loader-choice.ts';

/** A step of a node's boot. `file` is the boot file's name without its directory. */
export type Step =
  /** farm has named a boot file. `hasAddress`: the client has gone on to take a server's offer of an address. */
  | { readonly kind: 'offered'; readonly file: string; readonly isIpxe: boolean; readonly hasAddress: boolean }
  /** The TFTP server does not have the file. */
  | { readonly kind: 'missing'; readonly file: string }
  /** The phases of a loader's download. It is `receiving` once the client has replied to the server's first packet. */
  | { readonly kind: 'requested' | 'receiving' | 'interrupted' | 'loaded'; readonly file: string }
  | { readonly kind: 'autoexec' | 'menu' | 'kernel' };

/** An address that a node has used instead of its own. */
export interface ForeignAddress {
  readonly address: Ipv4;
  readonly mac: Mac | undefined;
  /** The DHCP server that gave it, if farm has heard that. */
  readonly server?: Ipv4 | undefined;
}

/** Times are in milliseconds since the epoch. */
export interface Trail {
  readonly step?: Step | undefined;
  /** When the node got to this step. Repeating it does not count. */
  readonly since: number;
  readonly lastSeen: number;
  /** Complete downloads of each loader. */
  readonly downloads?: Readonly<Record<string, number>> | undefined;
  /** The last loader that was requested had been offered to a ROM, so that a repetition is a new boot. */
  readonly isFromRom?: boolean | undefined;
  readonly foreign?: ForeignAddress | undefined;
  /** An unknown MAC address that was refused with the node's IP address. */
  readonly stranger?: Mac | undefined;
}

/** A router may ping before it offers an address, and iPXE then waits up to 15 s for an IPv6 router. */
const requestTimeoutMs = 30_000;

/** A loader resets the NIC, after which spanning tree may block its port for 30 s. */
const loaderTimeoutMs = 60_000;

/**
 * The number of downloads that makes a loop. Some firmware downloads a file twice, the first time to learn its size.
 */
const loopDownloads = 3;

/** After this much silence, a download belongs to another attempt rather than to a loop. */
const loopPauseMs = 120_000;

/** Returns the trail after a step. */
export function follow(before: Trail | undefined, step: Step, now: number): Trail {
  if (before === undefined || step.kind === 'menu' || step.kind === 'kernel')
    return { step, since: now, lastSeen: now };
  const { step: last } = before;
  const pauseMs = now - before.lastSeen;
  const downloads = pauseMs < loopPauseMs && before.stranger === undefined ? before.downloads : undefined;
  const same = { ...before, downloads, lastSeen: now };
  if (!replaces(step, last, pauseMs)) return same;
  if (step.kind === 'offered' && last?.kind === 'offered' && pauseMs < loopPauseMs)
    return { ...same, step: { ...step, hasAddress: step.hasAddress || last.hasAddress } };
  const next = { ...same, step, since: now };
  if (step.kind === 'loaded')
    return { ...next, downloads: { ...downloads, [step.file]: (downloads?.[step.file] ?? 0) + 1 } };
  if (step.kind === 'offered') return { ...next, stranger: undefined };
  // The other steps are requests from the node's own address.
  const isFromRom = step.kind === 'requested' ? last?.kind === 'offered' && !last.isIpxe : before.isFromRom;
  return { ...next, isFromRom, foreign: undefined, stranger: undefined };
}

/** Returns the trail after a request of a stranger that has the node's address. Its `downloads` are the stranger's. */
export function followStranger(
  before: Trail | undefined,
  stranger: Mac,
  loader: string | undefined,
  now: number,
): Trail {
  const continues = before?.stranger === stranger && now - before.lastSeen < loopPauseMs;
  // A request for a menu shows that the loader has got out of any loop.
  const counts = continues && loader !== undefined ? before.downloads : undefined;
  const downloads = loader === undefined ? undefined : { ...counts, [loader]: (counts?.[loader] ?? 0) + 1 };
  return { since: now, lastSeen: now, stranger, downloads };
}

/** Returns false if a step says less about the boot than the last one, which came `pauseMs` earlier. */
function replaces(step: Step, last: Step | undefined, pauseMs: number): boolean {
  const follows = (...kinds: readonly Step['kind'][]): boolean => kinds.some((kind) => kind === last?.kind);
  const isDownloading = follows('requested', 'receiving', 'interrupted');
  const hasFailed = follows('missing', 'requested', 'interrupted') && pauseMs < loopPauseMs;
  switch (step.kind) {
    case 'offered':
      return !hasFailed;
    case 'missing':
      // A loader that runs probes for optional files.
      return follows('offered', 'requested') || (pauseMs >= requestTimeoutMs && !hasFailed);
    case 'requested':
      return !isDownloading || pauseMs >= loopPauseMs;
    case 'receiving':
      return follows('requested');
    case 'interrupted':
      // A transfer that the client has left for a second one may time out after the boot has gone on.
      return follows('receiving');
    case 'loaded':
      return isDownloading;
    default:
      return !follows(step.kind);
  }
}

/** Returns the loader that loads itself, if there is one. Only iPXE asks the DHCP server again. */
export function loopingLoader(trail: Trail): string | undefined {
  return trail.isFromRom === true ? undefined : repeatedLoaders(trail).find(isIpxeFile);
}

/** Returns true if the request that should follow the trail's step is overdue. */
export function isOverdue(trail: Trail, now: number): boolean {
  const { step, since } = trail;
  if (step?.kind !== 'loaded') return now - since >= requestTimeoutMs;
  // A firmware that starts over at once is never silent.
  return now - since >= loaderTimeoutMs || repeatedLoaders(trail).includes(step.file);
}

function repeatedLoaders({ downloads = {} }: Trail): readonly string[] {
  return Object.entries(downloads).flatMap(([file, count]) => (count >= loopDownloads ? [file] : []));
}
