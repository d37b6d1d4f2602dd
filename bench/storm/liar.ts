// A node that announces itself as a peer and serves wrong bytes.
import { randomBytes } from 'node:crypto';
import { once, setMaxListeners } from 'node:events';
import type { Server } from 'node:net';
import { setTimeout as delay } from 'node:timers/promises';
import { errorMessage } from '../../src/base/errors.ts';
import { pieceServer } from '../../test/support/piece-server.ts';
import { withHttp } from './http.ts';
import type { Host } from './network.ts';

const peerPort = 614;
const announceIntervalMs = 5000;

export class Liar {
  /** The requests that it has answered. */
  requests = 0;
  private readonly pc: Host;
  private readonly peersUrl: URL;
  private readonly server: Server;
  private readonly stopped = new AbortController();
  private announcing: Promise<void> | undefined;

  constructor(pc: Host, packUrl: URL, packBytes: number) {
    const wrong = randomBytes(packBytes);
    this.pc = pc;
    this.peersUrl = new URL(`${packUrl}.peers`);
    this.server = pieceServer(wrong, (number, piece) => {
      this.requests += 1;
      return { number, piece };
    }).on('connection', (socket) => this.stopped.signal.addEventListener('abort', () => socket.destroy()));
    setMaxListeners(0, this.stopped.signal);
  }

  /** Resolves after the first announcement. */
  async start(): Promise<void> {
    this.pc.namespace.insideWithTicks(() => this.server.listen(peerPort, this.pc.address));
    await once(this.server, 'listening');
    await this.announce();
    this.announcing = this.keepAnnouncing();
  }

  async stop(): Promise<void> {
    this.stopped.abort();
    this.server.close();
    await this.announcing;
  }

  private announce(): Promise<void> {
    return withHttp(this.pc, this.stopped.signal, (http) => http.discard(this.peersUrl));
  }

  private async keepAnnouncing(): Promise<void> {
    const { signal } = this.stopped;
    while (!signal.aborted) {
      try {
        await delay(announceIntervalMs, undefined, { signal });
        await this.announce();
      } catch (error) {
        if (!signal.aborted) console.error(`the lying peer could not announce itself: ${errorMessage(error)}`);
      }
    }
  }
}
