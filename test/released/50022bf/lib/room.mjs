// What the checks and the maker of this fixture share, beside ../../lib/world.mjs: commands, HTTP requests, reports of
// agents, and accounts of their own.

import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import manifest from '../../../../package.json' with { type: 'json' };
import { tookUpgradeStep } from '../../lib/upgrade-step.mjs';
import { env, machines, makeWorld, nfs, server } from '../../lib/world.mjs';

/** n2 has two cards. It boots from its second one, which is that of `machines`. */
export const firstCard = { card: 'farm0', mac: '52:54:00:11:01:02' };
/** Options of udhcpc with which it asks as a boot ROM does. */
export const asRom = ['-V', 'PXEClient:Arch:00000:UNDI:002001'];

/**
 * Makes the machines, and hides this machine's name, accounts and ssh settings. Root's home is in `top`. Only for the
 * namespaces of check.sh.
 */
export function makeRoom(top) {
  makeWorld(['n1', 'n2', 'kiosk', 'laptop']);
  env.HOME = join(top, 'home');
  const own = join(top, 'etc');
  for (const path of [env.HOME, join(own, 'ssh'), '/run/sshd']) mkdirSync(path, { recursive: true, mode: 0o755 });
  writeFileSync(
    join(own, 'passwd'),
    `root:x:0:0::${env.HOME}:/bin/sh\nsshd:x:100:65534::/run/sshd:/bin/false\nnobody:x:65534:65534::/:/bin/false\n`,
  );
  writeFileSync(join(own, 'group'), 'root:x:0:\nnogroup:x:65534:\n');
  writeFileSync(join(own, 'shadow'), 'root:*:::::::\n');
  for (const name of ['passwd', 'group', 'shadow', 'ssh'])
    execFileSync('mount', ['--bind', join(own, name), `/etc/${name}`]);
  writeFileSync('/proc/sys/kernel/hostname', 'room-server');
}

/** Runs a program while the log of a server is still read. Returns its output, its complaints and its status. */
export function run(program, args, { input = '', ...options } = {}) {
  return new Promise((resolve, reject) => {
    const child = spawn(program, args, { env, timeout: 120_000, ...options });
    const said = { out: '', complaint: '' };
    child.stdout.setEncoding('utf8').on('data', (text) => (said.out += text));
    child.stderr.setEncoding('utf8').on('data', (text) => (said.complaint += text));
    child.stdin.on('error', () => {}).end(input); // most programs read nothing
    child.on('error', reject).on('close', (status) => resolve({ ...said, status }));
  });
}

export async function ask(farm, args, options) {
  const once = () => run(process.execPath, [farm.command, '-C', farm.directory, ...args], options);
  const first = await once();
  return tookUpgradeStep(farm.directory, first.complaint) ? once() : first;
}

/** Returns the value of a text that is JSON, or else the text. */
export function parsed(text) {
  try {
    return JSON.parse(text);
  } catch {
    return text;
  }
}

/** Makes a request from the server itself, or `from` a machine. Returns status, headers in small letters, and body. */
export async function request(
  path,
  { from, secure = false, method = 'GET', token, body, headers = [], seconds = 30 } = {},
) {
  const args = [
    ...['-sSki', '--max-time', String(seconds), '-X', method, ...headers.flatMap((header) => ['-H', header])],
    ...(token === undefined ? [] : ['-H', `Authorization: Bearer ${token}`]),
    ...(body === undefined ? [] : ['-H', 'Content-Type: application/json', '--data-binary', JSON.stringify(body)]),
    `${secure ? `https://${server}:8443` : `http://${server}:8088`}${path}`,
  ];
  const { out } = await (from === undefined ? run('curl', args) : run('ip', ['netns', 'exec', from, 'curl', ...args]));
  const end = out.indexOf('\r\n\r\n');
  return {
    status: Number(out.split(' ', 2)[1]),
    head: out.slice(0, end).toLowerCase(),
    body: parsed(out.slice(end + 4)),
  };
}

