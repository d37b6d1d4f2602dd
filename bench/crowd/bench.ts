// Times each program on a crowded home, as the balancer decides and kept at home, and compares their output.
import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { top } from '../../test/support/farm-under-test.ts';
import { type NativeNodes, startNativeNodes } from '../../test/support/native-nodes.ts';
import { rootWith } from '../support/image.ts';
import { countReasons, line } from '../work/table.ts';

/** run.mjs explains these. */
export interface Options {
  readonly only: readonly string[] | undefined;
  readonly printsEvents: boolean;
}

const script = readFileSync(join(top, 'bench/crowd/programs.sh'), 'utf8');
const nodeIds = [1, 2, 3];
const asUser = 'setpriv --reuid=1000 --regid=1000 --clear-groups env HOME=/tmp/work';
const gigabit = /* sh */ 'ip link set lo mtu 1500; tc qdisc add dev lo root tbf rate 1gbit burst 256k latency 20ms';

const isHarmed = (seconds: number, keptSeconds: number): boolean => seconds > 1.05 * keptSeconds + 2;

function selectPrograms(only: Options['only']): readonly string[] {
  const all = Array.from(script.matchAll(/^([\w+]+)\) /gm), ([, name = '']) => name).filter(
    (name) => name !== 'prepare',
  );
  const unknown = only?.find((name) => !all.includes(name));
  if (unknown !== undefined) throw new Error(`there is no program "${unknown}"; choose among ${all.join(', ')}`);
  return only ?? all;
}

export function rootWithPrograms(): string {
  const lines = Array.from(script.matchAll(/^# packages: (.+)$/gm), ([, packages = '']) => packages);
  return rootWith('crowd', lines.join(' ').split(' '));
}

async function runSilent(nodes: NativeNodes, command: string, node: number): Promise<void> {
  const errors = await nodes.run(command, node);
  if (errors !== '') throw new Error(`"${command}" has failed on node ${node}: ${errors}`);
}

async function prepare(nodes: NativeNodes): Promise<void> {
  cpSync(join(top, 'bench/crowd/programs.sh'), join(nodes.shared, 'programs.sh'));
  cpSync(join(top, 'bench/deputy/sources'), join(nodes.shared, 'sources'), { recursive: true });
  await runSilent(nodes, `install -d -o 1000 work; cd work; nomig ${asUser} ../programs.sh prepare`, 3);
  nodes.inNetwork('sh', '-ec', gigabit);
  // The deputies and guests inherit their agent's CPU.
  for (const node of nodeIds) {
    const agent = '/sys/fs/cgroup/farm-agent.service/cgroup.procs';
    await runSilent(nodes, `xargs -n1 taskset -apc ${node === 1 ? 0 : 1} < ${agent} > /dev/null`, node);
  }
  nodes.start(`for _ in 1 2; do nomig taskset -c 0 perl -e '1 while 1' & done; wait`);
  // The nodes must have heard of that load, and forgotten that of the preparation.
  await delay(10_000);
}

async function time(nodes: NativeNodes, name: string, prefix: string) {
  const command = `${prefix} taskset -c 0 ${asUser} timeout 300 ../programs.sh ${name}`;
  const began = performance.now();
  const output = await nodes.run(`cd work; ${command} | md5sum; echo "status $PIPESTATUS"`);
  if (!output.endsWith('status 0\n')) throw new Error(`${name} has failed: ${output}`);
  return { output, seconds: (performance.now() - began) / 1000 };
}

/** Returns true if the program was harmed. */
async function compare(nodes: NativeNodes, name: string): Promise<boolean> {
  const firstEvent = nodes.events.length;
  const free = await time(nodes, name, '');
  const kept = await time(nodes, name, 'nomig');
  if (free.output !== kept.output) throw new Error(`${name} printed "${kept.output}" at home, but "${free.output}"`);
  const events = nodes.events.slice(firstEvent);
  const moves = events.filter(({ event }) => event === 'adoption.done').length;
  const hasHarm = isHarmed(free.seconds, kept.seconds);
  const cells = [kept.seconds.toFixed(1), free.seconds.toFixed(1), hasHarm ? 'yes' : '', moves, countReasons(events)];
  console.log(line([name, ...cells]));
  return hasHarm;
}

export async function bench({ only, printsEvents }: Options): Promise<void> {
  const names = selectPrograms(only);
  const root = rootWithPrograms();
  const nodes = await startNativeNodes({ count: nodeIds.length, agents: 'balancing', visitSeconds: 0, root });
  const interrupt = () => void nodes.end().then(() => process.exit(1));
  process.once('SIGINT', interrupt).once('SIGTERM', interrupt);
  try {
    await prepare(nodes);
    const columns = ['program', 'kept at home, s', 'with the balancer, s', 'harmed', 'moves', 'why stays ended'];
    console.log(`${line(columns)}\n${line(columns.map(() => '---'))}`);
    let harmed = 0;
    for (const name of names) if (await compare(nodes, name)) harmed++;
    console.log(`\n${harmed} of ${names.length} programs took over 5 % plus 2 s longer with the balancer.`);
  } finally {
    if (printsEvents) for (const event of nodes.events) console.error(JSON.stringify(event));
    await nodes.end();
  }
}
