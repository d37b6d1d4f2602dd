// Remembers answers to calls that must not run twice: the "duplicate request cache" of RFC 1813 4.1.
// A client that lost its connection sends its calls again on the next one, with the same xid and the same bytes.
import type { Ipv4 } from '../base/addresses.ts';
import type { Clock } from '../base/clock.ts';
import { flavors, type Reply } from './message.ts';

/** Answers that are kept for one client: as many as its calls under way, which are some hundreds at most on Linux. */
const answersPerClient = 512;
/** Answers that are kept for all clients; with their attributes they take some 90 MB. */
const answersInAll = 131_072;
/** Time for which an answer is kept, in milliseconds: twice the time after which a Linux client repeats a call by default (timeo=600). */
const answerLifetime = 120_000;
/**
 * Offsets in a call: the flavor of its credential, and the stamp that begins a credential of AUTH_SYS. Linux up to 4.19 writes the time there, so a call that is
 * sent again has another stamp (RFC 5531 9 and appendix A).
 */
const flavorOffset = 24;
const stampOffset = 32;
const stampBytes = 4;
/** Number of bytes of a call that go into its checksum: all of a call that changes names, the beginning of a WRITE. */
const summedBytes = 512;

interface Answer {
  readonly at: number;
  /** The reply, or a promise of it while the call is running. */
  reply: Reply | Promise<Reply>;
}

/** Answers to one client by key of the call, the oldest first. */
type Answers = Map<string, Answer>;

export class ReplyCache {
  private readonly clock: Clock;
  private readonly most: number;
  /** Answers by client. The client whose last call is the oldest comes first; clients without answers are removed. */
  private readonly clients = new Map<Ipv4, Answers>();
  private count = 0;

  constructor(clock: Clock, most = answersInAll) {
    this.clock = clock;
    this.most = most;
  }

  /** Returns the remembered answer to this message of this client; if there is none, runs `perform` with the call's key and remembers its answer. */
  once(client: Ipv4, message: Buffer, perform: (key: string) => Reply | Promise<Reply>): Reply | Promise<Reply> {
    const now = this.clock.now();
    const answers = this.clients.get(client) ?? new Map<string, Answer>();
    this.clients.delete(client);
    this.clients.set(client, answers);
    this.forgetOld(answers, now);
    const key = callKey(message);
    const known = answers.get(key);
    if (known !== undefined) return known.reply;
    const answer: Answer = { at: now, reply: perform(key) };
    answers.set(key, answer);
    this.count += 1;
    this.makeRoom(answers);
    if (answer.reply instanceof Promise) {
      answer.reply.then(
        (reply) => this.settle(client, key, answer, reply),
        () => this.forget(client, key, answer),
      );
    } else this.settle(client, key, answer, answer.reply);
    return answer.reply;
  }

  private forgetOld(answers: Answers, now: number): void {
    for (const [key, { at }] of answers) {
      if (now - at < answerLifetime) return;
      answers.delete(key);
      this.count -= 1;
    }
  }

  private makeRoom(answers: Answers): void {
    if (answers.size > answersPerClient) this.forgetFirst(answers);
    if (this.count <= this.most) return;
    for (const [client, least] of this.clients) {
      this.forgetFirst(least);
      if (least.size === 0) this.clients.delete(client);
      return;
    }
  }

  private forgetFirst(answers: Answers): void {
    for (const key of answers.keys()) {
      answers.delete(key);
      this.count -= 1;
      return;
    }
  }

  /** Stores the reply of a call that has ended. Errors of the RPC layer are not remembered, because the next try may succeed. */
  private settle(client: Ipv4, key: string, answer: Answer, reply: Reply): void {
    answer.reply = reply;
    if (reply.kind !== 'success' && reply.kind !== 'relayed') this.forget(client, key, answer);
  }

  private forget(client: Ipv4, key: string, answer: Answer): void {
    const answers = this.clients.get(client);
    if (answers?.get(key) !== answer) return;
    answers.delete(key);
    this.count -= 1;
    if (answers.size === 0) this.clients.delete(client);
  }
}

/** Returns the key of a call: its xid, its length and a 32-bit FNV-1a checksum of its first bytes without the stamp. */
function callKey(message: Buffer): string {
  const end = Math.min(message.length, summedBytes);
  const hasStamp = end >= stampOffset + stampBytes && message.readUInt32BE(flavorOffset) === flavors.unix;
  let sum = 0x811c_9dc5;
  for (let at = 4; at < end; at += 1) {
    if (hasStamp && at >= stampOffset && at < stampOffset + stampBytes) continue;
    sum = Math.imul(sum ^ message.readUInt8(at), 0x0100_0193);
  }
  return `${message.readUInt32BE(0)}/${message.length}/${sum >>> 0}`;
}
