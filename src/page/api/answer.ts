// Answers a request to the API: finds its operation, checks origin and login, and turns errors into JSON.
import * as z from 'zod';
import { FarmError, systemCode, WireError } from '../../base/errors.ts';
import type { HttpAnswer } from '../../boot/http/answers.ts';
import type { HttpRequest } from '../../boot/http/server.ts';
import { isCrossOrigin, isPrivate, tokenOf } from '../visitor.ts';
import { jobOperations } from './jobs.ts';
import { machineOperations } from './machines.ts';
import { openApi } from './openapi.ts';
import { type Api, apiPath, type Call, type Operation, reading } from './operation.ts';
import { roomOperations } from './room.ts';
import { needPrivacy, sessionOperations } from './session.ts';

export const operations: readonly Operation[] = [
  ...[...sessionOperations, ...roomOperations, ...machineOperations, ...jobOperations],
  reading({ path: '/openapi.json', summary: 'This description', isOpen: true, answer: z.unknown() }, () => openApi(operations)),
];

/** The status for the code of an error; all other errors are 409: the farm is not in a state in which this can be done. */
const statuses: Readonly<Record<string, number>> = {
  'page.invalid': 400,
  'page.login': 401,
  'page.exposed': 403,
  'page.origin': 403,
  'page.unknown': 404,
  'node.unknown': 404,
  'job.unknown': 404,
  'page.busy': 429,
};

export async function answerApi(request: HttpRequest, api: Api): Promise<HttpAnswer> {
  const headers: Record<string, string> = { 'Cache-Control': 'no-store' };
  try {
    return { ...(await carryOut(request, api, headers)), headers };
  } catch (caught) {
    const error = farmErrorOf(caught);
    if (!(error instanceof FarmError)) throw error;
    const { code, message, hint } = error;
    if (code === 'page.login') headers['WWW-Authenticate'] = 'Bearer';
    return { kind: 'json', status: statuses[code] ?? 409, value: { error: { code, message, hint } }, headers };
  }
}

/** Gives a body that is no JSON, and a full disk, a code. Other errors stay as they are. */
function farmErrorOf(error: unknown): unknown {
  if (error instanceof WireError) return new FarmError('page.invalid', error.message);
  const isFull = !(error instanceof FarmError) && ['ENOSPC', 'EDQUOT', 'EROFS'].includes(systemCode(error) ?? '');
  return isFull ? new FarmError('page.refused', "the server's disk is full or read-only", 'on the server: df -h', error) : error;
}

async function carryOut(request: HttpRequest, api: Api, headers: Call['headers']): Promise<HttpAnswer> {
  if (isCrossOrigin(request)) throw new FarmError('page.origin', 'pages of other origins may not use this API');
  const { operation, name } = operationOf(request);
  const login = loginOf(request, api);
  if (operation.isOpen) return operation.run({ api, request, name, login, headers });
  needPrivacy({ api, request });
  if (login === undefined) throw new FarmError('page.login', 'this needs a login', 'on the server: farm page token');
  return operation.run({ api, request, name, login, headers });
}

function loginOf(request: HttpRequest, { live, tokens, clock }: Api): Call['login'] {
  const { farm } = live.published;
  const token = isPrivate(request, farm) ? tokenOf(request, farm.name) : undefined;
  if (token === undefined) return undefined;
  const login = tokens.find(token, clock.now());
  return login && { ...login, token };
}

function operationOf({ method, path }: HttpRequest): { readonly operation: Operation; readonly name: string } {
  const asked = path.slice(apiPath.length).split('/');
  for (const operation of operations) {
    const parts = operation.path.split('/');
    const fits = parts.length === asked.length && parts.every((part, at) => part === '{name}' || part === asked[at]);
    if (fits && (operation.method === 'POST') === (method === 'POST')) return { operation, name: asked[parts.indexOf('{name}')] ?? '' };
  }
  throw new FarmError('page.unknown', `the API has no ${method} ${path.slice(0, 200)}`, `${apiPath}/openapi.json lists what it has`);
}
