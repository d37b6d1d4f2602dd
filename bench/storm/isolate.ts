// Runs the benchmark again in namespaces of its own, so that no process, mount or interface outlives it.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';

/** As in bench/support/namespaces.mjs. */
const marker = 'FARM_BENCH_INSIDE';
export const isIsolated = process.env[marker] !== undefined;

/** Linux has one neighbour table for all namespaces, and by default it starts to drop entries at this size. */
const defaultNeighbourLimit = 512;
const neighbourLimits = ['gc_thresh2', 'gc_thresh3'].map((name) => `/proc/sys/net/ipv4/neigh/default/${name}`);

/** Returns the exit status. `neighboursPerPc` is the number of hosts that each PC talks to. */
export async function runIsolated(pcCount: number, neighboursPerPc = 32): Promise<number> {
  const restore = raiseNeighbourLimits(pcCount * neighboursPerPc);
  try {
    const namespaces = ['--net', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc'];
    // The shell stays as PID 1 to reap orphans. rpcbind needs a /run of its own.
    const init = /* sh */ 'mount -t tmpfs tmpfs /run && "$@"; exit $?';
    const child = spawn(
      'unshare',
      [...namespaces, 'sh', '-c', init, 'sh', process.execPath, ...process.argv.slice(1)],
      {
        stdio: 'inherit',
        env: { ...process.env, [marker]: '1' },
      },
    );
    for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const) process.on(signal, () => child.kill('SIGKILL'));
    const [status] = await once(child, 'exit');
    return status ?? 2;
  } finally {
    restore();
  }
}

/** Returns a function that restores the limits. */
function raiseNeighbourLimits(entries: number): () => void {
  if (entries <= defaultNeighbourLimit) return () => {};
  const tooLow = neighbourLimits
    .map((path) => ({ path, before: readFileSync(path, 'utf8') }))
    .filter(({ before }) => Number(before) < entries);
  for (const { path } of tooLow) writeFileSync(path, String(entries));
  return () => {
    for (const { path, before } of tooLow) writeFileSync(path, before);
  };
}
