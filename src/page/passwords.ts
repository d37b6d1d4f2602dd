// Checks the name and password of a person against the server's own accounts: PAM's service `farm`, by pamtester(1).
import type { Ipv4 } from '../base/addresses.ts';
import { FarmError } from '../base/errors.ts';
import { run } from '../base/processes.ts';

/** Most checks at once. PAM delays each refusal by two seconds, so this also limits guessing. */
const checksMax = 4;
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
      await run('pamtester', ['farm', user, 'authenticate(PAM_DISALLOW_NULL_AUTHTOK)', 'acct_mgmt'], { input: `${password}\n`, signal });
      const groups = await run('id', ['--groups', '--name', '--zero', '--', user], { signal });
      return groups.toString().split('\0').includes(group);
    } catch (error) {
      if (error instanceof FarmError && error.code === 'program.failed') return false;
      throw error;
    } finally {
      this.checking.delete(client);
    }
  }
}
