// Keeps the newest events of the server's log in memory, so that the page can show those of one machine without a journal.
import { type Fields, type Level, type Log, prettyLine } from '../base/log.ts';
import { cardsOf, type Node } from '../farm/config/farm.ts';

/** Events that are kept: some twenty for each boot of 500 machines. */
const keptMax = 10_000;
const shownMax = 200;

interface Kept {
  readonly at: number;
  readonly level: Level;
  readonly event: string;
  readonly fields: Fields;
}

export class RecentLog {
  private kept: Kept[] = [];

  /** Returns a log that writes to `log`, and keeps all but the details. */
  beside(log: Log): Log {
    return (level, event, fields) => {
      log(level, event, fields);
      if (level === 'debug' || fields === undefined) return;
      if (this.kept.push({ at: Date.now(), level, event, fields }) > 2 * keptMax) this.kept = this.kept.slice(-keptMax);
    };
  }

  /** Returns the newest lines that name the node, its address or one of its cards. */
  about(node: Node): string {
    const words = new Set<unknown>([node.name, node.address, ...cardsOf(node)]);
    return this.kept
      .filter(({ fields }) => Object.values(fields).some((value) => (Array.isArray(value) ? value.includes(node.name) : words.has(value))))
      .slice(-shownMax)
      .map(({ at, level, event, fields }) => prettyLine(at, level, event, fields))
      .join('');
  }
}
