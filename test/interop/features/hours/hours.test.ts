// Tests opening hours and `farm power --when-idle` with a real server and simulated agents. tcpdump sees the magic
// packets at the other end of the server's link.
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { afterAll, beforeAll, beforeEach, expect, it, onTestFinished } from 'vitest';
import { type Document, parseDocument } from 'yaml';
import { fetchStatus } from '../../../../src/cli/farm-status.ts';
import { readOpenings } from '../../../../src/features/hours/stored-openings.ts';
import { command } from '../../../support/farm-under-test.ts';
import { fakeProgram } from '../../../support/on-path.ts';
import { type SimulatedRoom, simulateRoom } from '../../../support/simulated-room.ts';
import { inside } from '../../support/namespaces.ts';

const names = ['n1', 'n2', 'n3', 'n4'];
/** Each wake sends its packet three times. */
const repeats = 3;

let room: SimulatedRoom;
let tcpdump: ChildProcess;
let packets: { node: string; seconds: number }[] = [];

const farm = (...args: readonly string[]) =>
  inside(room.space, process.execPath, [command, '-C', room.directory, ...args]);
const woken = () => [...new Set(packets.map(({ node }) => node))];
const told = () => room.agents.lines.map(({ event, node }) => `${node} ${event}`).sort();
const toldOf = (node: string) => told().filter((line) => line.startsWith(`${node} `));
const statusOf = async (name: string) => (await fetchStatus(room.directory)).nodes.find((node) => node.name === name);

/** A zone in which it is about noon, so that no day ends during the tests. */
const offset = 12 - new Date().getUTCHours();
const zone = `Etc/GMT${offset > 0 ? '-' : '+'}${Math.abs(offset)}`;
const open = 'Mon-Sun 06:00-18:00';
const closed = 'Mon-Sun 20:00-22:00';

function editConfig(edit: (config: Document) => void): void {
  const path = join(room.directory, 'farm.yaml');
  const config = parseDocument(readFileSync(path, 'utf8'));
  edit(config);
  writeFileSync(`${path}.next`, String(config));
  renameSync(`${path}.next`, path);
}

function setHours(hours: string, holidays = 'off'): void {
  editConfig((config) => {
    config.set('hours_time_zone', zone);
    config.set('holidays', holidays);
    config.setIn(['profiles', 'default', 'hours'], hours);
    config.setIn(['profiles', 'default', 'off_after'], '1s');
  });
}

async function switchOff(...nodes: readonly string[]): Promise<void> {
  for (const node of nodes) room.change({ node, isOff: true });
  for (const node of nodes) await expect.poll(async () => (await statusOf(node))?.stage).toBe('leaving');
}

async function setUses(node: string, uses: readonly string[], lateUses?: readonly string[]): Promise<void> {
  room.change({ node, uses, ...(lateUses && { lateUses }) });
  const seen = async () => statusOf(node).then((status) => [status?.stage, status?.agent?.uses]);
  await expect.poll(seen).toEqual(['up', uses]);
}

beforeAll(async () => {
  room = await simulateRoom({ nodes: names.length, jobsEach: 0 });
  tcpdump = spawn('ip', [
    'netns',
    'exec',
    room.wire,
    'tcpdump',
    '-lxntt',
    '--immediate-mode',
    '-i',
    'eth0',
    'udp port 9',
  ]);
  let seconds = 0;
  createInterface({ input: tcpdump.stdout! }).on('line', (line) => {
    if (/^\d/.test(line)) seconds = Number.parseFloat(line);
    // The first copy of the MAC address, whose last byte counts the nodes from 0.
    const [, index] = /ffff 5254 0025 00(..)/.exec(line) ?? [];
    if (index !== undefined) packets.push({ node: `n${Number(index) + 1}`, seconds });
  });
  for await (const line of createInterface({ input: tcpdump.stderr! })) if (line.includes('listening')) break;
});

beforeEach(() => {
  packets = [];
  room.agents.lines.length = 0;
});

afterAll(async () => {
  if (tcpdump?.kill('SIGKILL')) await once(tcpdump, 'exit');
  await room?.end();
});

/** Returns the seconds from `start` to the last packet. A busy machine can only make that longer. */
function secondsToLastPacket(start: number): number {
  return packets.at(-1)!.seconds - start / 1000;
}

it('--if-idle spares a node in use, and one whose user came after its last report', async () => {
  await Promise.all([setUses('n2', ['person']), setUses('n3', [], ['left-running']), setUses('n4', ['job'])]);
  const output = await farm('power', 'restart', 'all', '--if-idle');
  expect(output).toContain('n1  agent  told  it restarts\n');
  expect(output).toContain('n2: stays on, because somebody is logged in\n');
  expect(output).toContain('n3: stays on, because a user has left a program running\n');
  expect(output).toContain('n4: stays on, because it is the home of a job');
  expect(output).toContain('status 1');
  await expect.poll(told).toEqual(['n1 reboot']);
});

it.each(['--soft', '--if-idle'])('farm power off %s reports an order that the node refuses', async (option) => {
  room.change({ node: 'n1', refuses: true, uptime: 70 });
  await expect.poll(async () => (await statusOf('n1'))?.agent?.uptime).toBe(70);
  const output = await farm('power', 'off', 'n1', option);
  expect(output).toContain('n1: its system refuses to shut down: Access denied\n');
  expect(output).toContain('status 1');
});

