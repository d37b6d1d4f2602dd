// A farm with one real agent, in its own namespaces and cgroup, on a copy-on-write view of this machine's root. The other
// nodes are simulated. Its server only takes the reports, and gives out the keys of a sealed farm.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { within } from '../support/smoke.mjs';
import { addressOf, farmKey, pairKey, simulatePeers } from './peers.mjs';

/**
 * @typedef {{ name: string, source: string, node: string, program?: string }} Build a built checkout, the Node.js for
 *   its agent, and perhaps a program that runs in the agent's place
 * @typedef {{ build: Build, size: number, number: number, isSealed: boolean }} Plan
 * @typedef {{ scratch: string, desktop: string, cgroups: string }} Places
 */

const ip = (/** @type {string} */ words) => execFileSync('ip', words.split(' '));

export class AgentFarm {
  #places;
  #root;
  /** @type {{ takesJobs: boolean, counts: { alive: number } } | undefined} */
  #report;
  /** @type {number | undefined} */
  #pid;

  constructor(/** @type {Plan} */ plan, /** @type {Places} */ places) {
    this.plan = plan;
    this.#places = places;
    this.#root = join(places.scratch, `farm${plan.number}/root`);
  }

  async start() {
    const { number, size } = this.plan;
    this.#makeRoot();
    ip(`link add farm${number} up type bridge`);
    ip(`address add 10.${number}.1.1/16 dev farm${number}`);
    const server = createServer(async (request, response) => {
      const body = await text(request);
      if (request.url === '/agent/report') this.#report = JSON.parse(body);
      response.end(request.url?.startsWith('/agent/pair-keys') ? this.#pairKeys(request.url) : 'noted\n');
    });
    await once(server.listen(80, `10.${number}.1.1`), 'listening');
    for (let id = 1; id < size; id++) ip(`address add ${addressOf(this.plan, id)}/16 dev farm${number}`);
    await simulatePeers(this.plan);
    await this.#startAgent();
  }

  /** Throws unless the agent takes jobs and sees all others. */
  check() {
    const { size, build } = this.plan;
    if (this.#report?.takesJobs !== true || this.#report.counts.alive !== size - 1)
      throw new Error(`the ${size} nodes of ${build.name} are no complete cluster`);
  }

  /** Returns the CPU time of the agent and its children so far, in milliseconds. */
  cpuMs() {
    const stat = readFileSync(join(this.#places.cgroups, String(this.plan.number), 'cpu.stat'), 'latin1');
    return Number(/^usage_usec (\d+)/.exec(stat)?.[1]) / 1000;
  }

  /** Returns the memory of the agent that is no mapped file. */
  ownMiB() {
    return Number(/^RssAnon:\s+(\d+)/m.exec(readFileSync(`/proc/${this.#pid}/status`, 'latin1'))?.[1]) / 1024;
  }

  #pairKeys(/** @type {string} */ url) {
    const { size } = this.plan;
    const keys = Array.from({ length: size - 1 }, (_, index) => ({ id: index + 1, key: pairKey(index + 1, size) }));
    return JSON.stringify(url.includes('known=all') ? { stamp: 'all' } : { stamp: 'all', keys, trustsAll: true });
  }

  #makeRoot() {
    const { build, number, size } = this.plan;
    const [upper, work] = ['upper', 'work'].map((name) => join(dirname(this.#root), name));
    for (const directory of [upper, work, this.#root]) mkdirSync(String(directory), { recursive: true });
    execFileSync('mount', ['-t', 'overlay', '-o', `lowerdir=/,upperdir=${upper},workdir=${work}`, 'root', this.#root]);
    const programs = join(this.#root, 'usr/lib/farm');
    cpSync(join(build.source, 'dist/agent'), programs, { recursive: true });
    cpSync(join(build.source, 'templates/root/usr/lib/farm/start'), join(programs, 'start'));
    if (build.program !== undefined) cpSync(build.program, join(programs, 'farm-agent.mjs'));
    const files = {
      'etc/openmosix.map': `1 10.${number}.0.1 ${size}\n`,
      'etc/farm/key': farmKey,
      'etc/openmosix/openmosix.config': 'ADOPT=users\nPEOPLEFIRST=yes\n',
      'usr/lib/farm/runtime/node/version': '',
      'usr/lib/farm/runtime/bin/node': '',
      // An agent starts with `criu check`, which tries out features of the kernel that this machine depends on.
      'usr/lib/farm/runtime/bin/criu': '#!/bin/sh\necho Version: 4.1\n',
      // No systemd runs here, and the kernel may lack an NFS client for /hpc and /mfs, which idle nodes do not read.
      'usr/lib/farm/runtime/bin/systemctl': '#!/bin/sh\necho running\n',
      'usr/lib/farm/runtime/bin/mount':
        '#!/bin/sh\ncase "$*" in *mountport=*) ;; *) exec /usr/bin/mount "$@" ;; esac\n',
      'usr/lib/farm/runtime/bin/nsenter':
        '#!/bin/sh\ncase "$*" in *mountport=*) ;; *) exec /usr/bin/nsenter "$@" ;; esac\n',
    };
    for (const [path, contents] of Object.entries(files)) {
      mkdirSync(dirname(join(this.#root, path)), { recursive: true });
      writeFileSync(join(this.#root, path), contents, { mode: 0o700 });
    }
    execFileSync('mount', ['--bind', '-o', 'ro', build.node, join(programs, 'runtime/bin/node')]);
  }

  /** Starts the node with the highest id, since in a large farm only the first one reports the facts of all. */
  async #startAgent() {
    const { number, build, size, isSealed } = this.plan;
    const name = `agent${number}`;
    const address = addressOf(this.plan, size);
    ip(`netns add ${name}`);
    ip(`link add ${name} up master farm${number} type veth peer name eth0 netns ${name}`);
    for (const words of [`address add ${address}/16 dev eth0`, 'link set eth0 up', 'link set lo up'])
      ip(`-n ${name} ${words}`);
    const cgroup = join(this.#places.cgroups, String(number));
    mkdirSync(cgroup, { recursive: true });
    const enter = [/* sh */ 'echo 0 > "$0/cgroup.procs" && exec "$@"', cgroup, 'nsenter', `--net=/run/netns/${name}`];
    const script = ['unshare', '--mount', '--cgroup', 'sh', join(import.meta.dirname, 'node.sh')];
    const args = [this.#root, this.#places.desktop, address, `10.${number}.1.1`, isSealed ? 'yes' : 'no'];
    const agent = spawn('sh', ['-c', ...enter, ...script, ...args], {
      stdio: ['ignore', 'inherit', 'pipe'],
      detached: true,
    });
    this.#pid = agent.pid;
    let log = '';
    const started = new Promise((resolve, reject) => {
      agent.once('exit', () => reject(new Error(`an agent of ${build.name} has ended:\n${log}`)));
      agent.stderr.on('data', (chunk) => {
        log += chunk;
        if (log.includes('migration.started')) resolve(undefined);
      });
    });
    await within(120, `an agent of ${build.name}`, started).catch((cause) => {
      throw new Error(log, { cause });
    });
  }
}
