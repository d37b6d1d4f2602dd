// Authenticates users against the server's accounts, through PAM service `farm` and pamtester(1).
import { setTimeout as delay } from 'node:timers/promises';
import type { Ipv4 } from '../base/addresses.ts';
import { FarmError } from '../base/errors.ts';
import { type RunOptions, run } from '../base/processes.ts';

/** PAM delays each failure by two seconds, so this also limits guessing. */
const maxConcurrentChecks = 4;
/** pam_unix(8)'s average delay. */
const failDelayMs = 2000;
const checkTimeoutMs = 30_000;

export class Passwords {
  /** The clients whose passwords are being checked; undefined is the server itself. */
  private readonly checking = new Set<Ipv4 | undefined>();

  /**
   * Returns true if the password is correct and the account is enabled and in `group`. Throws `FarmError` `page.busy`,
   * `program.missing`.
   */
  async admits(user: string, password: string, group: string, client: Ipv4 | undefined): Promise<boolean> {
    if (this.checking.has(client) || this.checking.size >= maxConcurrentChecks)
      throw new FarmError('page.busy', 'another password is being checked', 'try again in a few seconds');
    this.checking.add(client);
    try {
      const signal = AbortSignal.timeout(checkTimeoutMs);
      if (!(await isMember(user, group, signal))) {
        // Skip PAM: its timing would reveal whether any account's password, even root's, was correct.
        await delay(failDelayMs * (0.5 + Math.random()));
        return false;
      }
      return (
        (await outputIfSuccessful('pamtester', ['farm', user, 'authenticate(PAM_DISALLOW_NULL_AUTHTOK)', 'acct_mgmt'], {
          input: `${password}\n`,
          signal,
        })) !== undefined
      );
    } finally {
      this.checking.delete(client);
    }
  }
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
