// Starts `farm batch serve` beside `farm serve`. It is another process, so that the queue never delays an answer to a node.
import { spawn } from 'node:child_process';
import type { Log } from '../../base/log.ts';
import { commandPath } from '../package.ts';

/** Starts the queue with these options, and returns a function that ends it. The queue ends as well when this process is killed. */
export function startBatchBeside(directory: string, options: readonly string[], log: Log): () => Promise<void> {
  const words = ['--pdeathsig', 'TERM', process.execPath, commandPath, '-C', directory, 'batch', 'serve', ...options];
  const child = spawn('setpriv', words, { stdio: ['ignore', 'inherit', 'inherit'] });
  child.on('error', ({ message }) => log('error', 'batch.failed', { step: 'start farm batch serve', error: message, hint: 'apt-get install util-linux' }));
  const ended = new Promise<void>((resolve) => child.on('close', () => resolve()));
  child.on('exit', (status, signal) => {
    if (status === 0) return;
    log('error', 'batch.failed', { step: 'run farm batch serve', error: `it ended with ${signal ?? status}`, hint: 'start it again: farm batch serve' });
  });
  return () => {
    child.kill('SIGTERM');
    return ended;
  };
}
