// RPCs between the home of an adopted process and the node where it computes. See src/agent/jobs/adoption/README.md.

import * as z from 'zod/mini';
import {
  flag,
  integer,
  integerIn,
  listOf,
  nonNegative,
  objectParser,
  optional,
  refined,
  textUpTo,
} from '../../base/json/schemas.ts';
import { jobIdSchema } from '../../cluster/job-id.ts';
import { maxNodeId } from '../../cluster/map/map-entry.ts';
import { defineCall, readNothing } from '../../cluster/messages/envelope.ts';
import { moveReasons } from '../balancing-rules/situation.ts';
import { readJobOffer } from './moves.ts';

/** One key of 32 bytes for each direction. */
export const deputyKeyBytes = 64;

export const maxAvoidedCpus = 32;

/** Nodes whose CPUs have the same features give the same name. */
const cpuModel = textUpTo(64);
const features = listOf(1000, textUpTo(64));

/** Describes a process on its host. `used`: CPU time so far, in milliseconds. */
export const readGuestIdentity = objectParser(() => ({
  pid: integer,
  uid: integer,
  gid: integer,
  command: textUpTo(64),
  moves: integer,
  used: nonNegative,
}));

const requirements = {
  /** CPU features of the home, and those that the program depends on. */
  homeFeatures: features,
  neededFeatures: features,
  /** The CPUs on which the program has met an instruction that they lack. */
  avoidedCpus: listOf(maxAvoidedCpus, cpuModel),
};
const readRequirements = objectParser(() => requirements);
export type HostRequirements = ReturnType<typeof readRequirements>;

/** Asks whether a node could host a process. `unfit`: why not. Fails if the node takes no guests. */
export const probeCall = defineCall(
  'adoption.probe',
  readRequirements,
  objectParser(() => ({ unfit: optional(textUpTo(500)) })),
);

const readHostRequest = objectParser(() => ({
  ...requirements,
  offer: readJobOffer.schema,
  key: refined(textUpTo(2 * deputyKeyBytes), (key) => /^[0-9a-f]{128}$/.test(key), 'not a key'),
  identity: readGuestIdentity.schema,
}));
export type HostRequest = ReturnType<typeof readHostRequest>;

export const maxCommonDirectories = 16;
/** `source`: `SERVER:PATH` for a shared path, `/NAME/VERSION` for an image. */
const readCommonDirectory = objectParser(() => ({ path: textUpTo(255), source: textUpTo(255) }));
export type CommonDirectory = ReturnType<typeof readCommonDirectory>;

/**
 * Asks a node to host the copy of a process. `port`: the TCP port on which it awaits the deputy. `directories`: those
 * that other nodes may have too; absent if the node takes no delegated files, since it is sealed.
 */
export const hostCall = defineCall(
  'adoption.host',
  readHostRequest,
  objectParser(() => ({
    port: integerIn(1, 65535),
    directories: optional(listOf(maxCommonDirectories, readCommonDirectory.schema)),
    cpuModel,
  })),
);
export type HostReply = ReturnType<typeof hostCall.readReply>;

/** Tells a node that the process which it awaits with this key does not come. */
export const cancelCall = defineCall(
  'adoption.cancel',
  objectParser(() => ({ key: textUpTo(2 * deputyKeyBytes) })),
  readNothing,
);

/**
 * The host's balancer asks the home to move a process. `waits`: the fraction of its time that it waits for trips.
 * `locked`: its user has forbidden moves. `stays`: it does not move. `avoided`: the nodes where it cannot or may not
 * run.
 */
export const moveOnCall = defineCall(
  'adoption.move',
  objectParser(() => ({
    job: jobIdSchema,
    to: integerIn(1),
    reason: z.enum(moveReasons),
    waits: nonNegative,
  })),
  objectParser(() => ({ locked: flag, stays: flag, avoided: listOf(maxNodeId, integer) })),
);
export type MoveOnRequest = ReturnType<typeof moveOnCall.readRequest>;
