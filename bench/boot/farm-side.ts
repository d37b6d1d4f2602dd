// Farm's side of the boot benchmark: a dedicated farm directory with the shared test image and fresh nodes.

import { readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { mac } from '../../src/base/addresses.ts';
import { silentLog } from '../../src/base/log.ts';
import { builtinOverlays, commandPath } from '../../src/cli/package.ts';
import { programFiles } from '../../src/cli/program-files.ts';
import { tunnelAddress } from '../../src/cluster/tunnel.ts';
import { imagesDirectory, stateDirectory } from '../../src/config/directory.ts';
import { addNodes } from '../../src/config/edit/add-nodes.ts';
import { initFarm } from '../../src/config/edit/init-farm.ts';
import { tunnelsFile } from '../../src/features/sealed/seal.ts';
import { isSealed } from '../../src/features/sealed/trust.ts';
import { Images } from '../../src/image-store/images.ts';
import { labKernelArgs } from '../../src/lab/lab.ts';
import { BootModules } from '../../src/nodes/machines/boot-modules.ts';
import { LiveFarm } from '../../src/overlays/live.ts';
import type { BenchFarm, Side } from './sides.ts';

const image = 'debian-13';
const sharedImages = join(commandPath, '../../.farm/images');

/** Creates a farm with `count` nodes on the shared image. */
export async function makeFarm(directory: string, count: number, sealed = false): Promise<BenchFarm> {
  initFarm(
    directory,
    {
      name: 'bench',
      interface: 'farm0',
      address: '10.11.0.1/24',
      range: '10.11.0.11-10.11.0.250',
      switches: { sealed },
    },
    [],
  );
  // The peers serve a root and nothing else.
  const config = join(directory, 'farm.yaml');
  writeFileSync(config, readFileSync(config, 'utf8').replace(/^ {4}shared:.*\n/m, ''));
  rmSync(imagesDirectory(directory), { recursive: true });
  symlinkSync(sharedImages, imagesDirectory(directory));
  await addNodes(
    directory,
    Array.from({ length: count }, (_, index) => ({
      mac: mac(`52:54:00:be:00:${(index + 1).toString(16).padStart(2, '0')}`),
    })),
  );
  const { farm, overlay } = new LiveFarm({ directory, builtinOverlays, programFiles: programFiles(), log: silentLog })
    .published;
  const images = new Images(directory, overlay);
  const version = images.current(image);
  const base = version === undefined ? undefined : images.base(version);
  const [network] = farm.networks;
  if (version === undefined || base === undefined || network === undefined)
    throw new Error(`${directory} has no image ${image}, or no network`);
  const labNetwork = {
    interface: network.link.interface,
    address: { address: network.server, prefix: network.subnet.prefix },
  };
  const nodes = farm.nodes.flatMap((node) => (node.mac === undefined ? [] : [{ ...node, mac: node.mac }]));
  return { directory, farm, network, labNetwork, nodes, version, base };
}

export function farmSide({ directory, farm, network, version }: BenchFarm): Side {
  const sealed = isSealed(farm);
  return {
    name: sealed ? 'sealed' : 'farm',
    title: `farm serve (HTTP, NFSv3${sealed ? ', sealed' : ''})`,
    serve: {
      command: process.execPath,
      args: [commandPath, '-C', directory, 'serve', '--log-format', 'json', '--kernel-args', labKernelArgs],
    },
    /** Node.js names its main thread `node-MainThread`. */
    nfsProcess: /^node-MainThread$/,
    programs: /^(node-MainThread|wireguard-go)$/,
    root: () => `${sealed ? tunnelAddress : network.server}:/${version}`,
    async prepare(nodes) {
      for (const name of ['private', 'observed', tunnelsFile])
        rmSync(join(stateDirectory(directory), name), { recursive: true, force: true });
      // As in a room that has booted once.
      const modules = new BootModules(directory, { now: Date.now }, silentLog);
      for (const { name } of nodes) modules.report(name, ['e1000']);
      await modules.close();
    },
  };
}
