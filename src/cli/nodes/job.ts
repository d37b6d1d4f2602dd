// farm job: lists, checkpoints, restarts and kills jobs from the server.

import { constants } from 'node:os';
import { basename } from 'node:path';
import { Command, InvalidArgumentError } from 'commander';
import { FarmError } from '../../base/errors.ts';
import { printable } from '../../base/printable.ts';
import type { JobListed } from '../../cluster/messages/server/jobs.ts';
import { loadFarm } from '../../config/config.ts';
import { callServer, parseControlResponse } from '../../config/edit/control-client.ts';
import type { Farm } from '../../config/farm.ts';
import { actionTimeoutMs, findJob, jobsPath } from '../../nodes/jobs/jobs.ts';
import {
  type JobCommand,
  type JobOverview,
  readJobKilled,
  readJobOverview,
  readJobReply,
  readJobRestarted,
  readJobSaved,
  type UnlistedJob,
} from '../../nodes/jobs/messages.ts';
import { farmDirectory } from '../options.ts';
import { type JsonOption, report } from '../report.ts';
import { formatDuration, table } from '../text.ts';

const exitError = 2;
const idArgument = 'job ID or unique prefix, e.g. 3-1042';

export function jobCommand(): Command {
  const command = new Command('job').description('manage cluster jobs and submit batch jobs');
  for (const part of [jobList(), jobShow(), jobCheckpoint(), jobRestart(), jobKill()]) command.addCommand(part);
  return command;
}

function jobList(): Command {
  return new Command('list')
    .description('list mosrun jobs with their node and last checkpoint')
    .option('--json', 'output as JSON')
    .action(async ({ json }: JsonOption, command: Command) => {
      const directory = farmDirectory(command);
      const farm = loadFarm(directory);
      const seen = await sendJobRequest(directory, { ask: 'list' }, readJobOverview);
      report({ json }, seen, () => listText(farm, seen, Date.now()));
      reportUnreachable(seen, json === true);
    });
}

function jobShow(): Command {
  return new Command('show')
    .description('show details of a job')
    .argument('<id>', idArgument)
    .option('--json', 'output as JSON')
    .action(async (id: string, { json }: JsonOption, command: Command) => {
      const directory = farmDirectory(command);
      const farm = loadFarm(directory);
      const seen = await sendJobRequest(directory, { ask: 'list' }, readJobOverview);
      report({ json }, findJob(seen, id), (job) => showText(farm, job, Date.now()));
    });
}

function jobCheckpoint(): Command {
  return new Command('checkpoint')
    .description('checkpoint a job and leave it running')
    .argument('<id>', idArgument)
    .option('--json', 'output as JSON')
    .action(async (id: string, { json }: JsonOption, command: Command) => {
      const result = await sendJobRequest(farmDirectory(command), { ask: 'checkpoint', job: id }, readJobSaved);
      report(
        { json },
        result,
        ({ job, number, bytes }) => `job ${job}: checkpoint ${number}, ${megabytes(bytes)} MB\n`,
      );
    });
}

function jobRestart(): Command {
  return new Command('restart')
    .description('restart a job from its last checkpoint, even if its home node is lost')
    .argument('<id>', idArgument)
    .option('--node <name>', 'restart on this node (default: the best available)')
    .option('--json', 'output as JSON')
    .action(async (id: string, { node, json }: JsonOption & { readonly node?: string }, command: Command) => {
      const result = await sendJobRequest(farmDirectory(command), { ask: 'restart', job: id, node }, readJobRestarted);
      report({ json }, result, () => `job ${result.job} restarted on ${result.node}\n`);
    });
}

function jobKill(): Command {
  return new Command('kill')
    .description('send a signal to a job, or remove its checkpoints if its home node is lost')
    .argument('<id>', idArgument)
    .option('--signal <name>', 'signal to send, e.g. KILL or USR1', signalArgument, 'SIGTERM')
    .option('--json', 'output as JSON')
    .action(async (id: string, { signal, json }: JsonOption & { readonly signal: string }, command: Command) => {
      const result = await sendJobRequest(farmDirectory(command), { ask: 'kill', job: id, signal }, readJobKilled);
      report({ json }, result, ({ job, done }) =>
        done === 'removed' ? `job ${job} was not running; its checkpoints are removed\n` : '',
      );
    });
}

function signalArgument(text: string): string {
  const name = `SIG${text.toUpperCase().replace(/^SIG/, '')}`;
  const byNumber = Object.entries(constants.signals).find(([, number]) => String(number) === text)?.[0];
  if (byNumber !== undefined) return byNumber;
  if (Object.hasOwn(constants.signals, name)) return name;
  throw new InvalidArgumentError('Write the name of a signal, such as TERM, KILL or USR1, or its number.');
}

