// Logs in the users of LDAP or Active Directory, changes their passwords there, and ends the logins of closed accounts.
import { randomBytes } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { SharedRun } from '../../base/disk/shared-run.ts';
import { errorMessage } from '../../base/errors.ts';
import type { Service } from '../../base/service.ts';
import type { HttpResponse } from '../../boot/http/responses.ts';
import type { HttpRequest } from '../../boot/http/server.ts';
import type { NodeCall } from '../../server/feature-server.ts';
import { CheckQueue } from '../../server/passwords/check-queue.ts';
import { GuessLimit } from '../../server/passwords/guess-limit.ts';
import {
  isFromRoot,
  linesOf,
  originOf,
  refusal,
  staleTicket,
  tooManyChecks,
  tooManyGuesses,
  wrongPassword,
} from '../../server/passwords/node-passwords.ts';
import { ticketLifetimeMs } from '../../server/passwords/tickets.ts';
import type { SssdClient } from '../sssd/on-server/client.ts';
import { Directory, type DirectoryOptions } from '../sssd/on-server/directory.ts';
import type { PamRequest } from '../sssd/on-server/protocol.ts';
import type { DirectoryLogin, Seal } from './seal.ts';

type Request = Pick<HttpRequest, 'body' | 'port'>;

/** The time between two checks of the accounts that are logged in. */
const reviewIntervalMs = 300_000;

/** The PAM services by which the directory's access rules, such as group policies, know each origin. */
const services = { console: 'login', ssh: 'sshd', session: 'su' } as const;

/** A password that the directory has accepted. */
interface Proof {
  readonly uid: number;
  readonly request: PamRequest & { readonly password: Buffer };
  readonly isExpired: boolean;
}

export class DirectoryLogins {
  private readonly options: DirectoryOptions;
  private readonly directory: Directory;
  private readonly guesses: GuessLimit;
  /** A queue for each node and origin, so that a check which waits for the directory delays no other. */
  private readonly queues = new Map<string, CheckQueue>();
  /**
   * The proofs of old passwords, by node and uid. The directory wants the old password with the new one, which a node
   * sends later.
   */
  private readonly tickets = new Map<string, Proof & { readonly ticket: string }>();
  /** The start of the last SSSD that knew each uid. Only that SSSD can tell a deleted user from an outage. */
  private readonly knownSince = new Map<number, number | undefined>();

  constructor(options: DirectoryOptions) {
    this.options = options;
    this.directory = new Directory(options);
    this.guesses = new GuessLimit(options.clock);
  }

  /** Returns the handlers for the PAM programs of nodes. `seal` returns undefined while the farm is open. */
  calls(seal: () => Seal | undefined): ReadonlyMap<string, NodeCall> {
    const call = (answer: (request: Request, node: string, seal: Seal) => Promise<HttpResponse>): NodeCall => {
      return (request, { name }) => {
        const current = this.options.live.published.farm.sssd ? seal() : undefined;
        return current === undefined
          ? refusal(404, 'this farm takes no users from a directory')
          : answer(request, name, current);
      };
    };
    return new Map([
      ['/directory/login', call((request, node, current) => this.logIn(request, node, current))],
      ['/directory/check', call((request, node) => this.check(request, node))],
      ['/directory/change', call((request, node) => this.change(request, node))],
    ]);
  }

  /** Takes user, origin and password. Answers with a ticket if the password has expired. */
  private logIn(request: Request, node: string, seal: Seal): Promise<HttpResponse> {
    const boot = seal.keyOf(node);
    return this.withProof(request, node, async (proof, sssd) => {
      // Only root will report the logout. A screen locker's user is logged in already.
      if (!isFromRoot(request)) return { kind: 'text', text: '' };
      const login = await this.loginOf(sssd, proof.uid, proof.request);
      if (login === undefined || seal.keyOf(node) !== boot) return refusal(409, 'the account has changed; try again');
      await seal.logInFromDirectory(node, login);
      this.options.log('info', 'user.login', { user: login.name, node });
      return { kind: 'text', text: proof.isExpired ? this.ticketFor(proof, node) : '' };
    });
  }

  /** Takes user, origin and password, and answers with a ticket. */
  private check(request: Request, node: string): Promise<HttpResponse> {
    if (!isFromRoot(request)) return Promise.resolve(refusal(403, 'only root of a node changes passwords'));
    return this.withProof(request, node, async (proof) => ({ kind: 'text', text: this.ticketFor(proof, node) }));
  }

  /** Takes uid, ticket and the new password. */
  private change(request: Request, node: string): Promise<HttpResponse> {
    const [uid, ticket, text] = linesOf(request);
    return this.directory.answer(async (sssd) => {
      const proof = this.tickets.get(`${node} ${uid}`);
      if (proof?.ticket !== ticket) return staleTicket;
      if (!/^[^\0]+$/.test(text)) return refusal(400, 'POST a uid, a ticket and a password');
      const newPassword = Buffer.from(text, 'latin1');
      const reason = await this.directory.changePassword(sssd, { ...proof.request, newPassword });
      if (reason !== undefined) return refusal(422, `the directory has not changed the password: ${reason}`);
      this.tickets.delete(`${node} ${uid}`);
      this.options.log('info', 'password.changed', { user: proof.request.user, node });
      return { kind: 'text', text: 'changed\n' };
    });
  }

