// Tests the link between two agents on loopback: authentication and limits on hostile peers.
import { randomBytes } from 'node:crypto';
import { connect } from 'node:net';
import type { Duplex } from 'node:stream';
import { duplexPair } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { connect as connectTls, type TLSSocket } from 'node:tls';
import * as fc from 'fast-check';
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { type Ipv4, ipv4 } from '../../../src/base/addresses.ts';
import { FarmError, WireError } from '../../../src/base/errors.ts';
import { linkKey } from '../../../src/cluster/key.ts';
import { waitForAccept } from '../../../src/cluster/link/calls.ts';
import { decodeFrame, encodeFrame, frameReader, maxFrameBytes } from '../../../src/cluster/link/frames.ts';
import { formatIdentity, keyName, parseIdentity, pskForCaller } from '../../../src/cluster/link/identity.ts';
import { LinkRpcClient } from '../../../src/cluster/link/rpc-client.ts';
import { isChachaFaster } from '../../../src/cluster/link/suites.ts';
import {
  baseTlsOptions,
  type LinkOptions,
  type RunningLink,
  refuseCertificate,
  startLink,
} from '../../../src/cluster/link/tls-link.ts';
import { agentProtocol } from '../../../src/cluster/protocol.ts';

const keyA = Buffer.from('a'.repeat(64));
const keyB = Buffer.from('b'.repeat(64));
const addresses = new Map<number, Ipv4>([1, 2, 3].map((id) => [id, ipv4(`127.0.77.${id}`)]));
const map = { addresses, ids: new Map([...addresses].map(([id, address]) => [address, id])) };
const refused: string[] = [];
const running: RunningLink[] = [];
let port = 20_000 + (process.pid % 20_000);

async function start(id: number, more: Partial<LinkOptions> = {}): Promise<RunningLink> {
  const self = { id, address: addresses.get(id)! };
  const link = await startLink({
    self,
    port,
    map: () => map,
    keys: () => [keyA],
    refuse: (reason) => void refused.push(reason),
    log: () => {},
    ...more,
  });
  running.push(link);
  return link;
}

afterEach(async () => {
  for (const link of running.splice(0)) await link.close();
  refused.length = 0;
  port += 1;
});

function echo(link: RunningLink): void {
  link.serve('echo', (from, header, stream) => {
    stream.write(`${from} ${JSON.stringify(header)} `);
    stream.pipe(stream);
  });
}

async function ask(link: RunningLink, node: number, text: string | Buffer = 'text'): Promise<string> {
  const stream = await link.open(node, 'echo', { a: 1 });
  stream.end(text);
  return (await buffer(stream)).toString('latin1');
}

/** Resolves when a stream closes, cleanly or not. */
function closed(stream: Duplex): Promise<void> {
  return new Promise((resolve) => stream.once('end', resolve).once('close', resolve));
}

