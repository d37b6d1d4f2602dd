// Times jobs started together on one lab node (plain, mosrun and mosrun -b) against the ideal, which divides the work
// by node speed under full load. Speeds are measured because the machines share the host's cores.
import { setTimeout as delay } from 'node:timers/promises';
import { deployFiles, type LabMachine, labMachines } from '../support/lab-console.ts';
import { type BalanceRow, type JobsRun, type Way, ways } from './table.ts';

export interface LabChoice {
  /** A farm whose lab is up. */
  readonly directory: string;
  /** Cluster sizes to measure. */
  readonly sizes: readonly number[];
  readonly jobs: number;
  readonly ways: readonly Way[];
  /** Seconds that a job takes on one node that is otherwise idle. */
  readonly work: number;
  /** The programs job.pl and jobs.sh. */
  readonly programs: Readonly<Record<string, Buffer>>;
  readonly signal: AbortSignal;
}

type Machine = LabMachine & { readonly id: number };

interface BalanceLab {
  readonly machines: readonly Machine[];
  readonly first: Machine;
  /** The directory of the programs on the nodes. */
  readonly programs: string;
  readonly signal: AbortSignal;
}

/** Seconds of measured computation, with margins for the other nodes to start and finish. */
const spin = { before: 4, seconds: 15, after: 3 };
const agentStartSeconds = 120;
const flagPropagationSeconds = 60;
/** The reported load decays slowly after the jobs end. */
const idleTimeoutSeconds = 150;
/** Mean runnable processes on an idle node (agent, systemd). A CPU-bound program counts as 1. */
const maxIdleLoad = 0.8;
/** A poll raises the reported load, which needs this long to fall to an eighth. */
const pollIntervalMs = 16_000;
/** The `speed` at which one CPU-bound process produces a load of 100. */
const standardSpeed = 10_000;
/** The `status` flag of a node that accepts no guests. */
const block = 16;
const place = '/run/bench-balance';
const listJobs = 'for pid in $(ls /hpc/jobs); do echo $pid $(cat /proc/$pid/comm); done | paste -sd,';

/** Calls `found` with each measured row. Restores the lab even on failure or abort. */
export async function measureLab(choice: LabChoice, found: (row: BalanceRow) => void): Promise<void> {
  const { directory, sizes, work, programs: files, signal } = choice;
  const consoles = labMachines(directory, Math.max(...sizes));
  const { place: programs, remove } = await deployFiles(directory, 'bench-balance', files, consoles);
  const machines: Machine[] = [];
  try {
    for (const machine of consoles) machines.push({ ...machine, id: await idOf(machine, signal) });
    const [first] = machines;
    if (first === undefined) throw new Error('the lab has no machines');
    const lab = { machines, first, programs, signal };
    if (
      choice.ways.includes('plain') &&
      !/^ADOPT=(users|all)$/m.test(await first.on('cat /etc/openmosix/openmosix.config'))
    )
      throw new Error(
        'ordinary programs are not adopted in this farm: write openmosix: { adopt: users } in its profile, or leave them out by --ways',
      );
    await limitGuestsTo(lab, machines.length);
    // Warm each node's file cache with one job.
    for (const { id } of machines) await first.on(`mosrun -${id} perl ${programs}/job.pl work 1 1`);
    await waitUntilIdle(lab);
    const [alone = 0] = await speeds(lab, 1);
    const rounds = Math.round(alone * work);
    for (const size of sizes) found(await measure(lab, size, choice, rounds, alone));
  } finally {
    // The lab may be gone. `machines` contains only nodes that had no flags set.
    await machines[0]?.on(`sh ${programs}/jobs.sh stop`).catch(() => {});
    for (const { on } of machines) await on('mosctl noblock').catch(() => {});
    remove();
  }
}

