// Runs the migration benchmark's nodes on the first two machines of a running lab.
import { setTimeout as delay } from 'node:timers/promises';
import { deployFiles, type LabMachine, labMachines } from '../support/lab-console.ts';

/** Node.js with the options that the agent has on nodes. */
const node = '/usr/lib/farm/runtime/bin/node --max-semi-space-size=1 --single-threaded';
/** Allows for an emulated machine. */
const replyTimeoutMs = 120_000;
const orders = '/run/bench-orders';

interface Nodes {
  /** Measures migrations of a job with `size` MiB of `kind` memory, dirtied at `rate` MB/s. `until` is the deadline. */
  readonly compare: (size: string, kind: string, rate: string, until: number) => Promise<object>;
  readonly close: () => Promise<void>;
}

/** `directory` is a farm whose lab is up; `files` are node.mjs and job.pl. */
export async function labNodes(directory: string, files: Readonly<Record<string, Buffer>>): Promise<Nodes> {
  const machines = labMachines(directory, 2).slice(0, 2);
  const [first, second] = machines;
  if (first === undefined || second === undefined) throw new Error('the lab has fewer than two machines');
  const { place, remove } = await deployFiles(directory, 'bench-migration', files, machines);
  const start = async (machine: LabMachine, index: number): Promise<void> => {
    const ready = `cp ${place}/job.pl /tmp/; mount -o remount,size=90% /tmp; rm -f ${orders}; mkfifo ${orders}; : > /run/bench-answers`;
    const run = `${node} ${place}/node.mjs ${index} ${first.address} ${second.address} /sys/fs/cgroup/bench-migration`;
    // Open the FIFO read-write so that it never reaches EOF.
    await machine.on(
      `${ready}; (${run} <> ${orders} > /run/bench-answers 2> /run/bench-errors & echo $! > /run/bench-pid)`,
    );
    await answers(machine, 1);
  };
  /** Waits for reply number `count`, a line of JSON. */
  const answers = async (
    machine: LabMachine,
    count: number,
    until = Date.now() + replyTimeoutMs,
  ): Promise<{ readonly error?: string }> => {
    for (;;) {
      const output = (await machine.on('cat /run/bench-answers')).split('\n').filter((line) => line.startsWith('{'));
      if (output.length >= count) return JSON.parse(output[count - 1] ?? '');
      if (Date.now() > until)
        throw new Error(`${machine.name} has not answered in time: ${await machine.on('tail -3 /run/bench-errors')}`);
      await delay(5000);
    }
  };
  const close = async (): Promise<void> => {
    const all =
      'kill $(cat /run/bench-pid); pkill -f "^perl /tmp/job.pl"; echo 1 > /sys/fs/cgroup/bench-migration/cgroup.kill';
    // The machine may be gone.
    for (const { on } of machines) await on(`{ ${all}; } 2> /dev/null; true`).catch(() => {});
    remove();
  };
  try {
    await start(second, 2);
    await start(first, 1);
  } catch (error) {
    await close();
    throw error;
  }
  let asked = 1;
  return {
    async compare(size, kind, rate, until) {
      asked += 1;
      await first.on(`echo '${JSON.stringify({ what: 'compare', words: [size, kind, rate] })}' > ${orders}`);
      const output = await answers(first, asked, until);
      if (output.error !== undefined) throw new Error(output.error);
      return output;
    },
    close,
  };
}
