// Routes HTTP requests for boot files, node reports, the web UI and the control socket.

import { setTimeout as delay } from 'node:timers/promises';
import type { Ipv4 } from '../base/addresses.ts';
import type { Clock } from '../base/clock.ts';
import { errorMessage, FarmError } from '../base/errors.ts';
import type { HttpResponse } from '../boot/http/responses.ts';
import type { HttpRequest, HttpRoutes } from '../boot/http/server.ts';
import { menuRequest } from '../boot/search-order.ts';
import { reportPath } from '../cluster/messages/server/report.ts';
import { takeOverPath } from '../cluster/messages/server/take-over.ts';
import { hostLabelPattern } from '../farm/config/farm.ts';
import type { Images } from '../farm/images/images.ts';
import { type JobsOptions, jobsPath, onJobs } from '../farm/jobs/jobs.ts';
import { actionsPath } from '../farm/machines/action-commands.ts';
import { type BootActions, parseActionCommand } from '../farm/machines/action-store.ts';
import { enrollPath } from '../farm/machines/seal-status.ts';
import type { FarmStatus } from '../farm/machines/status.ts';
import type { LiveFarm } from '../farm/published/live.ts';
import { holdPath } from '../farm/roots/backup-hold.ts';
import { wipePath } from '../farm/roots/private-directories.ts';
import { type Charge, chargePath, parseCharges } from '../farm/users/handouts/quota-charges.ts';
import type { Page } from '../page/page-parts.ts';
import type { DeliverBootFile } from './boot-delivery.ts';
import { ctlPath, onCtl } from './ctl.ts';
import { type NodeCallParts, nodeCallAt, peersPath } from './node-calls.ts';
import { nodeFile } from './node-files.ts';
import type { TunnelService } from './sealed/tunnel-service.ts';
import { onTakeOver } from './take-over-call.ts';

export interface RouteParts extends Omit<NodeCallParts, 'seal'> {
  /** Returns undefined unless the farm is sealed. */
  readonly tunnels: () => TunnelService | undefined;
  readonly images: Images;
  readonly status: () => FarmStatus;
  readonly page: Page;
  readonly handOut: DeliverBootFile;
  /** Resolves to false if the client would be taken for another node. */
  readonly admits: (client: Ipv4) => Promise<boolean>;
  readonly wipe: (node: string) => Promise<void>;
  readonly hold: () => Promise<void>;
  readonly charge: (charges: readonly Charge[]) => Promise<void>;
  readonly jobs: JobsOptions;
}

/** How long a command waits for the server to load earlier edits. */
const reloadTimeoutMs = 3000;

const sealedRefusal: HttpResponse = {
  kind: 'error',
  status: 403,
  message: 'this farm is sealed, and hears its nodes only through their tunnels',
};

/** Periodic node reports are not logged; only the changes they carry are. */
export function isRoutine(path: string): boolean {
  return nodeCallAt(path) !== undefined;
}