/** Sends a signed report as today's agent does, since the checks need a running node. */
export async function report(farm, name, more = {}) {
  // Node.js takes long to strip types, so only the parts that report load these.
  const { nonceHeader, signatureHeader, signReport } = await import(
    '../../../../src/cluster/messages/server/signature.ts'
  );
  const { agentProtocol } = await import('../../../../src/cluster/protocol.ts');
  const { readKey } = await import('../../../../src/config/edit/key-file.ts');
  const { nodesKey } = await import('../../../../src/overlays/values.ts');
  const id = ['n1', 'n2', 'kiosk'].indexOf(name) + 1;
  const flags = { stay: false, lstay: false, block: false, quiet: false, nomfs: false, expel: false };
  const measures = {
    load: 50,
    utilization: 0.5,
    memory: { total: 2 ** 30, free: 2 ** 29, usable: 2 ** 28, swapTotal: 0, swapFree: 0 },
    rates: { networkIn: 1, networkOut: 2, diskRead: 3, diskWrite: 4 },
    pressure: { cpu: 1, memory: 2, io: 3 },
  };
  const { version } = manifest;
  const body = {
    name,
    id,
    incarnation: 9,
    stage: 'up',
    system: 'running',
    uptime: 100,
    load: 50,
    cpus: 2,
    memory: { total: 2 ** 30, available: 2 ** 29 },
    counts: { unknown: 0, alive: 0, suspect: 0, dead: 0, left: 0 },
    members: [],
    version,
    protocol: agentProtocol,
    takesJobs: true,
    failedUnits: [],
    people: [],
    uses: [],
    jobs: [],
    hardware: { sockets: 1, cores: 8, threads: 2, memoryMiB: 11_900, features: ['amd', 'avx2'] },
    seen: [{ id, state: 'alive', age: 0, facts: { flags, guests: 0, version, speed: 10_000, cpus: 2, measures } }],
    ...more,
  };
  const send = (nonce) => {
    const signature = signReport(nodesKey(readKey(farm.directory)), nonce, Buffer.from(JSON.stringify(body)));
    const headers = [`${nonceHeader}: ${nonce}`, `${signatureHeader}: ${signature}`];
    return request('/agent/report', { from: name, method: 'POST', body, headers });
  };
  const { head } = await send('none');
  return send(new RegExp(`^${nonceHeader}: (\\w+)`, 'm').exec(head)?.[1]);
}

/** Returns the first result of `look` that is neither undefined nor false, or that of its last try. */
export async function until(look, seconds = 30) {
  for (let tries = seconds * 5; ; tries -= 1) {
    const seen = await look();
    if ((seen !== undefined && seen !== false) || tries === 0) return seen;
    await delay(200);
  }
}

/** Returns the texts of files, by their paths, as a node reads them. */
export function read(name, paths, mount = '/') {
  const answers = nfs(name, [{ deed: 'mount', path: mount }, ...paths.map((path) => ({ deed: 'read', path }))]);
  return Object.fromEntries(paths.map((path, index) => [path, answers[index + 1]]));
}

/** Sends NFS calls of a node byte for byte; see repeat.mjs. Returns their statuses. */
export function send(name, calls) {
  const program = fileURLToPath(new URL('repeat.mjs', import.meta.url));
  const words = [process.execPath, program, server, machines[name].address, JSON.stringify(calls)];
  const { stdout, stderr, status } = spawnSync('ip', ['netns', 'exec', name, ...words], {
    encoding: 'utf8',
    env,
    timeout: 60_000,
  });
  if (status !== 0) throw new Error(`NFS of ${name}: ${stderr.trim()}`);
  return JSON.parse(stdout);
}

/**
 * Starts an ssh server on n1 with the host key and root's keys that n1 gets from the farm. Returns a function that ends
 * it.
 */
export async function startSshd(place) {
  mkdirSync(place);
  const [key, allowed] = Object.values(read('n1', ['/etc/ssh/ssh_host_ed25519_key', '/etc/ssh/farm_authorized_keys']));
  writeFileSync(join(place, 'key'), String(key), { mode: 0o600 });
  writeFileSync(join(place, 'allowed'), String(allowed));
  const settings = [
    `HostKey ${join(place, 'key')}`,
    `AuthorizedKeysFile ${join(place, 'allowed')}`,
    'StrictModes no',
    'PidFile none',
  ];
  writeFileSync(
    join(place, 'config'),
    `${[...settings, 'PasswordAuthentication no', 'Subsystem sftp internal-sftp'].join('\n')}\n`,
  );
  const child = spawn('ip', ['netns', 'exec', 'n1', '/usr/sbin/sshd', '-D', '-f', join(place, 'config')], {
    env,
    stdio: 'ignore',
  });
  await until(async () => (await run('ip', ['netns', 'exec', 'n1', 'ss', '-Hltn', 'sport', '22'])).out !== '');
  return () => child.kill();
}
