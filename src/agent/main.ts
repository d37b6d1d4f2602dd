// The farm-agent command: runs the daemon, or queries it with `status`.
import { parseArgs } from 'node:util';
import { errorMessage, FarmError, systemCode } from '../base/errors.ts';
import { readJson } from '../base/json/read.ts';
import { startAgent } from './daemon.ts';
import { openAgentLog } from './log.ts';
import { isTakeOverThread, runTakeOverThread } from './reports/take-over-watch.ts';
import { defaultSocketPath, readSettings, usage } from './settings/settings.ts';
import { fetchAgentStatus, printStatus, readStatus } from './status.ts';
import { agentVersion } from './wiring.ts';

/** Invalid settings, key or map: a restart will not help. */
const configErrorStatus = 2;

if (isTakeOverThread()) void runTakeOverThread();
else main(process.argv.slice(2)).catch(fail);

async function main(args: readonly string[]): Promise<void> {
  const [first] = args;
  if (args.includes('--help') || args.includes('-h') || first === 'help') process.stdout.write(usage);
  else if (first === '--version') process.stdout.write(`${agentVersion}\n`);
  else if (first === 'status') await showStatus(args.slice(1));
  else await runDaemon(args);
}

async function showStatus(args: readonly string[]): Promise<void> {
  const options = { json: { type: 'boolean' }, socket: { type: 'string', default: defaultSocketPath } } as const;
  const { values } = parseArgs({ args: [...args], options, strict: true, allowPositionals: false });
  const text = await fetchAgentStatus(values.socket);
  process.stdout.write(values.json === true ? `${text}\n` : printStatus(readJson(text, readStatus)));
}

async function runDaemon(args: readonly string[]): Promise<void> {
  const { JOURNAL_STREAM } = process.env;
  const log = openAgentLog(process.stderr, JOURNAL_STREAM !== undefined);
  const stopped = new Promise<undefined>((resolve) => {
    for (const signal of ['SIGTERM', 'SIGINT'] as const) process.once(signal, () => resolve(undefined));
  });
  process.on('SIGHUP', () => {}); // the map is polled anyway, so just survive SIGHUP
  for (;;) {
    const agent = await startAgent(readSettings(args), log);
    const failure = await Promise.race([stopped, agent.failed]);
    if (failure === undefined) await agent.prepareShutdown();
    await agent.stop();
    if (failure === undefined) break;
    if (failure.code !== 'agent.restart') throw failure;
    log('warn', 'agent.restart', { reason: failure.message });
  }
  process.exit(0); // a pending systemctl --wait or DNS lookup would keep the process alive
}

function fail(error: unknown): void {
  const isUsageError = systemCode(error)?.startsWith('ERR_PARSE_ARGS') === true;
  const hint =
    error instanceof FarmError ? error.hint : isUsageError ? 'farm-agent --help lists the options' : undefined;
  process.stderr.write(`farm-agent: ${errorMessage(error)}\n${hint === undefined ? '' : `  ${hint}\n`}`);
  process.exit(configErrorStatus);
}
