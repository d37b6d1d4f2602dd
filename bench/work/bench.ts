// Runs each workload with farm, alone and spread by hand, and checks that all print the same.
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { top } from '../../test/support/farm-under-test.ts';
import { type NativeNodes, startNativeNodes } from '../../test/support/native-nodes.ts';
import { rootWith } from '../support/image.ts';
import { measureEvenness } from './evenness.ts';
import { heading, rowOf } from './table.ts';
import { nodeIds, type Run, Trial } from './trial.ts';
import { readWorkloads, selectWorkloads, type Workload } from './workloads.ts';

/** run.mjs explains these. */
export interface Options {
  readonly directory: string;
  readonly only: readonly string[] | undefined;
  readonly root: string | undefined;
  readonly cpu: number;
  readonly isLong: boolean;
  readonly reusesBaseline: boolean;
  readonly isFarmOnly: boolean;
  readonly printsEvents: boolean;
  readonly measuresEvenness: boolean;
  readonly isSmoke: boolean;
}

const digest = (text: string): string => createHash('sha256').update(text).digest('hex').slice(0, 8);

export async function bench(options: Options): Promise<void> {
  if (options.measuresEvenness) {
    const [count, seconds] = options.isSmoke ? [2, 10] : [12, 60];
    return await report('evenness', count, options, (nodes) => measureEvenness(nodes, count, seconds));
  }
  const all = readWorkloads(options.directory, options.isLong);
  const chosen = selectWorkloads(all, options.only);
  const root = options.root ?? rootFor(all);
  console.log(heading);
  for (const workload of chosen)
    await report(workload.name, nodeIds.length, { ...options, root }, (nodes) => compare(nodes, workload, options));
}

/** Returns undefined if the default image will do. */
function rootFor(workloads: readonly Workload[]): string | undefined {
  const packages = [...new Set(workloads.flatMap((each) => each.packages))].sort();
  return packages.length === 0 ? undefined : rootWith(`work-${digest(packages.join())}`, packages);
}

/** Prints the result of a measurement on fresh nodes. A failure sets the exit status, and lets the others go on. */
async function report(
  name: string,
  count: number,
  { root, cpu, printsEvents }: Options,
  measure: (nodes: NativeNodes) => Promise<string>,
): Promise<void> {
  const nodes = await startNativeNodes({ count, agents: 'balancing', cpus: 2, root, cpu });
  const interrupt = () => void nodes.end().then(() => process.exit(1));
  process.once('SIGINT', interrupt).once('SIGTERM', interrupt);
  try {
    console.log(await measure(nodes));
  } catch (error) {
    console.error(`${name}: ${error}`);
    process.exitCode = 1;
  }
  if (printsEvents) for (const event of nodes.events) console.error(JSON.stringify(event));
  process.off('SIGINT', interrupt).off('SIGTERM', interrupt);
  await nodes.end();
}

async function compare(nodes: NativeNodes, workload: Workload, options: Options): Promise<string> {
  const trial = new Trial(nodes);
  await trial.prepare(workload, options.isSmoke ? 500 : 4000);
  // This run comes first, because the balancer would learn from the others.
  const farm = await trial.withFarm();
  const { name, times, script } = workload;
  const baseline = join(top, '.farm', 'bench', `alone-${name}-${times}-${digest(script)}.json`);
  if (!options.reusesBaseline || !existsSync(baseline)) writeFileSync(baseline, JSON.stringify(await trial.alone()));
  const alone: Run = JSON.parse(readFileSync(baseline, 'utf8'));
  const byHand = workload.tool === undefined || options.isFarmOnly ? undefined : await trial.byHand(workload.tool);
  for (const [way, run] of Object.entries({ 'with farm': farm, 'spread by hand': byHand }))
    if (run !== undefined && run.output !== alone.output)
      throw new Error(`it printed "${alone.output.trim()}" alone, but "${run.output.trim()}" ${way}`);
  return rowOf({ workload, alone, farm, byHand });
}
