// Remembers the password hashes that farm has replaced. Each hash has its own salt, so one of these can only come back
// with an older copy of farm.yaml, whereas any other value is the administrator's choice.
import { createHash } from 'node:crypto';
import * as z from 'zod';
import type { UserAccount } from '../../users/accounts.ts';
import { historyPath, readRecord, writeRecord } from './records.ts';

const entrySchema = z.object({
  uid: z.int(),
  password: z.string().optional(),
  mustChangePassword: z.literal(true).optional(),
  /** Digests of the former hashes, oldest first. They lack the salt, and so are of no use for guessing. */
  replaced: z.array(z.string()),
});
const historySchema = z.object({ version: z.literal(1), users: z.array(entrySchema) });

/**
 * The most replaced hashes that are kept for a user. Users can change their passwords without end. The first hash,
 * which was on the slip, is kept besides these.
 */
const maxReplaced = 100;

const digestOf = (hash: string): string => createHash('sha256').update(hash).digest('base64url').slice(0, 22);

export class PasswordHistory {
  private readonly path: string;
  private readonly entries: Map<number, z.output<typeof entrySchema>>;

  /** Throws as `readRecord`. */
  constructor(directory: string) {
    this.path = historyPath(directory, 'passwords.json');
    this.entries = new Map(readRecord(this.path, historySchema)?.users.map((entry) => [entry.uid, entry]));
  }

  isOutdated({ uid, password }: UserAccount): boolean {
    return password !== undefined && this.entries.get(uid)?.replaced.includes(digestOf(password)) === true;
  }

  /** Returns the user with the password that is in force. */
  current(user: UserAccount): UserAccount {
    if (!this.isOutdated(user)) return user;
    const { mustChangePassword: _, ...account } = user;
    const { password, mustChangePassword } = this.entries.get(user.uid) ?? {};
    return { ...account, password, ...(mustChangePassword && { mustChangePassword }) };
  }

  /** Follows the values that were written by hand. Returns true if there are any. */
  observe(users: readonly UserAccount[]): boolean {
    let isChanged = false;
    for (const user of users) {
      const { uid, password, mustChangePassword } = user;
      const entry = this.entries.get(uid);
      if (entry === undefined || this.isOutdated(user)) continue;
      isChanged ||= entry.password !== password || entry.mustChangePassword !== mustChangePassword;
      this.entries.set(uid, { ...entry, password, mustChangePassword });
    }
    return isChanged;
  }

  /** Records that the user's password has taken the place of `formerHash`. */
  replace(formerHash: string | undefined, { uid, password, mustChangePassword }: UserAccount): void {
    const entry = this.entries.get(uid);
    const digests = new Set(entry?.replaced);
    for (const hash of [entry?.password, formerHash]) if (hash !== undefined) digests.add(digestOf(hash));
    if (password !== undefined) digests.delete(digestOf(password));
    const replaced = [...digests].filter((_, index) => index === 0 || index >= digests.size - maxReplaced);
    this.entries.set(uid, { uid, password, mustChangePassword, replaced });
  }

  forget(uids: ReadonlySet<number>): void {
    for (const uid of uids) this.entries.delete(uid);
  }

  save(): void {
    writeRecord(this.path, { version: 1, users: [...this.entries.values()] });
  }
}
