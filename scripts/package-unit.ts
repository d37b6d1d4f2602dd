// Prints the units of the Debian package as JSON, for the farm directory that its argument names. farm.yaml is unknown
// at packaging time, so farm.service allows for shared paths, where nodes create device files, and for `sealed`,
// `internet` and `swap`.

import { parseFarm } from '../src/config/config.ts';
import { loadFeatureSettings, loadParts, useFeatures } from '../src/config/features.ts';
import * as featureList from '../src/features/index.ts';
import { serviceUnits } from '../src/host/systemd/unit.ts';

const anyFarm = `
name: any
sealed: true
swap: { server: 1g }
networks: { main: { interface: eth1, address: 10.11.0.1/24, internet: true } }
profiles: { default: { shared: [/home] } }
`;

const [directory = ''] = process.argv.slice(2);
const features = Object.values(featureList);
useFeatures(features);
await loadFeatureSettings();
const farm = { ...parseFarm(anyFarm, directory), name: directory };
const parts = await loadParts(features.map(({ units }) => units));
const { units } = serviceUnits(farm, parts, { program: ['/usr/bin/farm'], user: undefined, doc: 'man:farm(1)' });
console.log(JSON.stringify(units));
