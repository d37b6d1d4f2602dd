// The files in /run that describe jobs and stays. The agent writes `record`, for the next agent, and farm-deputy `status`.
import { mkdirSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import * as z from 'zod/mini';
import { replaceFileUnsynced } from '../../../base/files/replace-file.ts';
import { readJson } from '../../../base/json/read.ts';
import {
  flag,
  integer,
  listOf,
  nonNegative,
  object,
  objectParser,
  optional,
  text,
} from '../../../base/json/schemas.ts';
import { maxNodeId } from '../../../cluster/map/map-entry.ts';
import { maxListedArgs } from '../../../cluster/messages/server/jobs.ts';
import { readGuestIdentity } from '../../messages/adoption.ts';
import { readJobOffer } from '../../messages/moves.ts';
import { maxInherited } from '../proc/descriptors.ts';
import { readTextOrEmpty } from '../proc/processes.ts';

const processId = { pid: integer, start: integer };

/** The nodes that a user has named herself, unlike those that `migrate PID balance` or `mosrun -b` chose for her. */
const readNamedNodes = objectParser(() => ({ uid: integer, nodes: listOf(maxNodeId, integer) }));
export type NamedNodes = ReturnType<typeof readNamedNodes>;

export const readAdoptionRecord = objectParser(() => ({
  ...processId,
  /** The node of the current stay. */
  node: optional(integer),
  deputy: optional(object(processId)),
  /** The node to which its user has last moved it. */
  chosenNode: optional(integer),
  named: optional(readNamedNodes.schema),
  /** True once it has a limit on CPU time that counts `awayMs`. */
  hasCpuLimit: optional(flag),
  /** The user to tell if the process is killed. It is recorded before the first stay. */
  owner: optional(object({ uid: integer, command: text, leader: optional(object(processId)) })),
  /** Numbers the requests to its deputy. */
  attempt: integer,
  moves: integer,
  /** CPU time of finished stays. */
  awayMs: nonNegative,
  /** The first and the latest move, in milliseconds since the epoch. */
  began: integer,
  since: integer,
}));
export type AdoptionRecord = ReturnType<typeof readAdoptionRecord>;

/** An ordinary mosrun job, by its first process. */
export const readMosrunJob = objectParser(() => ({
  ...processId,
  /** Shortened for display. */
  args: listOf(maxListedArgs, text),
  directory: text,
  began: integer,
  /** The node where its processes are to compute, if a user has chosen one. */
  node: optional(integer),
  named: optional(readNamedNodes.schema),
  /** mosrun -j, -c, -i and --portable. */
  allowed: optional(listOf(maxNodeId, integer)),
  hint: optional(z.enum(['cpu', 'io'])),
  portable: optional(flag),
  /** mosrun --allow-unprotected. */
  allowsUnprotected: optional(flag),
  /** The files of mosrun's standard streams, and its other descriptors. */
  streams: listOf(3, text),
  inherited: listOf(maxInherited, object({ fd: integer, file: text })),
}));
export type MosrunJob = ReturnType<typeof readMosrunJob>;

/** The numbers of `Protection` in deputy/protocol.h, for a request. */
export const protectionNumbers = { none: 0, preferred: 1, required: 2 } as const;
export type Protection = keyof typeof protectionNumbers;

/** The terms of a stay that nobody has asked for, with which the request begins. */
export interface Terms {
  /** True if the balancer has chosen the stay to save CPU time, so that its failure must leave no trace. */
  readonly isTrial: boolean;
  /** True if the process may hold file locks only at home. */
  readonly avoidsLocks: boolean;
}

/** Writes the file that deputy/home/home.c reads. */
export function writeRequest(directory: string, request: string, { isTrial, avoidsLocks }: Terms): void {
  writeState(directory, 'request', `${Number(isTrial)} ${Number(avoidsLocks)} ${request}`);
}

/** Written by deputy/home/status.c. */
export const readDeputyStatus = objectParser(() => ({
  /** The `agentProtocol` of the agent that has started it. */
  protocol: integer,
  attempt: integer,
  /** `lost`: the deputy had to kill the process. */
  phase: z.enum(['away', 'home', 'ended', 'lost']),
  hasLeft: flag,
  reason: text,
  /**
   * `instruction`: it came home for an instruction that the other CPU lacks. `cpu-clock`: it read its CPU clock early
   * in a trial. `file-lock`: it takes or holds a file lock.
   */
  reasonCode: text,
  isNodeLost: flag,
  /** True if the deputy keeps running after the stay, and takes the next request. */
  isFollowed: flag,
  /** True while the process would survive the loss of its node. */
  isProtected: flag,
  /** True if the process has stayed or come home only because it could not be protected. */
  needsConsent: flag,
  /** True while it handles SIGINT or SIGTERM without protection. That lasts for a few seconds. */
  isEnding: flag,
  checkpoints: nonNegative,
  cpuMs: nonNegative,
  /** The program's own computing, and the time that being away has taken from it. */
  workMs: nonNegative,
  lostMs: nonNegative,
  /** The CPU time of the deputy and the original: in the whole stay, and until it had left. */
  homeCpuMs: nonNegative,
  departureCpuMs: nonNegative,
  /** The real time for which its departure has frozen it, and at last its return. */
  frozenMs: nonNegative,
  /** Time that its trips have taken beyond the calls themselves. */
  overheadMs: nonNegative,
  trips: nonNegative,
  memory: nonNegative,
  /** Read and written by the other node itself. */
  delegatedBytes: nonNegative,
}));
export type DeputyStatus = ReturnType<typeof readDeputyStatus>;

/** Returns the time away that a process has used again at home, where Linux counts it too: deputy/home/repay.h. */
export function readRepaidMs(directory: string): number {
  return Number(readTextOrEmpty(join(directory, 'repaid')));
}

export const readGuestRecord = objectParser(() => ({
  /** The name of its directory. */
  name: text,
  offer: readJobOffer.schema,
  identity: readGuestIdentity.schema,
  deputy: object(processId),
}));
export type GuestRecord = ReturnType<typeof readGuestRecord>;

/** Written by deputy/guest/guest.c. `pid`: the copy, or 0 while there is none. */
export const readGuestStatus = objectParser(() => ({
  pid: integer,
  cpuMs: nonNegative,
  overheadMs: nonNegative,
  memory: nonNegative,
  /** Bytes of delegated files in /mfs, the time that they took, the node of the latest, and bytes to and from home. */
  dataBytes: nonNegative,
  dataMs: nonNegative,
  dataNode: integer,
  linkBytes: nonNegative,
}));
export type GuestStatus = ReturnType<typeof readGuestStatus>;

/** Returns undefined if the file is missing. */
export function readState<State>(directory: string, name: string, read: (value: unknown) => State): State | undefined {
  const json = readTextOrEmpty(join(directory, name));
  return json === '' ? undefined : readJson(json, read);
}

export function writeState(directory: string, name: string, contents: string): void {
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  replaceFileUnsynced(join(directory, name), contents);
}

/** Returns the records that an earlier agent has left in the subdirectories of `directory`. */
export function findRecords<State>(directory: string, read: (value: unknown) => State): readonly State[] {
  mkdirSync(directory, { recursive: true, mode: 0o700 });
  return readdirSync(directory).flatMap((name) => readState(join(directory, name), 'record', read) ?? []);
}
