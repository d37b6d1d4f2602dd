// Checks passwords: administrators' against the server's accounts, through PAM service `farm` and pamtester(1), and
// those of limited logins against farm.yaml.

import { setTimeout as delay } from 'node:timers/promises';
import type { Ipv4 } from '../base/addresses.ts';
import { isPasswordOf } from '../base/crypt/crypt.ts';
import { FarmError } from '../base/errors.ts';
import { type RunOptions, run } from '../base/processes.ts';

/**
 * The most passwords that are checked at once. PAM delays each failure by two seconds, so this also limits guessing.
 */
const maxConcurrentChecks = 4;
/** pam_unix(8)'s average delay. */
const failDelayMs = 2000;
const checkTimeoutMs = 30_000;

interface Attempt {
  readonly user: string;
  readonly password: string;
  /** The server's group of administrators. */
  readonly group: string | undefined;
  /** The user's hash in farm.yaml, if the user has a role. */
  readonly accountHash: string | undefined;
}

export class Passwords {
  /** The clients whose passwords are being checked; undefined is the server itself. */
  private readonly checking = new Set<Ipv4 | undefined>();

  /** Returns what the password admits the user as. Throws `FarmError` `page.busy`, `program.missing`. */
  async check(attempt: Attempt, client: Ipv4 | undefined): Promise<'admin' | 'limited' | undefined> {
    if (this.checking.has(client) || this.checking.size >= maxConcurrentChecks)
      throw new FarmError('page.busy', 'another password is being checked', 'try again in a few seconds');
    this.checking.add(client);
    try {
      const { user, password, group, accountHash } = attempt;
      const signal = AbortSignal.timeout(checkTimeoutMs);
      // Others skip PAM: its timing would reveal whether any account's password, even root's, was correct.
      const isInGroup = group !== undefined && (await isMember(user, group, signal));
      if (isInGroup && (await isAcceptedByPam(user, password, signal))) return 'admin';
      if (accountHash !== undefined && (await isPasswordOf(accountHash, Buffer.from(password)))) return 'limited';
      if (!isInGroup) await delay(failDelayMs * (0.5 + Math.random()));
      return undefined;
    } finally {
      this.checking.delete(client);
    }
  }
}

async function isAcceptedByPam(user: string, password: string, signal: AbortSignal): Promise<boolean> {
  const args = ['farm', user, 'authenticate(PAM_DISALLOW_NULL_AUTHTOK)', 'acct_mgmt'];
  return (await outputIfSuccessful('pamtester', args, { input: `${password}\n`, signal })) !== undefined;
}

async function isMember(user: string, group: string, signal: AbortSignal): Promise<boolean> {
  const groups = await outputIfSuccessful('id', ['--groups', '--name', '--zero', '--', user], { signal });
  return groups?.split('\0').includes(group) === true;
}

async function outputIfSuccessful(
  program: string,
  args: readonly string[],
  options: RunOptions,
): Promise<string | undefined> {
  try {
    return String(await run(program, args, options));
  } catch (error) {
    if (error instanceof FarmError && error.code === 'program.failed') return undefined;
    throw error;
  }
}
