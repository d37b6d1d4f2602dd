// Runs `farm rollout` against a real server with simulated agents. The test plays each boot: it fetches the node's real
// menu, and lets the agent report the version that the menu names.
import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, readlinkSync, rmdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { loadFarm } from '../../../../src/config/config.ts';
import type { Progress } from '../../../../src/features/rollout/progress.ts';
import { fetchProgress } from '../../../../src/features/rollout/requests.ts';
import { rolloutsFile } from '../../../../src/features/rollout/store.ts';
import { openBuildDirectory, removeBuild } from '../../../../src/image/publish.ts';
import { dropStaged } from '../../../../src/nodes/images/change-images.ts';
import { openBrowser } from '../../../support/browser.ts';
import { command, farm } from '../../../support/farm-under-test.ts';
import { makeImage } from '../../../support/made-image.ts';
import type { AgentChange } from '../../../support/simulated-agents.ts';
import { type SimulatedRoom, serverAddress, simulateRoom } from '../../../support/simulated-room.ts';

const image = 'debian-13';
const soon = { timeout: 60_000, interval: 100 };
let room: SimulatedRoom;
const reports = new Map<string, AgentChange>();
const children: ChildProcess[] = [];
/** The number of the agents' lines that `restarts` has dealt with. */
let seenLines = 0;

async function makeVersion(content: string, link: 'current' | 'staged' = 'staged'): Promise<string> {
  const files = { 'etc/issue': content };
  return `${image}/${await makeImage(join(room.directory, 'images'), { name: image, files, link })}`;
}

const current = (): string => `${image}/${readlinkSync(join(room.directory, 'images', image, 'current'))}`;
const progress = async (): Promise<Progress | undefined> => (await fetchProgress(room.directory))?.[0];
const stateOf = async (node: string) => (await progress())?.nodes.find(({ name }) => name === node);

function tell(node: string, change: Omit<AgentChange, 'node'>): void {
  const report = { ...reports.get(node), ...change, node };
  reports.set(node, report);
  room.change(report);
}

function fetchAs(address: string, path: string): string {
  const curl = ['curl', '--silent', '--noproxy', '*', '--interface', address, `http://${serverAddress}/${path}`];
  return execFileSync('ip', ['netns', 'exec', room.space, ...curl], { encoding: 'utf8' });
}

function menuVersion(node: string): string {
  const address = loadFarm(room.directory).nodes.find(({ name }) => name === node)?.address ?? '';
  const menu = fetchAs(address, `boot/${node}.ipxe`);
  return /images\/(debian-13\/[0-9a-f]{12})\//.exec(menu)?.[1] ?? expect.unreachable(menu);
}

/** Waits until the agents have got this many more requests to reboot, and returns all new ones. */
async function restarts(count: number): Promise<readonly string[]> {
  const fresh = () => room.agents.lines.slice(seenLines).filter(({ event }) => event === 'reboot');
  await expect.poll(() => fresh().length, soon).toBeGreaterThanOrEqual(count);
  const nodes = fresh().map(({ node }) => String(node));
  seenLines = room.agents.lines.length;
  return nodes.sort();
}

/** Boots the nodes, and lets them run for two minutes by their own clocks. */
async function bootAndPass(nodes: readonly string[]): Promise<void> {
  for (const node of nodes) tell(node, { image: menuVersion(node), uptime: 10 });
  const isWatched = (node: string): boolean =>
    new RegExp(`"node":"${node}"[^}]*"upAtUptime":10`).test(readFileSync(rolloutsFile(room.directory), 'utf8'));
  await expect.poll(() => nodes.every(isWatched), soon).toBe(true);
  for (const node of nodes) tell(node, { uptime: 130 });
}

function startFarm(...args: readonly string[]) {
  const child = spawn('ip', ['netns', 'exec', room.space, process.execPath, command, '-C', room.directory, ...args]);
  children.push(child);
  const output = { stdout: '', stderr: '' };
  for (const name of ['stdout', 'stderr'] as const)
    child[name].on('data', (chunk) => {
      output[name] += chunk;
    });
  return { child, output, ended: once(child, 'close').then(([status]) => ({ status, ...output })) };
}

