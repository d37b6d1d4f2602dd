// Generates the systemd unit for `farm nfsd`. It is separate because farm.service may neither mount nor start nfsd.
import { readFileSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { unlessGone } from '../../base/errors.ts';
import { nfsdPaths } from '../../farm/config/farm.ts';
import type { FeatureUnits } from '../../farm/systemd/feature-units.ts';
import { escapeSpecifiers } from '../../farm/systemd/quoting.ts';
import { farmValues, unitFile } from '../../farm/systemd/unit-file.ts';
import { unitsDirectory } from '../../farm/systemd/unit-install.ts';
import template from './farm-nfsd.service.hbs' with { type: 'text' };

const name = 'farm-nfsd.service';

export const units: FeatureUnits = {
  serviceNeeds: () => ({}),
  units: (farm, program) => (nfsdPaths(farm).length === 0 ? [] : [unitFile(name, template, farmValues(farm, program))]),
};

export function isInstalledFor(farm: string): boolean {
  const text = unlessGone(() => readFileSync(join(unitsDirectory, name), 'utf8')) ?? '';
  return text.includes(`AssertPathExists=${escapeSpecifiers(realpathSync(farm))}/farm.yaml\n`);
}
