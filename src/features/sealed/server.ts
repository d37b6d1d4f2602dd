// Connects the seal to `farm serve`: its gate, the admission to the tunnels, and the calls that come through them.
import type { HttpResponse } from '../../boot/http/responses.ts';
import type { HttpRequest } from '../../boot/http/server.ts';
import { loginsPath, pairKeysPath } from '../../cluster/messages/server/peers.ts';
import { tunnelAddress } from '../../cluster/tunnel.ts';
import { usesItsRoot } from '../../nodes/machines/status.ts';
import type { NodeStatus } from '../../nodes/machines/status-response.ts';
import type { LiveFarm } from '../../overlays/live.ts';
import type { FeatureServer, FeatureService, NodeCall, ServerContext } from '../../server/feature-server.ts';
import { DirectoryLogins } from './directory-logins.ts';
import { onLogIn, onLogOut } from './login-calls.ts';
import { onLogins, onPairKeys } from './peer-calls.ts';
import { enrollPath } from './seal-status.ts';
import { Sealing } from './sealing.ts';
import { isSealed } from './trust.ts';
import type { TunnelService } from './tunnel-service.ts';

export const server: FeatureServer = { open };

function open(context: ServerContext): FeatureService {
  const { live, only, bootTracker, follower, passwords, nodeServices, log, clock } = context;
  const startedAt = clock.now();
  // Silence means nothing for the time in which no server has listened.
  const mayBeRunning = (node: NodeStatus): boolean =>
    usesItsRoot(node, clock.now()) ||
    (node.stage !== 'leaving' && usesItsRoot({ ...node, lastSeen: startedAt }, clock.now()));
  const sealing = new Sealing({
    live,
    servesDhcp: only.includes('dhcp'),
    moveNode: (node, address) => follower.move(node, address),
    applyLogins: (logins) => nodeServices.setLogins(logins),
    runningNodes: () => bootTracker.status().nodes.flatMap((node) => (mayBeRunning(node) ? node.name : [])),
    services: nodeServices,
    log,
    clock,
  });
  const parts = () => ({ live, passwords, seal: sealing.tunnels?.seal, log });
  const directory = new DirectoryLogins(context);
  return {
    gate: sealing,
    start: async () => directory.watch(() => sealing.tunnels?.seal),
    describe: (status) => sealing.describe(status),
    startForNodes: async () =>
      isSealed(live.published.farm) && only.includes('http') ? context.startTunnelHttp(tunnelAddress) : undefined,
    nodeCalls: new Map<string, NodeCall>([
      ...directory.calls(() => sealing.tunnels?.seal),
      ['/password/login', (request, node) => onLogIn(parts(), request, node.name)],
      ['/password/logout', (request, node) => onLogOut(parts(), request, node.name)],
      [pairKeysPath, (request, node) => onPairKeys(parts(), request, node)],
      [loginsPath, (request) => onLogins(parts(), request)],
    ]),
    async route(request, next) {
      const { path, client, isTunneled } = request;
      if (client === undefined) return path === enrollPath ? onEnroll(request, live, sealing.tunnels) : next();
      const { tunnels } = sealing;
      const node = isTunneled === true || tunnels === undefined ? undefined : follower.nodeAt(client);
      return (node && (await tunnels?.answer(request, node, client))) ?? next();
    },
  };
}

async function onEnroll(
  { method, body }: HttpRequest,
  live: LiveFarm,
  tunnels: TunnelService | undefined,
): Promise<HttpResponse> {
  const node = (body ?? Buffer.alloc(0)).toString();
  if (method !== 'POST' || !live.published.byName.has(node))
    return { kind: 'error', status: 400, message: `there is no node ${JSON.stringify(node)}` };
  if (tunnels === undefined) return { kind: 'error', status: 409, message: 'this farm is not sealed' };
  await tunnels.seal.forgetTpm(node);
  return { kind: 'text', text: 'forgotten\n' };
}
