// The workload, and the interface that each compared system implements.

export interface Work {
  readonly jobs: number;
  /** CPU time per job. */
  readonly seconds: number;
}

/** Visit length and interval in seconds. Visits alternate between nodes 2 and 3. */
export const visits = { stay: 10, every: 30 } as const;

/** Job steps per CPU second. */
export const stepsASecond = 4;

/** A program unaware of checkpoints. It appends a line per step, which reveals repeated work. */
export const program: string = /* perl */ String.raw`my ($steps, $name) = @ARGV;
my @memory = (1) x 100_000;
open(my $log, ">>", $name) or die "$name: $!";
for my $step (1 .. $steps) {
  my $spent = 0;
  # A move gives the program a new clock of CPU time, so only short spans of that clock are added up.
  while ($spent < 0.25) {
    my $before = (times)[0];
    $memory[$_]++ for 0 .. $#memory;
    my $span = (times)[0] - $before;
    $spent += $span if $span > 0;
  }
  syswrite $log, "$step $spent\n";
}`;

export interface Side {
  /** The host directory that contains `job.pl` and receives `steps.0`, `steps.1` and so on. */
  readonly directory: string;
  /** Runs all jobs, each with `steps` steps, and waits for them to finish. */
  run(jobs: number, steps: number): Promise<void>;
  /** Simulates a user arriving at or leaving a node. */
  seat(node: 2 | 3, isThere: boolean): Promise<unknown>;
  /** Returns the total CPU time of the three nodes in ms. */
  cpuTime(): number;
  end(): Promise<void>;
}
