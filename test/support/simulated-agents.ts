// Simulates a farm's agents in the namespace of simulated-room.ts, with real reports and links but fake loads and jobs.
// Arguments: farm directory, jobs per node. Each stdin line updates a node: {"node": "n1", "isSilent": true}.
import './features.ts';
import { once } from 'node:events';
import { request } from 'node:http';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { serveClosedRoom, serveJobRequests, servePowerRequests } from '../../src/agent/jobs/server-requests.ts';
import { FarmError } from '../../src/base/errors.ts';
import { silentLog } from '../../src/base/log.ts';
import { startLink } from '../../src/cluster/link/tls-link.ts';
import type { JobReported } from '../../src/cluster/messages/server/jobs.ts';
import { type AgentReport, reportIntervalMs, reportPath } from '../../src/cluster/messages/server/report.ts';
import { loadFarm } from '../../src/config/config.ts';
import { readKey } from '../../src/config/edit/key-file.ts';
import type { Node } from '../../src/config/farm.ts';
import { nodesKey } from '../../src/overlays/values.ts';
import { facts, measures } from '../cluster/facts.ts';
import { idleReport } from '../cluster/reports.ts';

export interface AgentChange {
  readonly node: string;
  readonly isSilent?: boolean;
  readonly people?: readonly number[];
  readonly failedUnits?: readonly string[];
  /** Default: `person` if there are `people`. */
  readonly uses?: readonly string[];
  /** The uses that have begun since the last report, which the agent finds when it is asked to go down. */
  readonly lateUses?: readonly string[];
  /** Its system refuses to shut down or restart. */
  readonly refuses?: boolean;
  /** Its agent has another protocol than the server's. */
  readonly isOutdated?: boolean;
  /** The node has shut down. */
  readonly isOff?: boolean;
  /** The version of the image that the node runs. */
  readonly image?: string;
  /** In seconds. Default: 60. */
  readonly uptime?: number;
  /** It applies no state of its room. */
  readonly isDeaf?: boolean;
  /** The uid of a pupil who logs in for her exam now. */
  readonly seats?: number;
  /** The command of the node's jobs. */
  readonly command?: string;
}

const [directory = '', jobsEach = ''] = process.argv.slice(2);
const { nodes, classes } = loadFarm(directory);
const key = nodesKey(readKey(directory));
const map = {
  addresses: new Map(nodes.map(({ id, address }) => [id, address])),
  ids: new Map(nodes.map(({ id, address }) => [address, id])),
};
const changes = new Map<string, AgentChange>();
const requestCounts = new Map<Node, number>();
const tell = (event: string, fields: object = {}): void => console.log(JSON.stringify({ event, ...fields }));

function usesOf(name: string): readonly string[] {
  const { people = [], uses = people.length > 0 ? ['person'] : [] } = changes.get(name) ?? {};
  return uses;
}

function reportOf({ name, id }: Node, jobs: readonly JobReported[]): AgentReport {
  const { people = [], failedUnits = [], command = 'simulate', image, uptime = 60 } = changes.get(name) ?? {};
  const utilization = (1 + Math.sin(id + Date.now() / 20_000)) / 2;
  const memory = { ...measures.memory, total: 2 ** 32, free: 2 ** 30 * (1 + (id % 3)) };
  return {
    ...idleReport,
    ...(changes.get(name)?.isOutdated === true && { protocol: undefined }),
    name,
    id,
    stage: changes.get(name)?.isOff === true ? 'leaving' : 'up',
    failedUnits,
    uptime,
    image,
    load: 100,
    cpus: 4,
    people,
    uses: usesOf(name),
    memory: { total: memory.total, available: memory.free },
    counts: { unknown: 0, alive: nodes.length - 1, suspect: 0, dead: 0, left: 0 },
    seen: [
      {
        id,
        state: 'alive',
        age: 0,
        facts: {
          ...facts,
          flags: { ...facts.flags, stay: false, block: false },
          cpus: 4,
          measures: { ...measures, utilization, memory },
        },
      },
    ],
    jobs: jobs.map((job) => ({ ...job, command, used: Math.round(performance.now()) })),
  };
}

