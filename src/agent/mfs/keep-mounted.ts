// Mounts /hpc or /mfs at agent startup, retrying for ten minutes. During boot, the agent may be too slow to answer the
// kernel's NFS client.
import { errorMessage, FarmError } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { replaceMount, unmount } from './loopback-mount.ts';

/** Ten minutes in total. Limited because the kernel may lack an NFS client. */
const maxAttempts = 60;
const retryDelayMs = 10_000;

export interface KeepMountedOptions {
  /** Prefix of the log events. */
  readonly service: 'hpc' | 'mfs';
  readonly at: string;
  /** Makes one attempt. */
  readonly mount: () => Promise<void>;
  readonly log: Log;
}

/** Resolves after the first attempt. `end` stops retrying and unmounts. */
export async function keepMounted({
  service,
  at,
  mount,
  log,
}: KeepMountedOptions): Promise<{ readonly end: () => Promise<void> }> {
  let mounted = false;
  let timer: NodeJS.Timeout | undefined;
  let trying: Promise<void> = Promise.resolve();
  const attempt = async (left: number): Promise<void> => {
    try {
      await replaceMount(at, mount);
      mounted = true;
      log('info', `${service}.mounted`, { at });
    } catch (error) {
      if (left === maxAttempts)
        log('warn', `${service}.not-mounted`, {
          at,
          reason: errorMessage(error),
          hint: error instanceof FarmError ? error.hint : undefined,
        });
      if (left <= 1) return;
      timer = setTimeout(() => {
        trying = attempt(left - 1);
      }, retryDelayMs);
    }
  };
  await attempt(maxAttempts);
  return {
    async end() {
      clearTimeout(timer);
      await trying;
      clearTimeout(timer);
      if (mounted)
        await unmount(at).catch((error: unknown) =>
          log('warn', `${service}.not-unmounted`, { at, reason: errorMessage(error) }),
        );
    },
  };
}
