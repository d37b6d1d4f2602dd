// farm sssd: runs the SSSD of a sealed farm apart from the server.
import { realpathSync } from 'node:fs';
import { Command, Option } from 'commander';
import { FarmError } from '../../../base/errors.ts';
import { type LogFormat, openLog } from '../../../base/log.ts';
import { openInterrupts } from '../../../cli/interrupts.ts';
import { farmDirectory } from '../../../cli/options.ts';
import { runSssd } from '../on-server/daemon.ts';

interface ServeOptions {
  readonly logFormat: LogFormat;
  readonly verbose?: boolean;
}

export function sssdCommand(): Command {
  const serve = new Command('serve')
    .description('run SSSD in the foreground, and restart it when its files change (farm serve does this too)')
    .addOption(new Option('--log-format <format>', 'log output format').choices(['pretty', 'json']).default('pretty'))
    .option('-v, --verbose', 'log all SSSD output')
    .action(async ({ logFormat, verbose }: ServeOptions, command: Command) => {
      const directory = realpathSync(farmDirectory(command));
      const log = openLog(logFormat, process.stdout, verbose === true ? 'debug' : 'info');
      const interrupts = openInterrupts(new FarmError('sssd.interrupted', 'SSSD was interrupted'));
      await runSssd(directory, () => true, log, interrupts.signal).finally(interrupts.close);
    });
  return new Command('sssd')
    .description('ask LDAP or Active Directory for a sealed farm (`sssd: true`)')
    .addCommand(serve);
}