const runFarm = (...args: readonly string[]) => startFarm(...args).ended;
const webRoom = () => JSON.parse(fetchAs(serverAddress, 'api/v1/room'));

/** Puts all nodes on the current version, idle and without failures. */
async function resetNodes(changes: Readonly<Record<string, Omit<AgentChange, 'node'>>> = {}): Promise<void> {
  reports.clear();
  const names = loadFarm(room.directory).nodes.map(({ name }) => name);
  const uptime = 1000 + seenLines;
  for (const name of names) tell(name, { image: current(), uptime, ...changes[name] });
  const uptimes = () => JSON.parse(fetchAs(serverAddress, 'status')).nodes.at(-1).agent?.uptime;
  await expect.poll(uptimes, soon).toBe(uptime);
}

beforeAll(async () => {
  room = await simulateRoom({ nodes: 11, jobsEach: 0 });
  await makeVersion('first', 'current');
});

afterEach(() => {
  for (const child of children.splice(0)) child.kill('SIGKILL');
});

afterAll(() => room?.end());

describe('farm rollout', { timeout: 180_000 }, () => {
  it('takes a good version to one node, two and four, waits for a person, and outlives its terminal and server', async () => {
    const old = current();
    farm(room.directory, 'boot', 'n[10-11]', 'local');
    await resetNodes({ n8: { people: [1001] }, n9: { isOff: true } });
    const version = await makeVersion('good');
    const started = startFarm('rollout', 'start', image);

    expect(await restarts(1)).toEqual(['n1']);
    expect(menuVersion('n9')).toBe(old);
    expect(farm(room.directory, 'image', 'gc', '--keep', '0')).toContain('it is being rolled out');
    await bootAndPass(['n1']);
    expect(await restarts(2)).toEqual(['n2', 'n3']);

    await expect.poll(() => started.output.stdout, soon).toContain('n1: passed');
    started.child.kill('SIGINT');
    expect(await started.ended).toMatchObject({ status: 2, stderr: expect.stringContaining('farm rollout watch') });
    const watching = startFarm('rollout', 'watch', image);
    await expect.poll(() => watching.output.stdout, soon).toContain('n[2-3]: restarting');
    room.server.child.kill('SIGKILL');
    await expect.poll(() => watching.output.stdout, soon).toContain('farm serve does not answer');
    expect(farm(room.directory, 'rollout', 'status')).toContain('cannot go on: farm serve is not running');
    await room.startServer();
    for (const node of reports.keys()) tell(node, {});

    await bootAndPass(['n2', 'n3']);
    expect(await restarts(4)).toEqual(['n4', 'n5', 'n6', 'n7']);
    await bootAndPass(['n4', 'n5', 'n6', 'n7']);
    const waiting = `the roll-out of ${version} is running: 7 of 8 running nodes have passed`;
    await expect
      .poll(() => farm(room.directory, 'rollout', 'status'), { timeout: 90_000, interval: 5000 })
      .toContain('n9: off');
    const browser = await openBrowser(room.directory);
    onTestFinished(() => browser.close());
    const page = await browser.open(browser.link);
    await page.getByRole('region', { name: 'In progress' }).getByText(waiting).waitFor();
    expect(farm(room.directory, 'status')).toContain(`${waiting.slice(1)}
  n[1-7]: passed
  n8: waiting (somebody is logged in)
  n9: off
  n[10-11]: skipped (its boot action is local)
`);
    expect(current()).toBe(old);
    const why = `${version} is being rolled out`;
    expect(webRoom().machines.n1.nextBoot).toMatchObject({ version, why: expect.arrayContaining([why]) });
    expect(farm(room.directory, 'dhcp', 'why', '52:54:00:25:00:00')).toContain(`next boot  ${why}`);

    tell('n8', { people: [] });
    expect(await restarts(1)).toEqual(['n8']);
    // A build holds the image's lock, so the version cannot become current yet.
    const building = openBuildDirectory(join(room.directory, 'images', image));
    await bootAndPass(['n8']);
    await expect.poll(() => watching.output.stdout, soon).toContain('is building or changing this image');
    removeBuild(building);
    expect(await watching.ended).toMatchObject({
      status: 0,
      stdout: expect.stringContaining(`${version} is done\n  it has left out n[9-11]\n`),
    });
    expect([current(), menuVersion('n9')]).toEqual([version, version]);
    expect(webRoom().activities).toEqual({});
    expect(await restarts(0)).toEqual([]);
  });

  it('stops at a newly failed unit, names it everywhere, and gives the version to no other node', async () => {
    const old = current();
    await resetNodes({ n1: { lateUses: ['person'], uses: [] }, n2: { failedUnits: ['smartd.service'] } });
    const version = await makeVersion('bad');
    const started = startFarm('rollout', 'start', version.slice(0, -6), '--json');
    // The agent of n1 refuses, because somebody has logged in since its report.
    await expect.poll(() => readFileSync(rolloutsFile(room.directory), 'utf8'), soon).toContain('"step":"waiting"');
    tell('n1', { uses: ['person'] });
    expect(await restarts(1)).toEqual(['n2']);
    tell('n2', { image: menuVersion('n2'), uptime: 10, failedUnits: ['cups.service', 'smartd.service'] });

    const message = 'n2 has a newly failed unit: cups.service';
    const { status, stdout } = await started.ended;
    expect(status).toBe(1);
    expect(JSON.parse(stdout)).toMatchObject({ state: 'stopped', failure: { node: 'n2', kind: 'units', message } });
    expect([current(), menuVersion('n2')]).toEqual([old, old]);
    expect(await room.server.heard('rollout.stopped')).toMatchObject({ reason: expect.stringContaining(message) });
    const [shown, doctor, ofRollout] = await Promise.all([
      runFarm('status'),
      runFarm('doctor'),
      runFarm('rollout', 'status'),
    ]);
    expect(shown.stdout).toContain(message);
    expect(doctor.stdout).toContain(message);
    expect(Object.keys(webRoom().troubles).join()).toContain(message);
    expect(ofRollout.stdout).toContain(`farm rollout start ${version} --exclude n2`);

    expect(farm(room.directory, 'rollout', 'cancel', image)).toContain(`farm rollout start ${old}`);
    expect(farm(room.directory, 'status')).not.toContain(message);
    expect(await restarts(0)).toEqual([]);
  });

  it('takes a node back to the current version, and restarts no other', async () => {
    const started = startFarm('rollout', 'start', current());
    expect(await restarts(1)).toEqual(['n2']);
    tell('n2', { failedUnits: [] });
    await bootAndPass(['n2']);
    expect(await started.ended).toMatchObject({ status: 0, stderr: expect.stringContaining('is current already') });
  });

  it('is replaced by a newer roll-out, and cancelled by a plain build', async () => {
    await resetNodes();
    const first = await makeVersion('replaced');
    const replaced = startFarm('rollout', 'start', image, '--exclude', 'n1');
    expect(await restarts(1)).toEqual(['n2']);
    for (let id = 3; id <= 10; id++) tell(`n${id}`, { people: [1001] });
    await bootAndPass(['n2']);
    await expect.poll(() => stateOf('n2'), soon).toMatchObject({ state: 'passed' });

    const second = await makeVersion('newer');
    expect(farm(room.directory, 'rollout', 'start', image, '--detach')).toContain(`rolling out ${second}`);
    expect(await replaced.ended).toMatchObject({ status: 1, stdout: expect.stringContaining('has replaced it') });
    expect(await restarts(1)).toEqual(['n1']);
    expect(['n1', 'n2', 'n3'].map(menuVersion)).toEqual([second, first, current()]);
    const listed = JSON.parse(farm(room.directory, 'image', 'list', '--json'));
    expect(listed).toContainEqual(expect.objectContaining({ state: 'staged', boots: ['n1'] }));
    expect(await runFarm('image', 'remove', first)).toMatchObject({ status: 2 });

    const built = await makeVersion('plain', 'current');
    expect(['n1', 'n2', 'n3'].map(menuVersion)).toEqual([built, built, built]);
    await expect.poll(progress, soon).toMatchObject({ state: 'cancelled', cancelReason: `${built} was made current` });
  });

  it('names a node whose system refuses to restart, and goes on with the next', async () => {
    await resetNodes({ n1: { refuses: true } });
    await makeVersion('refused');
    farm(room.directory, 'rollout', 'start', image, '--detach');
    expect(await restarts(1)).toEqual(['n2']);
    expect(await stateOf('n1')).toMatchObject({
      state: 'skipped',
      reason: 'its system refuses to restart: Access denied',
    });
    farm(room.directory, 'rollout', 'cancel', image);
  });

  it('is not open to a node', () => {
    expect(fetchAs('10.11.0.10', 'rollouts')).not.toContain('startedAt');
  });

  it.each([
    [['start', 'debian-12'], 'there is no image debian-12'],
    [['start', `${image}/zz`], 'has no version zz'],
    [['start', `${image}/0`, '--build'], '--build takes the name of an image'],
    [['start', image, '--exclude', 'n99'], 'n99'],
    [['cancel', image], 'no roll-out of image debian-13 is running'],
  ])('refuses %j', async (args, message) => {
    expect(await runFarm('rollout', ...args)).toMatchObject({ status: 2, stderr: expect.stringContaining(message) });
  });

  it('needs a server, which names a record that is damaged or cannot be written, and goes on', async () => {
    const path = rolloutsFile(room.directory);
    await room.stopServer();
    expect((await runFarm('rollout', 'start', image)).stderr).toContain('farm serve is not running');
    writeFileSync(path, '[{"vers');
    await room.startServer();
    await room.server.heard('rollout.damaged');
    expect(menuVersion('n1')).toBe(current());
    const doctor = runFarm('doctor');
    expect(await runFarm('rollout', 'status')).toMatchObject({ status: 2, stderr: expect.stringContaining('damaged') });
    expect((await doctor).stdout).toContain('rollouts.json is damaged');

    rmSync(path);
    mkdirSync(path);
    const unstored = expect.stringContaining('no roll-out was started or cancelled');
    expect(await runFarm('rollout', 'start', image)).toMatchObject({ status: 2, stderr: unstored });
    rmdirSync(path);
    expect(farm(room.directory, 'rollout', 'status')).toBe('No roll-out yet.\n');
  });

  it('tells doctor of a weekly rebuild without a timer, and of one that fails', async () => {
    expect(farm(room.directory, 'rollout', 'rebuild')).toContain('no node has a profile with `rebuild: weekly`');
    const config = join(room.directory, 'farm.yaml');
    writeFileSync(config, readFileSync(config, 'utf8').replace(`    image: ${image}`, '    rebuild: weekly\n$&'));
    expect((await runFarm('doctor')).stdout).toContain('farm unit --rebuild --install');
    expect(farm(room.directory, 'unit', '--rebuild')).toMatch(/^ExecStart=.* rollout rebuild$.*^OnCalendar=Sun/ms);

    writeFileSync(join(room.directory, `${image}.yaml`), 'from: minimal\npakages: []\n');
    dropStaged(room.directory, image);
    const before = current();
    expect(await runFarm('rollout', 'rebuild')).toMatchObject({
      status: 2,
      stderr: expect.stringContaining('pakages'),
    });
    expect((await runFarm('doctor')).stdout).toContain(`the weekly rebuild of image ${image} failed`);
    expect(current()).toBe(before);
  });
});
