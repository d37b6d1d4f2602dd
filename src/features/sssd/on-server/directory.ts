// The directory as a sealed farm sees it: the admitted users and groups, and SSSD's verdicts on their passwords.
import type { Clock } from '../../../base/clock.ts';
import { FarmError } from '../../../base/errors.ts';
import type { Log } from '../../../base/log.ts';
import { printable } from '../../../base/printable.ts';
import type { HttpResponse } from '../../../boot/http/responses.ts';
import { GivenIds } from '../../../config/edit/history/given-ids.ts';
import type { Farm } from '../../../config/farm.ts';
import type { Group } from '../../../config/users/accounts.ts';
import { accountsOf, imageAccounts } from '../../../overlays/file-owners.ts';
import type { LiveFarm } from '../../../overlays/live.ts';
import { refusal } from '../../../server/passwords/node-passwords.ts';
import { groupForNodes, groupSuffix, isValidName, type Taken, userForNodes, userProblem } from './admission.ts';
import { SssdClient, unreachable } from './client.ts';
import { socketsOf } from './daemon.ts';
import { type PamRequest, type PasswdEntry, pamResults } from './protocol.ts';

/** The time for one request of a node, which itself gives up after 30 s. */
const timeoutMs = 25_000;
/** The time after which a new image's accounts count. */
const takenLifetimeMs = 10_000;
/** The time in which the log does not repeat a problem. */
const quietMs = 600_000;

export interface DirectoryOptions {
  readonly live: Pick<LiveFarm, 'directory' | 'published'>;
  readonly log: Log;
  readonly clock: Clock;
}

/**
 * `expired`: the password is right, but must be changed. `closed`: the account is disabled, or not admitted. `unknown`:
 * there is no such user, or the directory is out of reach and SSSD has none in its cache.
 */
export type Verdict = 'accepted' | 'expired' | 'wrong' | 'closed' | 'unknown';

const verdicts = new Map<number, Verdict>([
  [pamResults.success, 'accepted'],
  [pamResults.needsNewPassword, 'expired'],
  [pamResults.wrongPassword, 'wrong'],
  [pamResults.badCredentials, 'wrong'],
  [pamResults.denied, 'closed'],
  [pamResults.unknownUser, 'unknown'],
  [pamResults.tooManyTries, 'closed'],
  [pamResults.accountExpired, 'closed'],
  [pamResults.passwordExpired, 'closed'],
]);

/** The methods that take a client throw as it does. */
export class Directory {
  private readonly options: DirectoryOptions;
  private known: { readonly farm: Farm; readonly at: number; readonly taken: Taken } | undefined;
  private readonly loggedAt = new Map<string, number>();

  constructor(options: DirectoryOptions) {
    this.options = options;
  }

  /** Returns a client whose time runs from now. */
  client(): SssdClient {
    return new SssdClient(socketsOf(this.options.live.directory), AbortSignal.timeout(timeoutMs));
  }

  /** Runs `work` for a node, and answers with a refusal if the directory is out of reach. */
  async answer(work: (sssd: SssdClient) => HttpResponse | Promise<HttpResponse>): Promise<HttpResponse> {
    try {
      return await work(this.client());
    } catch (error) {
      this.noteOutage(error);
      return refusal(503, "the server cannot reach the directory of users; the server's log says why");
    }
  }

  /** Logs an error of a client, and throws any other. */
  noteOutage(error: unknown): void {
    if (!(error instanceof FarmError && error.code === 'sssd.unavailable')) throw error;
    if (this.isNews(error.message))
      this.options.log('error', 'sssd.failed', { error: error.message, hint: error.hint });
  }

  async user(sssd: SssdClient, key: string | number): Promise<PasswdEntry | undefined> {
    const entry = typeof key === 'number' || isValidName(key) ? await sssd.user(key) : undefined;
    if (entry === undefined) return undefined;
    const taken = this.taken();
    const group = taken.formerGroups.has(entry.gid) ? await sssd.group(entry.gid) : undefined;
    const reason = userProblem(entry, taken, group?.name);
    if (reason === undefined) return userForNodes(entry);
    if (this.isNews(`${entry.name} ${reason}`)) {
      const hint = 'change it in the directory, or in sssd.conf (farm docs nodes/ldap#names-and-ids)';
      this.options.log('warn', 'sssd.refused', { user: printable(entry.name), reason, hint });
    }
    return undefined;
  }