describe('a stream', () => {
  test.each([undefined, agentProtocol + 1])('is refused to an agent with the protocol %s', async (protocol) => {
    echo(await start(2));
    const credentials = { psk: linkKey(keyA), identity: formatIdentity({ from: 1, to: 2, key: keyName(keyA) }) };
    const tcp = { host: '127.0.77.2', port, localAddress: '127.0.77.1' };
    const socket = connectTls({
      ...baseTlsOptions,
      ...tcp,
      pskCallback: () => credentials,
      checkServerIdentity: refuseCertificate,
    });
    onTestFinished(() => void socket.destroy());
    socket.write(encodeFrame({ purpose: 'echo', header: {}, protocol }));
    await expect(waitForAccept(socket, 2, 10_000)).rejects.toThrow('have different protocols');
  });

  test.each([
    [false, false, 'TLS_AES_128_GCM_SHA256'],
    [true, false, 'TLS_CHACHA20_POLY1305_SHA256'],
    [false, true, 'TLS_CHACHA20_POLY1305_SHA256'],
    [true, true, 'TLS_CHACHA20_POLY1305_SHA256'],
  ])(
    'uses the cipher that suits the slower CPU (caller prefers ChaCha20: %s, callee: %s)',
    async (caller, called, suite) => {
      const one = await start(1, { prefersChacha: caller });
      echo(await start(2, { prefersChacha: called }));
      const stream = await one.open(2, 'echo', {});
      expect((stream as TLSSocket).getCipher().standardName).toBe(suite);
      stream.end();
      stream.resume();
      await closed(stream);
    },
  );

  test.each([
    [3, 1, true],
    [1, 1, false],
    [1, 3, false],
  ])(
    'picks its cipher by speed: at %d ms for AES and %d ms for ChaCha20, ChaCha20 is faster: %s',
    (aes, chacha, faster) => {
      let time = 0;
      let calls = 0;
      const now = () => {
        calls += 1;
        if (calls % 2 === 0) time += calls <= 16 ? aes : chacha;
        return time;
      };
      expect(isChachaFaster(now)).toBe(faster);
    },
  );

  test('connects to another node, which learns who opened it', async () => {
    const one = await start(1);
    echo(await start(2));
    expect(await ask(one, 2)).toBe('1 {"a":1} text');
  });

  test('connects to the local node without a socket', async () => {
    const one = await start(1);
    echo(one);
    expect(await ask(one, 1)).toBe('1 {"a":1} text');
  });

  test('carries megabytes', async () => {
    const one = await start(1);
    echo(await start(2));
    const bytes = randomBytes(3_000_000);
    expect(await ask(one, 2, bytes)).toBe(`1 {"a":1} ${bytes.toString('latin1')}`);
  });

  test('for an unknown purpose is refused', async () => {
    const one = await start(1);
    await start(2);
    await expect(one.open(2, 'nothing', {})).rejects.toMatchObject({ code: 'link.refused' });
    await expect(one.open(1, 'nothing', {})).rejects.toMatchObject({ code: 'link.refused' });
  });

  test('to a node that is down or not in the map cannot be opened', async () => {
    const one = await start(1);
    await expect(one.open(3, 'echo', {})).rejects.toMatchObject({ code: 'link.down' });
    await expect(one.open(9, 'echo', {})).rejects.toMatchObject({ code: 'link.down' });
  });

  test('closes at both ends when one side destroys it', async () => {
    const one = await start(1);
    for (const node of [1, 2]) {
      const other = node === 1 ? one : await start(2);
      const taken = new Promise<Duplex>((resolve) => other.serve('keep', (_from, _header, stream) => resolve(stream)));
      const stream = await one.open(node, 'keep', {});
      const far = await taken;
      const ended = closed(far.resume());
      stream.destroy();
      await ended;
    }
  });
});

