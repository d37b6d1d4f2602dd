// Runs `farm batch serve` as a child of `farm serve`, so the queue never delays replies to nodes.

import { spawn } from 'node:child_process';
import { installCommand } from '../../base/installed/packages.ts';
import type { Log } from '../../base/log.ts';
import { commandPath } from '../../cli/package.ts';
import type { FeatureServer } from '../../server/feature-server.ts';

export const server: FeatureServer = {
  open: ({ live, options, log }) => ({
    async start() {
      if (options['batch'] === false || live.published.farm.batch === undefined) return undefined;
      const logOptions = [
        '--log-format',
        String(options['logFormat']),
        ...(options['verbose'] === true ? ['--verbose'] : []),
      ];
      return { name: 'batch', sockets: [], close: spawnBatchServer(live.directory, logOptions, log) };
    },
  }),
};

/** Returns a function that stops the child. It also exits if this process is killed. */
function spawnBatchServer(directory: string, options: readonly string[], log: Log): () => Promise<void> {
  const args = ['--pdeathsig', 'TERM', process.execPath, commandPath, '-C', directory, 'batch', 'serve', ...options];
  const child = spawn('setpriv', args, { stdio: ['ignore', 'inherit', 'inherit'] });
  child.on('error', ({ message }) =>
    log('error', 'batch.failed', {
      step: 'start farm batch serve',
      error: message,
      hint: installCommand('util-linux'),
    }),
  );
  const ended = new Promise<void>((resolve) => child.on('close', () => resolve()));
  child.on('exit', (status, signal) => {
    if (status === 0) return;
    log('error', 'batch.failed', {
      step: 'run farm batch serve',
      error: `it exited with ${signal ?? status}`,
      hint: 'start it again: farm batch serve',
    });
  });
  return () => {
    child.kill('SIGTERM');
    return ended;
  };
}
