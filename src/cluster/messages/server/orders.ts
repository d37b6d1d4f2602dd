// Orders of the server to a node's agent, for `farm ctl`, and their results. Both are signed with the farm's key.
// Orders are sent in the answer to a node's report, and results come back by POST.
//
// An order names the node, the incarnation of its agent and a number that grows. An agent takes each number once: an order that somebody has overheard and
// sends again has no effect: not on this agent, nor on its next start, nor on another node. No clocks have to agree for this.
import { createHmac, timingSafeEqual } from 'node:crypto';
import { WireError } from '../../../base/errors.ts';
import { fields, list, malformed, readJson, text, texts, whole } from '../../../base/fields.ts';
import { nodeIdMax } from '../../map/map.ts';

/** The resource on the farm's HTTP server that takes results. */
export const resultsPath = '/agent/results';

/** Most bytes of orders in the answer to a report: a dozen words for each of sixteen orders. */
export const ordersBytesMax = 64 * 1024;
/** Most bytes in a POST of results: sixteen, each with two full texts. */
const resultsBytesMax = 512 * 1024;

const ordersMax = 16;
const wordsMax = 8;
/** Most characters that are told of a tool's output: a screen of usage and more. */
const sayMax = 8 * 1024;

export interface Order {
  /** The node's id. */
  readonly node: number;
  /** Incarnation of the agent that is to take the order, from its reports. */
  readonly incarnation: number;
  /** Number of the order, larger than that of every order before, for this incarnation. */
  readonly number: number;
  /** Arguments of mosctl: printable, at least one. */
  readonly words: readonly string[];
}

export interface OrderResult {
  readonly number: number;
  /** The exit status. */
  readonly status: number;
  readonly out: string;
  readonly complaint: string;
}

/** A word of an order: a sub-command, an id, an address, a name, a number. */
const wordShape = /^[\w.:+-]{1,64}$/;

/** Returns the reason why these words cannot be ordered, or undefined. */
export function wordsComplaint(words: readonly string[]): string | undefined {
  if (words.length === 0) return 'nothing is ordered';
  if (words.length > wordsMax) return `more than ${wordsMax} words`;
  const bad = words.find((word) => !wordShape.test(word));
  return bad === undefined ? undefined : `"${bad.replace(/[^\x20-\x7e]/g, '?').slice(0, 60)}" is no word of mosctl`;
}

/** Returns the body that answers a report. */
export function encodeOrders(orders: readonly Order[], key: Buffer): string {
  return sealed('orders', orders.slice(0, ordersMax), key);
}

/** `keys`: the farm's keys that are accepted. Throws `WireError` `order.signature` or `order.shape`. */
export function decodeOrders(sealedText: string, keys: readonly Buffer[]): readonly Order[] {
  if (sealedText.length > ordersBytesMax) throw new WireError('order.shape', 0, `${sealedText.length} characters of orders`);
  return readJson(opened('orders', sealedText, keys), (value) => list(new Map([['orders', value]]), 'orders', ordersMax, readOrder), 'order.shape');
}

function readOrder(value: unknown): Order {
  const from = fields(value, 'an order');
  const words = texts(from, 'words', wordsMax);
  const complaint = wordsComplaint(words);
  if (complaint !== undefined) throw malformed('words', complaint);
  return { node: whole(from, 'node', 1, nodeIdMax), incarnation: whole(from, 'incarnation'), number: whole(from, 'number', 1), words };
}

export interface Results {
  readonly node: number;
  readonly incarnation: number;
  readonly results: readonly OrderResult[];
}

export function encodeResults({ node, incarnation, results }: Results, key: Buffer): string {
  const cut = results.slice(0, ordersMax).map((result) => ({ ...result, out: result.out.slice(0, sayMax), complaint: result.complaint.slice(0, sayMax) }));
  return sealed(`results of ${node} ${incarnation}`, cut, key);
}

/** Throws `WireError` `order.signature` or `order.shape`. The results of another node have another signature. */
export function decodeResults(sealedText: string, node: number, incarnation: number, keys: readonly Buffer[]): readonly OrderResult[] {
  if (sealedText.length > resultsBytesMax) throw new WireError('order.shape', 0, `${sealedText.length} characters of results`);
  const json = opened(`results of ${node} ${incarnation}`, sealedText, keys);
  return readJson(json, (value) => list(new Map([['results', value]]), 'results', ordersMax, readResult), 'order.shape');
}

/** Throws `WireError` `shape`. */
export function readResult(value: unknown): OrderResult {
  const from = fields(value, 'a result');
  // The texts go to a terminal, so nothing in them may move its cursor.
  const plain = (name: string) => text(from, name, sayMax).replace(/[^\x20-\x7e\n\t]/g, '?');
  return { number: whole(from, 'number', 1), status: whole(from, 'status', 0, 255), out: plain('out'), complaint: plain('complaint') };
}

/** The orders that an agent has taken so far. `last`: the largest number that it took, 0 before the first. */
export interface Taken {
  readonly node: number;
  readonly incarnation: number;
  readonly last: number;
}

/** Returns the orders that are new and for this agent, ascending, and the state after them. Other orders are old, or somebody else's. */
export function takeOrders(taken: Taken, orders: readonly Order[]): { readonly fresh: readonly Order[]; readonly taken: Taken } {
  const fresh: Order[] = [];
  let { last } = taken;
  for (const order of [...orders].sort((a, b) => a.number - b.number)) {
    if (order.node !== taken.node || order.incarnation !== taken.incarnation || order.number <= last) continue;
    fresh.push(order);
    last = order.number;
  }
  return { fresh, taken: { ...taken, last } };
}

/** Signs a value. `purpose` is signed too, so that orders cannot be taken for results. */
function sealed(purpose: string, value: unknown, key: Buffer): string {
  const json = JSON.stringify(value);
  return `${signature(purpose, json, key).toString('hex')} ${json}`;
}

/** Returns the text that was signed. */
function opened(purpose: string, sealedText: string, keys: readonly Buffer[]): string {
  const [, hex = '', json = ''] = /^([0-9a-f]{64}) ([\s\S]*)$/.exec(sealedText) ?? [];
  const given = Buffer.from(hex, 'hex');
  const right = given.length === 32 && keys.some((key) => timingSafeEqual(signature(purpose, json, key), given));
  if (!right) throw new WireError('order.signature', 0, 'not signed with the key of this farm');
  return json;
}

function signature(purpose: string, json: string, key: Buffer): Buffer {
  return createHmac('sha256', key).update(`${purpose}\0${json}`).digest();
}
