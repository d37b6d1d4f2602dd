// A room that runs itself: four nodes get three bad versions and a good one by `farm rollout`, while a user works on n4.
// After the first boot, the test touches no PC but the user's keyboard and the switch. Each test starts from four nodes
// that are up, so `-t` runs one alone.
import { execFileSync } from 'node:child_process';
import { appendFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { run } from '../../src/base/processes.ts';
import { fetchStatus } from '../../src/cli/farm-status.ts';
import type { Lab } from '../../src/lab/lab.ts';
import { tapName } from '../../src/lab/network.ts';
import type { NodeStatus } from '../../src/nodes/machines/status-response.ts';
import { openBrowser, tile } from '../support/browser.ts';
import { command, farm, labOf, makeFarm, waitForNodes } from '../support/farm-under-test.ts';
import { currentOf, trialEvents, useOwnImages } from '../support/trial-boots.ts';
import { sitAt, type User } from '../support/user-at-console.ts';

const image = 'debian-13';
const nodes = ['n1', 'n2', 'n3', 'n4'];
const bootSeconds = 900;
const stepMs = 2_400_000;
const password = 'oak-and-birch';

/** Returns the commands that add a unit, which runs `script` in each boot. */
function addUnit(name: string, script: string): string {
  return `cat >/etc/${name}.sh <<'EOF'\n${script}\nEOF
printf '%s\\n' '[Service]' 'Type=oneshot' 'ExecStart=/bin/sh /etc/${name}.sh' '[Install]' 'WantedBy=multi-user.target' \\
  >/etc/systemd/system/${name}.service; systemctl enable ${name}.service`;
}

/**
 * Hangs in the first boot, and freezes the kernel in the second: this test of suspend stops all processes, and spins. The
 * kernel's own detector is off, so only a watchdog can end that.
 */
const hangThenFreeze = /* sh */ `[ -e /var/has-hung ] || { touch /var/has-hung && sync && exec sleep infinity; }
echo 0 >/proc/sys/kernel/watchdog
echo 9999 >/sys/module/suspend/parameters/pm_test_delay
echo freezer >/sys/power/pm_test
echo freeze >/sys/power/state`;

/** The commands that make each version from the first one. */
const scripts = {
  'a missing library': 'rm /usr/lib/x86_64-linux-gnu/libmount.so.1*',
  // The module loads, and finds no card.
  'a dead NIC driver': 'cd /usr/lib/modules/*/kernel/drivers/net; cp dummy.ko.xz ethernet/intel/e1000/e1000.ko.xz',
  'a hanging unit and a frozen kernel': addUnit('hang', hangThenFreeze),
  'a unit that needs a licence': addUnit('licence', /* sh */ 'test -e /etc/licence'),
};
type Change = keyof typeof scripts;

/** An image allows one change at a time, so each version waits for the one before. */
const versions = new Map<Change, Promise<string>>();
let directory: string;
let firstVersion: string;
let lab: Lab;
let ann: User;
/** When the boot of n4 began in which ann works. */
let annsBoot: number | undefined;
let questions = 0;
/** The control for the deadlines: how long the four nodes took to boot together. */
let firstBootMinutes: number;

interface Rollout {
  readonly state: string;
  readonly failure?: { readonly node: string; readonly kind: string; readonly message: string };
  readonly nodes: readonly { readonly name: string; readonly state: string; readonly reason?: string }[];
}

const isUp = ({ stage }: NodeStatus): boolean => stage === 'up';

beforeAll(async () => {
  directory = makeFarm('unattended-test');
  useOwnImages(directory, image);
  firstVersion = currentOf(directory, image);
  editConfig('    console_login: true\n', '');
  appendFileSync(join(directory, 'farm.yaml'), '\nfallback: { deadline: 10m }\n');
  farm(directory, 'add-node', ...nodes.map((_, index) => `52:54:00:aa:00:0${index + 1}`));
  execFileSync(process.execPath, [command, '-C', directory, 'user', 'add', 'ann'], { input: `${password}\n` });
  makeVersion('a missing library').catch(() => {}); // its own test reports the error
  lab = await labOf(directory);
  const poweredOnMs = performance.now();
  annsBoot = (await waitForNodes(directory, nodes, isUp, bootSeconds)).at(-1)?.bootedAt;
  firstBootMinutes = (performance.now() - poweredOnMs) / 60_000;
  ann = sitAt(lab, 'n4');
  await ann.sees(/n4 login: /);
  ann.type('ann');
  await ann.sees(/Password: /);
  ann.type(password);
  await ann.sees(/ann@n4:.*\$ /);
  ann.type('essay=unsaved');
  await waitForNodes(directory, ['n4'], ({ agent }) => agent?.loggedIn === 1, 60);
}, stepMs);

afterAll(async () => {
  ann?.leave();
  await lab?.down();
  await Promise.allSettled(versions.values());
  if (directory !== undefined) rmSync(join(directory, 'images'), { recursive: true });
});

function editConfig(from: string | RegExp, to: string): void {
  const path = join(directory, 'farm.yaml');
  writeFileSync(path, readFileSync(path, 'utf8').replace(from, to));
}

/** Stages a version, unless that has begun already, and returns its name. */
function makeVersion(change: Change): Promise<string> {
  const args = [command, '-C', directory, 'image', 'exec', firstVersion, '--stage', '--', 'sh', '-ec', scripts[change]];
  const version =
    versions.get(change) ??
    Promise.allSettled(versions.values())
      .then(() => run(process.execPath, args))
      .then(() => currentOf(directory, image, 'staged'));
  versions.set(change, version);
  return version;
}

/** Starts the roll-out of a version, and returns its name. The `next` one is made meanwhile, since a trial mostly waits. */
async function rollOut(change: Change, minutes: number, next?: Change): Promise<string> {
  // The deadlines suit a host on which the first boot takes two minutes, and grow on a slower one.
  editConfig(/deadline: \w+/, `deadline: ${Math.round(minutes * Math.max(1, firstBootMinutes / 2))}m`);
  const version = await makeVersion(change);
  farm(directory, 'rollout', 'start', version, '--detach');
  if (next !== undefined) makeVersion(next).catch(() => {}); // its own test reports the error
  return version;
}

async function waitForRollout(condition: (rollout: Rollout) => boolean): Promise<Rollout> {
  for (;;) {
    const [rollout]: Rollout[] = JSON.parse(farm(directory, 'rollout', 'status', image, '--json'));
    if (rollout !== undefined && (condition(rollout) || rollout.state !== 'running')) return rollout;
    await delay(10_000);
  }
}

function countIn(rollout: Rollout, state: string): number {
  return rollout.nodes.filter((node) => node.state === state).length;
}

/** Returns the nodes whose boot loader has shown a kernel of this version on the console. */
function nodesThatLoaded(version: string): readonly string[] {
  return nodes.filter((name) => readFileSync(lab.consoleLog(name), 'latin1').includes(version));
}

/** Expects the web UI to show the text, and a tile for each node. */
async function expectOnPage(text: string): Promise<void> {
  const browser = await openBrowser(directory);
  try {
    const page = await browser.open(browser.link);
    await page.getByText(text).first().waitFor();
    for (const name of nodes) await tile(page, name).waitFor();
    expect(browser.faults).toEqual([]);
  } finally {
    await browser.close();
  }
}

async function setSwitch(state: 'up' | 'down'): Promise<void> {
  for (const index of nodes.keys()) await lab.exec('ip', ['link', 'set', tapName(index), state]);
}

function onNode(name: string, line: string): string {
  return farm(directory, 'ssh', name, '--', line);
}

async function expectAnnAtWork(): Promise<void> {
  const question = ++questions;
  ann.type(`echo "$essay-${question}"`);
  await ann.sees(new RegExp(`unsaved-${question}`));
  expect((await fetchStatus(directory)).nodes.at(-1)?.bootedAt).toBe(annsBoot);
}

// Each deadline is as short as its fault allows on an emulated PC: the agent must have started to name a hanging unit.
test.each([
  ['a missing library', 10, /libmount\.so\.1: cannot open/, 'a dead NIC driver'],
  [
    'a dead NIC driver',
    1,
    /never reached the server: its network card does not work/,
    'a hanging unit and a frozen kernel',
  ],
  [
    'a hanging unit and a frozen kernel',
    2,
    /not up after \d+m \(still starting: .*hang\.service.*; .*froze/,
    'a unit that needs a licence',
  ],
] as const)(
  'a version with %s reaches one PC, which comes back by itself',
  async (change, minutes, how, next) => {
    const good = currentOf(directory, image);
    const bad = await rollOut(change, minutes, next);
    const { state, failure } = await waitForRollout(() => false);
    expect({ state, ...failure }).toMatchObject({
      state: 'stopped',
      kind: 'fallback',
      message: expect.stringMatching(how),
    });
    const victim = failure?.node ?? '';
    await waitForNodes(directory, nodes, (node) => isUp(node) && node.agent?.image === good, bootSeconds);

    expect(nodesThatLoaded(bad)).toEqual([victim]);
    expect(trialEvents(lab, victim, bad)).toEqual(['trial.failed', 'trial.failed', 'trial.fell-back']);
    expect(farm(directory, 'status')).toContain(`${bad} has failed twice on ${victim}`);
    expect(currentOf(directory, image)).toBe(good);
    await expectAnnAtWork();
  },
  stepMs,
);

test(
  'a repeated roll-out reaches all, through a killed server and a dead switch, and waits for the user',
  async () => {
    const good = currentOf(directory, image);
    const version = await rollOut('a unit that needs a licence', 10);
    const { failure } = await waitForRollout(() => false);
    expect(failure).toMatchObject({ kind: 'units', message: expect.stringContaining('licence.service') });
    const victim = failure?.node ?? '';
    await expectOnPage(failure?.message ?? '');

    mkdirSync(join(directory, 'overlays/root/etc'), { recursive: true });
    writeFileSync(join(directory, 'overlays/root/etc/licence'), '');
    const startedAt = Date.now();
    await rollOut('a unit that needs a licence', 10);
    const repeated = await waitForRollout((rollout) => countIn(rollout, 'restarting') > 0);
    expect(repeated.nodes.filter(({ state }) => state === 'restarting')).toMatchObject([{ name: victim }]);
    expect(currentOf(directory, image)).toBe(good);

    const hasNewRoot = ({ reached }: NodeStatus): boolean => (reached?.root ?? 0) > startedAt;
    await waitForRollout((rollout) => countIn(rollout, 'restarting') === 2);
    await waitForNodes(directory, nodes.slice(0, 3), hasNewRoot, bootSeconds);
    await lab.killServe('SIGKILL');
    await lab.restartServe();

    const threePassed = await waitForRollout((rollout) => countIn(rollout, 'passed') === 3);
    expect(threePassed.state).toBe('running');
    expect(threePassed.nodes.at(-1)).toMatchObject({ state: 'waiting', reason: expect.stringContaining('logged in') });

    await setSwitch('down');
    await waitForNodes(directory, nodes, ({ stage }) => stage === 'silent', 120);
    const inOutage = await waitForRollout(({ nodes }) => nodes.at(-1)?.reason?.includes('does not report') === true);
    expect([inOutage.state, currentOf(directory, image)]).toEqual(['running', good]);
    await setSwitch('up');
    await waitForNodes(directory, nodes, isUp, bootSeconds);
    await expectAnnAtWork();

    ann.type('exit');
    expect(await waitForRollout(() => false)).toMatchObject({ state: 'done' });
    await waitForNodes(directory, nodes, (node) => isUp(node) && node.agent?.image === version, bootSeconds);
    expect(nodes.map((name) => trialEvents(lab, name, version))).toEqual(nodes.map(() => ['trial.passed']));
    expect(currentOf(directory, image)).toBe(version);
    expect((await fetchStatus(directory)).problems).toBeUndefined();

    // The victim has booted once more since its trial.
    const passed = nodes.find((name) => name !== victim) ?? '';
    const leftOfTrial = /* sh */ `cat /sys/class/watchdog/*/state; cd /proc/sys/kernel && cat panic panic_on_oops softlockup_panic`;
    expect(onNode(passed, leftOfTrial).match(/\w+$/gm)).toEqual(['inactive', '0', '0', '0']);
  },
  stepMs,
);

test(
  'a PC goes off although a program inhibits that',
  async () => {
    onNode('n1', /* sh */ `systemd-run systemd-inhibit --what=shutdown --who=pupil sleep infinity`);
    onNode('n1', /* sh */ `until systemd-inhibit --list | grep pupil; do sleep 1; done`);
    expect(farm(directory, 'power', 'off', 'n1', '--soft')).toContain('it shuts down');
    const state = async () => (await lab.status()).machines.find(({ name }) => name === 'n1')?.state;
    await expect.poll(state, { timeout: bootSeconds * 1000, interval: 1000 }).toBe('stopped');
  },
  stepMs,
);
