// Handles requests from nodes: boot key registration, boot stages, modules, peers, reports and command results. Forged
// requests have no effect.

import type { Ipv4 } from '../base/addresses.ts';
import type { Clock } from '../base/clock.ts';
import { errorMessage } from '../base/errors.ts';
import type { HttpResponse } from '../boot/http/responses.ts';
import type { HttpRequest } from '../boot/http/server.ts';
import { resultsPath } from '../cluster/messages/server/ctl-commands.ts';
import { overlayUpdatePath } from '../cluster/messages/server/overlay.ts';
import { reportPath } from '../cluster/messages/server/report.ts';
import { nonceHeader, signatureHeader, staleNonceStatus } from '../cluster/messages/server/signature.ts';
import { agentProtocol, outdatedHeader } from '../cluster/protocol.ts';
import type { Node } from '../config/farm.ts';
import { trustOf } from '../config/trust.ts';
import type { BootActions } from '../nodes/machines/action-store.ts';
import type { BootTracker } from '../nodes/machines/boot-tracker.ts';
import type { LiveFarm } from '../overlays/live.ts';
import { confirmBootKey } from './boot-key.ts';
import type { NodePasswords } from './passwords/node-passwords.ts';
import type { RamRoots } from './ram-roots.ts';

export interface NodeCallParts {
  readonly live: LiveFarm;
  readonly bootTracker: BootTracker;
  readonly actions: BootActions;
  readonly clock: Clock;
  readonly passwords: NodePasswords;
  readonly ramRoots: RamRoots;
  /** Releases resources still held from this node's previous boot. */
  readonly release: (address: Ipv4) => void;
}

type CoreCall = (parts: NodeCallParts, request: HttpRequest, node: Node) => HttpResponse | Promise<HttpResponse>;

const nodeCalls: ReadonlyMap<string, CoreCall> = new Map<string, CoreCall>([
  ['/boot-key', onBootKey],
  ['/stage', onStage],
  ['/modules', onModules],
  ['/password/check', ({ passwords }, request, node) => passwords.check(request, node.name)],
  ['/password/change', ({ passwords }, request, node) => passwords.change(request, node.name)],
  [overlayUpdatePath, ({ ramRoots }, request, node) => ramRoots.answer(request, node)],
  [reportPath, onReport],
  [resultsPath, ({ bootTracker }, request, node) => bootTracker.takeResults(request, node)],
]);

export const peersPath = /^\/images\/[\w.-]{1,100}\/[0-9a-f]{12}\/(?:boot\.pack|root\.squashfs)\.peers$/;

const advicePath = /^\/images\/[\w.-]{1,100}\/[0-9a-f]{12}\/boot\.pack\.advice$/;

/** Returns the handler of a path that only nodes may request. */
export function nodeCallAt(path: string): CoreCall | undefined {
  if (advicePath.test(path)) return onPackAdvice;
  return peersPath.test(path) ? onPeers : nodeCalls.get(path);
}

const ignored: HttpResponse = {
  kind: 'text',
  text: 'ignored: this node signs its reports, and this one has no fresh signature\n',
};

async function onBootKey(
  { bootTracker, actions, clock, release, live }: NodeCallParts,
  { body, isTunneled }: HttpRequest,
  node: Node,
): Promise<HttpResponse> {
  const key = body?.toString() ?? '';
  if (!/^[0-9a-f]{64}$/.test(key)) return { kind: 'error', status: 400, message: 'POST a key of 64 hex digits' };
  try {
    const from = isTunneled === true ? trustOf(live.published.farm).serverAddress(node.network) : undefined;
    await confirmBootKey(node.address, key, { from });
  } catch (error) {
    return {
      kind: 'error',
      status: 403,
      message: `root of ${node.name} did not confirm the key: ${errorMessage(error)}`,
    };
  }
  actions.note(node.name, 'running', clock.now());
  if (bootTracker.registeredKey(node, key).boots) release(node.address);
  return { kind: 'text', text: 'registered\n' };
}

