// Nodes built from namespaces and the image's root on the host kernel, so jobs migrate at native speed. Only root's
// programs can migrate: for other users CRIU needs CAP_SYS_RESOURCE, which containers lack.

import { type ChildProcess, type ChildProcessWithoutNullStreams, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { pathToFileURL } from 'node:url';
import { cgroupsTop } from '../../src/agent/jobs/proc/cgroups.ts';
import { Cgroup } from '../../src/agent/jobs/self-contained/criu/cgroup.ts';
import type { AdoptMode } from '../../src/agent/settings/openmosix-config.ts';
import { errorMessage } from '../../src/base/errors.ts';
import { bundle, type Line } from '../interop/support/namespaces.ts';
import { type CpuQuota, limitCpu } from './cpu-quota.ts';
import { sharedImages, top } from './farm-under-test.ts';
import type { SealState } from './seal-server.ts';

export interface NativeOptions {
  /** A Debian root with criu, node and perl. Default: the boot test image. */
  readonly root?: string | undefined;
  /** Default: 2. */
  readonly count?: number;
  /**
   * `asked` (default): jobs migrate only on request. `balancing`: they spread, and avoid a node for `visitSeconds`
   * after a login.
   */
  readonly agents?: 'asked' | 'balancing';
  readonly visitSeconds?: number;
  /** The setting of farm.yaml. Default: `all`. */
  readonly adopt?: AdoptMode;
  /** Seals the nodes. Their server's state is then the file `seal.json` in `shared`. */
  readonly seal?: SealState;
  /** Makes `criu` fail on all nodes. */
  readonly lacksCriu?: boolean;
  /** Starts the agents with no kind of job but adoption. */
  readonly adoptionAlone?: boolean;
  /** The share of a host CPU that each node may use. Default: no limit. */
  readonly cpu?: number;
  /** The number of CPUs that each balancer believes its node to have. Default: 1. */
  readonly cpus?: number;
}

export interface NativeNodes {
  /** The /tmp shared by all nodes. Its file `always-on` stands for /etc/farm/always-on; node N is 127.0.0.N. */
  readonly shared: string;
  /** The events of all agents, each with its `node` and its time `atMs`. */
  readonly events: readonly Line[];
  /**
   * Starts a bash script in a root session, by default on node 1. It can use `move PID NODE`, `ask PID NODE`, `show
   * PID`, `list`, `lock PID`, `unlock PID`, `job REQUEST PID [NODE]`, `mosrun` and `nomig`.
   */
  start(script: string, node?: number): ChildProcessWithoutNullStreams;
  /** Like `start`, but returns the script's output. */
  run(script: string, node?: number): Promise<string>;
  /** Restarts an agent with a signal. After SIGKILL its children are killed too, as by systemd. */
  restart(node: number, signal: 'SIGTERM' | 'SIGKILL'): Promise<void>;
  signalAgent(node: number, signal: NodeJS.Signals): void;
  /** Simulates a permanent power loss by killing all of a node's processes at once. */
  killNode(node: number): Promise<void>;
  /** Runs a host program in the nodes' network namespace. */
  inNetwork(...words: readonly string[]): void;
  /** Returns the CPU time in ms of a node, or of one of its cgroups. */
  cpuTime(node: number, cgroup?: 'user.slice' | 'farm-agent.service'): number;
  /** Returns the cgroups left over from jobs. */
  leftovers(): readonly string[];
  end(): Promise<void>;
}

const env = { PATH: '/tmp/bin:/usr/sbin:/usr/bin:/sbin:/bin:/usr/lib/farm/runtime/bin', TERM: 'dumb', HOME: '/tmp' };
const enter = join(top, 'bench/migration/enter.sh');
const commandScript = /* bash */ `#!/bin/bash
exec 9<>/dev/tcp/127.0.0.1/7100
echo "\${0##*/} $*" >&9
cat <&9`;

/** Time for a keeper or an agent to start on a busy host. */
const startTimeoutMs = 180_000;

/** Waits for `ready`. Throws if the process ends first or takes too long. `detail` is added to the error. */
async function started(name: string, child: ChildProcess, ready: Promise<unknown>, detail = () => ''): Promise<void> {
  const signal = AbortSignal.timeout(startTimeoutMs);
  const ended = once(child, 'exit', { signal }).then(
    ([status, killer]) => `has ended with ${status ?? killer}`,
    (error: unknown) => `has not started: ${errorMessage(error)}`,
  );
  const failure = await Promise.race([ready.then(() => undefined), ended]);
  if (failure !== undefined) throw new Error(`${name} ${failure}${detail()}`);
}

const below = (path: string): readonly string[] =>
  existsSync(path)
    ? readdirSync(path, { withFileTypes: true }).flatMap((each) =>
        each.isDirectory() ? [...below(join(path, each.name)), join(path, each.name)] : [],
      )
    : [];

/** If it throws, it has ended all that it has started, which would otherwise keep vitest from exiting. */
export async function startNativeNodes(options: NativeOptions = {}): Promise<NativeNodes> {
  const {
    root = join(sharedImages, 'debian-13', 'current', 'root'),
    count = 2,
    agents: kind = 'asked',
    visitSeconds = 10,
    cpu,
    cpus = 1,
    adopt = 'all',
  } = options;
  const shared = mkdtempSync(join(tmpdir(), 'farm-native-'));
  const groups = join(cgroupsTop(), `farm-native-${process.pid}`);
  const quotas: CpuQuota[] = [];
  await using unlessStarted = new AsyncDisposableStack();
  unlessStarted.defer(async () => {
    await new Cgroup(groups).kill();
    for (const path of [...below(groups), groups]) await new Cgroup(path).remove();
    for (const quota of quotas) quota.remove();
    rmSync(shared, { recursive: true, force: true });
  });
  chmodSync(shared, 0o1777);
  mkdirSync(join(shared, 'bin'));
  for (const name of ['move', 'ask', 'show', 'list', 'lock', 'unlock', 'job'])
    writeFileSync(join(shared, 'bin', name), commandScript, { mode: 0o755 });
  for (const name of ['mosrun', 'nomig'])
    writeFileSync(join(shared, 'bin', name), readFileSync(join(top, 'src/agent/tools/mosrun')), { mode: 0o755 });
  if (options.lacksCriu) symlinkSync('/bin/false', join(shared, 'bin', 'criu'));
  if (options.adoptionAlone) writeFileSync(join(shared, 'adoption-alone'), '');
  copyFileSync(join(shared, 'bin', 'mosrun'), join(shared, 'mosrun'));
  mkdirSync(join(shared, 'checkpoints'));
  await bundle(pathToFileURL(join(top, 'test/support/native-agent.ts')), join(shared, 'agent.mjs'));
  for (const name of ['farm-criu.so', 'farm-deputy']) copyFileSync(join(top, 'dist/agent', name), join(shared, name));
  if (options.seal !== undefined) writeFileSync(join(shared, 'seal.json'), JSON.stringify(options.seal));
  const events: Line[] = [];

  /** Starts the process that holds a node's namespaces. All nodes share the first node's network. */
  async function boot(node: number, network: readonly string[]): Promise<number> {
    for (const name of ['user.slice/session', 'farm-agent.service'])
      mkdirSync(join(groups, String(node), name), { recursive: true });
    const inside = [
      'unshare',
      '--mount',
      '--cgroup',
      '--propagation',
      'private',
      'sh',
      enter,
      realpathSync(root),
      shared,
      'sh',
      '-c',
      'mount --mkdir --bind /tmp/checkpoints /run/farm-agent/checkpoints; echo; exec sleep infinity',
    ];
    const script = /* sh */ 'echo 0 > "$0/cgroup.procs" && ip link set lo up && exec "$@"';
    const [program = '', ...words] = [...network, 'sh', '-c', script, join(groups, String(node)), ...inside];
    const keeper = spawn(program, words, { env, stdio: ['ignore', 'pipe', 'inherit'] });
    await started(`node ${node}`, keeper, once(keeper.stdout, 'data'));
    return keeper.pid ?? 0;
  }
  const first = await boot(1, ['unshare', '--net']);
  const keepers = new Map([[1, first]]);
  for (let node = 2; node <= count; node++)
    keepers.set(node, await boot(node, ['nsenter', '--net', '--target', String(first)]));
  if (cpu !== undefined) for (const node of keepers.keys()) quotas.push(limitCpu(join(groups, String(node)), cpu));
  const within = (node: number, group: string, words: readonly string[]): ChildProcessWithoutNullStreams => {
    const script = /* sh */ 'echo 0 > "$0/cgroup.procs" && exec "$@"';
    const quota = quotas[node - 1]?.cgroup;
    const limiting = quota === undefined ? [] : ['sh', '-c', script, quota];
    const entering = ['nsenter', '--mount', '--net', '--cgroup', '--target', String(keepers.get(node))];
    return spawn('sh', ['-c', script, join(groups, String(node), group), ...limiting, ...entering, ...words], {
      env,
      detached: true,
    });
  };

  async function startAgent(node: number): Promise<ChildProcessWithoutNullStreams> {
    const agent = within(node, 'farm-agent.service', [
      // The priority and options of farm-agent.service.
      ...['nice', '-n', '-20', 'node', '--max-semi-space-size=1', '--single-threaded'],
      '/tmp/agent.mjs',
      ...[node, count, kind, visitSeconds, cpus, adopt].map(String),
    ]);
    agent.stderr.on('data', (chunk) => process.stderr.write(chunk));
    const ready = new Promise<void>((resolve) => {
      createInterface({ input: agent.stdout }).on('line', (line) => {
        events.push({ ...JSON.parse(line), node, atMs: Math.round(performance.now()) });
        if (events.at(-1)?.event === 'ready') resolve();
      });
    });
    await started(`agent ${node}`, agent, ready, () => `, after ${JSON.stringify(events.slice(-5))}`);
    return agent;
  }
  const agents = new Map<number, ChildProcessWithoutNullStreams>();
  for (const node of keepers.keys()) agents.set(node, await startAgent(node));
  const agentOf = (node: number): ChildProcessWithoutNullStreams => {
    const agent = agents.get(node);
    if (agent === undefined) throw new Error(`node ${node} has no agent`);
    return agent;
  };

  // Node.js gives its children sockets for stdio; a shell's programs have pipes.
  const piped = /* sh */ 'cd /tmp && cat | bash -c "$0" 2>&1 | cat';
  const start = (script: string, node = 1) => within(node, 'user.slice/session', ['sh', '-c', piped, script]);
  const running = unlessStarted.move();

  return {
    shared,
    events,
    start,
    async run(script, node) {
      const shell = start(script, node);
      let said = '';
      shell.stdin.end();
      for (const stream of [shell.stdout, shell.stderr]) stream.on('data', (chunk) => (said += chunk));
      await once(shell, 'close');
      return said;
    },
    async restart(node, signal) {
      const ended = once(agentOf(node), 'exit');
      agentOf(node).kill(signal);
      await ended;
      await new Cgroup(join(groups, String(node), 'farm-agent.service')).kill();
      agents.set(node, await startAgent(node));
    },
    signalAgent: (node, signal) => void agentOf(node).kill(signal),
    killNode: (node) => new Cgroup(join(groups, String(node))).kill(),
    inNetwork: (...words) => void execFileSync('nsenter', ['--net', '--target', String(first), ...words]),
    cpuTime: (node, cgroup) => new Cgroup(join(groups, String(node), cgroup ?? '')).cpuTime(),
    leftovers: () => below(groups).filter((path) => /\d+-\d+-\d+$/.test(path)),
    end: () => running.disposeAsync(),
  };
}