async function measure(
  lab: BalanceLab,
  size: number,
  { jobs, ways: wanted }: LabChoice,
  rounds: number,
  alone: number,
): Promise<BalanceRow> {
  const relative = (speeds: readonly number[]): readonly number[] => speeds.map((speed) => speed / alone);
  await limitGuestsTo(lab, size);
  await waitUntilIdle(lab);
  const before = await speeds(lab, size);
  process.stderr.write(
    `${size} nodes: each as fast as ${relative(before).map((speed) => speed.toFixed(2))} of the first alone\n`,
  );
  await waitUntilIdle(lab);
  const runs: JobsRun[] = [];
  for (const way of wanted) {
    const done = await run(lab, jobs, rounds, way);
    process.stderr.write(
      `${size} nodes, ${way}: ${done.seconds.toFixed(1)} s, ${done.moves.length} moves, and ${done.failedMoves} that failed\n`,
    );
    runs.push(done);
    await waitUntilIdle(lab);
  }
  const after = await speeds(lab, size);
  const sum = [...before, ...after].reduce((total, speed) => total + speed, 0) / 2;
  return { size, jobs, rounds, before: relative(before), after: relative(after), ideal: (jobs * rounds) / sum, runs };
}

/** Returns the machine's node id. Throws if it does not come up, or has flags that the benchmark would clear. */
async function idOf({ name, on }: LabMachine, signal: AbortSignal): Promise<number> {
  for (const until = Date.now() + agentStartSeconds * 1000; ;) {
    const [, id, status] =
      /^id (\d+) (.*)$/m.exec(await on('echo id $(cat /hpc/admin/mospe) $(mosctl status 2>&1)')) ?? [];
    if (status === 'up') return Number(id);
    if (status?.startsWith('up '))
      throw new Error(
        `${name} is ${status}, and is to be without flags: mosctl noblock, nostay, nolstay, noquiet, there`,
      );
    if (Date.now() > until)
      throw new Error(`${name} is not in the cluster after ${agentStartSeconds} s: systemctl status farm-agent, there`);
    await delay(3000, undefined, { signal });
  }
}

/** Restricts guests to the first `size` nodes, and waits until the first node sees the change. */
async function limitGuestsTo({ machines, first, signal }: BalanceLab, size: number): Promise<void> {
  for (const [index, { on }] of machines.entries()) await on(`mosctl ${index < size ? 'noblock' : 'block'}`);
  for (const until = Date.now() + flagPropagationSeconds * 1000; ;) {
    const flags = await readNodeValues(machines, first, 'status');
    if (flags.every((status, index) => ((status & block) !== 0) === index >= size)) return;
    if (Date.now() > until)
      throw new Error(`after ${flagPropagationSeconds} s ${first.name} does not know who takes guests`);
    await delay(2000, undefined, { signal });
  }
}

/** Waits until no jobs or other programs use the CPUs. */
async function waitUntilIdle({ machines, first, signal }: BalanceLab): Promise<void> {
  for (const until = Date.now() + idleTimeoutSeconds * 1000; ;) {
    const loads = await readNodeValues(machines, first, 'load');
    const paces = await readNodeValues(machines, first, 'speed');
    const cpus = await readNodeValues(machines, first, 'cpus');
    const guests = await readNodeValues(machines, first, 'guests');
    const wanted = loads.map(
      (load, index) => (load / 100) * (cpus[index] ?? 0) * ((paces[index] ?? 0) / standardSpeed),
    );
    const own = /^own \[(.*)\]$/m.exec(await first.on(`echo "own [$(${listJobs})]"`))?.[1];
    if (own === '' && guests.every((count) => count === 0) && wanted.every((programs) => programs <= maxIdleLoad))
      return;
    const what = `jobs of ${first.name} [${own}], guests ${guests}, runnable processes ${wanted.map((programs) => programs.toFixed(1))}`;
    if (Date.now() > until)
      throw new Error(`not at rest after ${idleTimeoutSeconds} s: ${what}: does something else run there?`);
    await delay(pollIntervalMs, undefined, { signal });
  }
}