function onStage({ bootTracker, actions, clock }: NodeCallParts, request: HttpRequest, node: Node): HttpResponse {
  const verdict = bootTracker.sessions.verifyStage(node, request.query);
  if (verdict === 'stale' || (verdict === 'invalid' && bootTracker.sessions.requiresSignature(node))) return ignored;
  if (verdict === 'valid') actions.restoreIfNotBooted(node.name, Number(request.query.get('uptime')), clock.now());
  actions.note(node.name, 'running', clock.now());
  const stage = request.query.get('stage') ?? '';
  const detail = request.query.get('detail') ?? '';
  if (verdict === 'valid') bootTracker.announceStep(node, { kind: 'stage', stage, detail });
  return bootTracker.takeStage(request, node);
}

function onModules({ bootTracker }: NodeCallParts, { query }: HttpRequest, node: Node): HttpResponse {
  // The node has left its initramfs, so this comes from a user.
  if (bootTracker.sessions.requiresSignature(node)) return ignored;
  const names = query.get('names');
  if (names === null || !/^[\w,]{0,2000}$/.test(names))
    return { kind: 'error', status: 400, message: 'names must list kernel modules, separated by commas' };
  bootTracker.modules.report(node.name, names.match(/\w+/g) ?? []);
  return { kind: 'text', text: 'noted\n' };
}

/** Peers are on one network, so that their traffic does not cross a router. */
function swarmOf(node: Node, path: string): string {
  return `${node.network.name} ${path.replace(/\.\w+$/, '')}`;
}

/** Unpacking the boot pack takes longer than reading its files from an idle server. */
function onPackAdvice({ bootTracker }: NodeCallParts, { path }: HttpRequest, node: Node): HttpResponse {
  const isAlone = bootTracker.bootsAlone(node) && !bootTracker.peers.hasOthers(swarmOf(node, path), node.address);
  return { kind: 'text', text: isAlone ? 'skip\n' : 'load\n' };
}

function onPeers({ bootTracker }: NodeCallParts, { path }: HttpRequest, node: Node): HttpResponse {
  const { rank, peers } = bootTracker.peers.announce(swarmOf(node, path), node.address);
  return { kind: 'text', text: `${[rank, ...peers].join('\n')}\n` };
}

function onReport({ bootTracker, actions, clock }: NodeCallParts, request: HttpRequest, node: Node): HttpResponse {
  const { sessions } = bootTracker;
  const { [signatureHeader]: signature, [nonceHeader]: nonce = '' } = request.headers;
  const body = request.body ?? Buffer.alloc(0);
  const verdict =
    signature === undefined ? 'invalid' : sessions.verifyReport(node, String(nonce), String(signature), body);
  if (verdict === 'invalid' && sessions.requiresSignature(node)) {
    if (signature === undefined) return ignored;
    return {
      kind: 'error',
      status: 403,
      message: 'the signature is wrong',
      hint: "restart the node, so that it gets the cluster's key",
    };
  }
  const headers = verdict === 'invalid' ? {} : { [nonceHeader]: sessions.nonce(node) };
  if (verdict === 'stale')
    return { kind: 'error', status: staleNonceStatus, message: 'sign the nonce of this response', headers };
  const answer = bootTracker.takeReport(request, node);
  const report = verdict === 'valid' && answer.kind !== 'error' ? bootTracker.reportOf(node.name) : undefined;
  if (report !== undefined) {
    actions.restoreIfNotBooted(node.name, report.uptime, clock.now());
    bootTracker.announceStep(node, { kind: 'report', report });
  }
  actions.note(node.name, 'running', clock.now());
  const isOutdated = report !== undefined && report.protocol !== agentProtocol;
  return { ...answer, headers: isOutdated ? { ...headers, [outdatedHeader]: 'yes' } : headers };
}
