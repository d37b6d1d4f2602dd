// File lock RPCs between a job's node and its home node, which holds the locks. See
// src/agent/jobs/self-contained/locks/README.md.

import * as z from 'zod/mini';
import {
  flag,
  type InferShape,
  integer,
  listOf,
  mapped,
  object,
  objectParser,
  optional,
  refined,
  text,
  textMatching,
} from '../../base/json/schemas.ts';
import { defineCall, readNothing } from '../../cluster/messages/envelope.ts';

/** Parses a 64-bit number encoded as a string. */
const digits = mapped(textMatching(/^\d{1,20}$/), BigInt);
const position = refined(digits, (value) => value < 2n ** 63n, 'beyond the end of any file');

/** Parses a root mount's server address. A job that migrates with an exclusive lock gets a dedicated one. */
export const rootAddress = textMatching(/^127(?:\.\d{1,3}){3}$/);

const range = { start: position, end: position, exclusive: flag };
export const readRange = objectParser(() => range);

/** Recursively converts bigints to strings for JSON. */
export function stringifyBigInts(value: unknown): unknown {
  if (typeof value === 'bigint') return String(value);
  if (Array.isArray(value)) return value.map(stringifyBigInts);
  return typeof value === 'object' && value !== null
    ? Object.fromEntries(Object.entries(value).map(([name, each]) => [name, stringifyBigInts(each)]))
    : value;
}

/** Identifies a lock owner by boot id, root mount address and the kernel's id for the process or open file. */
export const lockOwnerFields = { boot: text, root: rootAddress, svid: integer };

const request = {
  ...lockOwnerFields,
  /** NFS file handle, in hex. */
  handle: textMatching(/^[0-9a-f]{48}$/),
  act: z.enum(['lock', 'unlock', 'test']),
  ...range,
};
export type LockRequest = InferShape<typeof request>;

/** `stale`: the file is gone. `failed`: the home node cannot take the lock. `conflict`: the lock found by a test. */
const readOutcome = objectParser(() => ({
  outcome: z.enum(['granted', 'denied', 'stale', 'failed']),
  conflict: optional(object(range)),
}));
export type LockOutcome = ReturnType<typeof readOutcome>;

/** Takes, releases or tests a lock. Non-blocking and idempotent. */
export const fileLockCall = defineCall(
  'locks.do',
  objectParser(() => request),
  readOutcome,
);

export const maxLocksPerHome = 4096;

const handoverFields = {
  /** Lock successor: the root mount address on which the job will be restored. */
  heir: rootAddress,
  /** The job's exclusive locks in the keeper, by root mount, inode and first byte. */
  kept: listOf(maxLocksPerHome, object({ root: rootAddress, file: digits, start: position })),
  /** Descriptors with an exclusive flock(2), if the job is on its home node. */
  own: listOf(maxLocksPerHome, object({ pid: integer, fd: integer })),
};
export type LockHandover = InferShape<typeof handoverFields>;

/** Allows a frozen job's next copy to take its exclusive locks while this copy still holds them. */
export const lockHandoverCall = defineCall(
  'locks.pass',
  objectParser(() => handoverFields),
  readNothing,
);

/** Queries a node's boot id. */
export const bootCall = defineCall(
  'locks.boot',
  () => ({}),
  objectParser(() => ({ boot: text })),
);
