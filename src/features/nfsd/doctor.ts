// The `farm doctor` checks for the paths of `nfsd`.
import { existsSync, statSync } from 'node:fs';
import { FarmError, unlessError } from '../../base/errors.ts';
import { isWholeFileSystem } from '../../base/files/mounts.ts';
import { sharedDirectory, stateDirectory } from '../../config/directory.ts';
import { type Farm, nfsdPaths } from '../../config/farm.ts';
import type { Finding } from '../../doctor/finding.ts';
import type { DoctorContext } from '../../feature.ts';
import { adviseNfsd } from './advice.ts';
import {
  examineMachine,
  imagesWithoutClient,
  isNfsdRunning,
  type Machine,
  machineObstacle,
  nodesWith,
  pathObstacle,
} from './obstacles.ts';
import { claimedPaths, nfsdPort, readPlan, runDirectory, switchedPaths } from './plan.ts';
import { isInstalledFor } from './units.ts';

const check = 'nfsd';

/** The facts about this machine that the checks need. */
export interface Host {
  machine(): Machine;
  isInstalledFor(farm: string): boolean;
  servedPaths(farm: string): readonly string[];
  isWholeFileSystem(directory: string): boolean;
}

const thisHost: Host = {
  machine: examineMachine,
  isInstalledFor,
  servedPaths: (farm) => (isNfsdRunning() ? claimedPaths(runDirectory, farm) : []),
  isWholeFileSystem,
};

export async function doctor({ farm, facts, bottlenecks }: DoctorContext): Promise<readonly Finding[]> {
  return [...(await adviseNfsd(farm, bottlenecks, examineMachine)), ...nfsdFindings(farm, facts.serving, thisHost)];
}

export function nfsdFindings(farm: Farm, serving: boolean, host: Host): readonly Finding[] {
  const paths = nfsdPaths(farm);
  const pending = serving ? pendingSwitch(farm) : [];
  if (paths.length === 0) return pending;
  const machine = host.machine();
  const obstacle = machineObstacle(machine);
  if (obstacle !== undefined) return [findingOf(obstacle, machine.isRoot ? 'bad' : 'warn'), ...pending];
  if (pending.length > 0) return pending;
  if (!host.isInstalledFor(farm.directory))
    return [{ check, state: 'bad', message: 'farm-nfsd.service is not installed', hint: 'farm unit --install' }];
  return paths.flatMap((path) => [
    stateOf(farm, path, serving, host),
    ...spaceWarnings(farm, path),
    ...subtreeWarnings(farm, path, host),
    ...imageWarnings(farm, path),
  ]);
}

function findingOf({ message, hint }: FarmError, state: Finding['state']): Finding {
  return { check, state, message, hint };
}

function pendingSwitch(farm: Farm): readonly Finding[] {
  try {
    const plan = unlessError(['EACCES'], () => readPlan(farm.directory));
    const paths = plan === undefined ? [] : switchedPaths(plan, nfsdPaths(farm));
    if (paths.length === 0) return [];
    const message = `${paths.join(', ')} changes its server only with farm unit --install; until then, no edit of farm.yaml applies`;
    return [{ check, state: 'warn', message, hint: 'switch the nodes off, and run: farm unit --install' }];
  } catch (error) {
    if (!(error instanceof FarmError)) throw error;
    return [findingOf(error, 'bad')];
  }
}

function stateOf(farm: Farm, path: string, serving: boolean, host: Host): Finding {
  const obstacle = pathObstacle(farm.directory, path);
  if (obstacle !== undefined) return findingOf(obstacle, 'bad');
  if (!serving || nodesWith(farm, path).length === 0)
    return { check, state: 'ok', message: `nfsd will serve ${path}, once farm serve runs and a node has that path` };
  if (host.servedPaths(farm.directory).includes(path))
    return { check, state: 'ok', message: `nfsd serves ${path} on port ${nfsdPort}` };
  const hint = 'journalctl -u farm -u farm-nfsd says why; then: systemctl start farm-nfsd';
  return { check, state: 'bad', message: `nfsd does not serve ${path}`, hint };
}

/** The default `reserve` is no reason to refuse `nfsd`, but does not hold there either. */
function spaceWarnings({ directory, reserve, profiles }: Farm, path: string): readonly Finding[] {
  const place = sharedDirectory(directory, path);
  const isWritten = profiles.some(({ shared }) => shared.some((each) => each.path === path && !each.access.readOnly));
  if (reserve === 0 || !isWritten || !existsSync(place)) return [];
  if (statSync(place).dev !== statSync(stateDirectory(directory)).dev) return [];
  const message = `nfsd keeps no \`reserve\`, so users of ${path} can fill the disk that has the nodes' roots`;
  return [{ check, state: 'warn', message, hint: `mount a file system of its own on ${place}, or set \`reserve: 0\`` }];
}

/** exports.ts says why such a path needs `subtree_check`. */
function subtreeWarnings({ directory }: Farm, path: string, host: Host): readonly Finding[] {
  const place = sharedDirectory(directory, path);
  if (!existsSync(place) || host.isWholeFileSystem(place)) return [];
  const message = `${path} is only a part of a file system, so programs lose an open file there if it is moved, or if root on their node looks at it`;
  const hint = `mount a file system of its own on ${place} (farm docs reference/file-systems#nfsd)`;
  return [{ check, state: 'warn', message, hint }];
}

function imageWarnings(farm: Farm, path: string): readonly Finding[] {
  return imagesWithoutClient(farm, path).map((image) => ({
    check,
    state: 'warn',
    message: `image ${image} has no mount.nfs, and may be unable to mount ${path} by NFSv4`,
    hint: 'use an image with nfs-common, such as debian-13',
  }));
}
