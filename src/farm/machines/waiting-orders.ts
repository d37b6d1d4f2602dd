// Keeps the orders of `farm ctl` until the nodes have answered them.
// They are in memory only, because the command that gave an order waits for the answer.
import { FarmError } from '../../base/errors.ts';
import { encodeOrders, type Order, type OrderResult } from '../../cluster/messages/server/orders.ts';

/** Time that a node has to answer an order, in milliseconds: that of three reports, which carry orders and answers, and of a command on a busy node. */
export const orderPatience = 60_000;

/** Most orders to one node that may wait. */
const waitingMax = 16;

/** The result of an order to one node; `silent`: no answer came in time. */
export type Outcome = ({ readonly kind: 'done' } & OrderResult) | { readonly kind: 'silent' };

interface Waiting {
  readonly words: readonly string[];
  /** The agent that was given the order, by its incarnation, and the order's number there; undefined until the node's next report. */
  given: { readonly incarnation: number; readonly number: number } | undefined;
  readonly settle: (outcome: Outcome) => void;
}

export class Orders {
  private readonly key: Buffer;
  private readonly waiting = new Map<number, Waiting[]>();
  private last = 0;

  /** `key` is `orderKey` of the farm's key. `now` makes numbers that grow from one start of the server to the next. */
  constructor(key: Buffer, now: number) {
    this.key = key;
    this.last = now;
  }

  /** Settles with what the node answers, or `silent` when `patience` ms are over. Throws `FarmError` `orders.many`. */
  give(node: number, words: readonly string[], patience = orderPatience): Promise<Outcome> {
    const queue = this.waiting.get(node) ?? [];
    if (queue.length >= waitingMax) throw new FarmError('orders.many', `node ${node} has ${queue.length} orders waiting`, 'wait until it has answered them');
    this.waiting.set(node, queue);
    return new Promise((resolve) => {
      const settle = (outcome: Outcome): void => {
        clearTimeout(timer);
        queue.splice(queue.indexOf(order), 1);
        resolve(outcome);
      };
      const order: Waiting = { words, given: undefined, settle };
      const timer = setTimeout(() => settle({ kind: 'silent' }), patience);
      queue.push(order);
    });
  }

  /** The body for the report of this agent; undefined if there is nothing to order. The same again until it is answered: answers get lost. */
  body(node: number, incarnation: number): string | undefined {
    const queue = this.waiting.get(node) ?? [];
    const orders = queue.map((waiting): Order => {
      if (waiting.given?.incarnation !== incarnation) {
        this.last += 1;
        waiting.given = { incarnation, number: this.last };
      }
      return { node, incarnation, number: waiting.given.number, words: waiting.words };
    });
    return orders.length === 0 ? undefined : encodeOrders(orders, this.key);
  }

  /** The agent's results have come. */
  take(node: number, results: readonly OrderResult[]): void {
    for (const result of results) {
      const waiting = this.waiting.get(node)?.find(({ given }) => given?.number === result.number);
      waiting?.settle({ kind: 'done', ...result });
    }
  }
}
