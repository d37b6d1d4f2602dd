// Starts rpc.mountd, and then nfsd itself: rpc.nfsd(8). rpc.mountd(8) answers the kernel's questions about exports.
//
// For NFSv4 alone, mountd has no port at which it could be asked, and as a daemon it returns before it listens. So farm
// waits until mountd itself reports its start, which it does after it has connected to the kernel, whether through
// /proc or through netlink (main in utils/mountd/mountd.c).

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { Socket } from 'node:net';
import { availableParallelism } from 'node:os';
import { createInterface } from 'node:readline';
import { FarmError } from '../../base/errors.ts';
import { run } from '../../base/processes.ts';
import { startedMark } from './obstacles.ts';
import { nfsdPort } from './plan.ts';

/** A thread waits for the disk during each sync, so there are many more than CPUs. */
const minThreads = 32;
const threadsPerCpu = 4;

/** Resolves once nfsd serves. `failed` rejects when rpc.mountd ends. systemd stops both. */
export async function startDaemons(addresses: readonly string[]): Promise<{ readonly failed: Promise<never> }> {
  // Until it listens, the kernel would tell nodes that their files are stale.
  const { failed } = await startMountd();
  writeFileSync(startedMark, '');
  // Version 3 would start the kernel's lock manager, which displaces farm's.
  const versions = ['-N', '3', '-N', '4.0', '-N', '4.1', '-V', '4.2'];
  const threads = Math.max(minThreads, threadsPerCpu * availableParallelism());
  const hosts = addresses.flatMap((address) => ['--host', address]);
  await run('rpc.nfsd', [...versions, '--no-udp', ...hosts, '--port', String(nfsdPort), String(threads)]);
  return { failed };
}

const startReport = /\bVersion \S+ starting/;
/** The wait for the daemons' start. It is less than systemd's 90 s, so that the journal has the reason. */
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
