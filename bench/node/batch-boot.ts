// Boots one emulated machine with and without `batch: slurm`, in turn, and prints the seconds from power-on until it is
// up.
import { mac } from '../../src/base/addresses.ts';
import { farm, labOf, makeFarm, waitForNodes } from '../../test/support/farm-under-test.ts';
import { makeBatchFarm, setInFarm } from '../../test/support/native-queue.ts';

const nic = mac('52:54:00:ba:00:01');

function plainFarm(): string {
  const directory = makeFarm('plain-boot');
  setInFarm(directory, ['users'], { ann: { uid: 21_001 } });
  setInFarm(directory, ['profiles', 'default', 'shared'], ['/home']);
  farm(directory, 'add-node', nic);
  return directory;
}

async function boot(directory: string): Promise<string> {
  const lab = await labOf(directory, {
    machines: [{ name: 'n1', mac: nic, memoryMiB: 512, firmware: 'bios' }],
    powerOn: false,
  });
  try {
    const began = performance.now();
    await lab.power('n1', 'on');
    await waitForNodes(directory, ['n1'], ({ stage }) => stage === 'up', 300);
    return ((performance.now() - began) / 1000).toFixed(1);
  } finally {
    await lab.down();
  }
}

export async function bench(rounds: number): Promise<void> {
  console.log('| without, s | with `batch: slurm`, s |\n|---:|---:|');
  for (let round = 0; round < rounds; round++)
    console.log(`| ${await boot(plainFarm())} | ${await boot(makeBatchFarm('batch-boot'))} |`);
}
