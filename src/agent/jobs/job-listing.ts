// Describes the jobs of this home: for `farm job` on the server, and for why(1).

import { basename } from 'node:path';
import { argsTold, argTold, type JobListed, type JobReported } from '../../cluster/messages/server/jobs.ts';
import type { HpcJob } from '../hpc/job-files.ts';
import type { Following } from './home/following.ts';
import type { HomeJob } from './home/home-table.ts';

/** Returns a job as the farm's server hears of it. */
export function listed({ spec, node, news, checkpoint, options, state, began, since, moves }: HomeJob): JobListed {
  const { id, origin, home, deputy: pid, uid, args, directory } = spec;
  return {
    id,
    home,
    node,
    pid,
    uid,
    command: commandOf(args),
    state,
    began,
    since,
    directory: directory.slice(0, 4096),
    origin,
    args: args.slice(0, argsTold).map((word) => word.slice(0, argTold)),
    cpu: news?.cpu ?? 0,
    memory: news?.memory ?? 0,
    used: news?.used ?? 0,
    moves: news?.moves ?? moves,
    goingTo: news?.goingTo,
    locked: news?.wishes.locked ?? options.locked,
    every: options.checkpoint,
    ...(checkpoint === undefined || checkpoint === 'kept' ? {} : { checkpoint }),
    unsaved: news?.unsaved,
    cannotMove: (news?.obstacles ?? []).map(({ message }) => message),
  };
}

/** Returns the part of a job that goes into every report. */
export function reported(job: HomeJob): JobReported {
  const { id, node, uid, command, state, cpu, memory, used, moves, goingTo } = listed(job);
  return { id, node, uid, command, state, cpu, memory, used, moves, goingTo };
}

/** Returns a job as /hpc and why(1) show it on its home, which is node `self`. */
export function hpcJob(job: HomeJob, self: number, following: Pick<Following, 'asked'>): HpcJob {
  const { spec, node, checkpoint, options: wishes, news } = job;
  const { moves = 0, cpu = 0, memory = 0, used = 0, obstacles = [], holds = [], thinks = '', goingTo, unsaved } = news ?? {};
  const locked = news?.wishes.locked ?? wishes.locked;
  const { deputy: pid, uid } = spec;
  const common = { pid, uid, command: commandOf(spec.args), node, atHome: node === self, moves, locked };
  return {
    ...common,
    goingTo,
    cpu,
    memory,
    used,
    obstacles,
    holds,
    thinks,
    asked: following.asked(job),
    saved: savedWords(wishes.checkpoint, checkpoint, unsaved),
  };
}

/** Returns the program's name, for people. */
export function commandOf([program = '']: readonly string[]): string {
  return basename(program)
    .replace(/[^\x20-\x7e]/g, '?')
    .slice(0, 64);
}

/** Returns sentences about a job's checkpoints. `every`: minutes between two of them (mosrun -A). */
function savedWords(every: number | undefined, last: HomeJob['checkpoint'], unsaved: string | undefined): readonly string[] {
  const lines: string[] = [];
  const often = every === undefined ? '' : `; one is made every ${every === 1 ? 'minute' : `${every} minutes`}`;
  if (last !== undefined && last !== 'kept') lines.push(`its last checkpoint is number ${last.number}, of ${new Date(last.at).toISOString()}${often}`);
  else if (every !== undefined) lines.push(`it has no checkpoint yet${often}`);
  if (unsaved !== undefined) lines.push(`no checkpoint could be made: ${unsaved}`);
  return lines;
}
