// Routes HTTP requests for boot files, node reports, the web UI and the control socket.

import { setTimeout as delay } from 'node:timers/promises';
import type { Ipv4 } from '../base/addresses.ts';
import type { Clock } from '../base/clock.ts';
import { errorMessage, FarmError } from '../base/errors.ts';
import { readJson } from '../base/json/read.ts';
import { outsiderRefusal } from '../boot/http/outsider.ts';
import type { HttpResponse } from '../boot/http/responses.ts';
import type { HttpRequest, HttpRoutes } from '../boot/http/server.ts';
import { menuRequest } from '../boot/search-order.ts';
import { reportPath } from '../cluster/messages/server/report.ts';
import { isInsider, mayViewFarm } from '../config/addresses/insiders.ts';
import { diskActivityPath } from '../config/disks/activity.ts';
import { hostLabelPattern } from '../config/farm.ts';
import { readTreeRequest, treeRequestPath } from '../conflicts/end.ts';
import type { Images } from '../image-store/images.ts';
import { type JobsOptions, jobsPath, onJobs } from '../nodes/jobs/jobs.ts';
import { actionsPath } from '../nodes/machines/action-commands.ts';
import { type BootActions, parseActionCommand } from '../nodes/machines/action-store.ts';
import type { FarmStatus } from '../nodes/machines/status.ts';
import { readSwitchedOff, switchedOffPath } from '../nodes/machines/switched-off.ts';
import { rejectionPath } from '../overlays/rejection.ts';
import { wipePath } from '../roots/private-directories.ts';
import type { Page } from '../web/page-parts.ts';
import type { DeliverBootFile } from './boot-delivery.ts';
import { isLoaderPath, isMenuOrLoader } from './boot-files.ts';
import { ctlPath, onCtl } from './ctl.ts';
import type { FeatureService, NodeCall } from './feature-server.ts';
import { type NodeCallParts, nodeCallAt, peersPath } from './node-calls.ts';
import { nodeFile } from './node-files.ts';
import type { NodeGate } from './node-gate.ts';
import type { NodeServices } from './node-services.ts';
import type { Reader } from './obstacles/server-obstacles.ts';
import { PieceFiles } from './piece-files.ts';

export interface RouteParts extends Omit<NodeCallParts, 'release'> {
  readonly gate: NodeGate;
  readonly features: readonly FeatureService[];
  readonly nodeServices: NodeServices;
  readonly images: Images;
  readonly status: (reader: Reader) => FarmStatus;
  /** Resolves once the status has the conflicts and notices of earlier changes. */
  readonly statusCaughtUp: () => Promise<unknown>;
  readonly page: Page;
  readonly deliver: DeliverBootFile;
  /** Resolves to false if the client would be taken for a node that it is not. */
  readonly admits: (client: Ipv4) => Promise<boolean>;
  readonly jobs: JobsOptions;
}

/** How long a command waits for the server to load earlier edits. */
const reloadTimeoutMs = 3000;

/** The calls with which an initramfs begins. */
const initramfsPaths = ['/boot-key', '/stage'];

export interface FarmRoutes {
  readonly routes: HttpRoutes;
  /** Returns true for periodic requests, which are not logged; only the changes that they carry are. */
  readonly isRoutine: (path: string) => boolean;
}

