// Verifies nodes' signed reports, and tracks which nodes have sent one since booting. Persisted in state/boot-sessions.
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import * as z from 'zod';
import type { Ipv4, Mac } from '../../base/addresses.ts';
import type { Clock } from '../../base/clock.ts';
import { errorMessage } from '../../base/errors.ts';
import { JournaledMap } from '../../base/journal/journaled-map.ts';
import type { Log } from '../../base/log.ts';
import { hmac, isSameSecret } from '../../base/secrets.ts';
import { signReport } from '../../cluster/messages/server/signature.ts';
import { stateDirectory } from '../../config/directory.ts';
import type { Node } from '../../config/farm.ts';
import type { LiveFarm } from '../../overlays/live.ts';
import { keyOfNode } from '../../overlays/values.ts';
import { checkedEntry } from './journal-entry.ts';
import { seesDhcpOf, stoppedAfterMs } from './overlay-access.ts';
import { OverlayKeys } from './overlay-keys.ts';

const sessionSchema = z.object({
  node: z.string(),
  /** True once the booted system has sent a signed report. */
  signed: z.boolean(),
  /** The key registered by the initramfs, the uptime in the last /stage call, and whether the root has been mounted. */
  boot: z.object({ key: z.string(), uptime: z.number(), mounted: z.boolean().optional() }).optional(),
});
type Session = z.infer<typeof sessionSchema>;

/**
 * Initramfs stages. Signing these does not make signatures mandatory, because a reinstall program may call /stage
 * itself.
 */
const earlyStages = ['initramfs', 'failed'];

/** `stale`: the signature is correct, but was used before or is out of date. */
export type Verdict = 'valid' | 'stale' | 'invalid';

/** Determines which proofs of a boot the server can expect. */
export interface BootEnvironment {
  readonly images: { current(name: string): string | undefined };
  /** Returns the version that the node boots. Default: the current version of its image. */
  readonly nextVersion?: (node: Node) => string | undefined;
  readonly servesDhcp: boolean;
  /** False if `farm serve --only` omits TFTP or HTTP. Default: true. */
  readonly servesBootFiles?: boolean;
  /** False if it omits HTTP, so that no key can be registered. Default: true. */
  readonly servesHttp?: boolean;
  /** Looks up a client's MAC address. Default: the kernel's ARP table. */
  readonly neighbourMac?: (address: Ipv4, nic: string) => Mac | undefined;
  /** Returns true while packets come through the node's tunnel. */
  readonly hasLiveTunnel?: (node: string) => boolean;
  /** Returns true if the node's last word was that it shuts down. */
  readonly hasLeft?: (node: Node) => boolean;
}

export class BootSessions {
  private readonly environment: BootEnvironment;
  private readonly overlayKeys: OverlayKeys;
  private readonly clock: Clock;
  private readonly log: Log;
  private readonly live: LiveFarm;
  private readonly startedAt: number;
  private readonly sessions: JournaledMap<Session>;
  private readonly nonces = new Map<string, string>();
  private readonly signedAt = new Map<string, number>();

  /** `clock` is steady. */
  constructor(live: LiveFarm, environment: BootEnvironment, clock: Clock, log: Log) {
    this.overlayKeys = new OverlayKeys(live);
    this.environment = environment;
    this.clock = clock;
    this.log = log;
    this.live = live;
    this.startedAt = clock.now();
    const path = join(stateDirectory(live.directory), 'boot-sessions');
    this.sessions = new JournaledMap<Session>(
      path,
      (line) => checkedEntry(sessionSchema, path, line),
      ({ node }) => node,
      (error) => this.logFailure(error),
    );
  }

  /** Starts a new boot session. The caller must have verified that the request is not from an unprivileged process. */
  begin(node: Node, key?: string): void {
    const before = this.sessions.get(node.name);
    this.nonces.delete(node.name);
    if (key !== undefined) this.store({ node: node.name, signed: false, boot: { key, uptime: 0 } });
    else if (before?.signed === true || before?.boot !== undefined) this.store({ node: node.name, signed: false });
  }

  /** Returns true if the node's latest boot has registered a key, so that its next one can too. */
  hasBootKey({ name }: Node): boolean {
    return this.sessions.get(name)?.boot !== undefined;
  }

  /** Records that the boot which has registered the node's key has mounted its root. */
  noteRoot(node: Node): void {
    const session = this.sessions.get(node.name);
    if (session?.boot !== undefined) this.store({ ...session, boot: { ...session.boot, mounted: true } });
  }

