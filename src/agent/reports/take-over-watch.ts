// Reboots the node if a standby has taken over from a copy that lacks this boot. It runs in a thread, because the main
// thread may hang on the root, and uses sysrq, because no program can be started from a stale one.
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { uptime } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads';
import { errorMessage } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { requestText } from '../../base/network/http-request.ts';
import { signReboot, takeOverPath } from '../../cluster/messages/server/take-over.ts';

export interface TakeOverWatchSettings {
  /** The server's address outside any tunnel. */
  readonly server: string;
  readonly port: number;
  readonly reportIntervalMs: number;
  /** `/proc/sysrq-trigger` */
  readonly trigger: string;
}

const limits = { timeoutMs: 3000, maxResponseLength: 1000 };
/** Lets local disks be written. */
const syncMs = 1000;

export class TakeOverWatch {
  private readonly worker: Worker;

  /** `program` calls `runTakeOverThread` if `isTakeOverThread`. */
  constructor(program: string, settings: TakeOverWatchSettings, log: Log) {
    this.worker = new Worker(program, {
      workerData: { takeOverWatch: settings },
      resourceLimits: { maxYoungGenerationSizeMb: 1 },
    });
    this.worker.on('error', (error) => log('error', 'agent.unwatched', { reason: errorMessage(error) }));
    this.worker.unref();
  }

  /** Call after each accepted report. */
  reported(key: Buffer): void {
    this.worker.postMessage(key.toString('hex'));
  }

  async close(): Promise<void> {
    await this.worker.terminate();
  }
}

export function isTakeOverThread(): boolean {
  return !isMainThread && workerData?.takeOverWatch !== undefined;
}

/** Asks the server from the first missed report until reports are accepted again. */
export async function runTakeOverThread(): Promise<void> {
  const settings: TakeOverWatchSettings = workerData.takeOverWatch;
  let key: Buffer | undefined;
  let reportedAt = performance.now();
  let mustAsk = false;
  const isSilent = (): boolean => performance.now() - reportedAt > 1.5 * settings.reportIntervalMs;
  parentPort?.on('message', (hex: string) => {
    mustAsk ||= isSilent();
    key = Buffer.from(hex, 'hex');
    reportedAt = performance.now();
  });
  for (;;) {
    await delay(settings.reportIntervalMs);
    mustAsk ||= isSilent();
    if (!mustAsk || key === undefined) continue;
    const query = new URLSearchParams({
      nonce: randomBytes(16).toString('hex'),
      uptime: String(uptime()),
      agent: String(process.uptime()),
    });
    const words = (await ask(settings, query))?.trim().split(' ');
    if (words?.includes(signReboot(key, query)) === true) break;
    if (words?.[0] === 'continue') mustAsk = false;
  }
  writeFileSync(settings.trigger, 's');
  await delay(syncMs);
  writeFileSync(settings.trigger, 'b');
}

/** Returns undefined while no server answers. */
function ask({ server, port }: TakeOverWatchSettings, query: URLSearchParams): Promise<string | undefined> {
  return requestText({ host: server, port, path: `${takeOverPath}?${query}`, ...limits }).then(
    ({ text }) => text,
    () => undefined,
  );
}