export function farmRoutes(parts: RouteParts): FarmRoutes {
  const { live, images, status, page, actions, bootTracker, deliver, clock, nodeServices, gate, features } = parts;
  const callParts: NodeCallParts = { ...parts, release: (address) => nodeServices.release(address) };
  const pieces = new PieceFiles(live.directory, images);
  const featureCalls = new Map(features.flatMap(({ nodeCalls = [] }) => [...nodeCalls]));

  const byName = (request: HttpRequest): HttpResponse | undefined => {
    // Only the control socket has no client.
    const reader = request.client === undefined ? 'administrator' : 'anonymous';
    if (request.path === '/status')
      return mayViewFarm(live.published.farm, request.client)
        ? { kind: 'json', value: status(reader) }
        : outsiderRefusal(request.client);
    return request.path === '/healthz' ? { kind: 'text', text: 'ok\n' } : undefined;
  };

  const callAt = (path: string): NodeCall | undefined => {
    const call = nodeCallAt(path);
    return call === undefined ? featureCalls.get(path) : (request, node) => call(callParts, request, node);
  };

  /** Records a request that is refused because of its address, if it is part of a boot. */
  const noteStray = (path: string, client: Ipv4): void => {
    if (initramfsPaths.includes(path)) bootTracker.evidence.strayInitramfs(client);
    else if (isMenuOrLoader(path.slice(1))) bootTracker.evidence.strayRequest(client, { isServed: false });
  };

  const handleCall = async (call: NodeCall, request: HttpRequest, client: Ipv4): Promise<HttpResponse> => {
    const node = live.published.byAddress.get(client);
    if (node === undefined) {
      noteStray(request.path, client);
      return { kind: 'error', status: 403, message: `${client} is not a node of this farm` };
    }
    // A node asks for its peers before it can have a tunnel.
    const refusal = peersPath.test(request.path) ? undefined : gate.refusal(request);
    return refusal ?? call(request, node);
  };

  const file = async (request: HttpRequest, client: Ipv4): Promise<HttpResponse | undefined> => {
    const path = request.path.slice(1);
    const { overlayAccess: access, sessions, streamedRoots } = bootTracker;
    const sources = { live, images, ramRoots: parts.ramRoots, access, sessions, streamedRoots };
    const own = gate.refusal(request) === undefined ? await nodeFile(sources, request, client) : undefined;
    if (own !== undefined) return own;
    // Menuless ROMs use only TFTP; an HTTP request must not consume a boot action.
    if (menuRequest(path)?.menu === 'nbi')
      return { kind: 'error', status: 404, message: 'Net boot images go out by TFTP' };
    const body = await deliver(path, client);
    if (body !== undefined && request.method === 'GET') bootTracker.evidence.download(client, path, 'done');
    return body?.kind === 'text' ? { ...body, type: 'text/plain; charset=utf-8' } : body;
  };

  /** Handles the control socket, which only the farm's owner can open. */
  const handleControl = async (request: HttpRequest): Promise<HttpResponse | undefined> => {
    switch (request.path) {
      case wipePath:
        return onWipe(request, (node) => nodeServices.wipe(node));
      case treeRequestPath:
        return {
          kind: 'json',
          value: await nodeServices.changeTree(readJson(request.body?.toString() ?? '', readTreeRequest)),
        };
      case diskActivityPath:
        return { kind: 'json', value: await nodeServices.diskActivity() };
      case rejectionPath:
        return { kind: 'json', value: { rejection: live.rejection } };
      case jobsPath:
        return onJobs(request, parts.jobs);
      case ctlPath:
        return onCtl(request, bootTracker.orders, live.published);
      case actionsPath:
        return onActions(request, actions, clock);
      case switchedOffPath:
        for (const name of readJson(request.body?.toString() ?? '', readSwitchedOff)) {
          const node = live.published.byName.get(name);
          if (node !== undefined) bootTracker.noteOff(node, 'ordered');
        }
        return { kind: 'text', text: 'noted\n' };
      default:
        return undefined;
    }
  };

  const ofCore: HttpRoutes = (request) => {
    const { path, client } = request;
    if (client === undefined) return handleControl(request);
    const call = callAt(path);
    return call === undefined ? file(request, client) : handleCall(call, request, client);
  };

  const withFeatures = features.reduceRight<HttpRoutes>(
    (next, feature) => (request) => feature.route?.(request, () => next(request)) ?? next(request),
    ofCore,
  );

  const caughtUp = async (path: string): Promise<void> => {
    await live.caughtUp();
    if (path === '/status') await parts.statusCaughtUp();
  };

  const routes: HttpRoutes = async (request) => {
    const { path, client } = request;
    if (client === undefined) await Promise.race([caughtUp(path), delay(reloadTimeoutMs, undefined, { ref: false })]);
    const named = byName(request);
    if (named !== undefined) return named;
    if (client === undefined) return withFeatures(request);
    if (page.has(path)) return page.answer(request);
    if (!isInsider(live.published.farm, client)) return outsiderRefusal(client);
    const piece = await pieces.answer(request);
    if (piece !== undefined) return piece;
    // Agents report often, and name their node themselves.
    if (path !== reportPath && !isLoaderPath(path) && !(await parts.admits(client))) {
      noteStray(path, client);
      return { kind: 'error', status: 409, message: `${client} is the address of a node that has another MAC address` };
    }
    return withFeatures(request);
  };

  return { routes, isRoutine: (path) => callAt(path) !== undefined || page.has(path) };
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

async function onWipe({ method, body }: HttpRequest, wipe: (node: string) => Promise<void>): Promise<HttpResponse> {
  const node = (body ?? Buffer.alloc(0)).toString();
  if (method !== 'POST' || !hostLabelPattern.test(node))
    return { kind: 'error', status: 400, message: `there is no node ${JSON.stringify(node)}` };
  await wipe(node);
  return { kind: 'text', text: 'wiped\n' };
}
