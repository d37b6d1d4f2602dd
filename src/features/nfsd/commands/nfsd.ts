// farm nfsd: runs the kernel's NFS server with the exports that `farm serve` has planned.
import { statSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { Command } from 'commander';
import { FarmError } from '../../../base/errors.ts';
import { notifyReady } from '../../../base/notify.ts';
import { farmDirectory } from '../../../cli/options.ts';
import { startDaemons } from '../daemons.ts';
import { Exporter, exportsFile } from '../exporter.ts';
import { examineMachine, machineObstacle } from '../obstacles.ts';
import { planFile } from '../plan.ts';

const pollIntervalMs = 500;

export function nfsdCommand(): Command {
  return new Command('nfsd')
    .description("run by farm-nfsd.service: serve the paths of `nfsd` in farm.yaml with the kernel's NFS server")
    .action((_options: unknown, command: Command) => serve(farmDirectory(command)));
}

async function serve(farm: string): Promise<void> {
  requireOwnExports();
  const obstacle = machineObstacle(examineMachine());
  if (obstacle !== undefined) throw obstacle;
  const exporter = new Exporter(farm);
  const update = async (): Promise<void> => {
    if (!(await exporter.update())) return;
    for (const { path, clients } of exporter.plan.paths) console.log(`nodes that may mount ${path}: ${clients.length}`);
  };
  let seen = versionOf(planFile(farm));
  await update();
  // Without an address, nfsd would listen on all.
  if (exporter.plan.addresses.length === 0) return;
  const { failed } = await startDaemons(exporter.plan.addresses);
  let failure: unknown;
  failed.catch((error: unknown) => {
    failure = error;
  });
  await notifyReady(process.env, 'serving');
  while (failure === undefined) {
    await delay(pollIntervalMs);
    const version = versionOf(planFile(farm));
    if (version !== seen) await update();
    seen = version;
  }
  throw failure;
}

function versionOf(path: string): string | undefined {
  const stat = statSync(path, { bigint: true, throwIfNoEntry: false });
  return stat && `${stat.dev} ${stat.ino} ${stat.ctimeNs}`;
}

/** Anywhere but in the unit, this command would change the machine's own exports. */
function requireOwnExports(): void {
  const own = versionOf(exportsFile);
  if (own === undefined || own !== versionOf('/etc/exports'))
    throw new FarmError('nfsd.unavailable', 'farm nfsd runs only as farm-nfsd.service', 'farm unit --install');
}
