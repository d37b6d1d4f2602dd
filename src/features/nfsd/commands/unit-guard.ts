// Checks before `farm unit --install` that nfsd can run, and that no running node loses its mount of a shared path.

import { existsSync } from 'node:fs';
import { unlessError } from '../../../base/errors.ts';
import { forceOption, refuseIfRunning } from '../../../cli/nodes/disruption-guard.ts';
import { farmOfUnits } from '../../../cli/server/unit.ts';
import { stateDirectory } from '../../../config/directory.ts';
import { nfsdPaths } from '../../../config/farm.ts';
import type { Extension } from '../../../feature.ts';
import { examineMachine, machineObstacle, pathObstacle } from '../obstacles.ts';
import { readPlan, switchedPaths } from '../plan.ts';
import { endConsent, giveConsent } from '../switch.ts';

export const extendUnit: Extension = (command) => {
  command.option(forceOption[0], 'with --install: switch a path to or from nfsd even if nodes are running');
  command.hook('preAction', async () => {
    const { install, backup, force } = command.opts<Readonly<Record<string, boolean | undefined>>>();
    if (install !== true || backup === true) return;
    const farm = farmOfUnits(command);
    const paths = nfsdPaths(farm);
    for (const path of paths) {
      const obstacle = machineObstacle(examineMachine()) ?? pathObstacle(farm.directory, path);
      if (obstacle !== undefined) throw obstacle;
    }
    // A user who may not read the state may not install units either, and is told so.
    const plan = unlessError(['EACCES'], () => readPlan(farm.directory));
    const switched = plan === undefined ? [] : switchedPaths(plan, paths);
    const affected = farm.nodes.flatMap((node) => {
      const lost = node.profile.shared.map(({ path }) => path).filter((path) => switched.includes(path));
      return lost.length === 0
        ? []
        : [{ node, cause: '`nfsd` changes', effect: `loses ${lost.join(', ')}`, losesFiles: true }];
    });
    await refuseIfRunning(farm.directory, affected, force === true);
    if (switched.length === 0 || !existsSync(stateDirectory(farm.directory))) return;
    giveConsent(farm);
    // If the installation fails, nodes may run again by the next restart.
    process.once('exit', () => endConsent(farm.directory));
  });
};
