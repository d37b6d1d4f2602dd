// Follows docs/server/second-server.md with two servers, real sshd and restic, and a node that holds handles and locks.
import { spawnSync } from 'node:child_process';
import {
  existsSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { uptime } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { standbyFile } from '../../../../src/features/standby/records.ts';
import { documentedCommands } from '../../../support/documented.ts';
import { makeImage } from '../../../support/made-image.ts';
import { bundle, inside, ip } from '../../support/namespaces.ts';
import { Machine } from '../sealed/sealed-farm.ts';
import { patiently, project, Running, recentRestic, Server, Switch, startNode } from './standby-machines.ts';

const isRoot = process.getuid?.() === 0;
if (!isRoot && process.env['CI'] !== undefined) throw new Error('the tests of a standby need root');

const page = readFileSync(join(project, 'docs/server/second-server.md'), 'utf8');
/** test/long/failover.test.ts runs the commands of that section. */
const chapter = documentedCommands(page.replace(/^## Automatic failover$.*?^(?=## )/ms, ''));
const typed = new Set<string>();

/** Returns the chapter's command that ends so. */
function documented(end: string): string {
  const command = chapter.find((each) => each.command.endsWith(end))?.command;
  if (command === undefined) throw new Error(`the chapter has no ${end}`);
  typed.add(command);
  return command;
}

const config = `name: lab
nfs: { processes: 1 }
sealed: false
networks:
  main: { interface: eth1, address: 10.11.0.1/24 } # the classroom
profiles:
  default: { root_access: { privileged: false }, shared: [{ path: /home, squash: none, privileged: false }] }
nodes:
  n1: { id: 1, mac: "52:54:00:00:01:01", ip: 10.11.0.11 }
  n2: { id: 2, mac: "52:54:00:00:01:02", ip: 10.11.0.12 }
`;
const stale = 'status 70';
const serve = 'farm -C /srv/lab serve';

let network: Switch;
let one: Server;
let two: Server;
let serving: Running;
let version: string;
let node: ReturnType<typeof startNode>;
const spaces = { n1: '', n2: '' };

/** The MAC address to which a node sends what is for the server. */
function serverMacOf(space: string): string | undefined {
  return /lladdr (\S+)/.exec(ip('-n', space, 'neighbour', 'show', '10.11.0.1').toString())?.[1];
}

function fromServer(space: string, path: string): Promise<string> {
  return inside(space, 'curl', ['-sS', '--noproxy', '*', `http://10.11.0.1${path}`]);
}

function pageProblems(): Promise<string> {
  return fromServer(spaces.n2, '/api/v1/room');
}

/** Runs a real agent on a node with this uptime. Its sysrq trigger is a plain file, whose content is returned. */
async function startAgent(name: 'n1' | 'n2', id: number, uptimeSeconds: number): Promise<() => string> {
  const at = (file: string): string => join(network.top, `${name}.${file}`);
  const key = one.start(`farm -C /srv/lab overlay show /etc/farm/key --node ${name}`);
  await key.ended;
  writeFileSync(at('key'), key.output, { mode: 0o600 });
  writeFileSync(at('map'), `${id} 10.11.0.1${id} 1\n`);
  writeFileSync(at('env'), `FARM_SERVER=10.11.0.1\nFARM_ADDRESS=10.11.0.1${id}\n`);
  writeFileSync(at('sysrq'), '');
  writeFileSync(at('config'), 'MFS=no\n');
  const script = /* sh */ `mount -t tmpfs none /run && hostname "$4" &&
    exec "$2" "$3" --key-file "$1.key" --map "$1.map" --boot-env "$1.env" --state-dir "$1.state" \\
      --sysrq "$1.sysrq" --socket /run/agent.sock --config "$1.config" --hpc none --report-interval 500`;
  const clock = ['--time', '--fork', `--boottime=${Math.ceil(uptimeSeconds - uptime())}`];
  const args = [join(network.top, name), process.execPath, join(project, 'dist/agent/farm-agent.mjs'), name];
  const enter = ['netns', 'exec', spaces[name], 'unshare', '--mount', '--uts', ...clock];
  await new Running('ip', [...enter, 'sh', '-c', script, 'sh', ...args]).prints('agent.started');
  await expect.poll(() => fromServer(spaces[name], '/status'), patiently).toMatch(new RegExp(`"hostname": ?"${name}"`));
  return () => readFileSync(at('sysrq'), 'utf8');
}

function plugInNode(name: 'n1' | 'n2', id: number): void {
  spaces[name] = network.add(name, 'eth0', [`10.11.0.1${id}`]);
  ip('-n', spaces[name], 'link', 'set', 'eth0', 'address', `52:54:00:00:01:0${id}`);
  network.forward(name);
}

describe.skipIf(!isRoot)('a second server', { timeout: 240_000 }, () => {
  let sysrq: Record<'n1' | 'n2', () => string>;

  beforeAll(async () => {
    network = new Switch({ one: '10.11.0.2', two: '10.11.0.3' });
    one = new Server(network, 'one', { nic: 'eth1' });
    two = new Server(network, 'two', { nic: 'eno1', restic: recentRestic() });
    await Promise.all([one.boot('10.11.0.1', '10.11.0.2'), two.boot('10.11.0.3')]);
    for (const name of ['one', 'two']) network.forward(name);
    plugInNode('n1', 1);
    plugInNode('n2', 2);
    one.put('farm.yaml', config);
    one.put('state/key', `${'5a'.repeat(32)}\n`);
    version = await makeImage(one.at('images'), { name: 'debian-13', files: { 'etc/issue': 'Debian\n' } });
    serving = one.start(serve);
    const program = join(network.top, 'node.mjs');
    await bundle(new URL('standby-node.ts', import.meta.url), program);
    await serving.prints('serve.ready');
    node = startNode(spaces.n1, program, '10.11.0.11');
    expect([await node('mount', '', `/debian-13/${version}`), await node('mount', '/home', '/home')]).toEqual([0, 0]);
  });

  afterAll(() => network.remove());

  it('takes over on shared storage, where the node keeps its files and reclaims its lock', async () => {
    const other = new Server(network, 'other', { nic: 'eth1', disk: one.disk });
    await other.boot();
    network.forward('other');
    await node('write', '/home/thesis', 'chapter 1');
    await node('write', '/etc/motd', 'private');
    const waiting = other.start(documented('--wait-for-address'));
    await waiting.prints('serve.waiting');
    expect(await node('lock', '/home/thesis', '1')).toBe('GRANTED');
    // Only an announcement can now change where the node sends its calls.
    ip('-n', spaces.n1, 'ntable', 'change', 'name', 'arp_cache', 'dev', 'eth0', 'base_reachable', '3600000');
    network.cutPower('one');
    await serving.ended;
    ip('-n', other.space, 'address', 'add', '10.11.0.1/24', 'dev', 'eth1');
    await waiting.prints('serve.ready');
    await expect.poll(() => serverMacOf(spaces.n1), patiently).toBe(other.mac());
    await node('reconnect');
    expect([await node('read', '/home/thesis'), await node('read', '/etc/motd')]).toEqual(['chapter 1', 'private']);
    expect(await node('notice')).toBe('10.11.0.1');
    expect(await node('reclaim', '/home/thesis', '1')).toBe('GRANTED');
    network.cutPower('other');
    await waiting.ended;

    // From here on, the node's first lock comes after the standby's copy.
    rmSync(one.at('state/locks-monitored'));
    await one.boot('10.11.0.1', '10.11.0.2');
    network.forward('one');
    serving = one.start(serve);
    await expect.poll(() => serverMacOf(spaces.n1), patiently).toBe(one.mac());
    await node('reconnect');
  });

  it('makes a standby only of an empty directory, and does not count its copy as a backup', async () => {
    two.put('notes', 'mine');
    expect(await one.run(documented('init two'))).toMatch(/\/srv\/lab is not empty.*status 2$/s);
    rmSync(two.at('notes'));
    for (const name of ['left', 'right', 'gone', 'same']) {
      await node('write', `/home/${name}`, name.padEnd(5));
      utimesSync(one.at(`shared/home/${name}`), 1e9, 1e9);
    }
    expect(await one.run(documented('init two'))).toMatch(/the standby has \d+ files.*status 0$/s);
    expect(one.unitFile('calls')).toContain('restart farm-standby.timer');
    expect(two.unitFile('calls')).toContain('restart farm-standby-watch.service');
    expect(existsSync(one.at('state/backup/last'))).toBe(false);
    expect(await two.run(documented('status'))).toMatch(/is the standby: the copy is \d+ s old.*status 0$/s);
    expect(await two.run(serve)).toMatch(/is a standby.*status 2$/s);
  });

  it('warns of an old copy in farm doctor and on the page, until the timer has synced', async () => {
    const file = standbyFile(one.at(''));
    file.write({ ...file.read()!, copyTime: Date.now() - 3_600_000 });
    expect(await one.run('farm -C /srv/lab doctor')).toMatch(/warn +standby +the standby's copy .* out of date/);
    await expect.poll(pageProblems, patiently).toContain('out of date');
    expect(await one.startUnit('farm-standby.service').result()).toMatch(/status 0$/);
    await expect.poll(pageProblems, patiently).not.toContain('out of date');
  });

  it('writes only what has changed, also if size and time are the same', async () => {
    const copied = (name: string): string => two.at(`.standby/a/shared/home/${name}`);
    const born = (): bigint => statSync(copied('same'), { bigint: true }).birthtimeNs;
    const before = born();
    const home = (name: string): string => one.at(`shared/home/${name}`);
    renameSync(home('left'), home('gone'));
    renameSync(home('right'), home('left'));
    renameSync(home('gone'), home('right'));
    await node('write', '/home/thesis', 'chapter 2');
    await node('write', '/etc/motd', 'changed');
    expect(await one.run(documented('sync'))).toMatch(/status 0$/);
    expect(born()).toBe(before);
    expect(readdirSync(copied(''))).toEqual(['left', 'right', 'same', 'thesis']);
    expect(readFileSync(copied('left'), 'utf8')).toBe('right');
  });

  it('does not let a restored backup replace the copy', async () => {
    one.put('../password', 'secret\n');
    expect(await one.run('farm -C /srv/lab backup --to /srv/backups --password-file /srv/password')).toMatch(
      /status 0$/,
    );
    const from = '--from /srv/backups --password-file /srv/password';
    expect(await one.run(`farm restore ${from} --to /srv/restored`)).toContain('two is no longer synced');
    expect(await one.run('farm -C /srv/restored standby sync')).toMatch(/has no standby.*status 2$/s);
  });

  it('refuses to take over while the server answers, or without a link', async () => {
    expect(await two.run(documented('take-over'))).toMatch(new RegExp(`still answers: ${one.mac()}.*status 2$`, 's'));
    network.cable('two', 'down');
    expect(await two.run(documented('take-over'))).toMatch(/eno1 has no link.*status 2$/s);
    network.cable('two', 'up');
    expect(existsSync(two.at('farm.yaml'))).toBe(false);
  });

  it('serves the last complete copy after a power cut, though the other is half restored', async () => {
    const [n1, n2] = await Promise.all([startAgent('n1', 1, 86_400), startAgent('n2', 2, 1)]);
    sysrq = { n1, n2 };
    await node('write', '/home/thesis', 'chapter 3');
    for (const path of ['/home/new', '/etc/new']) await node('write', path, 'after the copy');
    expect(await node('lock', '/home/thesis', '1')).toBe('GRANTED');
    rmSync(two.at('.standby/b/state'), { recursive: true }); // as an interrupted restore leaves it
    two.put('state/stray', '');
    network.cutPower('one');
    expect(await two.run(documented('take-over'))).toMatch(/the server now: the copy is \d+ s old.*status 0$/s);
    expect(readFileSync(two.at('farm.yaml'), 'utf8')).toBe(config.replace('eth1', '"eno1"'));
    expect(two.unitFile('calls')).toContain('restart farm.service');
    serving = two.startUnit('farm.service');
    await serving.prints('serve.ready');
    await expect.poll(() => serverMacOf(spaces.n1), patiently).toBe(two.mac());
    await node('reconnect');
    for (const path of ['/home/newer', '/etc/newer']) expect(await node('write', path, 'another file')).toBe(0);
    const expected = {
      '/home/thesis': 'chapter 2',
      '/etc/motd': 'changed',
      '/home/left': 'left ', // the handle has followed its file to the other name
      '/home/right': 'right',
      '/home/gone': stale,
      '/home/new': stale,
      '/etc/new': stale,
    };
    for (const [path, text] of Object.entries(expected)) expect([path, await node('read', path)]).toEqual([path, text]);
  });

  it('lets a node reclaim a lock that the copy does not know of', async () => {
    expect(await node('notice')).toBe('10.11.0.1');
    expect(await node('reclaim', '/home/thesis', '1')).toBe('GRANTED');
    expect(await node('lock', '/home/thesis', '2')).toMatch(/^DENIED/);
  });

  it('reboots the node that booted after the copy, and no other', async () => {
    await expect.poll(sysrq.n2, patiently).toBe('b');
    expect(sysrq.n1()).toBe('');
    network.cutPower('n2');
  });

  it('takes the address again when it is removed, as a starting systemd-networkd does', async () => {
    ip('-n', two.space, 'address', 'delete', '10.11.0.1/24', 'dev', 'eno1');
    await serving.prints('standby.address-restored');
    expect(two.addresses()).toEqual(['10.11.0.3', '10.11.0.1']);
    expect(await node('read', '/home/thesis')).toBe('chapter 2');
  });

  it('keeps the old server silent when it boots with its address behind a blocked port', async () => {
    await one.boot('10.11.0.1', '10.11.0.2');
    const old = one.start(serve);
    await old.prints('serve.ready');
    expect(ip('-n', one.space, 'link', 'show', 'eth1').toString()).toContain('NOARP');
    network.forward('one');
    expect(await old.result()).toMatch(/not the server any more.*status 2$/s);
    expect(old.output).not.toContain('standby.answering');
    expect(one.addresses()).toEqual(['10.11.0.2']);
    expect(serverMacOf(spaces.n1)).toBe(two.mac());
    expect(await one.run(documented('sync'))).toMatch(/not the server any more.*status 2$/s);
  });

  it('lets the old server neither make backups nor run the queue', async () => {
    for (const command of ['backup --to /srv/backups', 'batch serve'])
      expect(await one.run(`farm -C /srv/lab ${command}`)).toMatch(/not the server any more.*status 2$/s);
  });

  it('makes the old server the standby of a sealed farm, and keeps what it had', async () => {
    serving.child.kill();
    await serving.ended;
    network.cutPower('n1');
    rmSync(two.at('state/observed')); // or the seal would wait five minutes for n1
    plugInNode('n2', 2);
    two.put('farm.yaml', readFileSync(two.at('farm.yaml'), 'utf8').replace('sealed: false', 'sealed: true'));
    serving = two.startUnit('farm.service');
    await serving.prints('serve.ready');
    await serving.prints('standby.answering');
    const sealed = new Machine(spaces.n2, '10.11.0.12', () => {});
    expect(await sealed.boot()).toBe('registered');
    const root = (await sealed.nfs().mount(`/debian-13/${version}`)).handle!;
    const file = (await sealed.nfs().create(root, 'secret', { mode: 0o644 })).handle!;
    await sealed.nfs().write(file, 0, Buffer.from('in the tunnel'), 2);

    const output = await two.run(documented('init one'));
    expect(output).toMatch(/status 0$/);
    const [, kept = ''] = /kept there, in \/srv\/lab\/(\S+)/.exec(output) ?? [];
    expect(readFileSync(one.at(`${kept}/shared/home/thesis`), 'utf8')).toBe('chapter 3');
    expect(readdirSync(two.at('.standby'))).not.toContain('repository');
    const watch = one.startUnit('farm-standby-watch.service');
    ip('-n', one.space, 'address', 'add', '10.11.0.1/24', 'dev', 'eth1');
    await watch.prints('removed 10.11.0.1/24');

    network.cable('two', 'down');
    expect(await one.run(documented('take-over'))).toMatch(/status 0$/);
    expect(await watch.ended).toBe(0);
    const successor = one.startUnit('farm.service');
    await successor.prints('serve.ready');
    await successor.prints('standby.answering');
    expect((await sealed.nfs().read(file, 0, 100)).data?.toString()).toBe('in the tunnel');
    // A node whose tunnel the copy lacks has to ask outside it.
    expect(await fromServer(spaces.n2, '/take-over?uptime=100&agent=99')).toMatch(/^reboot [0-9a-f]{64}/);
  });

  it('ends a server that kept running when its cable is plugged in again', async () => {
    await serving.prints('standby.listening', 2);
    network.cable('two', 'up');
    expect(await serving.result()).toMatch(/not the server any more.*status 2$/s);
    expect(serving.output.split('standby.answering')).toHaveLength(2);
    expect(two.addresses()).toEqual(['10.11.0.3']);
  });

  it('has run all commands of the chapter, and written units that systemd accepts', () => {
    expect([...typed].sort()).toEqual(chapter.map(({ command }) => command).sort());
    const units = ['.service', '.timer', '-watch.service'].map((end) => `${network.top}/one-units/farm-standby${end}`);
    expect(spawnSync('systemd-analyze', ['verify', ...units], { encoding: 'utf8' }).stderr).toBe('');
  });
});
