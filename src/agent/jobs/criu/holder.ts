// Starts the holder of a job, a process that makes the job's pipes and keeps the agent's side of them open when the agent ends.
// The pipes are anonymous, because criu restores no FIFO and no socket that comes from outside of a job. Node.js cannot make such pipes, but it can open both
// ends of another process' pipe: pipe(7), proc_pid_fd(5).

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, constants, openSync, readlinkSync } from 'node:fs';
import { FarmError, systemCode } from '../../../base/errors.ts';
import { reopen } from '../streams/pipes.ts';
import { spawned, systemPath } from './body.ts';
import type { PipeNames } from './job-record.ts';

/**
 * Descriptor 3 writes the job's input, 4 and 5 read its output, and from 6 comes the exit status, which the holder writes into the directory that is its first
 * argument. The second is the cgroup of the holders. It writes a line when the pipes are there, and goes on when the agent, which has opened them, closes its
 * input. USR1 ends the job's input; USR2 and HUP say that nobody reads 4 and 5 any more. Perl runs a handler only between two statements, so no wait is without
 * end. The holder stays until the agent ends it, because there may be output that nobody has read.
 */
const holderScript = /* perl */ String.raw`my ($directory, $cgroup) = @ARGV;
pipe(my $reader, my $writer) or die "pipe: $!\n";
close $reader;
open(my $input, ">&", $writer) or die "dup: $!\n";
close $writer;
my ($output, $errors, $status) = map { pipe(my $reader, my $writer) or die "pipe: $!\n"; close $writer; $reader } 1 .. 3;
fileno($input) == 3 && fileno($status) == 6 or die "its descriptors have other numbers\n";
@SIG{"USR1", "USR2", "HUP"} = map { my $pipe = $_; sub { close $pipe } } $input, $output, $errors;
syswrite STDOUT, "\n";
open(my $group, ">", "$cgroup/cgroup.procs");
syswrite $group, "0";
close $group;
<STDIN>;
vec(my $wanted, 6, 1) = 1;
1 until select(my $ready = $wanted, undef, undef, 5) > 0;
my $line = <$status>;
open(my $file, ">", "$directory/status");
syswrite $file, $line =~ /\n/ ? $line : "137\n";
close $file;
sleep 5 while 1;`;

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
  const child = spawn('perl', ['-e', holderScript, '--', directory, cgroup], {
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
