// Checks the name and password of a person against the server's own accounts: PAM's service `farm`, by pamtester(1).
import { setTimeout as delay } from 'node:timers/promises';
import type { Ipv4 } from '../base/addresses.ts';
import { FarmError } from '../base/errors.ts';
import { type RunOptions, run } from '../base/processes.ts';

/** Most checks at once. PAM delays each refusal by two seconds, so this also limits guessing. */
const checksMax = 4;
/** Milliseconds for which pam_unix(8) delays a refusal, on average. */
const refusalTime = 2000;
const checkPatience = 30_000;

export class Passwords {
  /** The clients whose passwords are being checked; undefined is the server itself. */
  private readonly checking = new Set<Ipv4 | undefined>();

  /** Returns true if the password is right, the account is open, and it is in `group`. Throws `FarmError` `page.busy`, `program.missing`. */
  async admits(user: string, password: string, group: string, client: Ipv4 | undefined): Promise<boolean> {
    if (this.checking.has(client) || this.checking.size >= checksMax)
      throw new FarmError('page.busy', 'another password is being checked', 'try again in some seconds');
    this.checking.add(client);
    try {
      const signal = AbortSignal.timeout(checkPatience);
      if (!(await isMember(user, group, signal))) {
        // PAM is not asked: the time of the answer would tell whether the password of any account, root's too, was right.
        await delay(refusalTime * (0.5 + Math.random()));
        return false;
      }
      return (
        (await answerOf('pamtester', ['farm', user, 'authenticate(PAM_DISALLOW_NULL_AUTHTOK)', 'acct_mgmt'], { input: `${password}\n`, signal })) !== undefined
      );
    } finally {
      this.checking.delete(client);
    }
  }
}

async function isMember(user: string, group: string, signal: AbortSignal): Promise<boolean> {
  const groups = await answerOf('id', ['--groups', '--name', '--zero', '--', user], { signal });
  return groups?.split('\0').includes(group) === true;
}

/** Returns the output of a program; undefined if its exit status says no. */
async function answerOf(program: string, args: readonly string[], options: RunOptions): Promise<string | undefined> {
  try {
    return String(await run(program, args, options));
  } catch (error) {
    if (error instanceof FarmError && error.code === 'program.failed') return undefined;
    throw error;
  }
}
