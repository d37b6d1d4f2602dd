// Keeps the WireGuard peers in step with the nodes' keys, and knows which tunnels are alive.
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import { errorMessage, FarmError } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { SerialQueue } from '../../base/serial-queue.ts';
import { tunnelAddress } from '../../cluster/tunnel.ts';
import type { TunnelPeer, WireGuardInterface } from './wireguard.ts';

const pollIntervalMs = 2000;

/**
 * The silence after which a tunnel counts as dead. Nodes send a keepalive every two seconds. Raising this delays the
 * quick reboot of a node without a TPM.
 */
const deadAfterMs = 8000;

/**
 * A silent node is sent datagrams for this long, which make the server start a handshake. The node's own handshakes fail
 * if its clock was set back, and come late if the server has restarted. This must outlast a session's 180 s.
 */
const wakeForMs = 200_000;
const discardPort = 9;

/** A firewall that is reloaded flushes all tables, and systemd-networkd removes routing rules that are not its own. */
const repairIntervalMs = 10_000;

interface Traffic {
  readonly bytes: number;
  /** The last poll that found new bytes, by the monotonic clock. */
  readonly heardAt: number;
}

export class Tunnels {
  private readonly link: WireGuardInterface;
  private readonly peers: () => readonly TunnelPeer[];
  private readonly log: Log;
  private readonly waker = createSocket('udp4');
  private traffic = new Map<string, Traffic>();
  private polledAt = 0;
  private repairedAt = performance.now();
  /** Changes of the interface run one at a time. */
  private readonly queue = new SerialQueue();
  /** An update that has not started yet, which later callers share. */
  private nextUpdate: Promise<void> | undefined;
  private timer: NodeJS.Timeout | undefined;
  private isClosed = false;
  private isBroken = false;

  constructor(link: WireGuardInterface, peers: () => readonly TunnelPeer[], log: Log) {
    this.link = link;
    this.peers = peers;
    this.log = log;
  }

  /** Throws `FarmError` `sealed.tunnel`. */
  async open(): Promise<void> {
    await this.link.open();
    await this.update();
    await once(this.waker.bind(0, tunnelAddress), 'listening');
    for (const peer of this.peers()) this.wake(peer);
    await this.poll();
  }

  /** Resolves when the interface has the current peers. */
  update(): Promise<void> {
    this.nextUpdate ??= this.enqueue(() => {
      this.nextUpdate = undefined;
      return this.link.setPeers(this.peers());
    });
    return this.nextUpdate;
  }

  /** A tunnel that the server has only just got counts as alive. */
  isAlive(key: string): boolean {
    const heardAt = this.traffic.get(key)?.heardAt;
    return heardAt === undefined || this.polledAt - heardAt < deadAfterMs;
  }

  /** Waits until the tunnel is dead, or has shown that it is not. */
  async diesSoon(key: string): Promise<boolean> {
    const deadline = performance.now() + deadAfterMs + 2 * pollIntervalMs;
    while (this.isAlive(key) && !this.isClosed && performance.now() < deadline) await delay(100);
    return !this.isAlive(key);
  }

  private enqueue(task: () => Promise<void>): Promise<void> {
    return this.queue.run(() => (this.isClosed ? undefined : task()));
  }

  private async poll(): Promise<void> {
    await this.enqueue(async () => {
      if (this.isBroken) await this.reopen('the last attempt failed');
      else
        await this.readTraffic().then(
          () => this.repair(),
          (error: unknown) => this.reopen(error),
        );
    });
    if (!this.isClosed) this.timer = setTimeout(() => void this.poll(), pollIntervalMs);
  }

  private async readTraffic(): Promise<void> {
    const received = await this.link.receivedBytes();
    const now = performance.now();
    const traffic = new Map<string, Traffic>();
    for (const peer of this.peers()) {
      const bytes = received.get(peer.key) ?? 0;
      const last = this.traffic.get(peer.key);
      const current = last?.bytes === bytes ? last : { bytes, heardAt: now };
      traffic.set(peer.key, current);
      if (now - current.heardAt > pollIntervalMs * 1.5 && now - current.heardAt < wakeForMs) this.wake(peer);
    }
    this.traffic = traffic;
    this.polledAt = now;
  }

  private async repair(): Promise<void> {
    if (performance.now() - this.repairedAt < repairIntervalMs) return;
    this.repairedAt = performance.now();
    try {
      await this.link.confine();
      await this.resetRejectedPeers();
    } catch (error) {
      this.log('error', 'sealed.failed', { error: errorMessage(error) });
    }
  }

  /**
   * WireGuard drops a handshake that is dated before the peer's last one, and forgets that date only with the peer.
   * Waking all silent nodes forever would fill the network with ARP requests for those that are off.
   */
  private async resetRejectedPeers(): Promise<void> {
    const heardAt = ({ key }: TunnelPeer): number => this.traffic.get(key)?.heardAt ?? this.polledAt;
    const peers = this.peers();
    const silent = peers.filter((peer) => this.polledAt - heardAt(peer) >= wakeForMs);
    if (silent.length === 0) return;
    const sources = await this.link.handshakeSources();
    const rejected = new Set(silent.filter(({ address }) => sources.has(address)));
    if (rejected.size === 0) return;
    // The counters start again, which is no sign of life.
    for (const peer of rejected) this.traffic.set(peer.key, { bytes: 0, heardAt: heardAt(peer) });
    await this.link.setPeers(peers.filter((peer) => !rejected.has(peer)));
    await this.link.setPeers(this.peers());
    for (const peer of rejected) this.wake(peer);
  }

  private wake({ address }: TunnelPeer): void {
    this.waker.send('', discardPort, address, () => {}); // it fails for a node that is off
  }

  /** Somebody has deleted the interface, or wireguard-go has exited. */
  private async reopen(cause: unknown): Promise<void> {
    try {
      await this.link.open();
      await this.link.setPeers(this.peers());
      this.traffic.clear();
      this.isBroken = false;
      this.log('warn', 'sealed.reopened', { interface: this.link.name, reason: errorMessage(cause) });
    } catch (error) {
      const hint = error instanceof FarmError ? error.hint : undefined;
      if (!this.isBroken) this.log('error', 'sealed.failed', { error: errorMessage(error), hint });
      this.isBroken = true;
    }
  }

  async close(): Promise<void> {
    this.isClosed = true;
    clearTimeout(this.timer);
    this.waker.close();
    await this.queue.drained();
    await this.link.close();
  }
}
