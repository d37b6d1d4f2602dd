// Logs the disks that the server goes without, and reloads the farm when one returns.

import { SharedRun } from '../base/disk/shared-run.ts';
import { errorMessage } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import type { Service } from '../base/service.ts';
import { missingDisks, servedParts } from '../config/disks/missing.ts';
import type { LiveFarm } from '../overlays/live.ts';

/** The time between two looks while a disk is missing. */
const pollIntervalMs = 2000;

export function watchDisks(live: LiveFarm, log: Log): Service {
  let known: readonly string[] = [];
  const check = async (): Promise<void> => {
    const missing = missingDisks(live.directory, servedParts(live.published.farm));
    for (const { path, error } of missing)
      if (!known.includes(path)) log('warn', 'disk.withheld', { path, error: error.message, hint: error.hint });
    const returned = known.filter((path) => !missing.some((disk) => disk.path === path));
    known = missing.map(({ path }) => path);
    for (const path of returned) log('info', 'disk.returned', { path });
    if (returned.length > 0) await live.readNow();
  };
  const checks = new SharedRun(() =>
    check().catch((error: unknown) => log('error', 'disk.unchecked', { error: errorMessage(error) })),
  );
  const timer = setInterval(() => known.length > 0 && checks.schedule(), pollIntervalMs).unref();
  live.onPublish(() => checks.schedule());
  checks.schedule();
  return {
    name: 'disks',
    sockets: [],
    async close() {
      clearInterval(timer);
      await checks.done;
    },
  };
}
