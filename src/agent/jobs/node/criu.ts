// Finds out whether CRIU runs on this node. Only self-contained jobs and checkpoints need it.
import { errorMessage, FarmError } from '../../../base/errors.ts';
import type { Log } from '../../../base/log.ts';
import { run } from '../../../base/processes.ts';

/** The wait for CRIU, which allows for a busy old machine that loads it over NFS. */
const timeoutMs = 300_000;

/** Without CRIU, the version is empty, and the error is what refuses all that needs it. */
export async function findCriu(): Promise<{ readonly version: string; readonly error?: FarmError }> {
  try {
    const output = await run('criu', ['--version'], { signal: AbortSignal.timeout(timeoutMs) });
    return { version: /^Version: (\S+)/m.exec(output.toString())?.[1] ?? 'unknown' };
  } catch (cause) {
    const message = `self-contained jobs and checkpoints need criu, which does not run on this node: ${errorMessage(cause)}`;
    const hint = 'build the image with criu: packages: [criu]';
    return { version: '', error: new FarmError('migration.absent', message.replaceAll(/\s*\n\s*/g, ' '), hint, cause) };
  }
}

/**
 * Warms up CRIU. Its first run is loaded over NFS, probes the kernel, loads modules and writes /run/criu.kdat. That
 * takes 15 s on a busy node, and would otherwise prolong the first migration's freeze.
 */
export async function warmUpCriu(log: Log): Promise<void> {
  try {
    await run('criu', ['check'], { signal: AbortSignal.timeout(timeoutMs) });
  } catch (error) {
    log('warn', 'migration.check', { reason: errorMessage(error) });
  }
}
