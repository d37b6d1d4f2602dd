// Starts rpc.mountd(8), which answers the kernel's questions about exports, and nfsd itself: rpc.nfsd(8).

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readlinkSync, writeFileSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';
import { FarmError, unlessGone } from '../../base/errors.ts';
import { run } from '../../base/processes.ts';
import { startedMark } from './obstacles.ts';
import { nfsdPort } from './plan.ts';

const pollIntervalMs = 50;
/** A thread waits for the disk during each sync, so there are many more than CPUs. */
const [minThreads, threadsPerCpu] = [32, 4];

/** Resolves once nfsd serves. `failed` rejects when rpc.mountd ends. systemd stops both. */
export async function startDaemons(addresses: readonly string[]): Promise<{ readonly failed: Promise<never> }> {
  const mountd = spawn('rpc.mountd', ['--foreground', '-N', '2', '-N', '3'], { stdio: 'inherit' });
  mountd.unref();
  const failed = once(mountd, 'exit').then(([status, signal]) => {
    throw new FarmError('nfsd.ended', `rpc.mountd has ended with ${signal ?? status}`, 'see journalctl -u farm-nfsd');
  });
  // Until it listens, the kernel would tell nodes that their files are stale.
  do await Promise.race([delay(pollIntervalMs), failed]);
  while (!hasOpen(mountd.pid, '/nfsd.fh/channel'));
  writeFileSync(startedMark, '');
  // Version 3 would start the kernel's lock manager, which displaces farm's.
  const versions = ['-N', '3', '-N', '4.0', '-N', '4.1', '-V', '4.2'];
  const threads = Math.max(minThreads, threadsPerCpu * availableParallelism());
  const hosts = addresses.flatMap((address) => ['--host', address]);
  await run('rpc.nfsd', [...versions, '--no-udp', ...hosts, '--port', String(nfsdPort), String(threads)]);
  return { failed };
}

function hasOpen(pid: number | undefined, suffix: string): boolean {
  const descriptors = unlessGone(() => readdirSync(`/proc/${pid}/fd`)) ?? [];
  return descriptors.some((fd) => unlessGone(() => readlinkSync(`/proc/${pid}/fd/${fd}`))?.endsWith(suffix));
}
