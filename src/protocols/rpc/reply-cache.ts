// The duplicate request cache for non-idempotent calls (RFC 1813 4.1). After reconnecting, a client retransmits calls
// with the same xid and bytes.

import type { Ipv4 } from '../../base/addresses.ts';
import { ByteWriter } from '../../base/bytes.ts';
import type { Clock } from '../../base/clock.ts';
import { encodeReply, flavors, type Reply } from './message.ts';

/** Covers a client's in-flight calls: at most a few hundred on Linux. */
const maxRepliesPerClient = 512;
/** The most replies for all clients, which take about 50 MB. */
const maxCachedReplies = 131_072;
/** The time for which a reply is kept: twice Linux's default retransmission timeout (timeo=600). */
const replyTtlMs = 120_000;
/**
 * Offsets of the credential flavor and the AUTH_SYS stamp (RFC 5531 9, appendix A). Linux up to 4.19 stamps the current
 * time, so retransmissions differ there.
 */
const flavorOffset = 24;
const stampOffset = 32;
const stampBytes = 4;
/** Covers a whole directory operation, or the start of a WRITE. */
const checksumBytes = 512;

interface CachedReply {
  readonly at: number;
  /** The encoded reply as a byte string. */
  readonly reply: string;
}

/** Keyed by `callKey`, oldest first. */
type ClientReplies = Map<string, CachedReply>;

export class ReplyCache {
  private readonly clock: Clock;
  private readonly maxEntries: number;
  /** Least recently active client first. Clients without entries are removed. */
  private readonly clients = new Map<Ipv4, ClientReplies>();
  /** Calls that are still running, by client and key. They never expire, since a frozen disk can hold them for hours. */
  private readonly running = new Map<string, Promise<Reply>>();
  private count = 0;

  constructor(clock: Clock, maxEntries = maxCachedReplies) {
    this.clock = clock;
    this.maxEntries = maxEntries;
  }

  /** Returns the cached reply, or runs `perform` and caches its result. */
  once(client: Ipv4, message: Buffer, perform: (key: string) => Reply | Promise<Reply>): Reply | Promise<Reply> {
    const now = this.clock.now();
    this.expireIdlestClient(now);
    const key = callKey(message);
    const known = this.use(client)?.get(key);
    if (known !== undefined && now - known.at < replyTtlMs)
      return { kind: 'relayed', xid: message.readUInt32BE(0), message: Buffer.from(known.reply, 'latin1') };
    const call = `${client} ${key}`;
    const running = this.running.get(call);
    if (running !== undefined) return running;
    const reply = perform(key);
    if (reply instanceof Promise) {
      this.running.set(call, reply);
      reply.then(
        (settled) => {
          this.running.delete(call);
          this.store(client, key, settled);
        },
        () => this.running.delete(call),
      );
    } else this.store(client, key, reply);
    return reply;
  }

  /** Returns a client's replies, and makes it the most recently active. */
  private use(client: Ipv4): ClientReplies | undefined {
    const entries = this.clients.get(client);
    if (entries === undefined) return undefined;
    this.clients.delete(client);
    this.clients.set(client, entries);
    return entries;
  }

  /** Otherwise a node that has booted and writes no more would keep its replies. */
  private expireIdlestClient(now: number): void {
    for (const [client, entries] of this.clients) {
      this.evictExpired(entries, now);
      if (entries.size === 0) this.clients.delete(client);
      return;
    }
  }

  private evictExpired(entries: ClientReplies, now: number): void {
    for (const [key, { at }] of entries) {
      if (now - at < replyTtlMs) return;
      entries.delete(key);
      this.count -= 1;
    }
  }

  private evictOverLimit(entries: ClientReplies): void {
    if (entries.size > maxRepliesPerClient) this.evictOldest(entries);
    if (this.count <= this.maxEntries) return;
    for (const [client, oldestEntries] of this.clients) {
      this.evictOldest(oldestEntries);
      if (oldestEntries.size === 0) this.clients.delete(client);
      return;
    }
  }

  private evictOldest(entries: ClientReplies): void {
    for (const key of entries.keys()) {
      entries.delete(key);
      this.count -= 1;
      return;
    }
  }

  /** RPC-level errors are not cached, since a retry may succeed. */
  private store(client: Ipv4, key: string, reply: Reply): void {
    if (reply.kind !== 'success' && reply.kind !== 'relayed') return;
    const now = this.clock.now();
    const entries: ClientReplies = this.use(client) ?? new Map();
    this.clients.set(client, entries);
    this.evictExpired(entries, now);
    if (!entries.delete(key)) this.count += 1;
    entries.set(key, { at: now, reply: encoded(reply) });
    this.evictOverLimit(entries);
  }
}

/** A string takes a fifth of the memory of the reply's objects, and pins no 8 KiB slab of Node's buffer pool. */
function encoded(reply: Reply): string {
  const writer = new ByteWriter();
  try {
    encodeReply(writer, reply);
  } catch {
    // The same happens when the reply is sent, and is logged then.
    return encoded({ kind: 'system-error', xid: reply.xid });
  }
  if (reply.kind === 'success' && reply.body.tail !== undefined) writer.put(reply.body.tail.bytes);
  return writer.bytes().toString('latin1');
}

/**
 * Returns a call's cache key: xid, length and a 32-bit FNV-1a hash of its first bytes, excluding the credential's stamp
 * field.
 */
function callKey(message: Buffer): string {
  const end = Math.min(message.length, checksumBytes);
  const hasStamp = end >= stampOffset + stampBytes && message.readUInt32BE(flavorOffset) === flavors.unix;
  let sum = 0x811c_9dc5;
  for (let at = 4; at < end; at += 1) {
    if (hasStamp && at >= stampOffset && at < stampOffset + stampBytes) continue;
    sum = Math.imul(sum ^ message.readUInt8(at), 0x0100_0193);
  }
  return `${message.readUInt32BE(0)}/${message.length}/${sum >>> 0}`;
}
