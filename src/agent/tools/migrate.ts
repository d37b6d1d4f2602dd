// migrate: asks for one job or plain process to be moved, and waits for the result. openMosix migrate(1).
import { existsSync } from 'node:fs';
import { FarmError } from '../../base/errors.ts';
import { allNodes, findNode, type Hpc, homeJobs, jobOrProcess, selfNode } from './hpc.ts';
import { begunJob, jobCgroup, processesOf } from './job-of-process.ts';
import { done, misuse, no, type Tool, type World } from './tool.ts';

export const usage = 'migrate PID ID|IP|NAME|home|balance';

/** Pause between two looks, in milliseconds. */
const look = 200;

export const migrate: Tool = async (args, world) => {
  const { hpc } = world;
  const [pid = '', to = ''] = args;
  if (args.length !== 2 || !/^[1-9]\d{0,9}$/.test(pid)) throw misuse('name one process and one place', usage);
  const self = selfNode(hpc);
  const place = to === 'home' ? '0' : to === 'balance' ? '-1' : String(findNode(allNodes(hpc), to).id);
  const job = await begunJob(pid, self.id, world);
  const send = (which: number): Promise<number> => {
    hpc.write(`jobs/${which}/goto`, `${place === String(self.id) ? '0' : place}\n`);
    return wait(which, world);
  };
  if (job !== undefined) return await send(job.pid);
  const cgroup = jobCgroup(pid, world);
  const guest = [pid, ...(cgroup === undefined ? [] : processesOf(cgroup, world))].find((one) => isGuest(hpc, one));
  if (guest !== undefined) {
    hpc.write(`remote/${guest}/migrate`, `${place}\n`);
    return done;
  }
  if (jobOrProcess(hpc, Number(pid)) !== undefined) return ['0', String(self.id)].includes(place) ? done : await send(Number(pid));
  if (!existsSync(`/proc/${pid}`)) throw new FarmError('process.unknown', `there is no process ${pid}`, 'mps ax lists them');
  throw new FarmError('process.immovable', `process ${pid} is no job: it was not started with mosrun`, `start it with: mosrun COMMAND; why ${pid} says more`);
};

function isGuest(hpc: Hpc, pid: string): boolean {
  try {
    return hpc.read(`remote/${pid}/from`) !== '';
  } catch (error) {
    if (error instanceof FarmError && error.code === 'hpc.absent') return false;
    throw error;
  }
}

/** Waits until the job has moved, or stays where it is. */
async function wait(pid: number, { hpc, pause, out }: World): Promise<number> {
  for (;;) {
    const job = homeJobs(hpc).find((one) => one.pid === pid) ?? jobOrProcess(hpc, pid);
    if (job === undefined) return done; // the job has ended: nobody can ask for more
    if (job.asked.startsWith('failed'))
      throw new FarmError(
        'migrate.refused',
        `${job.isPlain ? 'process' : 'job'} ${pid} stays on node ${job.node}${job.asked.slice('failed'.length)}`,
        `why ${pid}`,
      );
    if (job.asked.startsWith('done')) {
      if (job.asked !== 'done') out(`job ${pid} stays on node ${job.node}${job.asked.slice('done'.length)}\n`);
      return done;
    }
    if (await pause(look)) return no;
  }
}
