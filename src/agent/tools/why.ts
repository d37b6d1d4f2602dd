// why: says where a job is, what keeps it there and what can be done about that, and what the balancer plans.
// openMosix had /proc/PID/cantmove.
import { existsSync } from 'node:fs';
import { FarmError } from '../../base/errors.ts';
import type { AdminFlags } from '../../cluster/entry.ts';
import type { HpcJob } from '../hpc/job-files.ts';
import { allNodes, jobOrProcess, selfNode } from './hpc.ts';
import { begunJob, jobCgroup } from './job-of-process.ts';
import { done, misuse, no, type Tool } from './tool.ts';

export const usage = 'why PID';

export const why: Tool = async (args, world) => {
  const { hpc, out } = world;
  const [pid = ''] = args;
  if (args.length !== 1 || !/^[1-9]\d{0,9}$/.test(pid)) throw misuse('name one process', usage);
  const self = selfNode(hpc);
  const nodes = new Map(allNodes(hpc).map((node) => [node.id, node]));
  const name = (id: number): string => nodes.get(id)?.name ?? 'unknown';
  const guest = jobCgroup(pid, world);
  const job = (await begunJob(pid, self.id, world)) ?? (guest === undefined ? jobOrProcess(hpc, Number(pid)) : undefined);
  if (job === undefined) {
    if (guest !== undefined) {
      out(`process ${pid} belongs to job ${guest.deputy} of node ${guest.home} (${name(guest.home)})\n  there: why ${guest.deputy}\n`);
      return no;
    }
    if (!existsSync(`/proc/${pid}`)) throw new FarmError('process.unknown', `there is no process ${pid}`, 'mps ax lists them');
    out(
      `process ${pid} is no job: it was not started with mosrun, so it stays on this node\n  start it with: mosrun COMMAND\n  or let all programs move: openmosix: { adopt: users } in farm.yaml\n`,
    );
    return no;
  }
  out(
    explained(job, nodes.get(job.node)?.flags, name)
      .map((line) => `${line}\n`)
      .join(''),
  );
  return job.obstacles.length > 0 || job.locked ? no : done;
};

/** Returns the lines for people; a remedy is indented below its reason. `flags` are those of the node where the job runs, undefined if they are not known. */
export function explained(job: HpcJob, flags: AdminFlags | undefined, name: (id: number) => string): readonly string[] {
  const { pid, command, node, atHome, moves, goingTo, obstacles, locked, holds, thinks, asked, saved } = job;
  const where = atHome ? 'at home' : `on node ${node} (${name(node)})`;
  const history = moves === 0 ? 'where it began' : moves === 1 ? 'after 1 move' : `after ${moves} moves`;
  const lines = [job.isPlain ? `process ${pid} (${command}) runs here; it is adopted when it is to move` : `job ${pid} (${command}) runs ${where}, ${history}`];
  if (goingTo !== undefined) lines.push(`it is on its way to node ${goingTo} (${name(goingTo)})`);
  for (const { message, remedy } of obstacles) lines.push(`it cannot move: ${message}`, `  ${remedy}`);
  if (locked) lines.push('it is locked: the balancer leaves it where it is', `  echo 0 > /hpc/jobs/${pid}/lock`);
  for (const hold of holds) lines.push(`it stays for now: ${hold}`);
  if (flags?.stay && atHome) lines.push('this node has stay set: no job leaves it by itself', '  mosctl nostay');
  else if (flags?.stay) lines.push(`node ${node} (${name(node)}) has stay set: no job leaves it by itself`, '  there: mosctl nostay');
  else if (flags?.lstay && atHome) lines.push('this node has lstay set: its own jobs do not leave it by themselves', '  mosctl nolstay');
  if (asked.startsWith('failed') && !job.isPlain) lines.push(`the last request came to nothing${asked.slice('failed'.length)}`);
  if (lines.length === 1) lines.push('nothing holds it');
  lines.push(...saved);
  if (thinks !== '') lines.push(`the balancer of node ${node}: ${thinks}`);
  return lines;
}
