// The manual's farm with `ha`, and one with all its other choices.

import { parseFarm } from '../../src/config/config.ts';
import { type HaFile, haFiles } from '../../src/features/ha/files.ts';
import { haSetting } from './ha-chapter.ts';
import { unitsOf } from './server-units.ts';

const networks = 'name: lab\nsealed: false\nnetworks:\n  main: { interface: eth1, address: 10.11.0.1/24 }\n';

const fence = (plug: number): string =>
  `fence: { agent: fence_apc_snmp, options: { ip: 192.168.8.5, plug: ${plug}, community: 'a"<&' } }`;

const farms = {
  mirrored: `${networks}${haSetting}`,
  shared: `${networks}  hall: { interface: eth2, address: 10.12.0.1/16 }
batch: slurm
ha:
  storage: shared
  vote: 10.11.0.4
  servers:
    one: { ip: 10.11.0.2, link: 192.168.9.1, disk: /dev/sdb, ${fence(1)} }
    two: { ip: 10.11.0.3, link: 192.168.9.2, disk: /dev/sdc, ${fence(2)}, interfaces: { hall: eno2 } }
`,
};

export function haFilesOf(name: keyof typeof farms): readonly HaFile[] {
  const farm = parseFarm(farms[name], '/srv/lab');
  const program = ['/usr/bin/node', '/opt/farm/bin/farm'];
  const units = unitsOf(farm, { program, user: undefined });
  return haFiles(farm, farm.ha!, Buffer.alloc(32, 0x5a), units);
}
