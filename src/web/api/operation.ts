// Defines API operations: route, access, request and response schemas, and handler.

import * as z from 'zod';
import type { Clock } from '../../base/clock.ts';
import { errorMessage, FarmError } from '../../base/errors.ts';
import { readJson } from '../../base/json/read.ts';
import type { Log } from '../../base/log.ts';
import type { LogBudget } from '../../base/log-budget.ts';
import type { HttpResponse } from '../../boot/http/responses.ts';
import type { HttpRequest } from '../../boot/http/server.ts';
import type { Farm, Node } from '../../config/farm.ts';
import { foldNames } from '../../config/host-range.ts';
import type { Finding } from '../../doctor/finding.ts';
import type { Audiences } from '../audiences.ts';
import type { Commands } from '../commands.ts';
import type { LastHour } from '../last-hour.ts';
import type { PageParts } from '../page-parts.ts';
import type { Passwords } from '../passwords.ts';
import type { PlanFile } from '../plan-file.ts';
import type { RecentLog } from '../recent-log.ts';
import type { PageRole } from '../roles.ts';
import { isCurrent } from '../roles.ts';
import type { DescribeAccount } from '../room.ts';
import type { Login, Tokens } from '../tokens.ts';

export const apiPath = '/api/v1';

/** A feature's additions to the web UI. */
export interface PageFeature {
  readonly operations?: readonly Operation[];
  readonly role?: PageRole;
  readonly describeAccount?: DescribeAccount;
  /** Returns problems that only administrators see. It runs every second while a browser is logged in. */
  readonly problems?: (farm: Farm, now: number) => readonly Finding[];
}

/** Context shared by all operations. */
export interface Api extends PageParts {
  readonly operations: readonly Operation[];
  readonly roles: readonly PageRole[];
  readonly audiences: Audiences;
  readonly commands: Commands;
  readonly tokens: Tokens;
  readonly passwords: Passwords;
  readonly planFile: PlanFile;
  readonly lastHour: LastHour;
  readonly recentLog: RecentLog;
  /** Rate-limits logging of failed logins, which anyone can trigger. */
  refusedLogins: LogBudget;
  readonly log: Log;
  readonly clock: Clock;
}

export interface Call {
  readonly api: Api;
  readonly request: HttpRequest;
  /** The `{name}` path parameter, or ''. */
  readonly name: string;
  /** The caller's login and its token; undefined without one. */
  readonly login: (Login & { readonly token: string }) | undefined;
  /** Response headers; the handler may add to them. */
  readonly headers: Record<string, string>;
}

export interface Operation {
  readonly method: 'GET' | 'POST';
  /** The path below `apiPath`, with one `{name}` at most. */
  readonly path: string;
  readonly summary: string;
  /** True if the operation needs no login. */
  readonly isOpen?: true;
  /** True if the login of a role is enough. The handler then decides what that user may do. */
  readonly allowsLimitedLogin?: true;
  readonly querySchema?: z.ZodObject;
  readonly requestSchema?: z.ZodType | undefined;
  /** Response schema, or `events` for an event stream. */
  readonly answer: z.ZodType | 'events';
  readonly run: (call: Call) => Promise<HttpResponse>;
}

type Head<Output> = Pick<Operation, 'path' | 'summary' | 'isOpen' | 'allowsLimitedLogin' | 'querySchema'> & {
  readonly answer: z.ZodType<Output>;
};

export function getOperation<Output>(
  head: Head<Output>,
  handler: (call: Call) => NoInfer<Output> | Promise<NoInfer<Output>>,
): Operation {
  return { ...head, method: 'GET', run: async (call) => ({ kind: 'json', value: await handler(call) }) };
}

/**
 * Authenticated commands are logged and push an immediate update to browsers. `isSecret` omits the body from the log.
 */
export function postOperation<Input extends object, Output>(
  head: Head<Output> & { readonly requestSchema: z.ZodType<Input>; readonly isSecret?: true },
  handler: (body: Input, call: Call) => NoInfer<Output> | Promise<NoInfer<Output>>,
): Operation {
  async function run(call: Call): Promise<HttpResponse> {
    const { api, request, login } = call;
    const body = parseRequestBody(request, head.requestSchema);
    const working = (async () => handler(body, call))();
    if (!head.isOpen) {
      const refused = await working.then(() => undefined, errorMessage);
      api.log('info', 'page.order', {
        client: request.client,
        user: login?.user,
        path: request.path,
        question: head.isSecret ? undefined : summarizeForLog(body),
        refused,
      });
      api.audiences.admins.watchers.pushUpdate();
    }
    return { kind: 'json', value: await working };
  }
  return { ...head, method: 'POST', run };
}

/** Folds node names into ranges: n[1-500]. */
function summarizeForLog(body: object): string {
  const { nodes, ...rest } = { nodes: undefined, ...body };
  return JSON.stringify(Array.isArray(nodes) ? { ...rest, nodes: foldNames(nodes) } : rest).slice(0, 1000);
}

/** Throws `FarmError` `page.invalid`, or `WireError` for invalid JSON. */
function parseRequestBody<Input>(request: HttpRequest, schema: z.ZodType<Input>): Input {
  const { headers, body } = request;
  // CSRF protection: a cross-site form cannot send this type.
  if (!/^application\/json\s*(;|$)/i.test(headers['content-type'] ?? ''))
    throw new FarmError('page.invalid', 'the Content-Type is not application/json', invalidHint(request));
  return readJson(String(body ?? ''), (value) => validate(value, schema, request));
}

/** Throws `FarmError` `page.invalid`. */
export function parseQuery<Input>({ request }: Call, schema: z.ZodType<Input>): Input {
  return validate(Object.fromEntries(request.query), schema, request);
}

function validate<Input>(value: unknown, schema: z.ZodType<Input>, request: HttpRequest): Input {
  const read = schema.safeParse(value);
  if (read.success) return read.data;
  const [{ path, message } = { path: [], message: '' }] = read.error.issues;
  throw new FarmError(
    'page.invalid',
    `${path.join('.') || 'the request'}: ${message}`.slice(0, 300),
    invalidHint(request),
  );
}

/** The hint is for programmers, and not for somebody who has filled in a form of the web UI. */
function invalidHint({ headers }: HttpRequest): string | undefined {
  return headers.referer === undefined ? `${apiPath}/openapi.json describes every request` : undefined;
}

/** Returns undefined unless the token is valid, and so is the account of a limited login. */
export function findLogin({ tokens, roles, live, clock }: Api, token: string): Login | undefined {
  const login = tokens.find(token, clock.now());
  return login !== undefined && isCurrent(login, roles, live.published.farm, clock.now()) ? login : undefined;
}

/** Throws `FarmError` `node.unknown`. */
export function nodeNamed({ live }: Api, name: string): Node {
  const node = live.published.byName.get(name);
  if (node === undefined)
    throw new FarmError('node.unknown', `there is no node ${name.slice(0, 63)}`, 'farm node list shows the nodes');
  return node;
}

/** Returns the node at which the caller sits, if the request comes from one. */
export function callingNode({ api, request: { client } }: Pick<Call, 'api' | 'request'>): Node | undefined {
  return client === undefined ? undefined : api.live.published.byAddress.get(client);
}

export const emptySchema = z.object({});
