// Decides which descriptors of an adopted program are shared with other programs and so must stay with its deputy.
// Pure. See docs/jobs/adoption.md.
import { FarmError } from '../../../base/errors.ts';
import type { Descriptor } from './plain-process.ts';
import { isTerminal } from './refusals.ts';

/** A descriptor in the process tree, with details queried from the kernel. */
export interface Surveyed extends Descriptor {
  readonly type: 'file' | 'pipe' | 'fifo' | 'other';
  /** CRIU's name for a terminal, derived from its device and file system. */
  readonly device: string;
  /** Identifies the open file description (open(2)): equal for descriptors in the tree that share an offset. */
  readonly description: string;
  /** Other processes' descriptors for this file or pipe. `isShared`: same open file description. */
  readonly others: readonly (Descriptor & { readonly isShared: boolean })[];
}

/**
 * `w`: the deputy forwards writes. `r`: it reads while the program is blocked reading. `a`: it reads ahead, as the only
 * reader. `p`: the program keeps the file, and the deputy updates the offset for the parent.
 */
type ChannelKind = 'w' | 'r' | 'a' | 'p';

export interface Channel {
  readonly kind: ChannelKind;
  /** The descriptor that the deputy keeps. */
  readonly fd: number;
  readonly isTerminal: boolean;
  /** The name for CRIU's `--external`, if needed. `inherited` is the name for `--inherit-fd`. */
  readonly external: string | undefined;
  readonly inherited: string;
}

export const channelWord = ({ kind, fd, isTerminal: terminal }: Channel): string =>
  `${kind}${fd}${terminal ? 't' : ''}`;

const [readOnly, writeOnly, appends] = [0, 1, 0o2000];
const accessOf = ({ flags }: Descriptor): number => flags & 3;

/**
 * Returns the channels of process `pid`. `waiting`: ancestors blocked until it exits. Throws `FarmError`
 * `process.immovable` for a descriptor that a deputy cannot proxy.
 */
export function channelsOf(
  pid: number,
  descriptors: readonly Surveyed[],
  waiting: ReadonlySet<number>,
): readonly Channel[] {
  const byFile = new Map<string, Surveyed[]>();
  for (const each of descriptors)
    byFile.set(`${each.mount} ${each.inode} ${each.link}`, [
      ...(byFile.get(`${each.mount} ${each.inode} ${each.link}`) ?? []),
      each,
    ]);
  return [...byFile.values()].flatMap((same) => {
    const [one] = same;
    if (one === undefined) return [];
    const keptOf = (some: readonly Surveyed[]): number => {
      const fds = some.filter((each) => each.pid === pid).map(({ fd }) => fd);
      if (fds.length === 0) throw refusal(`only a child of it has ${one.link}, which other programs have too`);
      return fds.includes(2) ? 2 : Math.min(...fds); // the deputy keeps descriptor 2 anyway
    };
    if (isTerminal(one)) return ofTerminal(one, same, keptOf);
    if (one.type === 'pipe') return ofPipe(one, same, keptOf);
    if (one.type === 'file') return ofFile(one, same, keptOf, waiting);
    if (same.some(isLocked)) throw refusal(`it holds a lock on ${one.link}, which is not a regular file`);
    if (one.type === 'fifo') throw refusal(`it has the named pipe ${one.link} open`);
    if (one.link.startsWith('anon_inode:') && same.some(isShared))
      throw refusal(`it shares ${one.link} with another program`);
    return [];
  });
}

type Kept = (some: readonly Surveyed[]) => number;

function ofTerminal({ device }: Surveyed, same: readonly Surveyed[], keptOf: Kept): readonly Channel[] {
  const sides = [
    { kind: 'r', some: same.filter((each) => accessOf(each) !== writeOnly) },
    { kind: 'w', some: same.filter((each) => accessOf(each) !== readOnly) },
  ] as const;
  return sides.flatMap(({ kind, some }) =>
    some.length === 0 ? [] : [{ kind, fd: keptOf(some), isTerminal: true, external: device, inherited: device }],
  );
}

function ofPipe(one: Surveyed, same: readonly Surveyed[], keptOf: Kept): readonly Channel[] {
  const { link, others } = one;
  if (others.length === 0) return []; // both ends move, or the other end is closed
  if (accessOf(one) > writeOnly || same.some((each) => accessOf(each) !== accessOf(one)))
    throw refusal(`it reads and writes ${link}, as other programs do`);
  const hasOtherReaders = others.some((other) => accessOf(other) !== writeOnly);
  const kind = accessOf(one) === writeOnly ? 'w' : hasOtherReaders ? 'r' : 'a';
  return [{ kind, fd: keptOf(same), isTerminal: false, external: undefined, inherited: link }];
}

function ofFile(
  one: Surveyed,
  same: readonly Surveyed[],
  keptOf: Kept,
  waiting: ReadonlySet<number>,
): readonly Channel[] {
  const { link, mount, inode } = one;
  const isRemoved = link.endsWith(' (deleted)') || /\/\.nfs[0-9a-f]{16,}$/.test(link);
  const isAppended = (each: Surveyed): boolean => (each.flags & appends) !== 0 && accessOf(each) !== readOnly;
  // Two nodes that append to one file overwrite each other's lines: open(2), O_APPEND on NFS.
  const needsDeputy = (each: Surveyed): boolean =>
    (isAppended(each) && (each.fd <= 2 || each.others.length > 0)) ||
    each.others.some((other) => isRemoved || (other.isShared && !waiting.has(other.pid)));
  // The deputy or the other process would still hold the lock after the program closed the file.
  if (same.some(isLocked) && same.some((each) => needsDeputy(each) || isShared(each) || each.fd === 2))
    throw refusal(
      `it holds a lock on ${link} together with other programs`,
      'start it with mosrun, or with flock --close',
    );
  const descriptions = [...new Set(same.map(({ description }) => description))].map((name) =>
    same.filter(({ description }) => description === name),
  );
  if (!same.some(needsDeputy))
    return descriptions
      .filter((some) => some.some(isShared))
      .map((some) => ({ kind: 'p', fd: keptOf(some), isTerminal: false, external: undefined, inherited: '' }));
  // Programs tolerate a pipe as a standard stream, but may seek on other descriptors.
  if (!same.some((each) => each.fd <= 2 || isAppended(each)))
    throw refusal(`it shares its position in ${link} with other programs`);
  const kinds = new Set(same.map(directionOf));
  const [kind] = kinds;
  if (kind === undefined || kinds.size > 1 || (descriptions.length > 1 && !same.every(isAppended)))
    throw refusal(`it uses ${link} in several ways, together with other programs`);
  const external = `file[${mount.toString(16)}:${BigInt(inode).toString(16)}]`;
  // CRIU treats the name as a path and strips its first character as a leading slash. It substitutes a pipe for the
  // file only under the stripped name.
  return [{ kind, fd: keptOf(same), isTerminal: false, external, inherited: external.slice(1) }];
}

/** For a read-write file, infers the direction from the descriptor number. GNU parallel passes such files as output. */
function directionOf(descriptor: Descriptor): 'r' | 'w' | undefined {
  if (accessOf(descriptor) <= writeOnly) return accessOf(descriptor) === readOnly ? 'r' : 'w';
  return (['r', 'w', 'w'] as const)[descriptor.fd];
}

function isShared({ others }: Surveyed): boolean {
  return others.some((other) => other.isShared);
}

function isLocked({ locks }: Surveyed): boolean {
  return locks.length > 0;
}

function refusal(message: string, remedy = 'start it with mosrun, or let it run here'): FarmError {
  return new FarmError('process.immovable', message, remedy);
}
