// Reports this node's state to the server after each change and as a heartbeat. Backs off while the server is down.
import { request } from 'node:http';
import { errorMessage, systemCode } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { maxCommandsBytes } from '../../cluster/messages/server/ctl-commands.ts';
import { type AgentReport, reportPath } from '../../cluster/messages/server/report.ts';
import { nonceHeader, signatureHeader, signReport, staleNonceStatus } from '../../cluster/messages/server/signature.ts';
import { standbyHeader } from '../../cluster/messages/server/take-over.ts';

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
  /** Receives each response body, which may contain commands, and whether the farm has a standby. */
  readonly answered?: (body: string, hasStandby: boolean) => void;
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
    if (response.status === staleNonceStatus) response = await post(this.options, response.nonce, timeout, signal);
    this.nonce = response.nonce;
    if (response.status < 200 || response.status >= 300) throw new Error(`the server answered ${response.status}`);
    this.options.answered?.(response.text, response.hasStandby);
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

interface ReportResponse {
  readonly status: number;
  readonly nonce: string;
  readonly text: string;
  readonly hasStandby: boolean;
}

/**
 * Posts a signed report on a new connection: 200 connects a second cost the server less than 1,000 persistent
 * connections.
 */
function post(
  options: ReporterOptions,
  nonce: string,
  timeout: number,
  signal: AbortSignal | undefined,
): Promise<ReportResponse> {
  const body = Buffer.from(JSON.stringify(options.report()));
  const headers = {
    'content-type': 'application/json',
    'content-length': body.length,
    [nonceHeader]: nonce,
    [signatureHeader]: signReport(options.key(), nonce, body),
  };
  const limit = AbortSignal.timeout(timeout);
  const either = signal === undefined ? limit : AbortSignal.any([limit, signal]);
  return new Promise((resolve, reject) => {
    const call = request(
      {
        host: options.server,
        port: options.port,
        path: reportPath,
        method: 'POST',
        headers,
        agent: false,
        signal: either,
      },
      (response) => {
        let text = '';
        response.setEncoding('utf8').on('data', (chunk: string) => {
          text += chunk;
          if (text.length > maxCommandsBytes) response.destroy(new Error('the response is too long'));
        });
        response.on('error', reject);
        response.on('end', () =>
          resolve({
            status: response.statusCode ?? 0,
            nonce: String(response.headers[nonceHeader] ?? ''),
            text,
            hasStandby: standbyHeader in response.headers,
          }),
        );
      },
    );
    call.on('error', (error) =>
      reject(systemCode(error) === 'ABORT_ERR' ? new Error(`no answer within ${timeout} ms`) : error),
    );
    call.end(body);
  });
}
