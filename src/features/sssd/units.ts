// Generates the systemd unit for `farm sssd serve`. It is separate because farm.service may not make namespaces.
import type { FeatureUnits } from '../../host/systemd/feature-units.ts';
import { farmValues, unitFile } from '../../host/systemd/unit-file.ts';
import template from './farm-sssd.service.hbs' with { type: 'text' };
import { runsOnServer } from './settings.ts';

const name = 'farm-sssd.service';

export const units: FeatureUnits = {
  serviceNeeds: (farm) => (runsOnServer(farm) ? { options: ['--no-sssd'] } : {}),
  unitNames: [name],
  units: (farm, program, startsAtBoot) =>
    runsOnServer(farm) ? [unitFile(name, template, { ...farmValues(farm, program), startsAtBoot })] : [],
};