/** Reads `file` for each node under /hpc/nodes on the first node. */
async function readNodeValues(machines: readonly Machine[], first: Machine, file: string): Promise<readonly number[]> {
  const said = await first.on(`echo known $(cat ${machines.map(({ id }) => `/hpc/nodes/${id}/${file}`).join(' ')})`);
  const words = (/^known (.*)$/m.exec(said)?.[1] ?? '').split(' ');
  return machines.map((_, index) => Number(words[index]));
}

/** Measures rounds per second on each of the first `size` nodes while all are busy. */
async function speeds({ machines, programs, signal }: BalanceLab, size: number): Promise<readonly number[]> {
  signal.throwIfAborted();
  const line = `perl ${programs}/job.pl spin ${spin.before} ${spin.seconds} ${spin.after}`;
  const said = await Promise.all(machines.slice(0, size).map(({ on }) => on(line)));
  return said.map((text) => {
    const [, rounds, seconds] = /^rounds (\d+) ([\d.]+)$/m.exec(text) ?? [];
    if (rounds === undefined) throw new Error(`the speed was not measured: ${text}`);
    return Number(rounds) / Number(seconds);
  });
}

/** Runs the jobs, and verifies what they print. */
async function run(
  { machines, first, programs, signal }: BalanceLab,
  jobs: number,
  rounds: number,
  way: Way,
): Promise<JobsRun> {
  const journal = `journalctl -u farm-agent -o cat --no-pager --cursor-file=${place}.cursor`;
  for (const { on } of machines) await on(`rm -f ${place}.cursor; ${journal} -n 1 > /dev/null`);
  await first.on(
    `rm -rf ${place}; (setsid sh ${programs}/jobs.sh begin ${jobs} ${rounds} ${ways[way]} > /dev/null 2>&1 < /dev/null &)`,
  );
  let over: RegExpExecArray | null = null;
  while (over === null) {
    await delay(5000, undefined, { signal });
    over = /^over ([\d.]+) ([\d.]+) (\d+)$/m.exec(
      await first.on(`[ ! -e ${place}/over ] || echo over $(cat ${place}/over)`),
    );
  }
  const [, began, ended, failed] = over;
  const said = await first.on(`cat ${place}/said/*`);
  const right = Array.from({ length: jobs }, (_, index) => `${index + 1} ${expectedResult(index + 1, rounds)}`);
  const lines = new Set(said.split('\n'));
  const wrong = right.filter((line) => !lines.delete(line));
  if (wrong.length > 0 || Number(failed) > 0)
    throw new Error(
      `${failed} jobs failed, the output of ${wrong.length} is wrong: ${[...lines].slice(0, 5).join(' | ')}`,
    );
  const done = `${journal} | sed -n 's/^move.done .* to=\\([0-9]*\\) ms=\\([0-9]*\\) frozen=\\([0-9]*\\) .*/moved \\1 \\2 \\3/p; s/^move.failed .*/failed/p'`;
  const news = await Promise.all(machines.map(async ({ name, on }) => ({ from: name, text: await on(done) })));
  const moves = news.flatMap(({ from, text }) =>
    [...text.matchAll(/^moved (\d+) (\d+) (\d+)$/gm)].map(([, to, total, frozen]) => ({
      from,
      to: Number(to),
      total: Number(total),
      frozen: Number(frozen),
    })),
  );
  const failedMoves = news.flatMap(({ text }) => text.match(/^failed$/gm) ?? []).length;
  return { way, seconds: Number(ended) - Number(began), moves, failedMoves };
}

/** Returns the number that job.pl prints for job `number`. */
function expectedResult(number: number, rounds: number): number {
  const prime = 1_000_003;
  // The job iterates x -> a x + b `rounds` times. Repeated squaring gets the same result in a few steps.
  let a = 31;
  let b = 7;
  let x = number;
  for (let left = rounds; left > 0; left = Math.floor(left / 2)) {
    if (left % 2 === 1) x = (x * a + b) % prime;
    [a, b] = [(a * a) % prime, (a * b + b) % prime];
  }
  return x;
}
