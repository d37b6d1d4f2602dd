// The threads and the memory of an NFS process: enough under load, and little without (src/server/README.md).
import { BufferPool } from '../base/buffer-pool.ts';
import { smallProcess } from '../host/workers/small-heap.ts';

const mebibyte = 1024 * 1024;
/**
 * The size of V8's young generation. With less, calls that wait for a disk would outlive it, and cause full
 * collections.
 */
const youngGenerationMiB = 4;
/** The most memory in free buffers. Thirty nodes that copy large files have about this much in flight. */
const maxFreeBufferBytes = 96 * mebibyte;
const trimIntervalMs = 3000;

/** The kernel's socket buffer keeps the link busy, so more unsent replies would only take memory. */
export const connectionLimits = { outputBytes: mebibyte };

/** Returns the Node.js options and the environment for one of `count` NFS processes. */
export function nfsProcessOptions(count: number): ReturnType<typeof smallProcess> {
  const { execArgv, env } = smallProcess(youngGenerationMiB);
  return {
    // Without --single-threaded, with which Node.js 24 marks for so long that the heap swells.
    execArgv: ['--expose-gc', ...execArgv],
    env: {
      // All processes together stay well below systemd's default TasksMax.
      UV_THREADPOOL_SIZE: String(Math.min(200, Math.floor(2048 / count))),
      // This also stops glibc from raising its mmap threshold, so dropped buffers go back to the kernel (mallopt(3)).
      MALLOC_TRIM_THRESHOLD_: String(8 * mebibyte),
      ...env,
    },
  };
}

/** Returns the pool for large calls and replies. An idle process would not collect the buffers that it drops. */
export function openTransferBuffers(): BufferPool {
  const buffers = new BufferPool(maxFreeBufferBytes);
  setInterval(() => {
    if (buffers.trim() > 4 * mebibyte) globalThis.gc?.();
  }, trimIntervalMs).unref();
  return buffers;
}
