// Sends a question of the farm's server to the agent of one node, over the agents' own link (src/cluster/link/).
// The link is TLS with the key that the farm's nodes have.
import { once } from 'node:events';
import { connect } from 'node:tls';
import { FarmError, sentence } from '../../base/errors.ts';
import { linkKey } from '../../cluster/key.ts';
import { opened } from '../../cluster/link/calls.ts';
import { firstFrame } from '../../cluster/link/first-frame.ts';
import { encodeFrame } from '../../cluster/link/frames.ts';
import { formatIdentity, keyName, serverId } from '../../cluster/link/identity.ts';
import { defaultLinkPort, tls } from '../../cluster/link/tls-link.ts';
import { readAnswer } from '../../cluster/messages/envelope.ts';
import { type JobQuestion, jobPurpose } from '../../cluster/messages/server/jobs.ts';
import { type PowerQuestion, powerPurpose } from '../../cluster/messages/server/power.ts';
import type { Node } from '../config/farm.ts';

/** Time limit for a connection and its handshake, in milliseconds: old machines take a second under load. */
const connectPatience = 10_000;

/**
 * Returns the agent's answer to a question. `key`: the key that nodes have; `patience`: milliseconds that the answer may take. Throws what the agent
 * throws, and `FarmError` `link.down`, `link.cut`.
 */
export async function askAgent(
  node: Pick<Node, 'id' | 'name' | 'address' | 'network'>,
  key: Buffer,
  question: JobQuestion | PowerQuestion,
  patience: number,
  port = defaultLinkPort,
): Promise<unknown> {
  const credentials = { psk: linkKey(key), identity: formatIdentity({ from: serverId, to: node.id, key: keyName(key) }) };
  const tcp = { host: node.address, port, localAddress: node.network.server };
  const socket = connect({
    ...tls,
    ...tcp,
    pskCallback: () => credentials,
    checkServerIdentity: () => undefined, // the agent has no certificate: it has the key
  });
  try {
    await once(socket, 'secureConnect', { signal: AbortSignal.timeout(connectPatience) }).catch((error: unknown) => {
      const why = error instanceof Error && error.name === 'AbortError' ? `no answer in ${connectPatience} ms` : sentence(error);
      throw new FarmError('link.down', `the agent of ${node.name} cannot be reached: ${why}`, 'farm status shows whether it is up', error);
    });
    socket.on('error', () => {}); // the reader gets the error
    socket.write(encodeFrame({ purpose: question.ask === 'power' ? powerPurpose : jobPurpose, header: question }));
    await opened(socket, node.id, connectPatience);
    const answer = readAnswer(
      await firstFrame(socket, patience).catch((error: unknown) => {
        throw new FarmError('link.cut', `the agent of ${node.name} did not answer: ${sentence(error)}`, 'farm job list shows what has become of it', error);
      }),
    );
    if (!('code' in answer)) return answer.value;
    throw new FarmError(answer.code, answer.message, answer.hint);
  } finally {
    socket.on('error', () => {}).destroy();
  }
}
