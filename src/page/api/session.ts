// The operations that begin and end a login.
import * as z from 'zod';
import { spend } from '../../base/budget.ts';
import { FarmError } from '../../base/errors.ts';
import { type Session, sessionShape } from '../shapes.ts';
import type { Login } from '../tokens.ts';
import { cookie, isPrivate } from '../visitor.ts';
import { type Call, nothing, type Operation, order, reading } from './operation.ts';

/** Milliseconds that a login in a browser lasts at most: a day at school. */
const loginTime = 12 * 3_600_000;

const credentials = z.union([
  z.strictObject({ token: z.string().max(100) }),
  z.strictObject({
    user: z.string().regex(/^\w[\w.@-]{0,63}$/, 'expected a login name'),
    password: z.string().regex(/^[^\n\r\0]{1,256}$/, 'expected a password of one line'),
  }),
]);

export const sessionOperations: readonly Operation[] = [
  reading({ path: '/session', summary: 'Who is logged in, and how one can log in', isOpen: true, answer: sessionShape }, (call) => sessionOf(call, call.login)),
  order(
    { path: '/session', summary: 'Logs in, and sets a cookie; a token is used up by this', isOpen: true, question: credentials, answer: sessionShape },
    signIn,
  ),
  order({ path: '/logout', summary: 'Ends this login', question: nothing, answer: nothing }, (_, { api, request, login, headers }) => {
    if (login !== undefined) api.tokens.remove(login.token);
    headers['Set-Cookie'] = cookie(request, api.live.published.farm.name, '', 0);
    return {};
  }),
];

function sessionOf({ api, request }: Call, login: Login | undefined): Session {
  const { farm } = api.live.published;
  return { farm: farm.name, user: login?.user, maySignIn: isPrivate(request, farm), takesPasswords: farm.pageGroup !== undefined, httpsPort: farm.tls?.port };
}

/** Throws `FarmError` `page.exposed` for a request that others in the network can read. */
export function needPrivacy({ api, request }: Pick<Call, 'api' | 'request'>): void {
  const { farm } = api.live.published;
  if (isPrivate(request, farm)) return;
  const hint =
    farm.tls === undefined ? 'write `tls: {}` into farm.yaml and restart farm serve, or run on the server: farm page open' : `use HTTPS, port ${farm.tls.port}`;
  throw new FarmError('page.exposed', 'a login needs HTTPS, or a browser on the server itself', hint);
}

async function signIn(given: z.infer<typeof credentials>, call: Call): Promise<Session> {
  needPrivacy(call);
  const { api, request, headers } = call;
  const { client } = request;
  const proved = await provedLogin(given, call);
  if (proved === undefined) {
    const { allowed, suppressed, next } = spend(api.refusedLogins, api.clock.now());
    api.refusedLogins = next;
    if (allowed) api.log('warn', 'page.login-refused', { client, by: 'token' in given ? 'token' : 'password', suppressed: suppressed || undefined });
    if ('token' in given)
      throw new FarmError('page.login', 'this token is wrong, has ended, or has logged a browser in already', 'on the server: farm page token');
    throw new FarmError('page.login', 'name or password is wrong, or this account may not use the page', '`page.group` of farm.yaml names who may');
  }
  const now = api.clock.now();
  const login = { user: proved.user, until: Math.min(proved.until, now + loginTime) };
  headers['Set-Cookie'] = cookie(request, api.live.published.farm.name, api.tokens.make(login, now), Math.ceil((login.until - now) / 1000));
  // The link with the token stays in the browser's history, where the next person at this PC finds it.
  if ('token' in given) api.tokens.remove(given.token);
  api.log('info', 'page.login', { client, user: login.user });
  return sessionOf(call, login);
}

async function provedLogin(given: z.infer<typeof credentials>, { api, request }: Call): Promise<Login | undefined> {
  if ('token' in given) return api.tokens.find(given.token, api.clock.now());
  const { pageGroup } = api.live.published.farm;
  const isAdmitted = pageGroup !== undefined && (await api.passwords.admits(given.user, given.password, pageGroup, request.client));
  return isAdmitted ? { user: given.user, until: Number.POSITIVE_INFINITY } : undefined;
}
