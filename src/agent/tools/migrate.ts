// migrate: migrates a job or ordinary process and waits for the result. See openMosix migrate(1).
import { existsSync } from 'node:fs';
import { FarmError } from '../../base/errors.ts';
import { allNodes, findNode, type Hpc, homeJobs, jobOrProcess, selfNode } from './hpc.ts';
import { findStartedJob, jobCgroup, processesOf } from './job-of-process.ts';
import { exitNo, exitOk, type Tool, type ToolEnvironment, toolUsageError } from './tool.ts';

export const usage = 'migrate PID ID|IP|NAME|home|balance';

const pollIntervalMs = 200;

export const migrate: Tool = async (args, env) => {
  const { hpc } = env;
  const [pid = '', to = ''] = args;
  if (args.length !== 2 || !/^[1-9]\d{0,9}$/.test(pid)) throw toolUsageError('name one process and one target', usage);
  const self = selfNode(hpc);
  const target = to === 'home' ? '0' : to === 'balance' ? '-1' : String(findNode(allNodes(hpc), to).id);
  const job = await findStartedJob(pid, self.id, env);
  const send = (which: number): Promise<number> => {
    hpc.write(`jobs/${which}/goto`, `${target === String(self.id) ? '0' : target}\n`);
    return wait(which, env);
  };
  if (job !== undefined) return await send(job.pid);
  const cgroup = jobCgroup(pid, env);
  const guest = [pid, ...(cgroup === undefined ? [] : processesOf(cgroup, env))].find((one) => isGuest(hpc, one));
  if (guest !== undefined) {
    hpc.write(`remote/${guest}/migrate`, `${target}\n`);
    return exitOk;
  }
  if (jobOrProcess(hpc, Number(pid)) !== undefined) return await send(Number(pid));
  if (!existsSync(`/proc/${pid}`))
    throw new FarmError('process.unknown', `there is no process ${pid}`, 'list the processes with: mps ax');
  throw new FarmError(
    'process.immovable',
    `process ${pid} is not a job: it was not started with mosrun`,
    `start it with: mosrun COMMAND; for details, run: why ${pid}`,
  );
};

function isGuest(hpc: Hpc, pid: string): boolean {
  try {
    return hpc.read(`remote/${pid}/from`) !== '';
  } catch (error) {
    if (error instanceof FarmError && error.code === 'hpc.absent') return false;
    throw error;
  }
}

/** Waits for the migration's outcome. */
async function wait(pid: number, { hpc, pause, out }: ToolEnvironment): Promise<number> {
  for (;;) {
    const job = homeJobs(hpc).find((one) => one.pid === pid) ?? jobOrProcess(hpc, pid);
    if (job === undefined) return exitOk; // the job has exited, which counts as success
    if (job.asked.startsWith('failed'))
      throw new FarmError(
        'migrate.refused',
        `${job.isPlain ? 'process' : 'job'} ${pid} stays on node ${job.node}${job.asked.slice('failed'.length)}`,
        `for details, run: why ${pid}`,
      );
    if (job.asked.startsWith('done')) {
      if (job.asked !== 'done') out(`job ${pid} stays on node ${job.node}${job.asked.slice('done'.length)}\n`);
      return exitOk;
    }
    if (await pause(pollIntervalMs)) return exitNo;
  }
}
