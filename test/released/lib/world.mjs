// Makes a small network for one farm: this process's own network namespace is the server's, and each machine is another
// namespace. There is a bridge for each card in farm.yaml. Everything ends with the namespaces that check.sh has made
// around this program.
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { LineProgram } from './line-program.mjs';
import { tookUpgradeStep } from './upgrade-step.mjs';

/** The network cards in the fixture's farm.yaml, with the server's addresses. */
export const cards = { farm0: '10.11.0.1/24', farm1: '10.13.0.1/24', farm2: '10.14.0.1/24', farm3: '10.15.0.1/24' };

export const server = '10.11.0.1';

/**
 * Machines by name. `card` is the server's card on the same network; `address` is set before the machine asks by DHCP.
 */
export const machines = {
  n1: { card: 'farm0', mac: '52:54:00:11:00:01', address: '10.11.0.10' },
  n2: { card: 'farm0', mac: '52:54:00:11:00:02', address: '10.11.0.11' },
  kiosk: { card: 'farm0', mac: '52:54:00:11:00:03', address: '10.11.0.12' },
  laptop: { card: 'farm0', mac: '52:54:00:11:00:a1' },
  printer: { card: 'farm1', mac: '52:54:00:11:00:a2' },
};

const ip = (...args) => execFileSync('ip', args, { stdio: ['ignore', 'ignore', 'inherit'] });

/** Makes the bridges, and the machines in `names`. */
export function makeWorld(names = Object.keys(machines)) {
  ip('link', 'set', 'lo', 'up');
  for (const [card, address] of Object.entries(cards)) {
    // A bridge without a MAC address of its own takes the address of a port, and changes it with the ports: the
    // machines' ARP entries would be wrong.
    ip('link', 'add', card, 'address', `52:54:00:11:ff:0${card.at(-1)}`, 'type', 'bridge');
    ip('addr', 'add', address, 'dev', card);
    ip('link', 'set', card, 'up');
  }
  for (const name of names) addMachine(name, machines[name]);
}

export function addMachine(name, { card, mac, address }) {
  ip('netns', 'add', name);
  ip('-n', name, 'link', 'set', 'lo', 'up');
  ip('link', 'add', `v-${name}`, 'type', 'veth', 'peer', 'name', 'eth0', 'netns', name);
  ip('link', 'set', `v-${name}`, 'master', card, 'up');
  ip('-n', name, 'link', 'set', 'eth0', 'address', mac, 'up');
  if (address !== undefined) ip('-n', name, 'addr', 'add', `${address}/24`, 'dev', 'eth0');
}

/**
 * The environment of farm and of the clients: nothing of the user's own, except the variables of libfaketime, with
 * which a test turns the clock.
 */
export const env = {
  PATH: `/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin`,
  HOME: '/root',
  LANG: 'C.UTF-8',
  ...Object.fromEntries(
    ['LD_PRELOAD', 'FAKETIME', 'FAKETIME_NO_CACHE', 'FAKETIME_DONT_FAKE_MONOTONIC'].flatMap((name) =>
      process.env[name] === undefined ? [] : [[name, process.env[name]]],
    ),
  ),
};

/** Runs a program on a machine; returns its output, complaints and exit status. */
export function on(name, program, ...args) {
  const { stdout, stderr, status, error } = spawnSync('ip', ['netns', 'exec', name, program, ...args], {
    encoding: 'latin1',
    env,
    timeout: 20_000,
    maxBuffer: 2 ** 26,
  });
  if (error !== undefined) throw error;
  return { out: Buffer.from(stdout, 'latin1'), complaint: stderr, status };
}

const nfsProgram = fileURLToPath(new URL('nfs.mjs', import.meta.url));

/** The running nfs.mjs of each machine, since its start costs more than most of its questions. */
const nfsClients = new Map();

/** Makes NFS calls from a machine; nfs.mjs has the deeds that `ask` may list. */
export function nfs(name, ask, from = machines[name].address, to = server) {
  // `ip netns exec` would keep a copy of the mounts, and so the fixtures' disks in use.
  const start = () => new LineProgram('nsenter', [`--net=/run/netns/${name}`, process.execPath, nfsProgram], env);
  const client = nfsClients.getOrInsertComputed(name, start);
  const { answers, error } = client.ask({ server: to, from, ask });
  if (error === undefined) return answers;
  client.close();
  nfsClients.delete(name);
  throw new Error(`NFS of ${name}: ${error}`);
}

/** Runs udhcpc once; returns the address that the machine was given, or undefined. */
export function askAddress(name, ...options) {
  const { out, complaint } = on(
    name,
    'busybox',
    'udhcpc',
    '-i',
    'eth0',
    '-n',
    '-q',
    '-t',
    '4',
    '-T',
    '1',
    '-s',
    '/bin/true',
    ...options,
  );
  return /lease of ([\d.]+) obtained/.exec(`${out}${complaint}`)?.[1];
}

