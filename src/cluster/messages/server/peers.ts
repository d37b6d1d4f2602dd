// Requests of sealed agents for pair keys, trusted nodes and logins, and their replies. See
// src/features/sealed/README.md.
import {
  flag,
  integer,
  listOf,
  object,
  objectParser,
  optional,
  text,
  textMatching,
} from '../../../base/json/schemas.ts';
import { nodeId } from '../job-spec.ts';

/** Query: `known`, the stamp of the keys that the agent has. */
export const pairKeysPath = '/agent/pair-keys';
/** Query: `id`, the node whose users are wanted. */
export const loginsPath = '/agent/logins';

const maxEntries = 65_536;

/**
 * `keys`: one for each other node that has booted. `trusted`: the ids of `trusted_nodes`, which `trustsAll` replaces if
 * that is every node. They are absent if `stamp` is the one that the agent knows.
 */
export const readPairKeys = objectParser(() => ({
  stamp: text,
  keys: optional(listOf(maxEntries, object({ id: nodeId, key: textMatching(/^[0-9a-f]{64}$/) }))),
  trusted: optional(listOf(maxEntries, nodeId)),
  trustsAll: optional(flag),
}));
export type PairKeysReply = ReturnType<typeof readPairKeys>;

/** `groups`: the user's supplementary groups in farm.yaml, or in the directory. */
const readLogin = objectParser(() => ({ uid: integer, gid: integer, groups: listOf(maxEntries, integer) }));
export type Login = ReturnType<typeof readLogin>;

export const readLogins = objectParser(() => ({ logins: listOf(maxEntries, readLogin.schema) }));
export type LoginsReply = ReturnType<typeof readLogins>;
