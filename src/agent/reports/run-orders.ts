// Carries out the server's orders with mosctl, as a person at this node would, and posts the results.
// Orders come in the answers to the reports of this node.
import { execFile } from 'node:child_process';
import { request } from 'node:http';
import { dirname, join } from 'node:path';
import { sentence, WireError } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { orderKey } from '../../cluster/key.ts';
import { decodeOrders, encodeResults, type Order, type OrderResult, resultsPath, type Taken, takeOrders } from '../../cluster/messages/server/orders.ts';

/**
 * Time for mosctl to end, in milliseconds. It answers at once, except for `expel`, which waits for jobs to leave; nobody who gives orders from afar waits for
 * that.
 */
const commandTimeout = 30_000;
const answerTimeout = 3000;
/** Exit status for a tool that was killed. */
const cutOff = 2;

export interface OrderTakerOptions {
  readonly server: string;
  readonly port: number;
  readonly node: number;
  /** Returns the incarnation of this agent, as in its reports; it is larger after each start. */
  readonly incarnation: () => number;
  /** Returns the farm's keys. Results are signed with the first key. */
  readonly keys: () => readonly [Buffer, ...Buffer[]];
  /** Directory on which /hpc is mounted. */
  readonly hpc: string;
  /** File with the tools. Default: beside the agent's own file. */
  readonly tools?: string;
  readonly log: Log;
}

/** Returns a function that takes the body of each answer to a report. The function never throws, and ignores an answer without orders. */
export function orderTaker(options: OrderTakerOptions): (body: string) => void {
  const { node, log } = options;
  let taken: Taken = { node, incarnation: options.incarnation(), last: 0 };
  let working: Promise<void> = Promise.resolve();
  return (body) => {
    if (!/^[0-9a-f]{64} /.test(body)) return;
    try {
      const incarnation = options.incarnation();
      if (incarnation !== taken.incarnation) taken = { node, incarnation, last: 0 };
      const step = takeOrders(taken, decodeOrders(body, options.keys().map(orderKey)));
      ({ taken } = step);
      if (step.fresh.length > 0) working = working.then(() => carryOut(step.fresh, incarnation, options));
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      log('warn', 'order.refused', { code: error.code, reason: error.message });
    }
  };
}

async function carryOut(orders: readonly Order[], incarnation: number, options: OrderTakerOptions): Promise<void> {
  const { node, log } = options;
  const results: OrderResult[] = [];
  for (const order of orders) {
    const result = await mosctl(order, options);
    log('info', 'order.done', { number: order.number, words: order.words.join(' '), status: result.status });
    results.push(result);
  }
  const [key] = options.keys();
  await post(options, encodeResults({ node, incarnation, results }, orderKey(key))).catch((error: unknown) =>
    log('warn', 'order.untold', { reason: sentence(error) }),
  );
}

function mosctl({ number, words }: Order, { hpc, tools = join(dirname(process.argv[1] ?? ''), 'farm-tools.mjs') }: OrderTakerOptions): Promise<OrderResult> {
  return new Promise((resolve) => {
    const env = { ...process.env, FARM_HPC: hpc };
    const child = execFile(process.execPath, [...snapshotFlags(), tools, 'mosctl', ...words], { env, timeout: commandTimeout }, (_error, out, complaint) => {
      resolve({ number, status: child.exitCode ?? cutOff, out, complaint });
    });
  });
}

/** Returns the flags that start a tool from the snapshot that this agent has started from; none if it has not. */
function snapshotFlags(): readonly string[] {
  const at = process.execArgv.indexOf('--snapshot-blob');
  return at < 0 ? [] : process.execArgv.slice(at, at + 2);
}

function post({ server, port }: OrderTakerOptions, body: string): Promise<void> {
  const headers = { 'content-type': 'text/plain', 'content-length': Buffer.byteLength(body) };
  return new Promise((resolve, reject) => {
    const signal = AbortSignal.timeout(answerTimeout);
    const call = request({ host: server, port, path: resultsPath, method: 'POST', headers, agent: false, signal }, (answer) => {
      answer.resume();
      answer.on('error', reject);
      if (answer.statusCode === 200) resolve();
      else reject(new Error(`the server answered ${answer.statusCode}`));
    });
    call.on('error', reject);
    call.end(body);
  });
}
