// The state of a sealed farm, in state/tunnels: each node's TPM, the key of its current boot, and who is logged in there.

import { join } from 'node:path';
import * as z from 'zod';
import { JournaledMap } from '../../base/journal/journaled-map.ts';
import { stateDirectory } from '../../config/directory.ts';
import type { Logins } from '../../config/node-trust.ts';
import { checkedEntry } from '../../nodes/machines/journal-entry.ts';
import type { FollowedFarm } from '../../overlays/live.ts';

/** `name`: as it was typed. `service`: the PAM service for which the directory has admitted the user. */
const directoryLoginSchema = z.object({
  name: z.string(),
  service: z.string(),
  uid: z.number(),
  gid: z.number(),
  groups: z.array(z.number()),
});

export type DirectoryLogin = Readonly<z.infer<typeof directoryLoginSchema>>;

const recordSchema = z.object({
  node: z.string(),
  /** The fingerprint of the enrolled TPM's key; null if the node was enrolled without one, absent if not at all. */
  tpm: z.string().nullable().optional(),
  /** The WireGuard public key of the current boot, in hex, and the address that it is valid for. */
  tunnel: z
    .object({ key: z.string(), address: z.string(), secureBoot: z.boolean(), tpmFailed: z.boolean().optional() })
    .optional(),
  /** The uids of the farm's own users who are logged in. */
  logins: z.array(z.number()),
  directoryLogins: z.array(directoryLoginSchema).optional(),
  /** The users of the directory who have ever logged in on the node. */
  directoryUids: z.array(z.number()).optional(),
});

export type SealRecord = Readonly<z.infer<typeof recordSchema>>;

export const tunnelsFile = 'tunnels';

function withoutLogins(record: SealRecord): SealRecord {
  return { ...record, logins: [], directoryLogins: undefined };
}

export class Seal {
  private readonly live: FollowedFarm;
  private readonly applyLogins: (logins: Logins) => Promise<void>;
  private readonly records: JournaledMap<SealRecord>;

  /** `applyLogins` passes the logins to the NFS server. Throws `journal.damaged`: a lost line could be a node's TPM. */
  constructor(live: FollowedFarm, applyLogins: (logins: Logins) => Promise<void>) {
    this.live = live;
    this.applyLogins = applyLogins;
    const path = join(stateDirectory(live.directory), tunnelsFile);
    this.records = new JournaledMap<SealRecord>(
      path,
      (line) => checkedEntry(recordSchema, path, line),
      ({ node }) => node,
    );
  }

  recordOf(node: string): SealRecord {
    return this.records.get(node) ?? { node, logins: [] };
  }

  keyOf(node: string): string | undefined {
    return this.records.get(node)?.tunnel?.key;
  }

  loginsOf(node: string): readonly number[] {
    return this.recordOf(node).logins;
  }

  directoryLoginsOf(node: string): readonly DirectoryLogin[] {
    return this.recordOf(node).directoryLogins ?? [];
  }

  logins(): Logins {
    return new Map(
      [...this.records.values()].flatMap(({ node, logins, directoryLogins, directoryUids }) =>
        logins.length > 0 || directoryUids !== undefined
          ? [[node, { uids: logins, others: directoryLogins, otherUids: directoryUids }]]
          : [],
      ),
    );
  }

  /** Resolves when the login is durable and NFS knows of it. */
  logIn(node: string, uid: number): Promise<void> {
    return this.store([{ ...this.recordOf(node), logins: [...new Set([...this.loginsOf(node), uid])] }]);
  }

  /** Does the same for a user of the directory, or replaces her groups. */
  logInFromDirectory(node: string, login: DirectoryLogin): Promise<void> {
    const record = this.recordOf(node);
    const directoryLogins = [...this.directoryLoginsOf(node).filter(({ uid }) => uid !== login.uid), login];
    const directoryUids = [...new Set(record.directoryUids).add(login.uid)];
    return this.store([{ ...record, directoryLogins, directoryUids }]);
  }

  logOut(node: string, uid: number): Promise<void> {
    const record = this.recordOf(node);
    const directoryLogins = record.directoryLogins?.filter((login) => login.uid !== uid);
    return this.store([{ ...record, logins: record.logins.filter((each) => each !== uid), directoryLogins }]);
  }

  async logOutAll(node: string): Promise<void> {
    if (this.loginsOf(node).length + this.directoryLoginsOf(node).length > 0)
      await this.store([withoutLogins(this.recordOf(node))]);
  }

  /** Records the key of a new boot, which ends the node's logins. */
  beginBoot(node: string, tunnel: NonNullable<SealRecord['tunnel']>, tpm: string | null): Promise<void> {
    return this.store([{ ...withoutLogins(this.recordOf(node)), tpm, tunnel }]);
  }

  /** Lets the node's next boot enroll whatever TPM it has. */
  forgetTpm(node: string): Promise<void> {
    return this.store([{ ...this.recordOf(node), tpm: undefined }]);
  }

  /** Ends the tunnels of nodes that have left or moved, and the logins of users who are removed or locked. */
  async followFarm(): Promise<void> {
    const { byName, farm } = this.live.published;
    const active = new Set(farm.users.flatMap(({ uid, locked }) => (locked === true ? [] : [uid])));
    const changed = [...this.records.values()].flatMap((record): SealRecord[] => {
      const { node, tpm, tunnel, logins, directoryLogins } = record;
      const address = byName.get(node)?.address;
      const ended = { ...withoutLogins(record), tunnel: undefined };
      if (address === undefined) return tunnel === undefined && tpm === undefined ? [] : [{ ...ended, tpm: undefined }];
      if (tunnel !== undefined && tunnel.address !== address) return [ended];
      const kept = logins.filter((uid) => active.has(uid));
      const others = directoryLogins?.filter(({ uid }) => farm.sssd && !farm.users.some((user) => user.uid === uid));
      return kept.length === logins.length && others?.length === directoryLogins?.length
        ? []
        : [{ ...record, logins: kept, directoryLogins: others }];
    });
    if (changed.length > 0) await this.store(changed);
  }

  /** Changes take effect in memory even if the disk is full, so that a revocation never waits for space. */
  private async store(records: readonly SealRecord[]): Promise<void> {
    await Promise.all([this.records.set(records), this.applyLogins(this.logins())]);
  }

  close(): Promise<void> {
    return this.records.close();
  }
}