export function farmRoutes({
  live,
  images,
  status,
  page,
  actions,
  bootTracker,
  handOut,
  clock,
  passwords,
  release,
  admits,
  wipe,
  hold,
  charge,
  jobs,
  tunnels,
}: RouteParts): HttpRoutes {
  const byName = (request: HttpRequest): HttpResponse | undefined => {
    if (request.path === '/status') return { kind: 'json', value: status() };
    return request.path === '/healthz' ? { kind: 'text', text: 'ok\n' } : undefined;
  };

  const isOutsideSeal = ({ isTunneled }: HttpRequest): boolean => tunnels() !== undefined && isTunneled !== true;

  const handleReport = (request: HttpRequest, client: Ipv4): HttpResponse | Promise<HttpResponse> | undefined => {
    const node = live.published.byAddress.get(client);
    if (node === undefined) return { kind: 'error', status: 403, message: `${client} is not a node of this farm` };
    if (isOutsideSeal(request) && !peersPath.test(request.path)) return sealedRefusal;
    const parts = { live, bootTracker, actions, clock, passwords, release, seal: tunnels()?.seal };
    return nodeCallAt(request.path)?.(parts, request, node);
  };

  const file = async (request: HttpRequest, client: Ipv4): Promise<HttpResponse | undefined> => {
    if (request.path === takeOverPath)
      return onTakeOver(live, bootTracker.sessions, client, request.query, clock.now());
    const path = request.path.slice(1);
    const own = isOutsideSeal(request)
      ? undefined
      : nodeFile({ live, images, access: bootTracker.overlayAccess, sessions: bootTracker.sessions }, request, client);
    if (own !== undefined) return own;
    // Menuless ROMs use only TFTP; an HTTP request must not consume a boot action.
    if (menuRequest(path)?.menu === 'nbi')
      return { kind: 'error', status: 404, message: 'Net boot images go out by TFTP' };
    const body = await handOut(path, client);
    return body?.kind === 'text' ? { ...body, type: 'text/plain; charset=utf-8' } : body;
  };

  /** Handles the control socket, which only the farm's owner can open. */
  const handleControl = async (request: HttpRequest): Promise<HttpResponse | undefined> => {
    switch (request.path) {
      case wipePath:
        return onWipe(request, wipe);
      case holdPath:
        return onHold(request, hold);
      case enrollPath:
        return onEnroll(request, live, tunnels());
      case chargePath:
        await charge(parseCharges(request.body));
        return { kind: 'text', text: 'charged\n' };
      case jobsPath:
        return onJobs(request, jobs);
      case ctlPath:
        return onCtl(request, bootTracker.orders, live.published);
      case actionsPath:
        return onActions(request, actions, clock);
      default:
        return undefined;
    }
  };

  return async (request) => {
    const { path, client } = request;
    if (client === undefined) await Promise.race([live.caughtUp(), delay(reloadTimeoutMs, undefined, { ref: false })]);
    const named = byName(request);
    if (named !== undefined) return named;
    if (client === undefined) return handleControl(request);
    if (page.has(path)) return page.answer(request);
    // Agents report often, and name their node themselves.
    if (path !== reportPath && !(await admits(client)))
      return { kind: 'error', status: 409, message: `${client} is the address of another node` };
    const node = isOutsideSeal(request) ? live.published.byAddress.get(client) : undefined;
    const admission = node === undefined ? undefined : await tunnels()?.answer(request, node);
    if (admission !== undefined) return admission;
    return isRoutine(path) ? handleReport(request, client) : file(request, client);
  };
}

async function onActions({ method, body }: HttpRequest, actions: BootActions, clock: Clock): Promise<HttpResponse> {
  if (method !== 'POST') return { kind: 'json', value: Object.fromEntries(actions.all()) };
  try {
    await actions.take(parseActionCommand(body), clock.now());
    return { kind: 'text', text: 'taken\n' };
  } catch (error) {
    if (!(error instanceof FarmError)) throw error;
    return { kind: 'error', status: error.code === 'action.invalid' ? 400 : 500, message: errorMessage(error) };
  }
}

async function onHold({ method }: HttpRequest, hold: () => Promise<void>): Promise<HttpResponse> {
  if (method !== 'POST') return { kind: 'error', status: 400, message: 'this endpoint requires POST' };
  await hold();
  return { kind: 'text', text: 'held\n' };
}

async function onWipe({ method, body }: HttpRequest, wipe: (node: string) => Promise<void>): Promise<HttpResponse> {
  const node = (body ?? Buffer.alloc(0)).toString();
  if (method !== 'POST' || !hostLabelPattern.test(node))
    return { kind: 'error', status: 400, message: `${JSON.stringify(node)} is the name of no node` };
  await wipe(node);
  return { kind: 'text', text: 'wiped\n' };
}

async function onEnroll(
  { method, body }: HttpRequest,
  live: LiveFarm,
  tunnels: TunnelService | undefined,
): Promise<HttpResponse> {
  const node = (body ?? Buffer.alloc(0)).toString();
  if (method !== 'POST' || !live.published.byName.has(node))
    return { kind: 'error', status: 400, message: `${JSON.stringify(node)} is the name of no node` };
  if (tunnels === undefined) return { kind: 'error', status: 409, message: 'this farm is not sealed' };
  await tunnels.seal.forgetTpm(node);
  return { kind: 'text', text: 'forgotten\n' };
}