describe('a call', () => {
  test('gets a reply', async () => {
    const one = await start(1);
    const two = await start(2);
    two.answer('sum', async (from, body) => [from, body]);
    expect(await one.call(2, 'sum', { x: [1, 2] })).toEqual([1, { x: [1, 2] }]);
  });

  test("throws the peer's error", async () => {
    const one = await start(1);
    const two = await start(2);
    two.answer('fail', async () => {
      throw new FarmError('job.no', 'it does not want to', 'ask again');
    });
    await expect(one.call(2, 'fail', 0)).rejects.toMatchObject({
      code: 'job.no',
      message: 'it does not want to',
      hint: 'ask again',
    });
    await expect(one.call(2, 'absent', 0)).rejects.toMatchObject({ code: 'link.refused' });
  });

  test('that is interrupted has a distinct error', async () => {
    const one = await start(1);
    const two = await start(2);
    two.answer('end', async () => {
      await two.close();
    });
    await expect(one.call(2, 'end', 0)).rejects.toMatchObject({ code: 'link.cut' });
  });

  test('shares one connection with all other calls to the node, and waits for none of them', async () => {
    const one = await start(1, { maxConnections: 1 });
    const two = await start(2, { maxConnections: 1 });
    const held: (() => void)[] = [];
    two.answer('slow', (_from, body) => new Promise((resolve) => held.unshift(() => resolve(body))));
    two.answer('quick', async (_from, body) => body);
    const slow = [1, 2, 3].map((body) => one.call(2, 'slow', body));
    for (let i = 0; i < 300; i += 1) expect(await one.call(2, 'quick', i)).toBe(i);
    for (const answer of held) answer();
    expect(await Promise.all(slow)).toEqual([1, 2, 3]);
    expect(refused).toEqual([]);
  });

  test('reconnects if the last connection broke', async () => {
    const one = await start(1);
    const before = await start(2);
    before.answer('who', async () => 'before');
    expect(await one.call(2, 'who', 0)).toBe('before');
    await before.close();
    await expect(one.call(2, 'who', 0)).rejects.toMatchObject({ code: expect.stringMatching(/^link\.(down|cut)$/) });
    const after = await start(2);
    after.answer('who', async () => 'after');
    expect(await one.call(2, 'who', 0)).toBe('after');
  });

  test("uses the node's current address from the map", async () => {
    const table = { addresses: new Map(addresses), ids: new Map(map.ids) };
    const one = await start(1, { map: () => table });
    const two = await start(2, { map: () => table });
    two.answer('who', async () => 'two');
    expect(await one.call(2, 'who', 0)).toBe('two');
    table.addresses.set(2, ipv4('127.0.77.9'));
    await expect(one.call(2, 'who', 0)).rejects.toMatchObject({ code: 'link.down' });
    table.addresses.delete(2);
    await expect(one.call(2, 'who', 0)).rejects.toMatchObject({ code: 'link.down' });
  });

  test('gets a reply even if concurrent calls have to queue', async () => {
    const one = await start(1);
    const two = await start(2);
    let busy = 0;
    let most = 0;
    two.answer('work', async (_from, body) => {
      busy += 1;
      most = Math.max(most, busy);
      await new Promise((resolve) => setImmediate(resolve));
      busy -= 1;
      return body;
    });
    const bodies = Array.from({ length: 1000 }, (_, index) => index);
    expect(await Promise.all(bodies.map((body) => one.call(2, 'work', body)))).toEqual(bodies);
    expect(most).toBeLessThanOrEqual(512);
  });

  test('is not sent to a node that has lost power since the last call', async () => {
    vi.useFakeTimers({ toFake: ['performance', 'setTimeout', 'clearTimeout'] });
    try {
      const [near, far] = duplexPair();
      const powerless = new LinkRpcClient(near, 2, 1000, () => {});
      far.resume(); // the node reads the request but never replies
      expect(await powerless.isAlive()).toBe(true);
      await vi.advanceTimersByTimeAsync(5000);
      const there = powerless.isAlive();
      await vi.advanceTimersByTimeAsync(1000);
      expect(await there).toBe(false);
      await expect(powerless.ask('x', 0)).rejects.toMatchObject({ code: 'link.down' });
    } finally {
      vi.useRealTimers();
    }
  });

  test('with a request over 1 MiB is refused', async () => {
    const one = await start(1);
    await expect(one.call(1, 'x', 'x'.repeat(maxFrameBytes))).rejects.toMatchObject({ code: 'link.large' });
  });
});