function post(node: Node, report: AgentReport): Promise<void> {
  return new Promise((resolve) => {
    const to = {
      host: node.network.server,
      localAddress: node.address,
      path: reportPath,
      method: 'POST',
      agent: false,
    };
    const call = request(to, (answer) => {
      if (answer.statusCode !== 200) tell('refused', { node: node.name, status: answer.statusCode });
      answer.resume().on('end', resolve);
    });
    call.on('error', () => resolve()); // a test has stopped the server
    call.end(JSON.stringify(report));
  });
}

/** Posts as root of the node. Rejects unless the server accepts the request. */
async function askServer(node: Node, path: string, body: string): Promise<string> {
  const count = (requestCounts.get(node) ?? 0) + 1;
  requestCounts.set(node, count);
  const from = { localAddress: node.address, localPort: 700 + (count % 300) };
  const call = request({ host: node.network.server, path, method: 'POST', agent: false, ...from });
  const [answer] = await once(call.end(body), 'response');
  const answered = await text(answer);
  if (answer.statusCode !== 200) throw new Error(answered);
  return answered;
}

/** Follows a state as /usr/lib/farm/offline/follow.pl does, and takes no time to apply it. */
async function follow(node: Node, path: string): Promise<never> {
  for (let stamp = ''; ;) {
    const answer = await askServer(node, path, stamp).catch(() => undefined); // a test has stopped the server
    if (answer === undefined || changes.get(node.name)?.isDeaf === true) await delay(1000);
    else stamp = answer.split('\n', 1)[0] ?? '';
  }
}

async function play(node: Node): Promise<() => Promise<void>> {
  const { id, name, network } = node;
  const common = {
    node: id,
    uid: 1001,
    command: '',
    state: 'running',
    cpu: 1,
    memory: 2 ** 26,
    used: 0,
    moves: 0,
  } as const;
  let jobs: readonly JobReported[] = Array.from({ length: Number(jobsEach) }, (_, index) => ({
    ...common,
    id: `${id}-${100 + index}-7`,
  }));
  const report = async (): Promise<void> =>
    changes.get(name)?.isSilent === true ? undefined : post(node, reportOf(node, jobs));
  const link = await startLink({
    self: node,
    map: () => map,
    keys: () => [key],
    refuse: () => {},
    log: silentLog,
    server: () => network.server,
    prefersChacha: false,
  });
  const unplayed = (): never => {
    throw new Error('simulated agents have no checkpoints and signals');
  };
  serveJobRequests({
    link,
    log: silentLog,
    list: () => [],
    checkpoint: unplayed,
    back: unplayed,
    adopt: unplayed,
    signal: unplayed,
    why: (job) => [`job ${job} runs`, 'nothing blocks its migration'],
    async move(job, to) {
      if (changes.get(nodes.find((each) => each.id === to)?.name ?? '')?.isSilent === true)
        throw new FarmError('migrate.refused', `node ${to} is not up`);
      jobs = jobs.map((each) => (each.id === job ? { ...each, node: to, moves: each.moves + 1 } : each));
      await report();
      return to;
    },
  });
  const findUses = () => changes.get(name)?.lateUses ?? usesOf(name) ?? [];
  const goDown = async (program: string): Promise<void> => {
    if (changes.get(name)?.refuses === true) throw new Error('Access denied');
    tell(program, { node: name });
  };
  servePowerRequests(link, goDown, findUses, silentLog);
  const logOutForgotten = async (minutes: number): Promise<readonly string[]> => {
    tell(`closed-room ${minutes}`, { node: name });
    return ['ann'];
  };
  serveClosedRoom(link, logOutForgotten, silentLog);
  if (classes.length > 0) for (const path of ['/offline/state', '/exam/state']) void follow(node, path);
  await report();
  setTimeout(() => setInterval(report, reportIntervalMs), (reportIntervalMs * id) / nodes.length);
  return report;
}

const reporters = new Map<string, () => Promise<void>>();
for (const node of nodes) reporters.set(node.name, await play(node));
tell('ready');
for await (const line of createInterface({ input: process.stdin })) {
  const change: AgentChange = JSON.parse(line);
  changes.set(change.node, change);
  await reporters.get(change.node)?.();
  const node = nodes.find(({ name }) => name === change.node);
  if (node !== undefined && change.seats !== undefined)
    void askServer(node, '/exam/seat', String(change.seats)).then((answer) => tell(answer.trim(), { node: node.name }));
}
process.exit(0);
