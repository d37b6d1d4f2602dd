// Drivers for farm (automatic migration) and Slurm (requeue when a user logs in).
import { setTimeout as delay } from 'node:timers/promises';
import { ownHardware } from '../../src/agent/machine/hardware.ts';
import { makeFarm } from '../../test/support/farm-under-test.ts';
import { startNativeNodes } from '../../test/support/native-nodes.ts';
import { NativeQueue, setInFarm } from '../../test/support/native-queue.ts';
import { type Side, visits } from './side.ts';

export async function farmSide(): Promise<Side> {
  makeFarm('shared-image');
  const nodes = await startNativeNodes({ count: 3, agents: 'balancing', visitSeconds: visits.stay });
  return {
    directory: nodes.shared,
    async run(jobs, steps) {
      const said = await nodes.run(`seq 0 ${jobs - 1} | xargs -P 3 -I JOB perl job.pl ${steps} steps.JOB`);
      if (said !== '') throw new Error(`the jobs have said: ${said}`);
      const count = (name: string): number => nodes.events.filter(({ event }) => event === name).length;
      const fault = nodes.events.find(({ event }) => event === 'move.round');
      if (fault !== undefined) throw new Error(`an agent cannot balance: ${JSON.stringify(fault)}`);
      console.error(`farm: ${count('adoption.done')} moves, ${count('adoption.failed')} failed`);
      for (const each of nodes.events) if (each.event === 'adoption.failed') console.error(JSON.stringify(each));
    },
    seat: (node, isThere) => nodes.run(isThere ? 'mkdir -p /run/user/1000' : 'rmdir /run/user/1000', node),
    cpuTime: () => nodes.cpuTime(1) + nodes.cpuTime(2) + nodes.cpuTime(3),
    end: nodes.end,
  };
}

export async function slurmSide(): Promise<Side> {
  const queue = new NativeQueue('visits-slurm', [], true);
  const hardware = { ...ownHardware(), sockets: 1, cores: 1, threads: 1 };
  setInFarm(queue.directory, ['batch'], { queue: 'slurm', give_way: true });
  // A requeued job would otherwise wait two minutes.
  queue.addToSlurmConf('AuthInfo=cred_expire=10\n');
  for (const node of ['n1', 'n2', 'n3'] as const) queue.told[node] = { hardware };
  await queue.start().catch((error: unknown) => queue.close().then(() => Promise.reject(error)));
  return {
    directory: queue.home(''),
    async run(jobs, steps) {
      await queue.ann(
        `sbatch --array=0-${jobs - 1} --output=/dev/null --wrap 'exec perl job.pl ${steps} steps.$SLURM_ARRAY_TASK_ID'`,
      );
      while ((await queue.root('squeue -h')) !== '') await delay(2000);
    },
    async seat(node, isThere) {
      queue.told[`n${node}`] = { hardware, people: isThere ? [21_001] : [] };
    },
    cpuTime: () => queue.cpuTime(),
    end: () => queue.close(),
  };
}
