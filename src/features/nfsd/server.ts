// The part of `farm serve` that hands paths to nfsd and takes them back.
import { type Farm, nfsdPaths } from '../../config/farm.ts';
import { foldNames } from '../../config/host-range.ts';
import type { FarmStatus } from '../../nodes/machines/status.ts';
import { disruptionCheck } from '../../nodes/machines/status-response.ts';
import type { FeatureServer } from '../../server/feature-server.ts';
import { runDirectory } from './plan.ts';
import { keepServers, Planner, takePathsBack } from './planner.ts';
import { endConsent } from './switch.ts';
import { isInstalledFor } from './units.ts';

/** Paths that have changed their server when this one started. */
interface Switch {
  readonly paths: readonly string[];
  readonly at: number;
}

const uninstalled = {
  reason: 'nobody serves the paths of `nfsd`, because farm-nfsd.service is not installed',
  hint: 'run farm unit --install as root, or remove `nfsd` from farm.yaml',
};

export const server: FeatureServer = {
  open({ live, only, log, clock }) {
    if (!only.includes('nfs')) return {};
    let switched: Switch = { paths: [], at: 0 };
    let planner: Planner | undefined;
    const lacksUnit = () => nfsdPaths(live.published.farm).length > 0 && !isInstalledFor(live.directory);
    return {
      async prepare() {
        await keepServers(live, isInstalledFor(live.directory));
        switched = { paths: await takePathsBack(live.published.farm, runDirectory, log), at: clock.now() };
      },
      async start() {
        if (lacksUnit()) log('error', 'nfsd.failed', { error: uninstalled.reason, hint: uninstalled.hint });
        planner = new Planner(live, log);
        await planner.start();
        endConsent(live.directory);
        return planner;
      },
      obstacles: () => planner?.obstacles ?? [],
      describe: (status) =>
        withOldMounts(lacksUnit() ? withMissingUnit(status) : status, live.published.farm, switched),
    };
  },
};

function withMissingUnit(status: FarmStatus): FarmStatus {
  return { ...status, problems: [{ check: 'nfsd', ...uninstalled, isUrgent: true }, ...(status.problems ?? [])] };
}

/** Names the nodes that have been running since before a switch. */
function withOldMounts(status: FarmStatus, { nodes }: Farm, { paths, at }: Switch): FarmStatus {
  if (paths.length === 0) return status;
  const running = status.nodes.filter(
    ({ stage, bootedAt = 0, reached }) => ['root', 'agent', 'up'].includes(stage) && (reached?.root ?? bootedAt) < at,
  );
  const isRunning = new Set(running.map(({ name }) => name));
  const problems = paths.flatMap((path) => {
    const names = nodes
      .filter(({ name, profile }) => isRunning.has(name) && profile.shared.some((each) => each.path === path))
      .map(({ name }) => name);
    if (names.length === 0) return [];
    const reason = `${foldNames(names)}: ${path} has changed its server since the node booted, so its mount is dead`;
    return [{ check: disruptionCheck, reason, hint: 'restart the node' }];
  });
  return problems.length === 0 ? status : { ...status, problems: [...(status.problems ?? []), ...problems] };
}
