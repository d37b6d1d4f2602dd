// farm's side: `farm serve` with default settings, on a farm that has every PC as a node.
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { inParallel } from '../../src/base/in-parallel.ts';
import { commandPath } from '../../src/cli/package.ts';
import { stateDirectory } from '../../src/config/directory.ts';
import { addNodes } from '../../src/config/edit/add-nodes.ts';
import { initFarm } from '../../src/config/edit/init-farm.ts';
import { withHttp } from './http.ts';
import { nicModule } from './image.ts';
import { type Network, nic, prefix, serverAddress } from './network.ts';
import { type Side, type SideParts, startProgram } from './side.ts';

export async function makeFarm(directory: string, { pcs }: Network): Promise<void> {
  const range = `${pcs.at(0)?.address}-${pcs.at(-1)?.address}`;
  initFarm(
    directory,
    { name: 'storm', interface: nic, address: `${serverAddress}/${prefix}`, range, switches: { sealed: false } },
    [],
  );
  // The peers serve a root and nothing else.
  const config = join(directory, 'farm.yaml');
  writeFileSync(config, readFileSync(config, 'utf8').replace(/^ {4}shared:.*\n/m, ''));
  await addNodes(
    directory,
    pcs.map(({ mac, address }) => ({ mac, address })),
  );
}

/** Unless it is their `firstBoot`, the PCs tell the server their modules before each run, as an earlier boot did. */
export function farmSide({ farmDirectory: directory, logDirectory, network }: SideParts, firstBoot: boolean): Side {
  const { server } = network;
  const state = stateDirectory(directory);
  const freshState = `${state}.fresh`;
  cpSync(state, freshState, { recursive: true });
  return {
    name: 'farm',
    async start(pcs) {
      rmSync(state, { recursive: true });
      cpSync(freshState, state, { recursive: true });
      const serve = [process.execPath, commandPath, '-C', directory, 'serve', '--log-format', 'json'];
      await startProgram(server, serve, join(logDirectory, 'farm.log'), /serve\.ready/);
      if (firstBoot) return;
      const url = new URL(`http://${serverAddress}/modules?names=${nicModule}`);
      await inParallel(pcs, 8, (pc) => withHttp(pc, AbortSignal.timeout(60_000), (http) => http.discard(url)));
    },
  };
}
