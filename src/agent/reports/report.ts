// Reports the state of this node to the server: soon after each change, and regularly as a sign of life.
// While there is no server, the reports go on with longer pauses.
import { request } from 'node:http';
import { sentence, systemCode } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { ordersBytesMax } from '../../cluster/messages/server/orders.ts';
import { type AgentReport, reportPath } from '../../cluster/messages/server/report.ts';

/** Time for the server to answer a report, in milliseconds. */
const answerTimeout = 3000;
/** Longest pause while there is no server, in report intervals. The pauses grow so that 1,000 nodes do not flood a server that comes back. */
const backOffMax = 6;
/** Changes within this part of a report interval (one fifth) share one report. */
const gatherPart = 5;

export interface Reporter {
  /** Settles when the first report was answered, or has failed. */
  readonly begun: Promise<void>;
  /** Reports soon, because something has changed. */
  poke(): void;
  /** Sends one last report. Settles when it was answered or refused, or after `timeout` milliseconds. */
  farewell(timeout: number): Promise<void>;
}

export interface ReporterOptions {
  readonly server: string;
  readonly port: number;
  /** Time between two reports, in milliseconds. */
  readonly interval: number;
  readonly report: () => AgentReport;
  /** Called with the body of each answer, in which the server may have orders. */
  readonly answered?: (body: string) => void;
  readonly log: Log;
}

/**
 * Returns the pause after the nth failure in a row, in milliseconds. It doubles each time up to a limit; `random` (0 to 1) then takes away up to half of it.
 */
export function backOff(failures: number, interval: number, random: number): number {
  return Math.min((interval / gatherPart) * 2 ** (failures - 1), interval * backOffMax) * (1 - random / 2);
}

/** Sends a report at once, and goes on until `farewell`. */
export function startReporter(options: ReporterOptions): Reporter {
  const { interval, log } = options;
  const gather = interval / gatherPart;
  let timer: NodeJS.Timeout | undefined;
  let busy: AbortController | undefined;
  let news = false;
  let failures = 0;
  let sentAt = Number.NEGATIVE_INFINITY;
  let ended = false;

  const schedule = (delay: number) => {
    clearTimeout(timer);
    if (!ended) timer = setTimeout(() => void send(), delay);
  };
  const send = async () => {
    const abort = new AbortController();
    busy = abort;
    news = false;
    sentAt = performance.now();
    try {
      await post(options, answerTimeout, abort.signal);
      if (failures > 0) log('info', 'report.resumed', { after: failures });
      failures = 0;
    } catch (error) {
      failures += 1;
      if (failures === 1 && !ended) log('warn', 'report.failed', { server: `${options.server}:${options.port}`, reason: sentence(error) });
    }
    busy = undefined;
    schedule(failures > 0 ? backOff(failures, interval, Math.random()) : news ? gather : interval);
  };

  return {
    begun: send(),
    poke() {
      news = true;
      if (busy === undefined && failures === 0) schedule(Math.max(0, sentAt + gather - performance.now()));
    },
    async farewell(timeout) {
      ended = true;
      clearTimeout(timer);
      busy?.abort();
      try {
        await post(options, timeout, undefined);
      } catch (error) {
        log('warn', 'report.failed', { server: `${options.server}:${options.port}`, reason: sentence(error) });
      }
    },
  };
}

/**
 * Sends a report, and settles when the server has accepted it (2xx). Each report has a connection of its own: 1,000 open connections would cost the server more
 * than 200 new ones in a second.
 */
function post(options: ReporterOptions, timeout: number, signal: AbortSignal | undefined): Promise<void> {
  const body = Buffer.from(JSON.stringify(options.report()));
  const headers = { 'content-type': 'application/json', 'content-length': body.length };
  const limit = AbortSignal.timeout(timeout);
  const either = signal === undefined ? limit : AbortSignal.any([limit, signal]);
  return new Promise((resolve, reject) => {
    const call = request({ host: options.server, port: options.port, path: reportPath, method: 'POST', headers, agent: false, signal: either }, (answer) => {
      let text = '';
      answer.setEncoding('utf8').on('data', (chunk: string) => {
        text += chunk;
        if (text.length > ordersBytesMax) answer.destroy(new Error('the answer does not end'));
      });
      answer.on('error', reject);
      const { statusCode = 0 } = answer;
      answer.on('end', () => {
        if (statusCode < 200 || statusCode >= 300) return reject(new Error(`the server answered ${statusCode}`));
        options.answered?.(text);
        resolve();
      });
    });
    call.on('error', (error) => reject(systemCode(error) === 'ABORT_ERR' ? new Error(`no answer within ${timeout} ms`) : error));
    call.end(body);
  });
}