function listText(farm: Farm, { jobs, left }: JobOverview, now: number): string {
  if (jobs.length + left.length === 0) return 'No jobs. mosrun on a node starts one.\n';
  const name = namesOf(farm);
  const rows = jobs.map((job) => {
    const { id, home, node, uid, command, cpu, memory, moves, state, checkpoint } = job;
    return [
      id,
      name(home),
      name(node),
      userOf(farm, uid),
      command,
      cpu.toFixed(2),
      megabytes(memory),
      String(moves),
      state,
      age(checkpoint?.at, now),
    ];
  });
  const others = left.map(({ id, home, uid, args: [program = '-'], state, checkpoint }) => [
    id,
    name(home),
    '-',
    userOf(farm, uid),
    basename(program),
    '-',
    '-',
    '-',
    state,
    age(checkpoint?.at, now),
  ]);
  return table([
    ['JOB', 'HOME', 'NODE', 'USER', 'COMMAND', 'CPU', 'MB', 'MOVES', 'STATE', 'CHECKPOINT'],
    ...rows,
    ...others,
  ]);
}

function showText(farm: Farm, job: JobListed | UnlistedJob, now: number): string {
  const name = namesOf(farm);
  const lines: (readonly [string, string])[] = [
    ['job', job.id],
    ['command', job.args.join(' ')],
    ...(job.origin === undefined ? [] : [['original id', job.origin] as const]),
    ['user', userOf(farm, job.uid)],
    ['home', name(job.home)],
    ['state', job.state === 'ended' && 'status' in job ? `ended with status ${job.status}` : job.state],
  ];
  if ('node' in job) {
    lines.push([
      'node',
      job.goingTo === undefined ? name(job.node) : `${name(job.node)}, migrating to ${name(job.goingTo)}`,
    ]);
    lines.push(
      ['pid at home', String(job.pid)],
      ['directory', job.directory],
      ['began', age(job.began, now)],
      ['moves', String(job.moves)],
    );
    lines.push(
      ['cpu', `${job.cpu.toFixed(2)}, ${Math.round(job.used / 1000)} s used`],
      ['memory', `${megabytes(job.memory)} MB`],
    );
    if (job.locked) lines.push(['locked', 'the balancer leaves it where it is']);
    for (const why of job.cannotMove) lines.push(['cannot move', why]);
    if (job.every !== undefined) lines.push(['checkpoints', `every ${job.every} min`]);
    if (job.unsaved !== undefined) lines.push(['checkpoint failed', job.unsaved]);
  } else if (job.output !== undefined) lines.push(['output', job.output]);
  const { checkpoint } = job;
  if (checkpoint !== undefined) {
    lines.push([
      'checkpoint',
      `number ${checkpoint.number}, ${age(checkpoint.at, now)}, ${megabytes(checkpoint.bytes)} MB, made on ${name(checkpoint.node)}`,
    ]);
  }
  return table(lines.map(([key, value]) => [key, printable(value)]));
}

function namesOf({ nodes }: Farm): (id: number) => string {
  const names = new Map(nodes.map(({ id, name }) => [id, name]));
  return (id) => names.get(id) ?? String(id);
}

function userOf({ users }: Farm, uid: number): string {
  return uid === 0 ? 'root' : (users.find((user) => user.uid === uid)?.name ?? String(uid));
}

function megabytes(bytes: number): string {
  return (bytes / 2 ** 20).toFixed(bytes < 10 * 2 ** 20 ? 1 : 0);
}

function age(at: number | undefined, now: number): string {
  return at === undefined ? '-' : `${formatDuration(now - at)} ago`;
}

/** Warns about nodes that did not reply and sets the exit status. */
function reportUnreachable({ silent }: JobOverview, json: boolean): void {
  if (silent.length === 0) return;
  process.exitCode = exitError;
  if (json) return;
  for (const { node, reason } of silent) process.stderr.write(`${node}: its jobs could not be listed: ${reason}\n`);
}

/** Throws `FarmError` `serve.absent`, `serve.answer`, or an error from the server or an agent. */
async function sendJobRequest<Answer>(
  directory: string,
  request: JobCommand,
  read: (value: unknown) => Answer,
): Promise<Answer> {
  const response = await callServer(directory, jobsPath, 2 * actionTimeoutMs, JSON.stringify(request));
  if (response === undefined)
    throw new FarmError(
      'serve.absent',
      'farm serve is not running, so nodes cannot be queried',
      'start it: farm serve',
    );
  if (response.status !== 200)
    throw new FarmError(
      'job.refused',
      `the running server rejected the request: ${response.text.trim()}`,
      'it may be a different version: restart farm serve',
    );
  const parsed = parseControlResponse(response, (value) => readJobReply(value, read));
  if ('ok' in parsed) return parsed.ok;
  const { error: reply } = parsed;
  throw new FarmError(reply.code, reply.message, reply.hint);
}
