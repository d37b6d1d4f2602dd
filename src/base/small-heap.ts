// Keeps the processes of `farm serve` small. V8's defaults trade up to 100 MB in each for a little CPU time.
import { setFlagsFromString } from 'node:v8';

/** A full collection starts when the heap has grown by this much; by default, it may quadruple. */
const oldGenerationFlag = '--heap-growing-percent=20';

/** Node.js options for a child process. Each helper thread of V8 would keep a malloc arena of its own. */
export function smallHeapOptions(): string[] {
  return ['--max-semi-space-size=1', '--single-threaded', oldGenerationFlag, ...process.execArgv];
}

/**
 * For a process that is running already. Its size limits are fixed, but V8 reads these flags whenever it would grow a
 * heap. Starting a worker thread resets the first, so the thread must call this again.
 */
export function limitHeapGrowth(): void {
  setFlagsFromString('--semi-space-growth-factor=1');
  setFlagsFromString(oldGenerationFlag);
}
