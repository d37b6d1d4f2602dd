// farm unit --rebuild: generates the weekly rebuild's systemd.timer(5) and service. farm.service itself may neither
// mount nor make namespaces, so it cannot build an image.
import { Option } from 'commander';
import { addMode } from '../../cli/options.ts';
import { farmCommandLine } from '../../cli/package.ts';
import { deliverUnits, farmOfUnits, type UnitOptions } from '../../cli/server/unit.ts';
import type { Farm } from '../../config/farm.ts';
import type { Extension } from '../../feature.ts';
import { farmValues, type UnitFile, unitFile } from '../../host/systemd/unit-file.ts';
import service from './farm-rebuild.service.hbs' with { type: 'text' };
import timer from './farm-rebuild.timer.hbs' with { type: 'text' };

export const extendUnit: Extension = (command) => {
  const option = new Option('--rebuild', 'generate the timer and service for `rebuild: weekly` instead');
  addMode(command, option.conflicts(['user', 'sockets', 'backup']), (options: UnitOptions) => {
    const farm = farmOfUnits(command);
    return deliverUnits(farm, rebuildUnits(farm, farmCommandLine()), options);
  });
};

function rebuildUnits(farm: Pick<Farm, 'directory' | 'name'>, program: readonly string[]): readonly UnitFile[] {
  const values = farmValues(farm, program);
  return [unitFile('farm-rebuild.service', service, values), unitFile('farm-rebuild.timer', timer, values)];
}