  /** Calls `review` at intervals, until the service is closed. */
  watch(seal: () => Seal | undefined): Service {
    const closing = new AbortController();
    const reviews = new SharedRun(async () => {
      const current = seal();
      try {
        if (current !== undefined) await this.review(current, closing.signal);
      } catch (error) {
        this.options.log('error', 'sealed.failed', { error: errorMessage(error) });
      }
    });
    const timer = setInterval(() => reviews.schedule(), reviewIntervalMs);
    const close = async () => {
      clearInterval(timer);
      closing.abort();
    };
    return { name: 'directory', sockets: [], close };
  }

  /** Ends the logins whose accounts the directory has closed, and updates the groups of the others. */
  async review(seal: Seal, signal: AbortSignal): Promise<void> {
    const { live, log } = this.options;
    for (const { name: node } of live.published.farm.nodes)
      for (const old of seal.directoryLoginsOf(node)) {
        const login = await this.renewed(old, node);
        if (signal.aborted) return;
        // The user may have logged out, or in again, during the check.
        if (isDeepStrictEqual(login, old) || !seal.directoryLoginsOf(node).includes(old)) continue;
        await (login === undefined ? seal.logOut(node, old.uid) : seal.logInFromDirectory(node, login));
        if (login === undefined) log('info', 'user.logout', { user: old.name, node });
      }
  }

  /** Returns undefined if the login must end. An outage leaves it as it is. */
  private async renewed(old: DirectoryLogin, node: string): Promise<DirectoryLogin | undefined> {
    const sssd = this.directory.client();
    const request = { user: old.name, service: old.service, host: node };
    try {
      const verdict = await this.directory.checkAccount(sssd, request);
      if (verdict === 'unknown' && this.knownSince.get(old.uid) !== sssd.startTime()) return old;
      return verdict === 'accepted' || verdict === 'expired' ? await this.loginOf(sssd, old.uid, request) : undefined;
    } catch (error) {
      this.directory.noteOutage(error);
      return old;
    }
  }

  /** Calls `then` if the directory accepts the request's password and account. */
  private withProof(
    request: Request,
    node: string,
    then: (proof: Proof, sssd: SssdClient) => Promise<HttpResponse>,
  ): Promise<HttpResponse> {
    const [bytes, , password] = linesOf(request);
    const origin = originOf(request);
    const source = `${node} ${origin}`;
    const user = Buffer.from(bytes, 'latin1').toString();
    const asked = { user, service: services[origin], host: node, password: Buffer.from(password, 'latin1') };
    const check = async (sssd: SssdClient): Promise<HttpResponse> => {
      const entry = await this.directory.user(sssd, user);
      if (entry === undefined) return wrongPassword;
      // The uid, because a name may have several spellings.
      const key = `${source} ${entry.uid}`;
      const waitMs = this.guesses.waitMs(key);
      if (waitMs > 0) return tooManyGuesses(waitMs);
      const verdict = await this.directory.authenticate(sssd, asked);
      if (verdict === 'accepted' || verdict === 'expired') {
        this.guesses.reset(key);
        return then({ uid: entry.uid, request: asked, isExpired: verdict === 'expired' }, sssd);
      }
      this.guesses.countWrong(key);
      if (verdict === 'wrong') {
        this.options.log('warn', 'password.wrong', { user: entry.name, node, origin });
        return wrongPassword;
      }
      this.options.log('warn', 'user.denied', { user: entry.name, node, origin });
      return refusal(403, 'the directory does not let this account log in here');
    };
    const queue = this.queues.getOrInsertComputed(source, () => new CheckQueue());
    return this.directory.answer((sssd) => queue.add(source, () => check(sssd)) ?? tooManyChecks);
  }

  /** Returns undefined unless the user still has this uid. SSSD has just read the account again, for PAM. */
  private async loginOf(sssd: SssdClient, uid: number, request: PamRequest): Promise<DirectoryLogin | undefined> {
    const { user: name, service } = request;
    const groups = await this.directory.groupsOf(sssd, name);
    const entry = await this.directory.user(sssd, name);
    if (entry?.uid !== uid) return undefined;
    this.knownSince.set(uid, sssd.startTime());
    return { name, service, uid, gid: entry.gid, groups: groups.map(({ gid }) => gid).sort((a, b) => a - b) };
  }

  private ticketFor(proof: Proof, node: string): string {
    const key = `${node} ${proof.uid}`;
    const ticket = randomBytes(16).toString('hex');
    this.tickets.set(key, { ...proof, ticket });
    setTimeout(() => this.tickets.get(key)?.ticket === ticket && this.tickets.delete(key), ticketLifetimeMs).unref();
    return ticket;
  }
}