  /**
   * Returns true if the node's latest boot has its root, and the server would have noticed a later one. A mount of an
   * image is then no boot.
   */
  hasRoot(node: Node): boolean {
    const session = this.sessions.get(node.name);
    if (session?.signed !== true && session?.boot?.mounted !== true) return false;
    if (this.environment.servesHttp !== false && this.hasBootKey(node)) return true;
    // While a tunnel is alive, DHCP begins no session, and only a new key does.
    const isDhcpIgnored = this.environment.hasLiveTunnel?.(node.name) === true;
    return this.seesDhcpOf(node) && (session.boot !== undefined || !isDhcpIgnored);
  }

  /** Returns the version that the node gets if it boots now; undefined if its image is not built. */
  nextVersion(node: Node): string | undefined {
    return this.environment.nextVersion?.(node) ?? this.environment.images.current(node.profile.image);
  }

  seesDhcpOf(node: Node): boolean {
    return seesDhcpOf(node, this.environment.servesDhcp);
  }

  /**
   * Returns true if unsigned calls must be ignored. If the server cannot detect the node's reboots, this lasts only
   * while the node keeps reporting.
   */
  requiresSignature(node: Node): boolean {
    return this.hasSigned(node) && (this.seesDhcpOf(node) || this.isRunning(node) || this.hasBootKey(node));
  }

  /**
   * Returns true if the node has sent a signed report within the last few intervals. A server that has just started
   * assumes so of every node that has not shut down.
   */
  isRunning(node: Node): boolean {
    if (!this.hasSigned(node)) return false;
    const signedAt = this.signedAt.get(node.name);
    if (signedAt === undefined && this.environment.hasLeft?.(node) === true) return false;
    return this.clock.now() - (signedAt ?? this.startedAt) <= stoppedAfterMs;
  }

  /** Returns true if the node has sent a signed report after this time of the steady clock. */
  hasReportedSince({ name }: Node, time: number): boolean {
    return (this.signedAt.get(name) ?? -Infinity) > time;
  }

  /** Returns the nonce that the node's next report has to sign. */
  nonce({ name }: Node): string {
    const nonce = this.nonces.get(name) ?? randomBytes(16).toString('hex');
    this.nonces.set(name, nonce);
    return nonce;
  }

  /** Returns the keys that the node's agent may have. */
  keysOf(node: Node): readonly Buffer[] {
    return [keyOfNode(this.live.key, this.live.published.farm, node), ...this.overlayKeys.of(node)];
  }

  /** Verifies an agent's report and consumes its nonce. */
  verifyReport(node: Node, nonce: string, signature: string, body: Buffer): Verdict {
    const matches = (key: Buffer): boolean => isSameSecret(signReport(key, nonce, body), signature);
    const ownKey = keyOfNode(this.live.key, this.live.published.farm, node);
    if (!matches(ownKey) && !this.overlayKeys.of(node).some(matches)) return 'invalid';
    if (nonce !== this.nonce(node)) return 'stale';
    this.nonces.delete(node.name);
    this.signedAt.set(node.name, this.clock.now());
    if (!this.hasSigned(node)) this.store({ ...this.sessions.get(node.name), node: node.name, signed: true });
    return 'valid';
  }

  /** Returns true if a call from images/initramfs/report-stage is signed with the key of the node's latest boot. */
  isSignedByBoot(node: Node, query: URLSearchParams): boolean {
    const key = this.sessions.get(node.name)?.boot?.key;
    const message = ['uptime', 'stage', 'detail'].map((name) => query.get(name) ?? '').join('&');
    return key !== undefined && isSameSecret(hmac(key, message).toString('hex'), query.get('signature') ?? '');
  }

  /** Verifies a call from images/initramfs/report-stage. Its uptime must increase, to prevent replay. */
  verifyStage(node: Node, query: URLSearchParams): Verdict {
    const session = this.sessions.get(node.name);
    const field = (name: string): string => query.get(name) ?? '';
    if (session?.boot === undefined || !this.isSignedByBoot(node, query)) return 'invalid';
    const uptime = Number(field('uptime'));
    if (!Number.isFinite(uptime) || uptime <= session.boot.uptime) return 'stale';
    this.signedAt.set(node.name, this.clock.now());
    this.store({
      node: node.name,
      signed: session.signed || !earlyStages.includes(field('stage')),
      boot: { ...session.boot, uptime },
    });
    return 'valid';
  }

  close(): Promise<void> {
    return this.sessions.close().catch((error: unknown) => this.logFailure(error));
  }

  private hasSigned({ name }: Node): boolean {
    return this.sessions.get(name)?.signed === true;
  }

  /** A full or busy disk must not block booting, so nobody waits for the sync. */
  private store(session: Session): void {
    this.sessions.set([session]).catch((error: unknown) => this.logFailure(error));
  }

  private logFailure(error: unknown): void {
    this.log('error', 'node.session-lost', { error: errorMessage(error) });
  }
}
