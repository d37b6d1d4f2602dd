// A farm with a real Slurm and no emulator: the server and each node are network namespaces, and nodes run in the root
// of the image. Only the agents are stand-ins, so that a test can choose what a node reports.
import { type ChildProcess, execFile, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  openSync,
  readdirSync,
  readFileSync,
  rmdirSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { readFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { promisify } from 'node:util';
import { parseDocument } from 'yaml';
import { ownHardware } from '../../src/agent/machine/hardware.ts';
import { builtinOverlays } from '../../src/cli/package.ts';
import { noFlags } from '../../src/cluster/entry.ts';
import { checkpointsPath } from '../../src/cluster/messages/server/jobs.ts';
import type { AgentReport } from '../../src/cluster/messages/server/report.ts';
import { sharedDirectory } from '../../src/config/directory.ts';
import { LiveFarm } from '../../src/overlays/live.ts';
import { idleReport } from '../cluster/reports.ts';
import { ip, makeSpaces, removeNamespaces } from '../interop/support/namespaces.ts';
import { buildImageOnce } from './build-once.ts';
import { command, farm, makeFarm, runImageBuild, top } from './farm-under-test.ts';
import { timeoutFactor } from './time-limits.ts';

const ann = { name: 'ann', uid: 21_001 } as const;

export interface BatchImage {
  /** In addition to Slurm and those of the default image. */
  readonly packages?: readonly string[];
  /** False if no PC will boot it. It then has few drivers, and is built sooner. */
  readonly boots?: boolean;
  /** Keys of farm.yaml that the build needs. */
  readonly settings?: object;
}

/** Creates a farm with `batch: slurm`, user ann, a shared /home and nodes n1 and n2. Its image is kept for later runs. */
export function makeBatchFarm(name: string, { packages = [], boots = true, settings = {} }: BatchImage = {}): string {
  const batchImages = join(top, '.farm', [boots ? 'batch-images' : 'batch-roots', ...packages].join('+'));
  const directory = makeFarm(name);
  rmSync(join(directory, 'images'));
  mkdirSync(batchImages, { recursive: true });
  symlinkSync(batchImages, join(directory, 'images'));
  setInFarm(directory, ['batch'], 'slurm');
  for (const [key, value] of Object.entries(settings)) setInFarm(directory, [key], value);
  setInFarm(directory, ['users'], { [ann.name]: { uid: ann.uid } });
  setInFarm(directory, ['profiles', 'default', 'shared'], ['/home']);
  farm(directory, 'add-node', '52:54:00:ba:00:01', '52:54:00:ba:00:02');
  const recipe = parseDocument(readFileSync(join(top, 'images', 'debian-13.yaml'), 'utf8'));
  for (const each of packages) recipe.addIn(['packages'], each);
  if (!boots) {
    recipe.set('kernel', 'linux-image-cloud-amd64');
    recipe.set('modules', ['nfs']);
    recipe.set('nic_firmware', false);
  }
  writeFileSync(join(directory, 'debian-13.yaml'), String(recipe));
  buildImageOnce(join(batchImages, 'debian-13'), () => runImageBuild(directory, join(directory, 'debian-13.yaml')));
  return directory;
}

export function setInFarm(directory: string, path: readonly string[], value: unknown): void {
  const config = join(directory, 'farm.yaml');
  const text = parseDocument(readFileSync(config, 'utf8'));
  text.setIn(path, value);
  writeFileSync(config, String(text));
}

/** Returns `sh` arguments that run a command on the server as ann, in her home, with the farm's Slurm commands. */
export function asAnn(directory: string, line: string): readonly string[] {
  // Let ann traverse the checkout's parent directories, which may be private.
  const passing = '--inh-caps=+dac_read_search --ambient-caps=+dac_read_search';
  const script = `cd "$0/shared/home/ann" && PATH="$0/batch/bin:$PATH" HOME=/home/ann exec setpriv --reuid=${ann.uid} --regid=${ann.uid} --clear-groups ${passing} sh -c "$1"`;
  return ['-c', script, directory, line];
}

export const timeout = { timeout: timeoutFactor * 120_000, interval: 500 } as const;
export const bothIdle = 'n1 idle none\nn2 idle none';

const ids = { n1: 1, n2: 2 } as const;
export type NativeNode = keyof typeof ids;
const names: readonly NativeNode[] = ['n1', 'n2'];

/** Run Slurm without systemd or cgroup controllers, which the host may not delegate. */
const withoutSystemd = {
  'cgroup.conf':
    'CgroupPlugin=cgroup/v2\nIgnoreSystemd=yes\nConstrainCores=no\nConstrainRAMSpace=no\nConstrainSwapSpace=no\n',
  'slurm.conf': ['TaskPlugin=task/none', 'JobAcctGatherType=jobacct_gather/none'],
};

export class NativeQueue {
  readonly directory: string;
  readonly log: string;
  /** Per-node report overrides. The default is an idle node with the host's hardware. */
  readonly told: Record<NativeNode, Partial<AgentReport> & { readonly block?: boolean }> = { n1: {}, n2: {} };
  private readonly prefix = `fq${process.pid}`;
  private readonly cgroup: string;
  private readonly nodes = new Map<NativeNode, { readonly child: ChildProcess; readonly reporter: NodeJS.Timeout }>();
  private server: ChildProcess | undefined;

  constructor(name: string, packages: readonly string[] = [], settings = {}) {
    this.directory = makeBatchFarm(name, { packages, boots: false, settings });
    this.log = join(this.directory, 'serve.log');
    this.cgroup = join(
      execFileSync('findmnt', ['-nfo', 'TARGET', '-t', 'cgroup2'], { encoding: 'utf8' }).trim(),
      this.prefix,
    );
    mkdirSync(join(this.directory, 'batch', 'conf'), { recursive: true });
    this.writeConf('cgroup.conf', withoutSystemd['cgroup.conf']);
    this.addToSlurmConf('');
    for (const path of [checkpointsPath, '/home'])
      mkdirSync(sharedDirectory(this.directory, path), { recursive: true });
    makeSpaces(['server', ...names].map((each) => this.space(each)));
    const server = ['-n', this.space('server')];
    ip(...server, 'link', 'add', 'farm0', 'up', 'type', 'bridge');
    ip(...server, 'address', 'add', '10.11.0.1/24', 'broadcast', '+', 'dev', 'farm0');
    for (const node of names) {
      ip(
        ...server,
        'link',
        'add',
        node,
        'up',
        'master',
        'farm0',
        'type',
        'veth',
        'peer',
        'name',
        'eth0',
        'netns',
        this.space(node),
      );
      ip('-n', this.space(node), 'address', 'add', `10.11.0.1${ids[node]}/24`, 'dev', 'eth0');
      ip('-n', this.space(node), 'link', 'set', 'eth0', 'up');
    }
  }

  /** Writes these lines to batch/conf/slurm.conf, replacing those of the previous call. */
  addToSlurmConf(lines: string): void {
    const needed = withoutSystemd['slurm.conf'].filter((line) => !lines.includes(line.replace(/=.*/, '=')));
    this.writeConf('slurm.conf', `${lines}\n${needed.join('\n')}\n`);
  }

  /** Writes a file of batch/conf/. */
  writeConf(name: string, text: string): void {
    writeFileSync(join(this.directory, 'batch', 'conf', name), text);
  }

  /** Returns the path on the server of a file in ann's home. */
  home(name: string): string {
    return join(sharedDirectory(this.directory, '/home'), ann.name, name);
  }

  space(name: string): string {
    return `${this.prefix}-${name}`;
  }

  startServer(): void {
    const out = openSync(this.log, 'a');
    const words = [process.execPath, command, '-C', this.directory, 'serve', '--only', 'http', '--log-format', 'json'];
    this.server = spawn('nsenter', [`--net=/run/netns/${this.space('server')}`, ...words], {
      stdio: ['ignore', out, out],
    });
  }

  async endServer(signal: NodeJS.Signals): Promise<void> {
    await end(this.server, signal);
  }

  /** Starts a node. `files` override its overlay files. */
  boot(node: NativeNode, files: Readonly<Record<string, string>> = {}): void {
    const root = join(this.directory, '.nodes', node);
    rmSync(root, { recursive: true, force: true });
    const { overlay } = new LiveFarm({ directory: this.directory, builtinOverlays, programFiles: [], log: () => {} })
      .published;
    const tag = `$$HOST=${node}$$`;
    const ofNode = overlay.filter(({ path }) => path.endsWith(tag) && /^etc\/(pam\.d|ssh)\//.test(path));
    const common = overlay.filter(({ path }) => !basename(path).includes('$$'));
    for (const { path: tagged, body, mode, isPrepended } of [...common, ...ofNode]) {
      const path = tagged.replace(tag, '');
      const ofImage = join(this.directory, 'images/debian-13/current/root', path);
      if (isPrepended && !existsSync(ofImage)) continue;
      mkdirSync(dirname(join(root, path)), { recursive: true });
      if (body.kind === 'symlink') symlinkSync(body.target, join(root, path));
      else if (body.kind === 'bytes') writeFileSync(join(root, path), files[path] ?? body.bytes, { mode });
      if (isPrepended) appendFileSync(join(root, path), readFileSync(ofImage));
    }
    const cgroup = join(this.cgroup, node);
    if (existsSync(cgroup)) removeCgroup(cgroup);
    mkdirSync(cgroup, { recursive: true });
    const unshare = ['unshare', '--mount', '--pid', '--uts', '--fork', '--kill-child'];
    const inCgroup = ['sh', '-c', 'echo 0 >"$0/cgroup.procs" && exec unshare --cgroup "$@"', cgroup];
    const words = [
      `--net=/run/netns/${this.space(node)}`,
      ...unshare,
      ...inCgroup,
      join(top, 'test/support/slurm-node.sh'),
      this.directory,
      node,
      root,
    ];
    const out = openSync(`${root}.log`, 'a');
    const child = spawn('nsenter', words, { stdio: ['ignore', out, out] });
    // On a busy host, waiting reports would pile up, and the server would hear minutes late what a test has changed.
    let pending: Promise<unknown> | undefined;
    const reporter = setInterval(() => {
      pending ??= this.report(node, 'up').finally(() => (pending = undefined));
    }, 1000);
    this.nodes.set(node, { child, reporter });
  }

  /** Shuts a node down with a final agent report. */
  async shutDown(node: NativeNode): Promise<void> {
    const { child, reporter } = this.nodes.get(node) ?? {};
    this.nodes.delete(node);
    clearInterval(reporter);
    await end(child, 'SIGKILL');
    await waitForMatch(() => readFile(join(this.cgroup, node, 'cgroup.events'), 'utf8'), /populated 0/);
    await this.reported;
    await this.report(node, 'leaving');
  }

  private reported: Promise<unknown> = Promise.resolve();

  /** Queues a report. It is lost if the server is down, as with a real agent. */
  private report(node: NativeNode, stage: AgentReport['stage']): Promise<unknown> {
    const { block = false, ...told } = this.told[node];
    const id = ids[node];
    const facts = { flags: { ...noFlags, block }, guests: 0, version: '1', speed: 1, cpus: 1, measures: undefined };
    const report: AgentReport = {
      ...idleReport,
      name: node,
      id,
      stage,
      seen: [{ id, state: 'alive', age: 0, facts }],
      hardware: ownHardware(),
      ...told,
    };
    const curl = [
      'curl',
      '--silent',
      '--noproxy',
      '*',
      '--max-time',
      '5',
      '--data-binary',
      JSON.stringify(report),
      'http://10.11.0.1/agent/report',
    ];
    this.reported = this.reported.then(() => Promise.allSettled([this.inside(node, curl)]));
    return this.reported;
  }

  private async inside(name: string, words: readonly string[]): Promise<string> {
    const { stdout } = await promisify(execFile)('nsenter', [`--net=/run/netns/${this.space(name)}`, ...words], {
      timeout: 180_000,
    });
    return stdout.trim();
  }

  /** Runs a line on the server as ann, and returns its output. */
  ann(line: string): Promise<string> {
    return this.inside('server', ['sh', ...asAnn(this.directory, line)]);
  }

  /** Runs a line on the server as root, in the farm's directory, with `farm` and Slurm's commands. */
  root(line: string): Promise<string> {
    return this.inside('server', [
      'sh',
      '-c',
      `cd "$0" && PATH="$0/batch/bin:$1:$PATH" && { ${line}\n}`,
      this.directory,
      dirname(command),
    ]);
  }

  /** Runs a line as root of a node. */
  onNode(node: NativeNode, line: string): Promise<string> {
    const pid = this.nodes.get(node)?.child.pid;
    const init = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim();
    return this.inside(node, ['nsenter', '--target', init, '--mount', '--pid', '--uts', 'sh', '-c', line]);
  }

  /** Returns each node's name, state and reason from sinfo. */
  states(): Promise<string> {
    return this.root("sinfo -h -N -p all -o '%N %T %E' 2>&1 || true");
  }

  /** Returns the lines of `farm doctor` about the queue. */
  doctor(): Promise<string> {
    return this.root('farm doctor | grep batch');
  }

  /** Starts the server and all nodes, and waits until they are idle. */
  async start(): Promise<void> {
    this.startServer();
    for (const node of names) this.boot(node);
    // Nodes show 1 MB until Slurm is reconfigured with their hardware, during which commands may fail.
    await waitForMatch(() => this.root('sinfo -h -N -p all -o %m || true'), /^\d\d+\n\d\d+$/);
    await waitForMatch(() => this.states(), new RegExp(`^${bothIdle}$`));
  }

  async close(): Promise<void> {
    for (const node of [...this.nodes.keys()]) await this.shutDown(node);
    await this.endServer('SIGTERM');
    removeNamespaces(['server', ...names].map((each) => this.space(each)));
    if (existsSync(this.cgroup)) removeCgroup(this.cgroup);
  }
}

/** Polls until the text matches. Avoids `expect`, because a benchmark also uses this file. */
async function waitForMatch(read: () => Promise<string>, form: RegExp): Promise<void> {
  const until = Date.now() + timeout.timeout;
  for (let text = await read(); !form.test(text); text = await read()) {
    if (Date.now() > until) throw new Error(`expected ${form}, and got: ${text}`);
    await delay(timeout.interval);
  }
}

async function end(child: ChildProcess | undefined, signal: NodeJS.Signals): Promise<void> {
  if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
  child.kill(signal);
  await once(child, 'exit');
}

function removeCgroup(path: string): void {
  for (const entry of readdirSync(path, { withFileTypes: true }))
    if (entry.isDirectory()) removeCgroup(join(path, entry.name));
  rmdirSync(path);
}
