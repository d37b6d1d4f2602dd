// Answers what the agent of a sealed node asks about other nodes: their keys, which are trusted, and who is logged in.
import type { HttpResponse } from '../../boot/http/responses.ts';
import type { HttpRequest } from '../../boot/http/server.ts';
import type { LoginsReply } from '../../cluster/messages/server/peers.ts';
import type { Node } from '../../config/farm.ts';
import type { LiveFarm } from '../../overlays/live.ts';
import { lastPrivilegedPort } from '../../protocols/rpc/program.ts';
import { loginsOf, pairKeysOf } from './peers.ts';
import type { Seal } from './seal.ts';

interface PeerCallParts {
  readonly live: Pick<LiveFarm, 'key' | 'published'>;
  readonly seal: Pick<Seal, 'keyOf' | 'loginsOf' | 'directoryLoginsOf'> | undefined;
}

const refusal: HttpResponse = { kind: 'error', status: 403, message: 'only root on a sealed node may ask this' };

const isFromRoot = ({ port }: HttpRequest): boolean => port !== undefined && port <= lastPrivilegedPort;

export function onPairKeys({ live, seal }: PeerCallParts, request: HttpRequest, node: Node): HttpResponse {
  if (seal === undefined || !isFromRoot(request)) return refusal;
  const { nodes, trustedNodes } = live.published.farm;
  const boots = nodes.flatMap(({ id, name }) => {
    const key = seal.keyOf(name);
    return key === undefined ? [] : [{ id, key }];
  });
  const own = boots.find(({ id }) => id === node.id);
  if (own === undefined) return refusal;
  return { kind: 'json', value: pairKeysOf(live.key, own, boots, trustedNodes, request.query.get('known') ?? '') };
}

export function onLogins({ live, seal }: PeerCallParts, request: HttpRequest): HttpResponse {
  if (seal === undefined || !isFromRoot(request)) return refusal;
  const { farm } = live.published;
  const id = Number(request.query.get('id'));
  const node = farm.nodes.find((each) => each.id === id);
  const own = node === undefined ? [] : loginsOf(farm, seal.loginsOf(node.name));
  const others = node === undefined ? [] : seal.directoryLoginsOf(node.name);
  const reply: LoginsReply = { logins: [...own, ...others.map(({ uid, gid, groups }) => ({ uid, gid, groups }))] };
  return { kind: 'json', value: reply };
}
