// Runs criu(8) for jobs: dumps of a frozen cgroup, page servers, and restores into a frozen cgroup.

import { type ChildProcess, type StdioOptions, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { Socket } from 'node:net';
import { dirname, join } from 'node:path';
import type { Duplex } from 'node:stream';
import { FarmError, sentence, systemCode } from '../../../base/errors.ts';
import { shellProgram } from '../../../base/shell.ts';
import type { JobSpec } from '../../../cluster/messages/job-spec.ts';
import criuDump from '../../../helpers/criu-dump.sh' with { type: 'text' };
import criuFreeze from '../../../helpers/criu-freeze.sh' with { type: 'text' };
import criuRestore from '../../../helpers/criu-restore.sh' with { type: 'text' };
import { first, setWeight } from '../../machine/precedence.ts';
import type { TakePages } from '../job/types.ts';
import { dumperOf, holders, mountSources, type Places, systemPath } from './body.ts';
import { criuError } from './criu-words.ts';
import type { Body, PipeNames } from './job-record.ts';

/** Largest deleted file that is carried with a job that has it open. Programs should keep more data in a file with a name. */
const ghostLimit = '1G';

/** Options of every dump and restore. The agent freezes the cgroup itself. No job has a TCP connection when it moves, so no firewall is needed. */
export const commonOptions: readonly string[] = [
  '-v1',
  '--manage-cgroups=ignore',
  '--file-locks',
  '--link-remap',
  '--ghost-limit',
  ghostLimit,
  '--network-lock',
  'skip',
];

/** Options that name the mounts that come from outside of the job: another node has to bind its own in their place. */
function externalMounts(spec: JobSpec): readonly string[] {
  return ['/dev', ...spec.mounts].flatMap((path, index) => ['--external', `mnt[${path}]:m${index}`]);
}

/** Options that name the directories of this node to bind in place of those mounts. */
function boundMounts(places: Places, spec: JobSpec, root: string): readonly string[] {
  return [places.devices, ...mountSources(places, spec, root)].flatMap((path, index) => ['--external', `mnt[m${index}]:${path}`]);
}

export interface DumpOptions {
  /** Directory for the images; it exists. */
  readonly directory: string;
  /** Name of the directory with the images of the previous round, beside this one. */
  readonly previous: string | undefined;
  /** Takes criu's connection to a page server. If undefined, criu writes the pages into files. */
  readonly pages: TakePages | undefined;
}

export interface Dumper {
  /**
   * Dumps the job; called once. `pre-dump` saves the memory while the job runs on; criu stops parents before their children, so no process is in vfork(2) then.
   * `dump` saves everything; the job must be frozen, and stays frozen. Throws FarmError `job.immovable`.
   */
  dump(): Promise<void>;
  /** Ends criu, and settles when nothing is left of it. */
  end(): Promise<void>;
}

/**
 * Starts a shell that waits in its own cgroup to become criu. It starts early because entering a cgroup waits for all processors (an RCU grace period): 10 ms
 * on an idle machine, 100 ms on a busy one.
 */
export async function startDumper(kind: 'pre-dump' | 'dump', body: Body, { directory, previous, pages }: DumpOptions): Promise<Dumper> {
  const args = [
    kind,
    ...commonOptions,
    '-t',
    String(body.pid),
    '-D',
    directory,
    ...(kind === 'dump' ? ['--freeze-cgroup', body.cgroup.path, '--leave-running', ...externalMounts(body.spec)] : []),
    ...(kind === 'pre-dump' || previous !== undefined ? ['--track-mem'] : []),
    ...(previous === undefined ? [] : ['--prev-images-dir', `../${previous}`]),
    ...(pages === undefined ? [] : ['--page-server', '--ps-socket', String(firstFd)]),
  ];
  const group = dumperOf(body);
  await group.make();
  setWeight(dirname(group.path), first);
  const words = ['-c', shellProgram(criuDump), 'farm-dump', group.path, ...args, '-o', 'criu.log'];
  const { child, ended } = startCriu('sh', words, ['pipe', 'pipe', 'pipe', pages === undefined ? 'ignore' : 'pipe']);
  const end = async (): Promise<void> => {
    await group.kill();
    await group.remove();
  };
  await ready(child, ended).catch((error: unknown) => group.remove().then(() => Promise.reject(error)));
  return {
    end,
    async dump() {
      pages?.(socketOf(child));
      child.stdin?.on('error', () => {}).end('\n');
      await whole(ended, 'job.immovable', 'moved', directory);
    },
  };
}

/**
 * First descriptor that is free in a child. On it, criu talks to a page server, over one end of a pair of sockets (socketpair(2)), which Node.js makes for a
 * child's `pipe`. A TCP connection would be slower: criu would cork it and never uncork it after the last pages, which would then wait 200 ms for a timer of
 * the kernel.
 */
const firstFd = 3;

function socketOf({ stdio }: ChildProcess): Socket {
  const socket = stdio[firstFd];
  if (!(socket instanceof Socket)) throw new FarmError('job.criu', 'criu was started without a socket');
  socket.allowHalfOpen = true; // a page server closes its end as soon as it has answered
  return socket.on('error', () => {}); // criu's exit status and log say more
}

export interface RestorerOptions {
  readonly places: Places;
  readonly spec: JobSpec;
  /** Directory of the job. */
  readonly directory: string;
  readonly cgroup: string;
  /** The address of a root for this job alone. */
  readonly heir?: string | undefined;
  /** Descriptors that the job gets as its pipes. */
  readonly ends: { readonly input: number; readonly output: number; readonly errors: number | undefined; readonly status: number };
}

/** A process that waits to restore a job from its images: only criu itself is still to be started. */
export interface Restorer {
  /**
   * Restores the job, and returns the process id of its first process; called once. The job stands frozen. `images`: directory of the images. `pipes`: names of
   * the pipes in the images. `consume`: true if pages leave the images as they are restored. Throws FarmError `job.unrestorable`.
   */
  restore(images: string, pipes: PipeNames, consume: boolean): Promise<number>;
  /** Ends the process, in place of `restore`. */
  dismiss(): Promise<unknown>;
}

/** Form of a pipe's name in criu's images. The names come from another node, and become options of criu. */
const pipeForm = /^pipe:\[\d+\]$/;

/**
 * Makes the directories over which mounts are bound. If a job was restored for another home, that home may lack a directory that was mounted at the first
 * one: the job finds it empty.
 */
async function makeMountPoints(paths: readonly string[]): Promise<void> {
  for (const path of paths) {
    try {
      await mkdir(path, { recursive: true });
    } catch (error) {
      if (systemCode(error) !== 'EEXIST')
        throw new FarmError('job.unrestorable', `${path}, where its home had something mounted, cannot be made: ${sentence(error)}`);
    }
  }
}

/**
 * Starts a process that waits to restore a job, before the job stands still: the user waits for every process that is started later. The process ends with
 * those of the cgroup.
 */
export async function startRestorer({ places, spec, directory, cgroup, heir, ends }: RestorerOptions): Promise<Restorer> {
  const root = await places.rootOf(spec.home, heir);
  if (root === '/') await makeMountPoints(mountSources(places, spec, root));
  const at = join(directory, 'root');
  const action = join(directory, 'standing');
  const actionScript = shellProgram(criuFreeze, { cgroup, others: join(places.cgroups, holders) });
  await writeFile(action, `#!/bin/sh\n${actionScript}`, { mode: 0o700 });
  // The agents have compared the instructions that the job can use (job/versions.ts). criu would also refuse registers that it never touches.
  const args = [
    ...commonOptions,
    '--cpu-cap=none',
    '-d',
    '--pidfile',
    join(directory, 'pid'),
    '--root',
    at,
    ...boundMounts(places, spec, root),
    '--action-script',
    action,
  ];
  const fds = [ends.input, ends.output, ends.status, ends.errors].filter((fd) => fd !== undefined);
  const words = ['--mount', '--propagation', 'private', 'sh', '-c', shellProgram(criuRestore), 'farm-restore', cgroup, root, at, ...args];
  const { child, ended } = startCriu('unshare', words, ['pipe', 'pipe', 'pipe', ...fds]);
  child.stdin?.on('error', () => {}); // the exit status says more
  await ready(child, ended); // until then the process may be outside of the cgroup, and would not end with it
  return {
    dismiss() {
      child.stdin?.end();
      return ended;
    },
    async restore(images, pipes, consume) {
      const names = [pipes.input, pipes.output, pipes.status, pipes.errors].filter((name) => name !== undefined);
      if (!names.every((name) => pipeForm.test(name))) throw new FarmError('job.unrestorable', 'the images do not say which pipes are its own');
      const inherited = names.flatMap((name, index) => ['--inherit-fd', `fd[${firstFd + index}]:${name}`]);
      child.stdin?.end(`${images}\n${['-o', 'criu.log', ...inherited, ...(consume ? ['--auto-dedup'] : [])].join(' ')}\n`);
      await whole(ended, 'job.unrestorable', 'restored', images);
      return Number(await readFile(join(directory, 'pid'), 'utf8'));
    },
  };
}

type Trouble = 'job.immovable' | 'job.unrestorable';

interface Started {
  readonly child: ChildProcess;
  /** Exit status, or the signal that ended the process, and everything that it wrote. */
  readonly ended: Promise<{ readonly status: string; readonly said: string }>;
}

function startCriu(command: string, args: readonly string[], stdio: StdioOptions): Started {
  const said: Buffer[] = [];
  const child = spawn(command, args, { stdio, env: { PATH: systemPath } });
  for (const stream of [child.stdout, child.stderr]) stream?.on('data', (chunk: Buffer) => said.push(chunk));
  const ended = exitOf(child).then((status) => ({ status, said: String(Buffer.concat(said)) }));
  ended.catch(() => {}); // `whole` throws the error
  return { child, ended };
}

/** Settles when the script has written its first line, because it is where it belongs, or when it has ended. */
async function ready(child: ChildProcess, ended: Started['ended']): Promise<void> {
  const said = child.stdout === null ? ended : once(child.stdout, 'data');
  said.catch(() => {}); // the exit status says more
  await Promise.race([said, ended]);
}

/** Settles if the process ends well. Otherwise throws an error with the reason from criu's log in `directory`. */
async function whole(ended: Started['ended'], code: Trouble, action: string, directory: string): Promise<void> {
  const { status, said } = await ended;
  if (status === '0') return;
  const log = await readFile(join(directory, 'criu.log'), 'utf8').catch(() => '');
  throw criuError(code, action, `${log}\n${said}`);
}

/** Returns the exit status, or the signal that ended the process. */
async function exitOf(child: ChildProcess): Promise<string> {
  return new Promise((resolve, reject) => {
    child.once('error', (error) => reject(new FarmError('job.criu', `criu cannot be started: ${error.message}`, 'apt-get install criu', error)));
    // `exit`, not `close`: processes that criu has restored may keep its output open.
    child.once('exit', (exit, signal) => resolve(signal ?? String(exit)));
  });
}

export interface PageServer {
  /** Connection on which the page server receives pages. */
  readonly pages: Duplex;
  /** Settles when the whole round is here. Throws FarmError `job.unrestorable` if the round was cut off. */
  readonly finished: Promise<void>;
  stop(): void;
}

/**
 * Starts a page server for one round, which writes the pages into `directory`; the directory exists. Pages that arrive before criu has begun wait in the
 * socket.
 */
export function startPageServer(directory: string, previous: string | undefined): PageServer {
  const args = ['page-server', '-v1', '-D', directory, '-o', 'criu.log', '--ps-socket', String(firstFd), '--auto-dedup'];
  const parent = previous === undefined ? [] : ['--prev-images-dir', `../${previous}`];
  const { child, ended } = startCriu('criu', [...args, ...parent], ['ignore', 'ignore', 'ignore', 'pipe']);
  const finished = whole(ended, 'job.unrestorable', 'taken over', directory);
  finished.catch(() => {}); // the caller waits for the same promise and gets the error
  return { pages: socketOf(child), finished, stop: () => child.kill('SIGKILL') };
}
