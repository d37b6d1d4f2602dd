// Collects the nodes' messages and writes them in batches. In a flood it drops the oldest, since a panic comes last.
import { createHash } from 'node:crypto';
import type { Clock } from '../../base/clock.ts';
import { SharedRun } from '../../base/disk/shared-run.ts';
import { errorMessage } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { appendToLog } from './files.ts';
import { formatMessage, kernelSource, type Message } from './messages.ts';

const writeDelayMs = 500;
const maxBatchBytes = 128 * 1024;
/** Room for the line that counts dropped messages. */
const noticeBytes = 256;
const maxRemembered = 500;

interface Batch {
  readonly limit: number;
  readonly texts: string[];
  readonly first: { readonly arrivedAt: number; readonly uptime: number };
  bytes: number;
  dropped: number;
}

export class Recorder {
  private readonly directory: string;
  private readonly clock: Pick<Clock, 'now'>;
  private readonly log: Log;
  private readonly batches = new Map<string, Batch>();
  /** The recent kernel messages of each node. A warning arrives twice: by netconsole and from the journal. */
  private readonly recentOfKernel = new Map<string, Set<string>>();
  private readonly failingNodes = new Set<string>();
  private readonly writes = new SharedRun(() => this.writeBatches());
  private timer: NodeJS.Timeout | undefined;

  constructor(directory: string, clock: Pick<Clock, 'now'>, log: Log) {
    this.directory = directory;
    this.clock = clock;
    this.log = log;
  }

  /** `limit` is the size of the node's log, in bytes. */
  add(node: string, message: Message, limit: number): void {
    if (message.source === kernelSource && this.isRepeated(node, message)) return;
    const arrivedAt = this.clock.now();
    const first = { arrivedAt, uptime: message.uptime };
    const batch = this.batches.getOrInsertComputed(node, () => ({ limit, texts: [], first, bytes: 0, dropped: 0 }));
    const text = formatMessage(node, arrivedAt, message);
    batch.texts.push(text);
    batch.bytes += Buffer.byteLength(text);
    while (batch.bytes > Math.min(maxBatchBytes, batch.limit / 2) - noticeBytes) {
      batch.bytes -= Buffer.byteLength(batch.texts.shift() ?? '');
      batch.dropped++;
    }
    this.timer ??= setTimeout(() => void this.flush(), writeDelayMs);
  }

  flush(): Promise<void> {
    clearTimeout(this.timer);
    this.timer = undefined;
    this.writes.schedule();
    return this.writes.done;
  }

  private isRepeated(node: string, { uptime, text }: Message): boolean {
    const recent = this.recentOfKernel.getOrInsert(node, new Set());
    const key = createHash('sha256').update(`${uptime} ${text.trim()}`).digest('base64');
    if (recent.delete(key)) return true;
    const [oldest = key] = recent.add(key);
    if (recent.size > maxRemembered) recent.delete(oldest);
    return false;
  }

  private async writeBatches(): Promise<void> {
    for (const [node, batch] of [...this.batches]) {
      this.batches.delete(node);
      try {
        await appendToLog(this.directory, node, `${dropNotice(node, batch)}${batch.texts.join('')}`, batch.limit);
        this.failingNodes.delete(node);
      } catch (error) {
        if (!this.failingNodes.has(node)) this.log('warn', 'logs.failed', { at: node, reason: errorMessage(error) });
        this.failingNodes.add(node);
      }
    }
  }
}

function dropNotice(node: string, { dropped, first: { arrivedAt, uptime } }: Batch): string {
  const text = `${dropped} messages were dropped, because they came too fast`;
  return dropped === 0 ? '' : formatMessage(node, arrivedAt, { uptime, priority: 4, source: 'farm', text });
}
