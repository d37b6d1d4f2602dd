// Reading an accepted connection into given memory, which rests on private parts of Node.js.
import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import { readInto } from '../../../src/base/network/read-into.ts';

async function connection(): Promise<{ client: Socket; accepted: Socket }> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const client = connect((server.address() as AddressInfo).port, '127.0.0.1');
  const [accepted] = await once(server, 'connection');
  onTestFinished(() => {
    client.destroy();
    server.close();
  });
  return { client, accepted };
}

function receiving(accepted: Socket, memory?: Buffer) {
  const chunks: Buffer[] = [];
  const socket = readInto(accepted, { room: () => memory, receive: (chunk) => chunks.push(chunk) }).resume();
  const received = (text: string) => vi.waitUntil(() => Buffer.concat(chunks).toString() === text, { timeout: 20_000 });
  return { socket, chunks, received };
}

test('bytes arrive in the memory that was offered, and the new socket can reply', async () => {
  const { client, accepted } = await connection();
  const memory = Buffer.alloc(100);
  const { socket, chunks, received } = receiving(accepted, memory);
  client.write('a');
  await received('a');
  client.write('b');
  await received('ab');
  expect(chunks[1]?.buffer).toBe(memory.buffer);
  socket.end('reply');
  expect((await client.toArray()).join('')).toBe('reply');
});

test('a chunk without room is not overwritten by later ones', async () => {
  const { client, accepted } = await connection();
  const { chunks, received } = receiving(accepted);
  client.write('a');
  await received('a');
  client.write('b');
  await received('ab');
  expect(chunks.map(String)).toEqual(['a', 'b']);
});

test.each(['early', ''])('a socket that has already read "%s" and its end loses neither', async (text) => {
  const { client, accepted } = await connection();
  const pushed = vi.spyOn(accepted, 'push');
  const seenEnd = new Promise<void>((resolve) => {
    const { push } = Object.getPrototypeOf(accepted);
    pushed.mockImplementation((chunk) => {
      if (chunk === null) resolve();
      return push.call(accepted, chunk);
    });
  });
  client.end(text);
  await seenEnd;
  const { socket, chunks } = receiving(accepted);
  await new Promise((resolve) => socket.on('close', resolve));
  expect(chunks.join('')).toBe(text);
});

test('the accepted socket serves if its handle takes no buffer', async () => {
  const { client, accepted } = await connection();
  const handle = Reflect.get(accepted, '_handle');
  const lacking = new Proxy(handle, { has: (_, key) => key !== 'useUserBuffer' });
  Reflect.set(accepted, '_handle', lacking);
  const chunks: Buffer[] = [];
  const socket = readInto(accepted, { room: () => undefined, receive: (chunk) => chunks.push(chunk) });
  Reflect.set(accepted, '_handle', handle);
  expect(socket).toBe(accepted);
  client.end('text');
  await once(socket.resume(), 'close');
  expect(chunks.join('')).toBe('text');
});