export class Farm {
  constructor(checkout, directory) {
    this.checkout = checkout;
    this.directory = directory;
    this.events = [];
  }

  get command() {
    return join(this.checkout, 'bin', 'farm');
  }

  /** Runs one of farm's commands; returns its output, complaints and exit status. */
  ask(...args) {
    const run = () =>
      spawnSync(process.execPath, [this.command, '-C', this.directory, ...args], {
        encoding: 'utf8',
        env,
        timeout: 60_000,
        maxBuffer: 2 ** 26,
      });
    const first = run();
    const { stdout, stderr, status } = tookUpgradeStep(this.directory, first.stderr) ? run() : first;
    return { out: stdout, complaint: stderr, status };
  }

  /** Runs a command like `ask`, returns only its output, and throws if the command fails. */
  do(...args) {
    const { out, complaint, status } = this.ask(...args);
    if (status !== 0) throw new Error(`farm ${args.join(' ')} ended with ${status}: ${complaint}`);
    return out;
  }

  async serve() {
    const seconds = 180;
    const child = spawn(process.execPath, [this.command, '-C', this.directory, 'serve', '--log-format', 'json'], {
      env,
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    this.child = child;
    this.ended = once(child, 'exit');
    let complaint = '';
    child.stderr.on('data', (text) => {
      complaint += text;
    });
    const lines = createInterface({ input: child.stdout });
    await new Promise((resolve, reject) => {
      const late = setTimeout(
        () => reject(new Error(`farm serve is not ready after ${seconds} s: ${complaint}`)),
        seconds * 1000,
      );
      const done = (then, value) => {
        clearTimeout(late);
        then(value);
      };
      lines.on('line', (line) => {
        const event = JSON.parse(line);
        this.events.push(event);
        if (event.event === 'serve.ready') done(resolve);
      });
      child.once('exit', (status) => done(reject, new Error(`farm serve ended with ${status}: ${complaint}`)));
    });
  }

  async stop(signal = 'SIGTERM') {
    this.child.kill(signal);
    const [status, by] = await this.ended;
    return by ?? status;
  }
}

/**
 * Runs a node's agent, with its state in `place`, until the server has its first report and `then` is done. Returns the
 * state that the agent leaves.
 */
export async function runAgent(farm, name, place, then = () => {}) {
  mkdirSync(place, { recursive: true });
  const { address } = machines[name];
  const [, key, map] = nfs(name, [
    { deed: 'mount', path: '/' },
    { deed: 'read', path: '/etc/farm/key' },
    { deed: 'read', path: '/etc/openmosix.map' },
  ]);
  writeFileSync(join(place, 'key'), key, { mode: 0o600 });
  writeFileSync(join(place, 'map'), map);
  writeFileSync(
    join(place, 'boot.env'),
    `FARM_SERVER=${server}:8088\nFARM_INTERFACE=eth0\nFARM_MAC=${machines[name].mac}\nFARM_ADDRESS=${address}\n`,
  );
  writeFileSync(join(place, 'config'), 'NODESPEED=12000\nMOSGATES=1\n');
  const files = {
    map: 'map',
    'key-file': 'key',
    'boot-env': 'boot.env',
    config: 'config',
    'state-dir': '.',
    socket: 'agent.sock',
  };
  const args = [
    ...Object.entries(files).flatMap(([option, file]) => [`--${option}`, join(place, file)]),
    '--hpc',
    'none',
    '--report-interval',
    '300',
  ];
  // The agent sees the node's host name, as on a machine.
  const start = [
    'netns',
    'exec',
    name,
    'unshare',
    '--uts',
    'sh',
    '-c',
    'echo "$0" >/proc/sys/kernel/hostname && exec "$@"',
    name,
    process.execPath,
    join(farm.checkout, 'dist/agent/farm-agent.mjs'),
    ...args,
  ];
  const child = spawn('ip', start, { env, stdio: ['ignore', 'ignore', 'pipe'] });
  let said = '';
  child.stderr.on('data', (text) => (said += text));
  const ended = once(child, 'exit');
  const heard = () => /"agent":/.test(String(on(name, 'curl', '-s', `http://${server}:8088/status`).out));
  for (let wait = 0; wait < 40 && child.exitCode === null && !heard(); wait += 1) await delay(250);
  await then();
  child.kill('SIGTERM');
  await ended;
  try {
    return JSON.parse(readFileSync(join(place, 'state.json'), 'utf8'));
  } catch (error) {
    throw new Error(`the agent kept nothing: ${said}`, { cause: error });
  }
}
