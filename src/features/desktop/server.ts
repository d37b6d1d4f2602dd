// Tells the PCs at which somebody is logged in that their room is closed. Each PC then warns its user, and decides by
// itself when the session is forgotten. A session that gets no such message is never ended.
import { setTimeout as delay } from 'node:timers/promises';
import { steadyOf } from '../../base/clock.ts';
import { errorMessage } from '../../base/errors.ts';
import { inParallel } from '../../base/in-parallel.ts';
import { readClosedRoomReply } from '../../cluster/messages/server/closed-room.ts';
import type { Node } from '../../config/farm.ts';
import { powerHolder } from '../../nodes/images/next-boot.ts';
import { callAgent } from '../../nodes/jobs/agent-call.ts';
import type { NodeStatus } from '../../nodes/machines/status-response.ts';
import { usesOf } from '../../nodes/machines/use.ts';
import type { FeatureServer, ServerContext } from '../../server/feature-server.ts';

const roundMs = 3000;
/** The time between two messages to one node. */
const repeatMs = 30_000;
const agentTimeoutMs = 20_000;
const maxConcurrentNodes = 32;

export const server: FeatureServer = {
  open: (context) => ({
    async start() {
      const stop = new AbortController();
      const running = new ClosedRooms(context).run(stop.signal);
      return {
        name: 'desktop',
        sockets: [],
        close() {
          stop.abort();
          return running;
        },
      };
    },
  }),
};

class ClosedRooms {
  private readonly context: ServerContext;
  /** The steady time of the last message to each node, and its error, which is logged only once. */
  private readonly told = new Map<string, { readonly at: number; readonly reason?: string }>();

  constructor(context: ServerContext) {
    this.context = context;
  }

  async run(signal: AbortSignal): Promise<void> {
    while (await delay(roundMs, true, { signal }).catch(() => false))
      await inParallel(this.dueNodes(), maxConcurrentNodes, ({ node, minutes }) => this.tell(node, minutes));
  }

  private dueNodes(): readonly { readonly node: Node; readonly minutes: number }[] {
    const { live, status, clock } = this.context;
    const now = steadyOf(clock).now();
    const candidates = live.published.farm.nodes.flatMap((node) => {
      const minutes = node.profile.logOutAfterMinutes;
      const isRecent = now - (this.told.get(node.name)?.at ?? Number.NEGATIVE_INFINITY) < repeatMs;
      return minutes === undefined || isRecent ? [] : { node, minutes };
    });
    if (candidates.length === 0) return [];
    const names = new Set(status().nodes.flatMap((each) => (isOnlyLoggedInAfterHours(each) ? each.name : [])));
    return candidates.filter(({ node }) => names.has(node.name));
  }

  private async tell(node: Node, minutes: number): Promise<void> {
    const { live, log, clock } = this.context;
    const at = steadyOf(clock).now();
    const access = { key: live.key, trust: live.published.farm.trust };
    try {
      const reply = await callAgent(node, access, { ask: 'closed-room', minutes }, agentTimeoutMs);
      for (const user of readClosedRoomReply(reply).loggedOut)
        log('info', 'desktop.logged-out', { node: node.name, user });
      this.told.set(node.name, { at });
    } catch (error) {
      const reason = errorMessage(error);
      if (this.told.get(node.name)?.reason !== reason) log('warn', 'desktop.stays', { node: node.name, reason });
      this.told.set(node.name, { at, reason });
    }
  }
}

/** Returns true if the node is after hours, and only a login keeps it on. A logout would end a job too. */
function isOnlyLoggedInAfterHours(status: NodeStatus): boolean {
  const uses = usesOf(status);
  return powerHolder(status) === 'closed-room' && uses.length === 1 && uses[0] === 'person';
}
