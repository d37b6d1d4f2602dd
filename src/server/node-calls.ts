// Answers what a node says about itself: its boot key, stages, reports and results. Forged calls change nothing.
import type { Ipv4 } from '../base/addresses.ts';
import type { Clock } from '../base/clock.ts';
import { sentence } from '../base/errors.ts';
import type { HttpAnswer } from '../boot/http/answers.ts';
import type { HttpRequest } from '../boot/http/server.ts';
import { resultsPath } from '../cluster/messages/server/orders.ts';
import { reportPath } from '../cluster/messages/server/report.ts';
import { nonceHeader, signatureHeader, staleNonceStatus } from '../cluster/messages/server/signature.ts';
import type { Node } from '../farm/config/farm.ts';
import type { BootActions } from '../farm/machines/action-store.ts';
import type { Sightings } from '../farm/machines/sightings.ts';
import { confirmBootKey } from './boot-key.ts';

export interface NodeCallParts {
  readonly sightings: Sightings;
  readonly actions: BootActions;
  readonly clock: Clock;
  /** Frees what the previous boot of the node at this address held. */
  readonly release: (address: Ipv4) => void;
}

type NodeCall = (parts: NodeCallParts, request: HttpRequest, node: Node) => HttpAnswer | Promise<HttpAnswer>;

export const nodeCalls: ReadonlyMap<string, NodeCall> = new Map<string, NodeCall>([
  ['/boot-key', onBootKey],
  ['/stage', onStage],
  [reportPath, onReport],
  [resultsPath, ({ sightings }, request, node) => sightings.takeResults(request, node)],
]);

const ignored: HttpAnswer = { kind: 'text', text: 'ignored: this node signs its reports, and this one has no fresh signature\n' };

async function onBootKey({ sightings, actions, clock, release }: NodeCallParts, { body }: HttpRequest, node: Node): Promise<HttpAnswer> {
  const key = body?.toString() ?? '';
  if (!/^[0-9a-f]{64}$/.test(key)) return { kind: 'error', status: 400, message: 'POST a key of 64 hex digits' };
  try {
    await confirmBootKey(node.address, key);
  } catch (error) {
    return { kind: 'error', status: 403, message: `root of ${node.name} did not confirm the key: ${sentence(error)}` };
  }
  actions.note(node.name, 'running', clock.now());
  if (sightings.registeredKey(node, key).boots) release(node.address);
  return { kind: 'text', text: 'registered\n' };
}

function onStage({ sightings, actions, clock }: NodeCallParts, request: HttpRequest, node: Node): HttpAnswer {
  const verdict = sightings.sessions.verifyStage(node, request.query);
  if (verdict === 'stale' || (verdict === 'invalid' && sightings.sessions.requiresSignature(node))) return ignored;
  if (verdict === 'valid') actions.restoreIfNotBooted(node.name, Number(request.query.get('uptime')), clock.now());
  actions.note(node.name, 'running', clock.now());
  return sightings.takeStage(request, node);
}

function onReport({ sightings, actions, clock }: NodeCallParts, request: HttpRequest, node: Node): HttpAnswer {
  const { sessions } = sightings;
  const { [signatureHeader]: signature, [nonceHeader]: nonce = '' } = request.headers;
  const body = request.body ?? Buffer.alloc(0);
  const verdict = signature === undefined ? 'invalid' : sessions.verifyReport(node, String(nonce), String(signature), body);
  if (verdict === 'invalid' && sessions.requiresSignature(node)) {
    if (signature === undefined) return ignored;
    return { kind: 'error', status: 403, message: 'the signature is wrong', hint: "restart the node, so that it gets the cluster's key" };
  }
  const headers = verdict === 'invalid' ? {} : { [nonceHeader]: sessions.nonce(node) };
  if (verdict === 'stale') return { kind: 'error', status: staleNonceStatus, message: 'sign the nonce of this response', headers };
  const answer = sightings.takeReport(request, node);
  const report = verdict === 'valid' && answer.kind !== 'error' ? sightings.reportOf(node.name) : undefined;
  if (report !== undefined) actions.restoreIfNotBooted(node.name, report.uptime, clock.now());
  actions.note(node.name, 'running', clock.now());
  return { ...answer, headers };
}
