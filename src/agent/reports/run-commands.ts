// Runs the mosctl commands that the server returns in report responses, and posts the results.
import { execFile } from 'node:child_process';
import { dirname, join } from 'node:path';
import { errorMessage, WireError } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { acceptedText, requestText } from '../../base/network/http-request.ts';
import { commandKey } from '../../cluster/key.ts';
import {
  acceptCommands,
  type CommandCursor,
  type CtlCommand,
  type CtlCommandResult,
  decodeCommands,
  encodeResults,
  resultsPath,
} from '../../cluster/messages/server/ctl-commands.ts';

/** A starved node takes many seconds to start mosctl. The result must still reach a server that waits a minute. */
const commandTimeoutMs = 45_000;
const limits = { timeoutMs: 3000, maxResponseLength: 1000 };
const killedStatus = 2;

export interface CommandRunnerOptions {
  readonly server: string;
  readonly port: number;
  readonly node: number;
  /** Returns the incarnation used in this agent's reports. */
  readonly incarnation: () => number;
  /** Returns the farm's keys. Results are signed with the first key. */
  readonly keys: () => readonly [Buffer, ...Buffer[]];
  /** Directory on which /hpc is mounted. */
  readonly hpc: string;
  /** Path of the tools bundle. Default: next to the agent's. */
  readonly tools?: string;
  readonly log: Log;
}

/** Returns a handler for report responses. It never throws, and ignores responses without commands. */
export function createCommandRunner(options: CommandRunnerOptions): (body: string) => void {
  const { node, log } = options;
  let taken: CommandCursor = { node, incarnation: options.incarnation(), last: 0 };
  /** Resolves with the results that the server has not confirmed. It repeats their commands while it wants them. */
  let untold: Promise<readonly CtlCommandResult[]> = Promise.resolve([]);
  return (body) => {
    if (!/^[0-9a-f]{64} /.test(body)) return;
    try {
      const incarnation = options.incarnation();
      if (incarnation !== taken.incarnation) taken = { node, incarnation, last: 0 };
      const commands = decodeCommands(body, options.keys().map(commandKey));
      const step = acceptCommands(taken, commands);
      ({ taken } = step);
      untold = untold.then(async (earlier) => {
        const wanted = earlier.filter((result) => commands.some(({ number }) => number === result.number));
        return tell([...wanted, ...(await runCommands(step.fresh, options))], incarnation, options);
      });
    } catch (error) {
      if (!(error instanceof WireError)) throw error;
      log('warn', 'order.refused', { code: error.code, reason: error.message });
    }
  };
}

async function runCommands(
  commands: readonly CtlCommand[],
  options: CommandRunnerOptions,
): Promise<readonly CtlCommandResult[]> {
  const results: CtlCommandResult[] = [];
  for (const command of commands) {
    const result = await mosctl(command, options);
    options.log('info', 'order.done', {
      number: command.number,
      words: command.words.join(' '),
      status: result.status,
    });
    results.push(result);
  }
  return results;
}

/** Posts results, and returns them if that has failed. */
async function tell(
  results: readonly CtlCommandResult[],
  incarnation: number,
  options: CommandRunnerOptions,
): Promise<readonly CtlCommandResult[]> {
  if (results.length === 0) return [];
  const [key] = options.keys();
  try {
    await post(options, encodeResults({ node: options.node, incarnation, results }, commandKey(key)));
    return [];
  } catch (error) {
    options.log('warn', 'order.untold', { reason: errorMessage(error) });
    return results;
  }
}

function mosctl(
  { number, words }: CtlCommand,
  { hpc, tools = join(dirname(process.argv[1] ?? ''), 'farm-tools.mjs') }: CommandRunnerOptions,
): Promise<CtlCommandResult> {
  return new Promise((resolve) => {
    const env = { ...process.env, FARM_HPC: hpc };
    const child = execFile(
      process.execPath,
      [tools, 'mosctl', ...words],
      { env, timeout: commandTimeoutMs },
      (error, out, errorText) => {
        const stopped = `mosctl was stopped after ${commandTimeoutMs / 1000} s; the node may be overloaded, so try again\n`;
        const stderr = error?.killed === true ? errorText + stopped : errorText;
        resolve({ number, status: child.exitCode ?? killedStatus, out, complaint: stderr });
      },
    );
  });
}

async function post({ server, port }: CommandRunnerOptions, body: string): Promise<void> {
  const headers = { 'content-type': 'text/plain' };
  acceptedText(await requestText({ host: server, port, method: 'POST', path: resultsPath, headers, body, ...limits }));
}
