// Connects several agents in one process, with calls and streams that a test can deliver or drop.
import type { Duplex } from 'node:stream';
import { duplexPair } from 'node:stream';
import { FarmError } from '../../src/base/errors.ts';
import type { Link } from '../../src/cluster/link/link.ts';

type Handler = (from: number, header: unknown, stream: Duplex) => void;
type Answerer = (from: number, body: unknown) => Promise<unknown>;

/** Result of a call or stream: `lost` before it arrived, or `cut` after that. */
export type DeliveryOutcome = 'arrives' | 'lost' | 'cut';

export class FakeLinks {
  fate: (from: number, to: number, what: string) => DeliveryOutcome = () => 'arrives';
  /** Nodes whose agent is not running. */
  readonly down = new Set<number>();
  private readonly handlers = new Map<string, Handler>();
  private readonly answerers = new Map<string, Answerer>();
  private readonly streams = new Set<{ readonly ends: readonly number[]; readonly near: Duplex }>();

  of(self: number): Link {
    const gone = (node: number): FarmError => new FarmError('link.down', `node ${node} cannot be reached`);
    return {
      self,
      open: async (node, purpose, header) => {
        await Promise.resolve();
        const fate = this.fate(self, node, purpose);
        const handler = this.handlers.get(`${node} ${purpose}`);
        if (fate === 'lost' || handler === undefined || this.down.has(node) || this.down.has(self)) throw gone(node);
        const [near, far] = duplexPair();
        far.on('error', () => far.destroy());
        near.once('close', () => far.destroy());
        far.once('close', () => near.destroy());
        const stream = { ends: [self, node], near };
        this.streams.add(stream);
        near.once('close', () => this.streams.delete(stream));
        handler(self, JSON.parse(JSON.stringify(header)), far);
        if (fate === 'cut') near.destroy();
        return near;
      },
      serve: (purpose, handler) => void this.handlers.set(`${self} ${purpose}`, handler),
      call: async (node, name, body) => {
        await Promise.resolve();
        const fate = this.fate(self, node, name);
        const answerer = this.answerers.get(`${node} ${name}`);
        if (fate === 'lost' || answerer === undefined || this.down.has(node) || this.down.has(self)) throw gone(node);
        const answer: unknown = await answerer(self, JSON.parse(JSON.stringify(body)));
        if (fate === 'cut' || this.down.has(self))
          throw new FarmError('link.cut', `the connection to node ${node} broke`);
        return JSON.parse(JSON.stringify(answer));
      },
      answer: (name, handler) => void this.answerers.set(`${self} ${name}`, handler),
    };
  }

  /** Breaks all streams of this node. */
  cut(node: number): void {
    for (const { ends, near } of this.streams) if (ends.includes(node)) near.destroy();
  }
}
