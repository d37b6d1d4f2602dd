// API operations for login and logout.

import * as z from 'zod';
import { FarmError } from '../../base/errors.ts';
import { spendToken } from '../../base/log-budget.ts';
import { mayViewFarm } from '../../config/addresses/insiders.ts';
import { farmLanguage, imageLanguage } from '../../overlays/image-language.ts';
import { cookie, isSecureRequest } from '../request-auth.ts';
import { accountStamp, findHolder } from '../roles.ts';
import { type Session, sessionSchema } from '../schemas.ts';
import type { Login } from '../tokens.ts';
import type { Api } from './operation.ts';
import {
  type Call,
  callingNode,
  emptySchema,
  findLogin,
  getOperation,
  type Operation,
  postOperation,
} from './operation.ts';

/** The longest session, which covers a school day. */
const maxSessionMs = 12 * 3_600_000;

const credentials = z.union([
  z.strictObject({ token: z.string().trim() }),
  z.strictObject({ user: z.string().trim(), password: z.string() }),
]);

/** Whatever else people type is simply wrong, and must not reach the programs that check passwords. */
const loginPattern = /^\w[\w.@-]{0,63}$/;
const passwordPattern = /^[^\n\r\0]{1,256}$/;

export const sessionOperations: readonly Operation[] = [
  getOperation(
    {
      path: '/session',
      summary: 'Get the current user and the available login methods',
      isOpen: true,
      answer: sessionSchema,
    },
    (call) => sessionOf(call, call.login),
  ),
  postOperation(
    {
      path: '/session',
      summary: 'Log in and set a session cookie; consumes the token, if one is used',
      isOpen: true,
      requestSchema: credentials,
      answer: sessionSchema,
    },
    signIn,
  ),
  postOperation(
    { path: '/logout', summary: 'Log out', allowsLimitedLogin: true, requestSchema: emptySchema, answer: emptySchema },
    (_, { api, request, login, headers }) => {
      if (login !== undefined) api.tokens.remove(login.token);
      headers['Set-Cookie'] = cookie(request, api.live.published.farm.name, '', 0);
      return {};
    },
  ),
];

function sessionOf({ api, request }: Call, login: Login | undefined): Session {
  const { farm } = api.live.published;
  const machine = callingNode({ api, request });
  return {
    farm: farm.name,
    user: login?.user,
    role:
      login && (login.limit === undefined ? 'admin' : api.roles.find(({ name }) => name === login.limit?.role)?.name),
    maySignIn: isSecureRequest(request, farm),
    takesPasswords: takesPasswords(api),
    mustSignIn: login === undefined && !mayViewFarm(farm, request.client) ? true : undefined,
    httpsPort: farm.tls?.port,
    machine: machine?.name,
    language: machine === undefined ? farmLanguage(farm) : imageLanguage(farm.directory, machine.profile.image),
  };
}

/** Throws `FarmError` `page.exposed` unless the request is encrypted or local. */
export function requireSecureConnection({ api, request }: Pick<Call, 'api' | 'request'>): void {
  const { farm } = api.live.published;
  if (isSecureRequest(request, farm)) return;
  const hint =
    farm.tls === undefined
      ? 'write `tls: {}` into farm.yaml and restart farm serve, or run on the server: farm page open'
      : `use HTTPS, port ${farm.tls.port}`;
  throw new FarmError('page.exposed', 'you can log in only over HTTPS, or from a browser on the server itself', hint);
}

async function signIn(given: z.infer<typeof credentials>, call: Call): Promise<Session> {
  requireSecureConnection(call);
  const { api, request, headers } = call;
  const { client } = request;
  const authenticated = await authenticate(given, call);
  if (authenticated === undefined) {
    const { allowed, suppressed, next } = spendToken(api.refusedLogins, api.clock.now());
    api.refusedLogins = next;
    if (allowed)
      api.log('warn', 'page.login-refused', {
        client,
        by: 'token' in given ? 'token' : 'password',
        suppressed: suppressed || undefined,
      });
    if ('token' in given)
      throw new FarmError(
        'page.login',
        'this token is wrong, expired or already used',
        'create a new token on the server: farm page token',
      );
    throw new FarmError(
      'page.login',
      'the name or password is wrong, or this account may not use the web UI',
      `the web UI is for ${[...api.roles.map(({ holders }) => holders), 'the members of `page.group` in farm.yaml'].join(', and ')}`,
    );
  }
  const now = api.clock.now();
  const login = { ...authenticated, until: Math.min(authenticated.until, now + maxSessionMs) };
  headers['Set-Cookie'] = cookie(
    request,
    api.live.published.farm.name,
    api.tokens.create(login, now),
    Math.ceil((login.until - now) / 1000),
  );
  // Single use, because the link remains in the browser history.
  if ('token' in given) api.tokens.remove(given.token);
  api.log('info', 'page.login', { client, user: login.user });
  return sessionOf(call, login);
}

async function authenticate(given: z.infer<typeof credentials>, { api, request }: Call): Promise<Login | undefined> {
  if ('token' in given) return findLogin(api, given.token);
  const { farm } = api.live.published;
  if (!takesPasswords(api) || !loginPattern.test(given.user) || !passwordPattern.test(given.password)) return undefined;
  const holder = findHolder(api.roles, farm, given.user, api.clock.now());
  const attempt = { ...given, group: farm.pageGroup, accountHash: holder?.account.password };
  const admitted = await api.passwords.check(attempt, request.client);
  const login = { user: given.user, until: Number.POSITIVE_INFINITY };
  if (admitted === 'admin') return login;
  if (admitted === undefined || holder === undefined) return undefined;
  if (holder.account.mustChangePassword === true)
    throw new FarmError(
      'page.login',
      'this password must be changed first',
      'log in at a PC, and choose a new password there',
    );
  return { ...login, limit: { role: holder.role.name, stamp: accountStamp(holder.account) } };
}

function takesPasswords({ live, roles }: Api): boolean {
  const { pageGroup, users } = live.published.farm;
  return pageGroup !== undefined || roles.some((role) => users.some((user) => role.isHeldBy(user)));
}
