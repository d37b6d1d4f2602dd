// Starts rpc.mountd(8), which answers the kernel's questions about exports.
//
// For NFSv4 alone, mountd has no port at which it could be asked, and as a daemon it returns before it listens. So farm
// waits until mountd itself reports its start, which it does after it has connected to the kernel, whether through
// /proc or through netlink (main in utils/mountd/mountd.c).
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { Socket } from 'node:net';
import { createInterface } from 'node:readline';
import { FarmError } from '../../base/errors.ts';

const startReport = /\bVersion \S+ starting/;
/** Less than systemd's 90 s, so that the journal has the reason. */
const startTimeoutMs = 60_000;
const hint = 'see journalctl -u farm-nfsd';

/** Resolves once mountd listens. `failed` rejects when it ends. Throws `FarmError` `nfsd.ended`. */
export async function startMountd(): Promise<{ readonly failed: Promise<never> }> {
  const mountd = spawn('rpc.mountd', ['--foreground', '-N', '2', '-N', '3'], { stdio: ['ignore', 'inherit', 'pipe'] });
  const failed = once(mountd, 'exit').then(([status, signal]) => {
    throw new FarmError('nfsd.ended', `rpc.mountd has ended with ${signal ?? status}`, hint);
  });
  let timer: NodeJS.Timeout | undefined;
  const started = new Promise<void>((resolve, reject) => {
    timer = setTimeout(() => {
      reject(new FarmError('nfsd.ended', `rpc.mountd has not reported its start in ${startTimeoutMs / 1000} s`, hint));
    }, startTimeoutMs);
    createInterface(mountd.stderr).on('line', (line) => {
      process.stderr.write(`${line}\n`);
      if (startReport.test(line)) resolve();
    });
  });
  try {
    await Promise.race([started, failed]);
    return { failed };
  } finally {
    clearTimeout(timer);
    // systemd stops mountd, so it must not keep this process from exiting.
    mountd.unref();
    if (mountd.stderr instanceof Socket) mountd.stderr.unref();
  }
}
