// The questions about file locks between the node where a job runs and its home, which keeps them. docs/decisions/job-locks.md

import { flag, text, whole, word } from '../../base/fields.ts';
import { callOf, readNothing } from './envelope.ts';
import { type FieldReader, inner, listOf, optional, type Shaped, shape, tested, wordOf } from './shapes.ts';

/** Reads a number that may need 64 bits, and so is written as text. */
const digits: FieldReader<bigint> = (from, name) => BigInt(word(from, name, /^\d{1,20}$/));
const position = tested(digits, (value) => value < 2n ** 63n, 'beyond the end of any file');

/** Reads the address under which a root is mounted. A job that moves with an exclusive lock gets a root with an address of its own. */
export const rootAddress: FieldReader<string> = (from, name) => word(from, name, /^127(?:\.\d{1,3}){3}$/);

const range = { start: position, end: position, exclusive: flag };
export const readRange = shape(range);

/** Returns a value in which each large number is text, as JSON can carry it. */
export function withDigits(value: unknown): unknown {
  if (typeof value === 'bigint') return String(value);
  if (Array.isArray(value)) return value.map(withDigits);
  return typeof value === 'object' && value !== null ? Object.fromEntries(Object.entries(value).map(([name, each]) => [name, withDigits(each)])) : value;
}

/** The owner of a lock on the node that asks: the boot of that node, the address of the root, and the kernel's number for the process or open file. */
export const owner = { boot: text, root: rootAddress, svid: whole };

const request = {
  ...owner,
  /** The file's handle of NFS, in hex. */
  handle: (from, name) => word(from, name, /^[0-9a-f]{48}$/),
  act: wordOf(['lock', 'unlock', 'test']),
  ...range,
} satisfies Record<string, FieldReader<unknown>>;
export type LockRequest = Shaped<typeof request>;

/** `stale`: the file is gone. `failed`: the home cannot take the lock. `conflict`: the lock that is in the way of a test. */
const readOutcome = shape({ outcome: wordOf(['granted', 'denied', 'stale', 'failed']), conflict: optional(inner(range)) });
export type LockOutcome = ReturnType<typeof readOutcome>;

/** Asks a home to take, free or test a lock. The home never waits for a lock, and a question may be asked twice. */
export const fileLockCall = callOf('locks.do', shape(request), readOutcome);

/** Most locks that a home keeps for all its jobs. */
export const locksMax = 4096;

const passing = {
  /** The address of the root on which the job will be restored. */
  heir: rootAddress,
  /** The exclusive locks that the home keeps for the job: by the root, the file's number there, and the first byte. */
  kept: listOf(locksMax, inner({ root: rootAddress, file: digits, start: position })),
  /** The descriptors by which the job itself has an exclusive flock(2), if it is at home. */
  own: listOf(locksMax, inner({ pid: whole, fd: whole })),
};
export type Passing = Shaped<typeof passing>;

/** Tells a home that a job stands for a move, and that its next copy may take its exclusive locks while this copy still has them. */
export const passCall = callOf('locks.pass', shape(passing), readNothing);

/** Asks a node in which boot it is. Agents that keep no locks do not know this question. */
export const bootCall = callOf('locks.boot', () => ({}), shape({ boot: text }));
