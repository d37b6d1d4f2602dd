// Keeps a program on each node in the state that the server wants (templates/usr/lib/farm/offline/follow.pl).
//
// The node posts the stamp of the state that it has applied, and a line with its error, if any. The server answers with
// the wanted state as soon as that has another stamp. So a change arrives at once, the next request confirms it, and
// a restart of either side needs no step of its own.
import { hash } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { type Clock, steadyOf } from '../../base/clock.ts';
import { printable } from '../../base/printable.ts';
import type { HttpResponse } from '../../boot/http/responses.ts';
import type { HttpRequest } from '../../boot/http/server.ts';
import type { Node } from '../../config/farm.ts';
import type { FarmStatus } from '../../nodes/machines/status.ts';
import type { FollowedFarm } from '../../overlays/live.ts';
import { isFromRoot, linesOf, refusal } from '../../server/passwords/node-passwords.ts';
import type { Confirmations } from './schemas.ts';

/** How long a request waits for a change. follow.pl gives up a little later. */
const holdMs = 20_000;
/** The same for a node that has failed, and tries again after the answer. */
const retryMs = 3000;
/** The time after its last request in which a node still counts as connected. */
const connectedMs = holdMs + 10_000;
const pollMs = 20;
const maxFailureLength = 200;

interface Follower {
  readonly stamp: string;
  readonly failure: string | undefined;
  /** The time of its request, on the steady clock. */
  readonly at: number;
  /** Ends the wait of that request. */
  readonly answer: () => void;
}

/** Behind nginx the port is unknown. That is never so in a sealed farm, and an open one trusts its nodes' users. */
export function refuseUsers(request: HttpRequest): HttpResponse | undefined {
  return request.port === undefined || isFromRoot(request)
    ? undefined
    : refusal(403, 'only root of a node may ask this');
}

export class NodeStates {
  private readonly live: Pick<FollowedFarm, 'published'>;
  private readonly clock: Clock;
  private readonly linesFor: (node: Node) => readonly string[];
  private readonly followers = new Map<string, Follower>();
  private isClosed = false;

  constructor(live: NodeStates['live'], clock: Clock, linesFor: NodeStates['linesFor']) {
    this.live = live;
    this.clock = steadyOf(clock);
    this.linesFor = linesFor;
  }

  readonly call = async (request: HttpRequest, node: Node): Promise<HttpResponse> => {
    const refused = this.isClosed ? refusal(503, 'the server is stopping') : refuseUsers(request);
    if (refused !== undefined) return refused;
    const [stamp, error] = linesOf(request);
    const failure = printable(error.slice(0, maxFailureLength)) || undefined;
    const { promise, resolve } = Promise.withResolvers<void>();
    this.followers.get(node.name)?.answer();
    this.followers.set(node.name, { stamp, failure, at: this.clock.now(), answer: resolve });
    if (stamp === this.stateOf(node).stamp) {
      const timer = setTimeout(resolve, failure === undefined ? holdMs : retryMs);
      await promise;
      clearTimeout(timer);
    }
    const state = this.stateOf(this.live.published.byName.get(node.name) ?? node);
    return { kind: 'text', text: `${state.stamp}\n${state.text}` };
  };

  /** Sends each waiting node its state, if that has changed. */
  refresh(): void {
    for (const [name, { stamp, answer }] of this.followers) {
      const node = this.live.published.byName.get(name);
      if (node === undefined) this.followers.delete(name);
      if (node === undefined || stamp !== this.stateOf(node).stamp) answer();
    }
  }

  hasConfirmed(node: Node): boolean {
    const follower = this.connected(node);
    return follower?.stamp === this.stateOf(node).stamp && follower.failure === undefined;
  }

  /** Resolves when those of the nodes that are connected have answered their state, or after `timeoutMs`. */
  async answered(nodes: readonly Node[], timeoutMs: number): Promise<void> {
    const end = this.clock.now() + timeoutMs;
    let pending = nodes;
    while (!this.isClosed && this.clock.now() < end) {
      pending = pending.filter((node) => {
        const follower = this.connected(node);
        return follower !== undefined && follower.stamp !== this.stateOf(node).stamp;
      });
      if (pending.length === 0) return;
      await delay(pollMs);
    }
  }

  /** With `needsAll` false, a node that is not connected is left out, since it has nothing to lift. */
  confirmations(nodes: readonly Node[], status: FarmStatus, needsAll: boolean): Confirmations {
    const stages = new Map(status.nodes.map(({ name, stage }) => [name, stage]));
    const isOff = (node: Node): boolean =>
      stages.get(node.name) === 'leaving' || (stages.get(node.name) === 'off' && this.connected(node) === undefined);
    const missing = nodes.filter((node) => !this.hasConfirmed(node) && (needsAll || this.connected(node)));
    return {
      unconfirmed: missing.flatMap((node) =>
        isOff(node) ? [] : { node: node.name, failure: this.connected(node)?.failure },
      ),
      off: missing.filter(isOff).map(({ name }) => name),
    };
  }

  /** Answers all requests, for which the HTTP servers would wait. */
  close(): void {
    this.isClosed = true;
    for (const { answer } of this.followers.values()) answer();
  }

  private connected({ name }: Node): Follower | undefined {
    const follower = this.followers.get(name);
    return follower !== undefined && this.clock.now() - follower.at < connectedMs ? follower : undefined;
  }

  private stateOf(node: Node): { readonly stamp: string; readonly text: string } {
    const text = this.linesFor(node).join('\n');
    return { stamp: hash('sha1', text), text };
  }
}
