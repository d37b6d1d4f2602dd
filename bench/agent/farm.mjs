// A farm of real agents, each in its own namespaces and cgroup, on a copy-on-write view of this machine's root. Its
// server only takes their reports, and gives out the keys of a sealed farm.
import { execFileSync, spawn } from 'node:child_process';
import { hash } from 'node:crypto';
import { once } from 'node:events';
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { within } from '../support/smoke.mjs';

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
  /** @type {Map<number, { takesJobs: boolean, counts: { alive: number } }>} */
  #reports = new Map();
  /** @type {number[]} */
  #pids = [];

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
      const id = Number(request.socket.remoteAddress?.split('.')[3]);
      if (request.url === '/agent/report') this.#reports.set(id, JSON.parse(body));
      response.end(request.url?.startsWith('/agent/pair-keys') ? this.#pairKeys(id, request.url) : 'noted\n');
    });
    await once(server.listen(80, `10.${number}.1.1`), 'listening');
    for (let id = 1; id <= size; id++) await this.#startAgent(id);
  }

  /** Throws unless every agent takes jobs and sees all others. */
  check() {
    const { size, build } = this.plan;
    const ready = this.#reports.values().filter(({ takesJobs, counts }) => takesJobs && counts.alive === size - 1);
    if (ready.toArray().length < size) throw new Error(`the ${size} agents of ${build.name} are no complete cluster`);
  }

  /** Returns the mean CPU time of an agent and its children so far, in milliseconds. */
  cpuMs() {
    const stat = readFileSync(join(this.#places.cgroups, String(this.plan.number), 'cpu.stat'), 'latin1');
    return Number(/^usage_usec (\d+)/.exec(stat)?.[1]) / 1000 / this.plan.size;
  }

  /** Returns the memory of the last agent that is no mapped file. */
  ownMiB() {
    return Number(/^RssAnon:\s+(\d+)/m.exec(readFileSync(`/proc/${this.#pids.at(-1)}/status`, 'latin1'))?.[1]) / 1024;
  }

  #pairKeys(/** @type {number} */ caller, /** @type {string} */ url) {
    const ids = Array.from({ length: this.plan.size }, (_, index) => index + 1).filter((id) => id !== caller);
    const keys = ids.map((id) => ({ id, key: hash('sha256', [id, caller].sort().join()) }));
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
      'etc/farm/key': 'c0ffee00'.repeat(8),
      'etc/openmosix/openmosix.config': 'ADOPT=users\nPEOPLEFIRST=yes\n',
      'usr/lib/farm/runtime/node/version': '',
      'usr/lib/farm/runtime/bin/node': '',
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

  async #startAgent(/** @type {number} */ id) {
    const { number, build, isSealed } = this.plan;
    const name = `f${number}n${id}`;
    const address = `10.${number}.0.${id}`;
    ip(`netns add ${name}`);
    ip(`link add ${name} up master farm${number} type veth peer name eth0 netns ${name}`);
    for (const words of [`address add ${address}/16 dev eth0`, 'link set eth0 up', 'link set lo up'])
      ip(`-n ${name} ${words}`);
    const cgroup = join(this.#places.cgroups, String(number), String(id));
    mkdirSync(cgroup, { recursive: true });
    const enter = [/* sh */ 'echo 0 > "$0/cgroup.procs" && exec "$@"', cgroup, 'nsenter', `--net=/run/netns/${name}`];
    const script = ['unshare', '--mount', '--cgroup', 'sh', join(import.meta.dirname, 'node.sh')];
    const args = [this.#root, this.#places.desktop, address, `10.${number}.1.1`, isSealed ? 'yes' : 'no'];
    const agent = spawn('sh', ['-c', ...enter, ...script, ...args], {
      stdio: ['ignore', 'inherit', 'pipe'],
      detached: true,
    });
    this.#pids.push(agent.pid ?? 0);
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
