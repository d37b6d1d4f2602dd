// Logs users in and out for the PAM programs of a sealed farm's nodes (templates/root/usr/lib/farm/accounts.pl).

import type { Log } from '../../base/log.ts';
import type { HttpResponse } from '../../boot/http/responses.ts';
import type { HttpRequest } from '../../boot/http/server.ts';
import type { LiveFarm } from '../../overlays/live.ts';
import { isFromRoot, linesOf, type NodePasswords, refusal } from '../../server/passwords/node-passwords.ts';
import type { Seal } from './seal.ts';

export interface LoginCallParts {
  readonly live: Pick<LiveFarm, 'published'>;
  readonly passwords: NodePasswords;
  readonly seal: Pick<Seal, 'logIn' | 'logOut' | 'loginsOf' | 'directoryLoginsOf'> | undefined;
  readonly log: Log;
}

type Request = Pick<HttpRequest, 'body' | 'port'>;

const notSealed = refusal(404, 'this farm is not sealed; restart the PC');

/** Takes user, origin and password. Answers with a ticket if the user must change the password. */
export async function onLogIn(
  { passwords, seal, log }: LoginCallParts,
  request: Request,
  node: string,
): Promise<HttpResponse> {
  if (seal === undefined) return notSealed;
  const user = await passwords.authenticate(request, node);
  if ('kind' in user) return user;
  // Only root will report the logout. A screen locker's user is logged in already.
  if (isFromRoot(request)) {
    await seal.logIn(node, user.uid);
    log('info', 'user.login', { user: user.name, node });
  }
  return { kind: 'text', text: user.mustChangePassword ? passwords.ticketFor(user, node) : '' };
}

/** Takes a uid, since the user may have been removed. */
export async function onLogOut(
  { live, seal, log }: LoginCallParts,
  request: Request,
  node: string,
): Promise<HttpResponse> {
  if (seal === undefined) return notSealed;
  if (!isFromRoot(request)) return refusal(403, 'only root of a node reports logouts');
  const [text] = linesOf(request);
  if (!/^\d{1,10}$/.test(text)) return refusal(400, 'POST a uid');
  const uid = Number(text);
  const other = seal.directoryLoginsOf(node).find((login) => login.uid === uid);
  if (other !== undefined || seal.loginsOf(node).includes(uid)) {
    await seal.logOut(node, uid);
    const user = other ?? live.published.farm.users.find((each) => each.uid === uid);
    log('info', 'user.logout', { user: user?.name, node });
  }
  return { kind: 'text', text: 'logged out\n' };
}
