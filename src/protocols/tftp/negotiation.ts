// TFTP option negotiation (RFC 2347): blksize (2348), timeout and tsize (2349), windowsize (7440).
import type { TftpOption } from './packet.ts';

export interface NegotiatedOptions {
  /** Payload bytes per DATA packet; the last packet is shorter. */
  readonly blksize: number;
  /** DATA packets per ACK. */
  readonly windowsize: number;
  /** The client's retransmission timeout in seconds. */
  readonly timeout: number | undefined;
  /** OACK options, in the client's order and spelling. If empty, no OACK is sent. */
  readonly reply: readonly TftpOption[];
}

export interface DownloadOptions extends NegotiatedOptions {
  /** Bytes in the transfer, after any conversion to netascii. */
  readonly size: number;
}

export interface NegotiatedUploadOptions extends NegotiatedOptions {
  /** The client's tsize (RFC 2349). */
  readonly announced: number | undefined;
}

export interface OptionLimits {
  readonly blksize: number;
  readonly windowsize: number;
}

/** RFC 1350's block size, used if none is negotiated. */
const defaultBlksize = 512;
/** Smallest and largest block size (RFC 2348). */
const blksizeRange = [8, 65_464] as const;
/** RFC 7440 allows 65535, but the window must stay within half the block number space to be unambiguous. */
const windowsizeRange = [1, 32_767] as const;
/**
 * The most bytes in a window. Linux's default receive buffer is 212,992 bytes, but it charges an 8 KiB packet twice its
 * size.
 */
const maxWindowBytes = 65_536;
/** Smallest and largest timeout in seconds (RFC 2349). */
const timeoutRange = [1, 255] as const;

/** Sends `tsize` only on request, since some EFI clients reject it otherwise. */
export function negotiateDownload(requested: readonly TftpOption[], size: number, max: OptionLimits): DownloadOptions {
  // curl (at least up to 7.88) fails on "tsize 0", and RFC 2347 allows omitting any option.
  return { size, ...negotiate(requested, max, size > 0 ? () => size : () => undefined) };
}

/** Records and echoes the client's `tsize` (RFC 2349). */
export function negotiateUpload(requested: readonly TftpOption[], max: OptionLimits): NegotiatedUploadOptions {
  let announced: number | undefined;
  const options = negotiate(requested, max, (size) => {
    announced = size;
    return size;
  });
  return { ...options, announced };
}

/**
 * Accepts known, valid options, never above the requested value; others keep their defaults (RFC 2347). The first
 * duplicate wins. The `tsize` callback supplies that option's reply.
 */
function negotiate(
  requested: readonly TftpOption[],
  max: OptionLimits,
  tsize: (value: number) => number | undefined,
): NegotiatedOptions {
  const agreed = new Map<string, TftpOption & { readonly answer: number }>();
  const seen = new Set<string>();
  for (const { name, value } of requested) {
    const key = name.toLowerCase();
    if (seen.has(key)) continue;
    seen.add(key);
    const answer = /^\d{1,15}$/.test(value) ? negotiateOption(key, Number(value), max, tsize) : undefined;
    if (answer !== undefined) agreed.set(key, { name, value, answer });
  }
  const blksize = agreed.get('blksize')?.answer ?? defaultBlksize;
  const window = agreed.get('windowsize');
  const windowsize = Math.min(window?.answer ?? 1, Math.max(1, Math.floor(maxWindowBytes / blksize)));
  if (window !== undefined) agreed.set('windowsize', { ...window, answer: windowsize });
  const reply = [...agreed.values()].map(({ name, answer }) => ({ name, value: String(answer) }));
  return { blksize, windowsize, timeout: agreed.get('timeout')?.answer, reply };
}

/** Returns undefined to omit the option. */
function negotiateOption(
  key: string,
  value: number,
  max: OptionLimits,
  tsize: (value: number) => number | undefined,
): number | undefined {
  switch (key) {
    case 'blksize':
      return value < blksizeRange[0] ? undefined : Math.min(value, max.blksize, blksizeRange[1]);
    case 'windowsize':
      return value < windowsizeRange[0] ? undefined : Math.min(value, max.windowsize, windowsizeRange[1]);
    case 'timeout':
      return value < timeoutRange[0] || value > timeoutRange[1] ? undefined : value;
    case 'tsize':
      return tsize(value);
    default:
      return undefined;
  }
}

/**
 * Returns the number of DATA packets. The last must be short, so it is empty if the size is a multiple of `blksize`
 * (RFC 1350 6).
 */
export function blockCount(options: DownloadOptions): number {
  return Math.floor(options.size / options.blksize) + 1;
}
