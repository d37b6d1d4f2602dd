// Buffers recent log events, so the web UI can show a node's log without journald.
import { type Fields, type Level, type Log, prettyLine } from '../base/log.ts';
import { macsOf, type Node } from '../config/farm.ts';

/** The most entries that are kept: about twenty per boot for 500 machines. */
const maxEntries = 10_000;
const maxShownLines = 200;

interface LogEntry {
  readonly at: number;
  readonly level: Level;
  readonly event: string;
  readonly fields: Fields;
}

export class RecentLog {
  private entries: LogEntry[] = [];

  /** Wraps `log`, also recording non-debug events that have fields. */
  tee(log: Log): Log {
    return (level, event, fields) => {
      log(level, event, fields);
      if (level === 'debug' || fields === undefined) return;
      if (this.entries.push({ at: Date.now(), level, event, fields }) > 2 * maxEntries)
        this.entries = this.entries.slice(-maxEntries);
    };
  }

  /** Returns recent lines that mention the node's name, IP or MAC addresses. */
  linesForNode(node: Node): string {
    const identifiers = new Set<unknown>([node.name, node.address, ...macsOf(node)]);
    return this.entries
      .filter(({ fields }) =>
        Object.values(fields).some((value) =>
          Array.isArray(value) ? value.includes(node.name) : identifiers.has(value),
        ),
      )
      .slice(-maxShownLines)
      .map(({ at, level, event, fields }) => prettyLine(at, level, event, fields))
      .join('');
  }
}
