// Answers the PAM programs of nodes (templates/root/usr/lib/farm/accounts.pl): checks and changes passwords.
// A request's body is lines, and users read the messages of errors.
import type { Clock } from '../../base/clock.ts';
import { isPasswordOf } from '../../base/crypt/crypt.ts';
import { errorMessage, FarmError } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import type { HttpResponse } from '../../boot/http/responses.ts';
import type { HttpRequest } from '../../boot/http/server.ts';
import type { UserAccount } from '../../config/users/accounts.ts';
import type { LiveFarm } from '../../overlays/live.ts';
import { CheckQueue } from './check-queue.ts';
import { GuessLimit } from './guess-limit.ts';
import { PasswordWriter, type StorePasswords } from './password-writer.ts';
import { isValidTicket, makeTicket } from './tickets.ts';

export interface NodePasswordsOptions {
  readonly live: Pick<LiveFarm, 'key' | 'published'>;
  readonly store: StorePasswords;
  readonly clock: Clock;
  readonly log: Log;
}

type Request = Pick<HttpRequest, 'body' | 'port'>;
type PasswordUser = UserAccount & { readonly password: string };

/** What nodes send: the default number of rounds, so that no user can make the server's checks slow. */
const newHashPattern = /^\$6\$[./0-9A-Za-z]{16}\$[./0-9A-Za-z]{86}$/;

export const refusal = (status: number, message: string): HttpResponse => ({ kind: 'error', status, message });
export const wrongPassword = refusal(401, 'the password is wrong');
export const staleTicket = refusal(
  409,
  'too much time has passed, or the password was changed in the meantime; try again',
);
export const tooManyChecks = refusal(429, 'too many passwords from this PC are being checked; try again');
export const tooManyGuesses = (waitMs: number): HttpResponse =>
  refusal(429, `too many wrong passwords: wait ${Math.ceil(waitMs / 1000)} s, or use another PC`);

export class NodePasswords {
  private readonly options: NodePasswordsOptions;
  private readonly guesses: GuessLimit;
  private readonly queue = new CheckQueue();
  private readonly writer: PasswordWriter;

  constructor(options: NodePasswordsOptions) {
    this.options = options;
    this.guesses = new GuessLimit(options.clock);
    this.writer = new PasswordWriter(options.store);
  }

  /** Takes user, origin and password, and answers with a ticket. */
  async check(request: Request, node: string): Promise<HttpResponse> {
    const [name] = linesOf(request);
    if (this.userNamed(name)?.isFromServer)
      return refusal(403, `${name} is an account of the server itself: change the password there, with passwd`);
    const user = await this.authenticate(request, node);
    return 'kind' in user ? user : { kind: 'text', text: this.ticketFor(user, node) };
  }

  /** Takes user, ticket and the new hash. Answers when the change is published. */
  async change(request: Request, node: string): Promise<HttpResponse> {
    const { live, clock, log } = this.options;
    const [name, ticket, newHash] = linesOf(request);
    if (!newHashPattern.test(newHash)) return refusal(400, 'POST a user, a ticket and a sha512crypt hash');
    const oldHash = this.enabledUser(name)?.password;
    if (oldHash === undefined || !isValidTicket(live.key, { node, user: name, hash: oldHash }, clock.now(), ticket))
      return staleTicket;
    // Otherwise the ticket would stay valid, and a first password could stay.
    if (newHash === oldHash) return refusal(400, 'the new password is the same as the old one');
    try {
      if (!(await this.writer.write({ user: name, oldHash, newHash }))) return staleTicket;
    } catch (error) {
      const hint = error instanceof FarmError ? error.hint : undefined;
      log('error', 'password.unsaved', { user: name, node, error: errorMessage(error), hint });
      return refusal(503, 'the server cannot save the password, so the old one stays; its log says why');
    }
    log('info', 'password.changed', { user: name, node });
    return { kind: 'text', text: 'changed\n' };
  }

  /** Returns the user, or the refusal. Wrong guesses close only one way in, for one user on one node. */
  async authenticate(request: Request, node: string): Promise<PasswordUser | HttpResponse> {
    const [name, , password] = linesOf(request);
    const origin = originOf(request);
    const verdict = this.queue.add(`${node} ${origin}`, async () => {
      const user = this.enabledUser(name);
      if (user === undefined) return wrongPassword;
      // With the hash in the key, a new password from the teacher works at once.
      const key = `${node} ${origin} ${name} ${user.password}`;
      const waitMs = this.guesses.waitMs(key);
      if (waitMs > 0) return tooManyGuesses(waitMs);
      if (await isPasswordOf(user.password, Buffer.from(password, 'latin1'))) {
        this.guesses.reset(key);
        // The user may have been locked during the check.
        return this.enabledUser(name)?.password === user.password ? user : wrongPassword;
      }
      this.guesses.countWrong(key);
      this.options.log('warn', 'password.wrong', { user: name, node, origin });
      return wrongPassword;
    });
    return verdict ?? tooManyChecks;
  }

  private userNamed(name: string): UserAccount | undefined {
    return this.options.live.published.farm.users.find((user) => user.name === name);
  }

  /** Returns the user, if a password can admit them. */
  private enabledUser(name: string): PasswordUser | undefined {
    const user = this.userNamed(name);
    if (user?.password === undefined || user.locked) return undefined;
    const isExpired = user.expires !== undefined && Date.parse(user.expires) <= this.options.clock.now();
    return isExpired ? undefined : { ...user, password: user.password };
  }

  /** Returns the ticket with which the user can change the password on this node. */
  ticketFor({ name, password }: PasswordUser, node: string): string {
    return makeTicket(this.options.live.key, { node, user: name, hash: password }, this.options.clock.now());
  }
}

export function isFromRoot({ port }: Request): boolean {
  return port !== undefined && port < 1024;
}

/** Returns where the password was typed. Only root is believed about that. */
export function originOf(request: Request): 'console' | 'ssh' | 'session' {
  const [, claimed] = linesOf(request);
  return isFromRoot(request) && (claimed === 'console' || claimed === 'ssh') ? claimed : 'session';
}

/** Returns two lines and the rest, as bytes in latin1. */
export function linesOf({ body }: Request): readonly [string, string, string] {
  const [first = '', second = '', ...rest] = (body?.toString('latin1') ?? '').split('\n');
  return [first, second, rest.join('\n')];
}