describe('keys', () => {
  test.each([
    ['connect two nodes that both use the old key first', [keyA, keyB], [keyA, keyB], true],
    ['connect two nodes of which one uses the new key first', [keyB, keyA], [keyA, keyB], true],
    ['connect two nodes of which one has only the new key', [keyB], [keyA, keyB], true],
    ['do not connect two nodes without a common key', [keyB], [keyA], false],
  ] as const)('%s', async (_name, near, far, works) => {
    const one = await start(1, { keys: () => near });
    const two = await start(2, { keys: () => far });
    echo(two);
    if (works) expect(await ask(one, 2)).toContain('text');
    else {
      await expect(ask(one, 2)).rejects.toMatchObject({ code: 'link.down' });
      expect(refused).toContain('link.identity');
    }
  });

  const name = keyName(keyA);
  test.each([
    ['admit a node at its own address', { from: 1, to: 2, key: name }, 1, true],
    ['do not admit a node at the address of another node', { from: 1, to: 2, key: name }, 3, false],
    ['do not admit a node at an address that is not in the map', { from: 1, to: 2, key: name }, undefined, false],
    ['do not admit a caller that asks for another node', { from: 1, to: 3, key: name }, 1, false],
    ['do not admit a caller that claims to be this node', { from: 2, to: 2, key: name }, 2, false],
    ['do not admit a caller with an unknown key', { from: 1, to: 2, key: keyName(keyB) }, 1, false],
  ] as const)('%s', (_name, identity, at, welcome) => {
    expect(pskForCaller(identity, 2, at, [keyA]) !== undefined).toBe(welcome);
    expect(parseIdentity(formatIdentity(identity))).toEqual(identity);
  });
});

describe('hostile peers', () => {
  test('a node that claims to be another node is refused', async () => {
    const other = { addresses, ids: new Map([[ipv4('127.0.77.1'), 3]]) };
    const two = await start(2, { map: () => other });
    echo(two);
    const one = await start(1);
    await expect(ask(one, 2)).rejects.toMatchObject({ code: 'link.down' });
    expect(refused).toContain('link.identity');
  });

  test('a connection from an unknown machine is closed at once, and an idle one after a timeout', async () => {
    await start(2, { timeoutMs: 100 });
    const unknownMachine = connect({ port, host: '127.0.77.2', localAddress: '127.0.77.9' });
    unknownMachine.on('error', () => {});
    await closed(unknownMachine);
    expect(refused).toEqual(['link.stranger']);
    const silent = connect({ port, host: '127.0.77.2', localAddress: '127.0.77.1' });
    silent.on('error', () => {}).resume();
    await closed(silent);
    expect(refused.at(-1)).toBe('link.handshake');
  });

  test('more connections than allowed are refused', async () => {
    await start(2, { maxConnections: 2 });
    const sockets = Array.from({ length: 3 }, () =>
      connect({ port, host: '127.0.77.2', localAddress: '127.0.77.1' }).on('error', () => {}),
    );
    await Promise.race(sockets.map((socket) => closed(socket.resume())));
    expect(refused).toEqual(['link.many']);
    for (const socket of sockets) socket.destroy();
  });

  test('a garbage handshake closes only that connection', async () => {
    const one = await start(1);
    echo(await start(2));
    for (const bytes of [randomBytes(100), Buffer.alloc(70_000, 22), Buffer.from('GET / HTTP/1.0\r\n\r\n')]) {
      const socket = connect({ port, host: '127.0.77.2', localAddress: '127.0.77.1' }).on('error', () => {});
      socket.resume().end(bytes);
      await closed(socket);
    }
    expect(await ask(one, 2)).toContain('text');
  });

  test('arbitrary bytes yield a frame, a partial frame or a WireError', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 64 }), (bytes) => {
        try {
          decodeFrame(Buffer.from(bytes));
        } catch (error) {
          expect(error).toBeInstanceOf(WireError);
        }
      }),
      { plugins: [fc.interruptAfterTimeLimit(500)] },
    );
    await fc.assert(
      fc.property(fc.json(), fc.uint8Array({ maxLength: 9 }), (text, rest) => {
        const value: unknown = JSON.parse(text);
        expect(decodeFrame(Buffer.concat([encodeFrame(value), rest]))).toEqual({ value, rest: Buffer.from(rest) });
        const read = frameReader();
        const pieces = [...Buffer.concat([encodeFrame(value), encodeFrame([value])])].map((byte) =>
          read(Buffer.of(byte)),
        );
        expect(pieces.flat()).toEqual([value, [value]]);
      }),
      { plugins: [fc.interruptAfterTimeLimit(500)] },
    );
  });
});
