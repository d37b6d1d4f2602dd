// farm serve: runs all services in the foreground until a signal ends it.
import { Command, InvalidArgumentError, Option } from 'commander';
import { systemClock } from '../../base/clock.ts';
import { sentence } from '../../base/errors.ts';
import { type LogFormat, openLog } from '../../base/log.ts';
import { keepPassed, passedSockets, untakenSockets } from '../../base/network/passed-sockets.ts';
import { notifyReady } from '../../base/notify.ts';
import { loadFarm } from '../../farm/config/config.ts';
import { openPage } from '../../page/page.ts';
import { RecentLog } from '../../page/recent-log.ts';
import { startFarmServer } from '../../server/server.ts';
import { type ServiceName, serviceNames } from '../../server/services.ts';
import { startBatchBeside } from '../batch/beside-server.ts';
import { farmDirectory, numberArgument } from '../options.ts';
import { builtinOverlay, commandPath, pageDirectory, scriptTemplate } from '../package.ts';
import { programFiles } from '../program-files.ts';

interface ServeOptions {
  readonly only: readonly ServiceName[];
  readonly logFormat: LogFormat;
  readonly verbose?: boolean;
  readonly kernelArgs?: string;
  readonly behindNginx?: number;
  readonly batch: boolean;
}

export function serveCommand(): Command {
  return new Command('serve')
    .description('serve DHCP/BOOTP, TFTP, HTTP and NFS in the foreground')
    .addOption(new Option('--only <services>', `a comma-separated choice of ${serviceNames.join(', ')}`).argParser(services).default(serviceNames, 'all'))
    .addOption(new Option('--log-format <format>', 'for people or for programs').choices(['pretty', 'json']).default('pretty'))
    .option('--kernel-args <args>', "added to every node's kernel command line")
    .option('--behind-nginx <port>', 'serve HTTP on this port of 127.0.0.1 for the nginx of: farm nginx', numberArgument(1, 65_535))
    .option('--no-batch', 'leave the queue of `batch` to another process: farm batch serve')
    .option('-v, --verbose', 'log more')
    .action(async (options: ServeOptions, command: Command) => {
      const recentLog = new RecentLog();
      const log = recentLog.beside(openLog(options.logFormat, process.stdout, options.verbose === true ? 'debug' : 'info'));
      keepPassed(passedSockets(process.env, process.pid));
      // These variables are meant for this process alone; programs that it starts must not see them.
      const { NOTIFY_SOCKET, PATH } = process.env;
      for (const name of ['LISTEN_PID', 'LISTEN_FDS', 'LISTEN_FDNAMES', 'NOTIFY_SOCKET']) delete process.env[name];
      const directory = farmDirectory(command);
      const hasQueue = options.batch && loadFarm(directory).batch !== undefined;
      const server = await startFarmServer({
        directory,
        only: options.only,
        behindProxy: options.behindNginx,
        builtinOverlay,
        programFiles: programFiles(),
        scriptTemplate: scriptTemplate(),
        kernelArgs: options.kernelArgs?.split(/\s+/).filter((arg) => arg !== '') ?? [],
        openPage: (parts) => openPage(parts, { files: pageDirectory, command: commandPath, recentLog, log, clock: systemClock }),
        log,
        clock: systemClock,
      });
      const end = endingSignal();
      const untaken = untakenSockets();
      if (untaken.length > 0) log('warn', 'serve.sockets-untaken', { sockets: untaken, remedy: 'make the units anew: farm unit --sockets' });
      log('info', 'serve.ready', { sockets: server.sockets, pid: process.pid });
      await notifyReady({ NOTIFY_SOCKET, PATH }, `ready, on ${server.sockets.length} sockets`).catch(async (error: unknown) => {
        await server.close(); // else it would serve on, and hear no signal
        throw error;
      });
      const logOptions = ['--log-format', options.logFormat, ...(options.verbose === true ? ['--verbose'] : [])];
      const endQueue = hasQueue ? startBatchBeside(directory, logOptions, log) : undefined;
      const signal = await end;
      log('info', 'serve.ending', { signal });
      try {
        await endQueue?.();
        await server.close();
      } catch (error) {
        log('error', 'serve.ended', { error: sentence(error) });
        process.exitCode = 2;
        return;
      }
      log('info', 'serve.ended');
    });
}

function services(text: string): readonly ServiceName[] {
  return text.split(',').map((word) => {
    const name = serviceNames.find((candidate) => candidate === word.trim());
    if (name === undefined) throw new InvalidArgumentError(`Services are ${serviceNames.join(', ')}.`);
    return name;
  });
}

/** Settles at the first SIGTERM or SIGINT. A second signal ends the process at once. */
function endingSignal(): Promise<NodeJS.Signals> {
  return new Promise((resolve) => {
    for (const signal of ['SIGTERM', 'SIGINT'] as const) {
      process.on(signal, () => {
        resolve(signal);
        process.once(signal, () => process.exit(2));
      });
    }
  });
}
