// The interface of a trust policy: how far the server trusts its network and its nodes. trust.ts chooses one.
import type { Ipv4 } from '../base/addresses.ts';
import type { ValidationIssue } from '../base/validation-errors.ts';
import type { Login } from '../cluster/messages/server/peers.ts';
import type { Access } from '../protocols/nfs/access.ts';
import type { CallerCheck } from '../protocols/nfs/exports.ts';
import type { Farm, Network, Node } from './farm.ts';
import type { SharedPath } from './shared.ts';
import type { UserAccount } from './users/accounts.ts';

/** The users of one node. */
export interface NodeLogins {
  /** The farm's own users who are logged in. */
  readonly uids: readonly number[];
  /** The users of a directory who are logged in. */
  readonly others?: readonly Login[] | undefined;
  /** The users of a directory who have ever logged in, and so may have files in the node's root. */
  readonly otherUids?: readonly number[] | undefined;
}

/** The logins on each node, by its name. */
export type Logins = ReadonlyMap<string, NodeLogins>;

/** The checks of the identities that nodes claim in NFS calls. */
export interface CallerChecks {
  /** `sharedPath` is undefined for the node's root. */
  of(node: string, sharedPath: string | undefined, access: Pick<Access, 'anonuid' | 'anongid'>): CallerCheck;
  setLogins(logins: Logins): void;
}

/** The link through which nodes reach the services that only they may use. */
export interface Tunnel {
  /** The server's UDP port on the nodes' networks. */
  readonly port: number;
  /** The server's interface. */
  readonly nic: string;
  /** The beginning of that interface's name, which is the same for all farms. */
  readonly nicPrefix: string;
}

export interface NodeTrust {
  readonly name: string;
  /** False if a packet with a node's MAC or IP address proves nothing, unless it came through the node's tunnel. */
  readonly trustsAddresses: boolean;
  /** True if the server checks every login, so that users need a password and a PAM that asks the server. */
  readonly checksLogins: boolean;
  /** The paths that every node may mount, besides those of its profile. */
  readonly commonPaths: readonly SharedPath[];
  /** The kernel modules that a node needs to reach its root, besides the driver of its NIC. */
  readonly kernelModules: readonly string[];
  /** Returns the error of a `setting` that is safe only if all nodes are trusted, for the given `reason`. */
  refuse(setting: string, reason: string): readonly ValidationIssue[];
  /** Returns the server's address for NFS and all else that only nodes may use. */
  serverAddress(network: Pick<Network, 'server'>): Ipv4;
  /** Returns undefined if nodes reach those services directly. */
  tunnel(farm: Pick<Farm, 'directory'>): Tunnel | undefined;
  /** Returns the key that only this node has, or undefined if all nodes share one. `secret` is state/key. */
  ownKey(secret: Buffer, node: Pick<Node, 'name'>): Buffer | undefined;
  /** Returns an account as nodes may know it. */
  accountForNodes(user: UserAccount): UserAccount;
  /** Returns true if the server believes what the node `reporter` says about the node `subject`. Both are ids. */
  believes(reporter: number, subject: number): boolean;
  /** Returns undefined if a node may act as any user. */
  callerChecks(farm: Pick<Farm, 'users' | 'groups'>, logins: Logins): CallerChecks | undefined;
}
