// Starts the holder of a job, a process that makes the job's pipes and keeps the agent's side of them open when the agent ends.
// The pipes are anonymous, because criu restores no FIFO and no socket that comes from outside of a job. Node.js cannot make such pipes, but it can open both
// ends of another process' pipe: pipe(7), proc_pid_fd(5).

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, constants, openSync, readlinkSync } from 'node:fs';
import { FarmError, systemCode } from '../../../base/errors.ts';
import { perlProgram } from '../../../base/perl.ts';
import pipeHolder from '../../../helpers/pipe-holder.pl' with { type: 'text' };
import { reopen } from '../streams/pipes.ts';
import { spawned, systemPath } from './body.ts';
import type { PipeNames } from './job-record.ts';

/** Descriptors of the pipes in the holder. */
const held = { input: 3, output: 4, errors: 5, status: 6 } as const;

/** A pipe with a descriptor for each side. */
export interface Pipe {
  /** Name of the pipe in /proc/PID/fd and in criu's images: `pipe:[INODE]`. */
  readonly name: string;
  readonly reader: number;
  readonly writer: number;
}

/** Both ends of all pipes of a job. The agent has them open only while it starts or restores the job. */
export interface Ends {
  readonly input: Pipe;
  readonly output: Pipe;
  readonly errors: Pipe | undefined;
  readonly status: Pipe;
}

/** The agent's own descriptors for its side of a job's pipes. They do not block. */
export interface Sides {
  /** Undefined if the input has ended. */
  readonly input: number | undefined;
  /** Undefined if nobody reads the output any more. */
  readonly output: number | undefined;
  readonly errors: number | undefined;
}

export interface Held {
  /** Process id of the holder. */
  readonly holder: number;
  readonly ends: Ends;
  readonly sides: Sides;
}

/** Starts the holder of the job in `directory`. `separate`: errors have a pipe of their own. Throws `FarmError` `job.pipes`, and nothing is left then. */
export async function startHolder(directory: string, cgroup: string, separate: boolean): Promise<Held> {
  const child = spawn('perl', ['-e', perlProgram(pipeHolder), '--', directory, cgroup], {
    stdio: ['pipe', 'pipe', 'ignore'],
    detached: true,
    env: { PATH: systemPath, FARM_JOB: directory },
  });
  const opened: number[] = [];
  try {
    const holder = await spawned(child);
    const [said] = await Promise.race([once(child.stdout, 'data'), once(child.stdout, 'end')]);
    if (said === undefined) throw new FarmError('job.pipes', 'the process that makes the pipes of the job has ended');
    const kept = (fd: number): number => {
      opened.push(fd);
      return fd;
    };
    const pipe = (fd: number): Pipe => {
      const path = `/proc/${holder}/fd/${fd}`;
      return { name: readlinkSync(path), reader: kept(openSync(path, constants.O_RDONLY)), writer: kept(openSync(path, constants.O_WRONLY)) };
    };
    const ends = { input: pipe(held.input), output: pipe(held.output), errors: separate ? pipe(held.errors) : undefined, status: pipe(held.status) };
    child.unref();
    return { holder, ends, sides: sidesBy((fd, side) => kept(reopen(holder, fd, side)), separate) };
  } catch (error) {
    child.kill('SIGKILL');
    for (const fd of opened) closeSync(fd);
    throw error;
  } finally {
    child.stdin.destroy();
    child.stdout.destroy();
  }
}

/** Opens the agent's side of the pipes of a job that a previous agent started or took over. */
export function sidesOfHolder(holder: number, separate: boolean): Sides {
  return sidesBy((fd, side) => {
    try {
      return reopen(holder, fd, side);
    } catch (error) {
      // ENXIO: nobody reads the input. ENOENT: the holder has closed the pipe.
      if (['ENXIO', 'ENOENT'].includes(systemCode(error) ?? '')) return undefined;
      throw error;
    }
  }, separate);
}

function sidesBy(open: (fd: number, side: 'read' | 'write') => number | undefined, separate: boolean): Sides {
  return { input: open(held.input, 'write'), output: open(held.output, 'read'), errors: separate ? open(held.errors, 'read') : undefined };
}

export function closeEnds({ input, output, errors, status }: Ends): void {
  for (const pipe of [input, output, errors, status]) if (pipe !== undefined) for (const fd of [pipe.reader, pipe.writer]) closeSync(fd);
}

export function closeSides({ input, output, errors }: Sides): void {
  for (const fd of [input, output, errors]) if (fd !== undefined) closeSync(fd);
}

export function namesOf({ input, output, errors, status }: Ends): PipeNames {
  return { input: input.name, output: output.name, errors: errors?.name, status: status.name };
}
