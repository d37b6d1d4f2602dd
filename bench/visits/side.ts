// The work that each system gets, and what the benchmark asks of a system.

export interface Work {
  readonly jobs: number;
  /** Processor time of each job. */
  readonly seconds: number;
}

/** Seconds for which a person stays, and from one arrival to the next. People come to the second and the third node in turn. */
export const visits = { stay: 10, every: 30 } as const;

/** Steps of a job in a second of processor time. */
export const stepsASecond = 4;

/** A program that knows nothing of checkpoints. It appends a line to the file that it is given for each step, so steps that are made again show. */
export const program: string = /* perl */ String.raw`my ($steps, $name) = @ARGV;
my @memory = (1) x 100_000;
open(my $log, ">>", $name) or die "$name: $!";
for my $step (1 .. $steps) {
  my $spent = 0;
  # A move gives the program a new clock of processor time, so only short spans of that clock are added up.
  while ($spent < 0.25) {
    my $before = (times)[0];
    $memory[$_]++ for 0 .. $#memory;
    my $span = (times)[0] - $before;
    $spent += $span if $span > 0;
  }
  syswrite $log, "$step $spent\n";
}`;

export interface Side {
  /** The directory of this machine that has the file `job.pl`, and gets the files `steps.0`, `steps.1` and so on. */
  readonly directory: string;
  /** Runs all jobs, each with `steps` steps, and settles when they have ended. */
  run(jobs: number, steps: number): Promise<void>;
  /** Lets somebody sit down at a node, or leave it. */
  seat(node: 2 | 3, isThere: boolean): Promise<unknown>;
  /** Returns the processor time of all processes on the three nodes, in milliseconds. */
  cpuTime(): number;
  end(): Promise<void>;
}
