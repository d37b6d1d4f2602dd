// Reports this node's state to the server after each change and as a heartbeat. Backs off while the server is down.
import { errorMessage } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { acceptedText, requestText, type TextResponse } from '../../base/network/http-request.ts';
import { maxCommandsBytes } from '../../cluster/messages/server/ctl-commands.ts';
import { type AgentReport, reportPath } from '../../cluster/messages/server/report.ts';
import { nonceHeader, signatureHeader, signReport, staleNonceStatus } from '../../cluster/messages/server/signature.ts';

const responseTimeoutMs = 3000;
/** Backoff keeps 1,000 nodes from flooding a recovering server. */
const maxBackoffIntervals = 6;
/** Changes within a fifth of the interval share one report. */
const coalesceDivisor = 5;

export interface ReporterOptions {
  readonly server: string;
  readonly port: number;
  /** Time between two reports, in milliseconds. */
  readonly interval: number;
  readonly report: () => AgentReport;
  /** Returns the cluster's key, which signs the reports. */
  readonly key: () => Buffer;
  /** Receives each response body, which may contain commands, and its headers. */
  readonly answered?: (body: string, headers: TextResponse['headers']) => void;
  readonly log: Log;
}

/** Returns a capped exponential delay in milliseconds. `random` (0 to 1) subtracts up to half as jitter. */
export function backOff(failures: number, interval: number, random: number): number {
  return (
    Math.min((interval / coalesceDivisor) * 2 ** (failures - 1), interval * maxBackoffIntervals) * (1 - random / 2)
  );
}

/** Reports at once, then periodically until `sendFinal`. */
export class Reporter {
  /** Resolves when the first report has succeeded or failed. */
  readonly firstReport: Promise<void>;
  private readonly options: ReporterOptions;
  private readonly coalesceMs: number;
  private timer: NodeJS.Timeout | undefined;
  private inFlight: AbortController | undefined;
  private hasChanges = false;
  private failures = 0;
  private sentAt = Number.NEGATIVE_INFINITY;
  private isStopped = false;
  private nonce = '';

  constructor(options: ReporterOptions) {
    this.options = options;
    this.coalesceMs = options.interval / coalesceDivisor;
    this.firstReport = this.send();
  }

  /** Schedules an early report after a change. */
  poke(): void {
    this.hasChanges = true;
    if (this.inFlight === undefined && this.failures === 0)
      this.schedule(Math.max(0, this.sentAt + this.coalesceMs - performance.now()));
  }

  /** Stops reporting after one last report, waiting at most `timeout` milliseconds. */
  async sendFinal(timeout: number): Promise<void> {
    this.isStopped = true;
    clearTimeout(this.timer);
    this.inFlight?.abort();
    try {
      await this.deliver(timeout, undefined);
    } catch (error) {
      this.options.log('warn', 'report.failed', {
        server: `${this.options.server}:${this.options.port}`,
        reason: errorMessage(error),
      });
    }
  }

  /**
   * Sends a report and waits for acceptance. Retries once on a stale nonce, which occurs after either side restarts.
   */
  private async deliver(timeout: number, signal: AbortSignal | undefined): Promise<void> {
    let response = await post(this.options, this.nonce, timeout, signal);
    if (response.status === staleNonceStatus) response = await post(this.options, nonceOf(response), timeout, signal);
    this.nonce = nonceOf(response);
    const text = acceptedText(response);
    this.options.answered?.(text, response.headers);
  }

  private schedule(delay: number): void {
    clearTimeout(this.timer);
    if (!this.isStopped) this.timer = setTimeout(() => void this.send(), delay);
  }

  private async send(): Promise<void> {
    const abort = new AbortController();
    this.inFlight = abort;
    this.hasChanges = false;
    this.sentAt = performance.now();
    try {
      await this.deliver(responseTimeoutMs, abort.signal);
      if (this.failures > 0) this.options.log('info', 'report.resumed', { after: this.failures });
      this.failures = 0;
    } catch (error) {
      this.failures += 1;
      if (this.failures === 1 && !this.isStopped)
        this.options.log('warn', 'report.failed', {
          server: `${this.options.server}:${this.options.port}`,
          reason: errorMessage(error),
        });
    }
    this.inFlight = undefined;
    this.schedule(
      this.failures > 0
        ? backOff(this.failures, this.options.interval, Math.random())
        : this.hasChanges
          ? this.coalesceMs
          : this.options.interval,
    );
  }
}

function post(
  { server, port, key, report }: ReporterOptions,
  nonce: string,
  timeoutMs: number,
  signal: AbortSignal | undefined,
): Promise<TextResponse> {
  const body = Buffer.from(JSON.stringify(report()));
  return requestText({
    host: server,
    port,
    method: 'POST',
    path: reportPath,
    headers: {
      'content-type': 'application/json',
      [nonceHeader]: nonce,
      [signatureHeader]: signReport(key(), nonce, body),
    },
    body,
    timeoutMs,
    maxResponseLength: maxCommandsBytes,
    signal,
  });
}

function nonceOf({ headers }: TextResponse): string {
  return String(headers[nonceHeader] ?? '');
}
