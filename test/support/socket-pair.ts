// Creates a connected socket pair that supports half-close, like that between CRIU and the agent.
import { once } from 'node:events';
import { connect, createServer, type Socket } from 'node:net';

export async function socketPair(): Promise<readonly [Socket, Socket]> {
  const server = createServer({ allowHalfOpen: true }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const address = server.address();
  if (address === null || typeof address === 'string') throw new Error('no port');
  const near = connect({ host: '127.0.0.1', port: address.port, allowHalfOpen: true });
  const [far]: Socket[] = await once(server, 'connection');
  server.close();
  if (far === undefined) throw new Error('no connection');
  for (const socket of [near, far]) socket.on('error', () => socket.destroy());
  return [near, far];
}
