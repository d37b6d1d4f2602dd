// Sends a request from the server to a node's agent over the cluster link (src/cluster/link/): TLS with the nodes'
// pre-shared key.

import { once } from 'node:events';
import { connect } from 'node:tls';
import { errorMessage, FarmError } from '../../base/errors.ts';
import { linkKey } from '../../cluster/key.ts';
import { waitForAccept } from '../../cluster/link/calls.ts';
import { firstFrame } from '../../cluster/link/first-frame.ts';
import { encodeFrame } from '../../cluster/link/frames.ts';
import { formatIdentity, keyName, serverId } from '../../cluster/link/identity.ts';
import { baseTlsOptions, defaultLinkPort, refuseCertificate } from '../../cluster/link/tls-link.ts';
import { readReplyFrame } from '../../cluster/messages/envelope.ts';
import { type ClosedRoomRequest, closedRoomPurpose } from '../../cluster/messages/server/closed-room.ts';
import { type JobRequest, jobPurpose } from '../../cluster/messages/server/jobs.ts';
import {
  type AgentPowerRequest,
  type IdlePowerRequest,
  idlePowerPurpose,
  powerPurpose,
} from '../../cluster/messages/server/power.ts';
import type { Node } from '../../config/farm.ts';
import { trustOf } from '../../config/trust.ts';
import { keyOfNode } from '../../overlays/values.ts';

/** The wait for a connection with its handshake, which takes a second on old machines under load. */
const connectTimeoutMs = 10_000;

/** `farm.key`: state/key. Returns the agent's reply. Throws the agent's error, or `FarmError` `link.down`, `link.cut`. */
export async function callAgent(
  node: Pick<Node, 'id' | 'name' | 'address' | 'network'>,
  farm: { readonly key: Buffer; readonly trust: string },
  request: JobRequest | AgentPowerRequest | IdlePowerRequest | ClosedRoomRequest,
  timeoutMs: number,
  port = defaultLinkPort,
): Promise<unknown> {
  const key = keyOfNode(farm.key, farm, node);
  const credentials = {
    psk: linkKey(key),
    identity: formatIdentity({ from: serverId, to: node.id, key: keyName(key) }),
  };
  const tcp = { host: node.address, port, localAddress: trustOf(farm).serverAddress(node.network) };
  const socket = connect({
    ...baseTlsOptions,
    ...tcp,
    pskCallback: () => credentials,
    checkServerIdentity: refuseCertificate,
  });
  try {
    await once(socket, 'secureConnect', { signal: AbortSignal.timeout(connectTimeoutMs) }).catch((error: unknown) => {
      const why =
        error instanceof Error && error.name === 'AbortError'
          ? `no answer in ${connectTimeoutMs} ms`
          : errorMessage(error);
      throw new FarmError(
        'link.down',
        `the agent of ${node.name} cannot be reached: ${why}`,
        'farm status shows whether it is up',
        error,
      );
    });
    socket.on('error', () => {}); // the reader gets the error
    socket.write(encodeFrame({ purpose: purposeOf(request.ask), header: request }));
    await waitForAccept(socket, node.id, connectTimeoutMs);
    const answer = readReplyFrame(
      await firstFrame(socket, timeoutMs).catch((error: unknown) => {
        throw new FarmError(
          'link.cut',
          `the agent of ${node.name} did not answer: ${errorMessage(error)}`,
          'farm job list shows what has become of it',
          error,
        );
      }),
    );
    if (!('code' in answer)) return answer.value;
    throw new FarmError(answer.code, answer.message, answer.hint);
  } finally {
    socket.on('error', () => {}).destroy();
  }
}

function purposeOf(ask: string): string {
  if (ask === 'power-if-idle') return idlePowerPurpose;
  if (ask === 'closed-room') return closedRoomPurpose;
  return ask === 'power' ? powerPurpose : jobPurpose;
}
