// The farm.service of the Debian package. farm.yaml is unknown at packaging time, so the unit allows for shared paths,
// where nodes create device files, and for `sealed`, `internet` and `swap`.

import { parseFarm } from '../src/config/config.ts';
import { loadFeatureSettings, loadParts, useFeatures } from '../src/config/features.ts';
import * as featureList from '../src/features/index.ts';
import { serviceUnits } from '../src/host/systemd/unit.ts';
import type { UnitFile } from '../src/host/systemd/unit-file.ts';

const anyFarm = `
name: any
sealed: true
swap: { server: 1g }
networks: { main: { interface: eth1, address: 10.11.0.1/24, internet: true } }
profiles: { default: { shared: [/home] } }
`;

export async function packageUnits(directory: string): Promise<readonly UnitFile[]> {
  const features = Object.values(featureList);
  useFeatures(features);
  await loadFeatureSettings();
  const farm = { ...parseFarm(anyFarm, directory), name: directory };
  const parts = await loadParts(features.map(({ units }) => units));
  return serviceUnits(farm, parts, { program: ['/usr/bin/farm'], user: undefined, doc: 'man:farm(1)' }).units;
}
