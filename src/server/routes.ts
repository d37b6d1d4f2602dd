// Routes HTTP requests: boot files for machines, reports of nodes, the page, and questions of commands by the control socket.

import { setTimeout as delay } from 'node:timers/promises';
import type { Ipv4 } from '../base/addresses.ts';
import type { Clock } from '../base/clock.ts';
import { FarmError, sentence } from '../base/errors.ts';
import type { HttpAnswer } from '../boot/http/answers.ts';
import type { HttpRequest, HttpRoutes } from '../boot/http/server.ts';
import { menuRequest } from '../boot/search-order.ts';
import { nameShape } from '../farm/config/farm.ts';
import type { Images } from '../farm/images/images.ts';
import { type JobsOptions, jobsPath, onJobs } from '../farm/jobs/jobs.ts';
import { actionsPath } from '../farm/machines/action-orders.ts';
import { type BootActions, parseActionCommand } from '../farm/machines/action-store.ts';
import type { FarmStatus } from '../farm/machines/status.ts';
import type { LiveFarm } from '../farm/published/live.ts';
import { holdPath } from '../farm/roots/held-moment.ts';
import { wipePath } from '../farm/roots/private-directories.ts';
import type { Page } from '../page/page-parts.ts';
import { ctlPath, onCtl } from './ctl.ts';
import type { HandOut } from './handed-out.ts';
import { type NodeCallParts, nodeCalls } from './node-calls.ts';
import { nodeFile } from './node-files.ts';

export interface RouteParts extends NodeCallParts {
  readonly live: LiveFarm;
  readonly images: Images;
  readonly status: () => FarmStatus;
  readonly page: Page;
  readonly handOut: HandOut;
  readonly wipe: (node: string) => Promise<void>;
  readonly hold: () => Promise<void>;
  readonly jobs: JobsOptions;
}

/** Milliseconds that a command waits for the server to read what the command before it has changed. */
const reloadPatience = 3000;

/** Returns true for the reports that every node sends every few seconds. These requests are not logged; news in them is. */
export function isRoutine(path: string): boolean {
  return nodeCalls.has(path);
}

export function farmRoutes({ live, images, status, page, actions, sightings, handOut, clock, release, wipe, hold, jobs }: RouteParts): HttpRoutes {
  const byName = (request: HttpRequest): HttpAnswer | undefined => {
    if (request.path === '/status') return { kind: 'json', value: status() };
    return request.path === '/healthz' ? { kind: 'text', text: 'ok\n' } : undefined;
  };

  /** Takes the report of a node about itself. */
  const told = (request: HttpRequest, client: Ipv4): HttpAnswer | Promise<HttpAnswer> | undefined => {
    const node = live.published.byAddress.get(client);
    if (node === undefined) return { kind: 'error', status: 403, message: `${client} is no node of this farm` };
    return nodeCalls.get(request.path)?.({ sightings, actions, clock, release }, request, node);
  };

  const file = async (request: HttpRequest, client: Ipv4): Promise<HttpAnswer | undefined> => {
    const path = request.path.slice(1);
    const own = nodeFile({ live, images, access: sightings.overlayAccess, sessions: sightings.sessions }, request, client);
    if (own !== undefined) return own;
    // ROMs that take no menu know TFTP only. A request by HTTP must not use up a boot action.
    if (menuRequest(path)?.menu === 'nbi') return { kind: 'error', status: 404, message: 'Net boot images go out by TFTP' };
    const body = await handOut(path, client);
    return body?.kind === 'text' ? { ...body, type: 'text/plain; charset=utf-8' } : body;
  };

  /** Answers requests that came by the control socket, which only the farm's owner can open. */
  const ordered = async (request: HttpRequest): Promise<HttpAnswer | undefined> => {
    switch (request.path) {
      case wipePath:
        return onWipe(request, wipe);
      case holdPath:
        return onHold(request, hold);
      case jobsPath:
        return onJobs(request, jobs);
      case ctlPath:
        return onCtl(request, sightings.orders, live.published);
      case actionsPath:
        return onActions(request, actions, clock);
      default:
        return undefined;
    }
  };

  return async (request) => {
    const { path, client } = request;
    if (client === undefined) await Promise.race([live.caughtUp(), delay(reloadPatience, undefined, { ref: false })]);
    const named = byName(request);
    if (named !== undefined) return named;
    if (client === undefined) return ordered(request);
    if (page.has(path)) return page.answer(request);
    return isRoutine(path) ? told(request, client) : file(request, client);
  };
}

async function onActions({ method, body }: HttpRequest, actions: BootActions, clock: Clock): Promise<HttpAnswer> {
  if (method !== 'POST') return { kind: 'json', value: Object.fromEntries(actions.all()) };
  try {
    await actions.take(parseActionCommand(body), clock.now());
    return { kind: 'text', text: 'taken\n' };
  } catch (error) {
    if (!(error instanceof FarmError)) throw error;
    return { kind: 'error', status: error.code === 'action.invalid' ? 400 : 500, message: sentence(error) };
  }
}

async function onHold({ method }: HttpRequest, hold: () => Promise<void>): Promise<HttpAnswer> {
  if (method !== 'POST') return { kind: 'error', status: 400, message: 'this is an order: POST' };
  await hold();
  return { kind: 'text', text: 'held\n' };
}

async function onWipe({ method, body }: HttpRequest, wipe: (node: string) => Promise<void>): Promise<HttpAnswer> {
  const node = (body ?? Buffer.alloc(0)).toString();
  if (method !== 'POST' || !nameShape.test(node)) return { kind: 'error', status: 400, message: `${JSON.stringify(node)} is the name of no node` };
  await wipe(node);
  return { kind: 'text', text: 'wiped\n' };
}
