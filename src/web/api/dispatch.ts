// Dispatches API requests: routing, origin and login checks, and JSON errors.

import * as z from 'zod';
import { FarmError, hasCode, WireError } from '../../base/errors.ts';
import type { HttpResponse } from '../../boot/http/responses.ts';
import type { HttpRequest } from '../../boot/http/server.ts';
import { isCrossOrigin, isSecureRequest, tokenOf } from '../request-auth.ts';
import { jobOperations } from './jobs.ts';
import { machineOperations } from './machines.ts';
import { openApi } from './openapi.ts';
import type { PageFeature } from './operation.ts';
import { type Api, apiPath, type Call, findLogin, getOperation, type Operation } from './operation.ts';
import { roomOperations } from './room.ts';
import { requireSecureConnection, sessionOperations } from './session.ts';

/** Returns the operations of the core and of the features. */
export function allOperations(features: readonly PageFeature[]): readonly Operation[] {
  return [
    ...sessionOperations,
    ...roomOperations,
    ...machineOperations,
    ...jobOperations,
    ...features.flatMap(({ operations = [] }) => operations),
    getOperation(
      { path: '/openapi.json', summary: 'Get this OpenAPI document', isOpen: true, answer: z.unknown() },
      ({ api }) => openApi(api.operations),
    ),
  ];
}

/** HTTP status by error code. The default is 409 Conflict. */
const statuses: Readonly<Record<string, number>> = {
  'page.invalid': 400,
  'page.login': 401,
  'page.exposed': 403,
  'page.origin': 403,
  'page.forbidden': 403,
  'page.unknown': 404,
  'node.unknown': 404,
  'job.unknown': 404,
  'page.busy': 429,
};

export async function handleApiRequest(request: HttpRequest, api: Api): Promise<HttpResponse> {
  const headers: Record<string, string> = { 'Cache-Control': 'no-store' };
  try {
    return { ...(await dispatch(request, api, headers)), headers };
  } catch (caught) {
    const error = farmErrorOf(caught);
    if (!(error instanceof FarmError)) throw error;
    const { code, message, hint } = error;
    if (code === 'page.login') headers['WWW-Authenticate'] = 'Bearer';
    return { kind: 'json', status: statuses[code] ?? 409, value: { error: { code, message, hint } }, headers };
  }
}

/** Converts invalid JSON and disk errors to `FarmError`. */
function farmErrorOf(error: unknown): unknown {
  if (error instanceof WireError) return new FarmError('page.invalid', error.message);
  const isFull = !(error instanceof FarmError) && hasCode(error, ['ENOSPC', 'EDQUOT', 'EROFS']);
  return isFull
    ? new FarmError(
        'page.refused',
        "the server's disk is full or read-only",
        'an administrator must free some space on the server; df -h shows the disks',
        error,
      )
    : error;
}

async function dispatch(request: HttpRequest, api: Api, headers: Call['headers']): Promise<HttpResponse> {
  if (isCrossOrigin(request)) throw new FarmError('page.origin', 'pages of other origins may not use this API');
  const { operation, name } = operationOf(request, api);
  const login = loginOf(request, api);
  if (operation.isOpen) return operation.run({ api, request, name, login, headers });
  requireSecureConnection({ api, request });
  if (login === undefined)
    throw new FarmError(
      'page.login',
      'you must log in to do this',
      'log in, or create a token on the server: farm page token',
    );
  if (login.limit !== undefined && operation.allowsLimitedLogin !== true)
    throw new FarmError(
      'page.forbidden',
      `only an administrator may do this, not a ${login.limit.role}`,
      'ask an administrator',
    );
  // A command may have to wait its turn, and a browser repeats a request whose connection was closed.
  request.keepOpen?.();
  return operation.run({ api, request, name, login, headers });
}

function loginOf(request: HttpRequest, api: Api): Call['login'] {
  const { farm } = api.live.published;
  const token = isSecureRequest(request, farm) ? tokenOf(request, farm.name) : undefined;
  if (token === undefined) return undefined;
  const login = findLogin(api, token);
  return login && { ...login, token };
}

function operationOf(
  { method, path }: HttpRequest,
  { operations }: Api,
): { readonly operation: Operation; readonly name: string } {
  const segments = path.slice(apiPath.length).split('/');
  for (const operation of operations) {
    const parts = operation.path.split('/');
    const fits =
      parts.length === segments.length && parts.every((part, at) => part === '{name}' || part === segments[at]);
    if (fits && (operation.method === 'POST') === (method === 'POST'))
      return { operation, name: segments[parts.indexOf('{name}')] ?? '' };
  }
  throw new FarmError(
    'page.unknown',
    `the API has no ${method} ${path.slice(0, 200)}`,
    `${apiPath}/openapi.json lists the operations`,
  );
}