// This test runs while the next one waits for its node to count as silent.
it.concurrent('the status and doctor name a node whose agent has another protocol, with a command that restarts it', async ({
  expect,
}) => {
  const hint = 'run: farm power restart n1 --when-idle';
  room.change({ node: 'n1', isOutdated: true });
  await expect.poll(() => farm('status')).toContain(hint);
  expect(await farm('doctor')).toContain(hint);
  expect(await farm(...hint.split(' ').slice(2))).toContain('status 0');
  await expect.poll(() => toldOf('n1')).toEqual(['n1 reboot']);
  room.change({ node: 'n1' });
  await expect.poll(() => farm('status')).not.toContain('must be restarted');
});

it.concurrent('--when-idle says why it waits, outlasts a gap in the reports, and goes on at the logout', async ({
  expect,
}) => {
  const args = ['netns', 'exec', room.space, process.execPath, command, '-C', room.directory];
  const child = spawn('ip', [...args, 'power', 'off', 'n2', '--when-idle'], { timeout: 50_000 });
  const exit = once(child, 'exit');
  expect(String(await once(child.stderr, 'data'))).toBe('n2: waiting, because somebody is logged in\n');
  expect(toldOf('n2')).toEqual([]);
  // A restarted server also takes nodes for silent at first.
  room.change({ node: 'n2', isSilent: true });
  expect(String(await once(child.stderr, 'data'))).toBe('n2: waiting, because it is not known whether it is in use\n');
  room.change({ node: 'n2' });
  expect((await exit)[0]).toBe(0);
  await expect.poll(() => toldOf('n2')).toEqual(['n2 poweroff']);
});

it('after hours, only the idle node is switched off', async () => {
  await setUses('n2', ['batch-job']);
  setHours(closed);
  await room.server.heard('hours.off', ({ node }) => node === 'n1');
  await room.server.heard('hours.in-use', ({ node }) => node === 'n3');
  await expect.poll(told).toEqual(['n1 poweroff']);
  expect(packets).toEqual([]);
});

it('farm power on wakes the nodes one after the other', async () => {
  await switchOff('n1', 'n2', 'n3');
  const start = Date.now();
  expect(await farm('power', 'on', 'n[1-2]', '--interval', '2')).toContain('status 0');
  await expect.poll(() => packets.length).toBe(2 * repeats);
  expect(woken()).toEqual(['n1', 'n2']);
  expect(secondsToLastPacket(start)).toBeGreaterThan(2);
});

it('at the opening, the nodes that are off are woken in turn, except one that boots its own disk', async () => {
  expect(await farm('boot', 'n3', 'local')).toContain('status 0');
  setHours(open);
  const { nodes, time } = await room.server.heard('hours.waking');
  expect(nodes).toBe('n[1-2]');
  await expect.poll(() => packets.length).toBe(2 * repeats);
  expect(woken()).toEqual(['n1', 'n2']);
  expect(secondsToLastPacket(Date.parse(String(time)))).toBeGreaterThan(0.9);
  expect((await statusOf('n4'))?.keptOn).toBe(true);
});

it('a restarted server wakes a node that has not been on yet, but not one that its user switched off', async () => {
  await setUses('n1', []);
  await expect.poll(() => readOpenings(room.directory).wasOnIn).toHaveProperty('n1');
  await switchOff('n1');
  await room.stopServer();
  await farm('boot', 'n2', 'local');
  await farm('boot', 'n3', 'default');
  await room.startServer();
  expect(await room.server.heard('hours.waking')).toMatchObject({ nodes: 'n3' });
  await expect.poll(woken).toEqual(['n3']);
});

it('a node that farm power off has cut off by its BMC counts as shut down, and not as one without power', async () => {
  const tool = fakeProgram('ipmitool', "console.log('Chassis Power is off');");
  onTestFinished(() => tool.remove());
  writeFileSync(join(room.directory, 'bmc'), 'secret\n', { mode: 0o600 });
  editConfig((config) =>
    config.setIn(['nodes', 'n1', 'power'], { ipmi: { address: '127.0.0.1', user: 'admin', password_file: 'bmc' } }),
  );
  room.change({ node: 'n1', isSilent: true });
  // The node's last report may still arrive after the first command.
  const order = [`PATH=${tool.path}`, process.execPath, command, '-C', room.directory, 'power', 'off', 'n1'];
  await expect
    .poll(async () => [await inside(room.space, 'env', order), await statusOf('n1')])
    .toMatchObject([expect.stringContaining('status 0'), { stage: 'leaving', hasLostPower: false }]);
});

it('a server whose record is damaged names the file, and goes on', async () => {
  await room.stopServer();
  writeFileSync(join(room.directory, 'state/hours.json'), '{"wasO');
  await room.startServer();
  const { reason } = await room.server.heard('hours.failed');
  expect(reason).toContain('state/hours.json is damaged');
  await room.server.heard('hours.waking');
});

it('the server names a missing calendar, and closes the room when that arrives', async () => {
  setHours(open, 'term.ics');
  await expect.poll(() => farm('status')).toContain('term.ics cannot be read');
  const today = Temporal.Now.plainDateISO(zone).toString().replaceAll('-', '');
  const event = `BEGIN:VEVENT\nSUMMARY:Snow\nDTSTART;VALUE=DATE:${today}\nEND:VEVENT`;
  writeFileSync(join(room.directory, 'term.ics'), `BEGIN:VCALENDAR\n${event}\nEND:VCALENDAR\n`);
  await expect.poll(async () => (await statusOf('n4'))?.keptOn).toBe(false);
  expect(await farm('doctor')).toMatch(/profile default has the holidays \d+ \w+ \d+ \(Snow\)/);
});