  async group(sssd: SssdClient, key: string | number): Promise<Group | undefined> {
    if (typeof key === 'string' && !isValidName(key)) return undefined;
    const entry = await sssd.group(
      typeof key === 'string' && key.endsWith(groupSuffix) ? key.slice(0, -groupSuffix.length) : key,
    );
    const group = entry && groupForNodes(entry, this.taken());
    // Nobody may find `staff@directory` by asking for `staff`.
    return typeof key === 'string' && group?.name.endsWith(groupSuffix) !== key.endsWith(groupSuffix)
      ? undefined
      : group;
  }

  async groupsOf(sssd: SssdClient, user: string): Promise<readonly Group[]> {
    const groups: Group[] = [];
    for (const gid of new Set(await sssd.gidsOf(user))) {
      const group = await this.group(sssd, gid);
      if (group !== undefined) groups.push(group);
    }
    return groups;
  }

  /** Checks the password, and then the account. */
  async authenticate(sssd: SssdClient, request: PamRequest & { readonly password: Buffer }): Promise<Verdict> {
    const { password, ...account } = request;
    // A bind without a password succeeds, as an anonymous one: RFC 4513 5.1.2.
    if (password.length === 0 || password.includes(0)) return 'wrong';
    const ofPassword = verdictOf((await sssd.pam('authenticate', request)).result);
    if (ofPassword !== 'accepted' && ofPassword !== 'expired') return ofPassword;
    const ofAccount = await this.checkAccount(sssd, account);
    return ofAccount === 'accepted' ? ofPassword : ofAccount;
  }

  async checkAccount(sssd: SssdClient, request: PamRequest): Promise<Verdict> {
    return verdictOf((await sssd.pam('checkAccount', request)).result);
  }

  /** Returns the reason if the directory refuses the change. */
  async changePassword(sssd: SssdClient, request: Required<PamRequest>): Promise<string | undefined> {
    const { result, reason } = await sssd.pam('changePassword', request);
    if (result === pamResults.success) return undefined;
    return reason ? printable(reason) : `PAM error ${result}`;
  }

  private taken(): Taken {
    const { live, clock } = this.options;
    const { farm } = live.published;
    if (this.known?.farm !== farm || Math.abs(clock.now() - this.known.at) > takenLifetimeMs)
      this.known = { farm, at: clock.now(), taken: readTaken(farm) };
    return this.known.taken;
  }

  private isNews(problem: string): boolean {
    const now = this.options.clock.now();
    for (const [each, at] of this.loggedAt) if (now - at > quietMs) this.loggedAt.delete(each);
    if (this.loggedAt.has(problem)) return false;
    this.loggedAt.set(problem, now);
    return true;
  }
}

function verdictOf(result: number): Verdict {
  const verdict = verdicts.get(result);
  if (verdict === undefined) throw unreachable(`PAM error ${result}`);
  return verdict;
}

function readTaken(farm: Farm): Taken {
  const ofFarm = {
    source: 'the farm',
    user: new Map(farm.users.map(({ name, uid }) => [name, uid])),
    group: new Map(farm.groups.map(({ name, gid }) => [name, gid])),
  };
  const given = new GivenIds(farm.directory);
  const root = new Map([['root', 0]]);
  const ofImages = imageAccounts(farm).map((accounts) => ({ source: 'an image', ...accounts }));
  return {
    present: [{ source: 'the system', user: root, group: root }, ofFarm, ...ofImages],
    reserved: new Map([
      ...[...accountsOf('/').user].map(([name, uid]) => [uid, name] as const),
      ...[...given.holders].map(([uid, { login }]) => [uid, login] as const),
    ]),
    formerGroups: given.groupNames(),
  };
}
