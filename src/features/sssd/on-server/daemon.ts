// Keeps the SSSD of a sealed farm running on the server, and restarts it when its files change.
import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { realpathSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { setTimeout as delay } from 'node:timers/promises';
import { errorMessage } from '../../../base/errors.ts';
import type { Log } from '../../../base/log.ts';
import { shellProgram } from '../../../base/shell.ts';
import { configurationStamp, sssdDirectory } from '../settings.ts';
import { runHint } from './client.ts';
import script from './daemon.sh' with { type: 'text' };

const pollIntervalMs = 1000;
/** The time between the starts of an SSSD that fails with unchanged files. */
const retryDelayMs = 10_000;
/** The level of sssd.conf(5) up to which a message tells of a failure. */
const criticalLevel = 0x20;
/** The most failures that are kept, so that the log does not repeat them. */
const maxRemembered = 1000;

/** Returns the directory of SSSD's sockets. One in the farm could exceed the length of a socket's address. */
export function socketsOf(farmDirectory: string): string {
  return `/run/farm-sssd/${createHash('sha256').update(realpathSync(farmDirectory)).digest('hex').slice(0, 8)}`;
}

interface Daemon {
  readonly stamp: string;
  readonly startedAt: number;
  readonly hasEnded: () => boolean;
  readonly stop: () => Promise<void>;
}

/** Runs SSSD whenever `isWanted` returns true, until `signal` aborts. */
export async function runSssd(directory: string, isWanted: () => boolean, log: Log, signal: AbortSignal) {
  let daemon: Daemon | undefined;
  let lastError: string | undefined;
  const fail = (error: string): void => {
    if (error !== lastError) log('error', 'sssd.failed', { error, hint: runHint });
    lastError = error;
  };
  while (!signal.aborted) {
    try {
      const stamp = isWanted() ? configurationStamp(directory) : undefined;
      const isDue = daemon?.hasEnded() === true && performance.now() > daemon.startedAt + retryDelayMs;
      if (stamp !== daemon?.stamp) lastError = undefined;
      if (stamp !== daemon?.stamp || isDue) {
        await daemon?.stop();
        daemon = stamp === undefined ? undefined : start(directory, stamp, log, fail);
      }
    } catch (error) {
      fail(errorMessage(error));
    }
    await Promise.allSettled([delay(pollIntervalMs, undefined, { signal })]);
  }
  await daemon?.stop();
}

function start(directory: string, stamp: string, log: Log, fail: (error: string) => void): Daemon {
  // As a slave, the namespace keeps no disk busy that the server unmounts.
  const namespaces = ['--mount', '--propagation', 'slave', '--pid', '--fork', '--kill-child'];
  const program = ['sh', '-c', shellProgram(script), 'farm-sssd', sssdDirectory(directory), socketsOf(directory)];
  const child = spawn('setpriv', ['--pdeathsig', 'KILL', 'unshare', ...namespaces, ...program], {
    stdio: ['ignore', 'ignore', 'pipe'],
    env: { PATH: '/usr/sbin:/usr/bin:/sbin:/bin', LANG: 'C.UTF-8' },
    detached: true,
  });
  let cause: string | undefined;
  const logged = new Set<string>();
  let hasEnded = false;
  createInterface({ input: child.stderr }).on('line', (line) => {
    // SSSD's text follows the time, the function, the level and a request's number. Other programs give no level.
    const [, level = '0', text = line] = /\((0x[0-9a-f]+)\): (?:\[[RC]ID#\d+\] )?(.*)/.exec(line) ?? [];
    const isFailure = Number(level) <= criticalLevel;
    if (isFailure) cause ??= text;
    if (!isFailure || logged.has(text)) return log('debug', 'sssd.message', { text });
    if (logged.size >= maxRemembered) logged.clear();
    logged.add(text);
    log('warn', 'sssd.message', { text });
  });
  child.on('error', ({ message }) => {
    cause ??= message;
  });
  const { promise: ended, resolve } = Promise.withResolvers<void>();
  child.on('close', (status, signal) => {
    hasEnded = true;
    if (!child.killed) fail(`SSSD has ended: ${cause ?? signal ?? `status ${status}`}`);
    resolve();
  });
  return {
    stamp,
    startedAt: performance.now(),
    hasEnded: () => hasEnded,
    stop() {
      child.kill('SIGKILL'); // unshare ignores other signals, and SSSD has nothing to save
      return ended;
    },
  };
}
