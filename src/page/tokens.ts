// Keeps the logins of the page. Each is a file in state/page-tokens/ that is named by the SHA-256 of its token, and has its end and its user.
import { createHash, randomBytes } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { systemCode } from '../base/errors.ts';
import { giveToOwner, makeOwnedDirectory } from '../base/owner.ts';
import { stateDirectory } from '../farm/config/directory.ts';

export interface Login {
  readonly user: string;
  /** The end of the login, in milliseconds since the epoch. */
  readonly until: number;
}

export class Tokens {
  private readonly directory: string;

  constructor(farm: string) {
    this.directory = join(stateDirectory(farm), 'page-tokens');
  }

  /** Returns a new token for this login, and removes those that have ended. */
  make({ user, until }: Login, now: number): string {
    makeOwnedDirectory(this.directory, 0o700);
    for (const path of this.paths()) if (readLogin(path, now) === undefined) rmSync(path, { force: true });
    const token = randomBytes(32).toString('base64url');
    // No service may wait for a sync. A login that a loss of power takes is made again.
    writeFileSync(this.pathOf(token), `${until} ${user}\n`, { mode: 0o600 });
    giveToOwner(this.pathOf(token), this.directory);
    return token;
  }

  /** Returns undefined for a token that was never made, has ended or was taken back. */
  find(token: string, now: number): Login | undefined {
    return readLogin(this.pathOf(token), now);
  }

  remove(token: string): void {
    rmSync(this.pathOf(token), { force: true });
  }

  /** Ends all logins, and returns the number of those that had not ended. */
  removeAll(now: number): number {
    const paths = this.paths();
    const count = paths.filter((path) => readLogin(path, now) !== undefined).length;
    for (const path of paths) rmSync(path, { force: true });
    return count;
  }

  private paths(): readonly string[] {
    const names = existsSync(this.directory) ? readdirSync(this.directory) : [];
    return names.filter((name) => /^[0-9a-f]{64}$/.test(name)).map((name) => join(this.directory, name));
  }

  private pathOf(token: string): string {
    return join(this.directory, createHash('sha256').update(token).digest('hex'));
  }
}

function readLogin(path: string, now: number): Login | undefined {
  try {
    const [, until = '0', user = ''] = /^(\d+) (.+)\n$/.exec(readFileSync(path, 'utf8')) ?? [];
    return Number(until) > now ? { user, until: Number(until) } : undefined;
  } catch (error) {
    if (systemCode(error) === 'ENOENT') return undefined;
    throw error;
  }
}
