// Tests which boots count as failed trials, and what follows, through the server's routes on a virtual clock.
import { execFileSync } from 'node:child_process';
import { appendFileSync, lchownSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { parseFarm } from '../../../src/config/config.ts';
import type { DoctorContext } from '../../../src/feature.ts';
import { doctor, heldVersions } from '../../../src/features/fallback/findings.ts';
import { collectGarbage, removeVersion, rollBack, useVersion } from '../../../src/nodes/images/change-images.ts';
import { imageUses } from '../../../src/nodes/images/image-uses.ts';
import { makeImage } from '../../support/made-image.ts';
import { needs } from '../../support/needs.ts';
import { Boot, TrialFarm } from './trial-farm.ts';

const deadline = 600;
/** The time after which a PC restarts by itself, with some for its firmware. */
const ownRestart = 150;

/** Returns a farm whose node has been up on `good`, and whose current version is `next`. */
async function updatedFarm(settings = '', upReport: Parameters<Boot['report']>[0] = {}) {
  const farm = new TrialFarm(settings);
  const good = await farm.build();
  await (await Boot.start(farm)).report(upReport);
  farm.pass(60);
  return { farm, good, next: await farm.build() };
}

async function failTwice(farm: TrialFarm): Promise<void> {
  for (const _ of [1, 2]) expect(await (await Boot.start(farm)).call('failed', 'no libmount.so.1')).toBe('reset');
}

const nextVersion = async (farm: TrialFarm): Promise<string> => (await Boot.load(farm)).version;

describe('a boot is a trial', () => {
  it('of a version on which the node has not been up, until it is', async () => {
    const { farm, next } = await updatedFarm();
    const boot = await Boot.start(farm);
    expect(boot.menu).toContain(`oops=panic softlockup_panic=1 nmi_watchdog=panic panic=120 farm.trial=${next},120`);
    await boot.report({ stage: 'agent', system: 'starting' });
    expect(await boot.call('root')).toBe('wait');
    await boot.report({ system: 'degraded' });
    expect(await boot.call('root')).toBe('end');
    expect((await Boot.load(farm)).menu).not.toMatch(/panic|farm\.trial/);
  });

  it('whose kernel gets no argument that the watcher of an outdated version would leave in force', async () => {
    const { farm } = await updatedFarm();
    await makeImage(join(farm.directory, 'images'), { name: 'small', files: { old: '' }, isOutdated: true });
    const { node, version } = await Boot.load(farm);
    expect(farm.wiring.state.plan(node)?.kernelArgs).toEqual(['panic=120', `farm.trial=${version},120`]);
  });

  it('also without an agent', async () => {
    const farm = new TrialFarm();
    await farm.build();
    await (await Boot.start(farm)).signed('/stage', 'up', 'busybox');
    await farm.build();
    const boot = await Boot.start(farm);
    expect(await boot.call('root')).toBe('wait');
    await boot.signed('/stage', 'up', 'busybox');
    expect(await boot.call('root')).toBe('end');
  });

  it('that a node without an agent passes although the server has restarted since it got its root', async () => {
    const { farm } = await updatedFarm();
    const boot = await Boot.start(farm);
    await farm.restart();
    await boot.call('root');
    await boot.signed('/stage', 'up', 'busybox');
    expect(await boot.call('root')).toBe('end');
  });

  it('that a later boot of another version does not pass for it, if the report of that root is lost', async () => {
    const { farm, good } = await updatedFarm();
    await failTwice(farm);
    const rescue = await Boot.load(farm);
    rescue.registerKey();
    await rescue.signed('/stage', 'initramfs', 'address 10.11.0.10 on eth0');
    await rescue.signed('/stage', 'up', 'busybox');
    expect(await nextVersion(farm)).toBe(good);
  });

  it('that ends when the node is up, also if the server does not have the key of the boot', async () => {
    const { farm } = await updatedFarm();
    const boot = await Boot.load(farm);
    expect(await boot.call('root')).toBe('error');
    await boot.report();
    expect(await boot.call('root')).toBe('end');
  });

  it('not on a node that has never been up, whatever an unsigned report says', async () => {
    const farm = new TrialFarm();
    await farm.build();
    await (await Boot.load(farm)).report({}, false);
    await farm.build();
    expect((await Boot.load(farm)).isTrial).toBe(false);
  });

  it('not after a rollback to a version on which the node has been up', async () => {
    const { farm } = await updatedFarm();
    await (await Boot.start(farm)).report();
    rollBack(farm.directory, 'small');
    expect((await Boot.load(farm)).isTrial).toBe(false);
  });

  it('not with a boot action', async () => {
    const { farm } = await updatedFarm();
    const { node } = await Boot.load(farm);
    expect(farm.wiring.state.plan(node, 'shell')?.kernelArgs).toEqual([]);
    expect(farm.wiring.state.plan(node)?.kernelArgs).toContain('panic=120');
  });

  it.each([
    ['with `fallback: false`', 'fallback: false', 'small'],
    ['of another image', '', 'exam'],
  ])('not %s, and gc then keeps nothing', async (_, settings, image) => {
    const { farm } = await updatedFarm();
    await farm.build({}, image);
    farm.configure(settings, image);
    await farm.restart();
    expect((await Boot.load(farm)).isTrial).toBe(false);
    expect(heldVersions(farm.directory)).toEqual([]);
  });
});

describe("a node's good version", () => {
  it.each([
    ['a typo in the name of its image', '', 'smal'],
    ['a while with `fallback: false`', 'fallback: false', 'small'],
  ])('outlives %s', async (_, settings, image) => {
    const { farm, good } = await updatedFarm();
    farm.configure(settings, image);
    await farm.restart();
    farm.configure('');
    await farm.restart();
    await failTwice(farm);
    expect([await nextVersion(farm), heldVersions(farm.directory)]).toMatchObject([good, [{ version: good }]]);
  });

  it('follows a rename, as its failures do', async () => {
    const { farm, good } = await updatedFarm();
    await failTwice(farm);
    farm.configure('', 'small', 'desk1');
    await farm.restart();
    expect([await nextVersion(farm), farm.problems()]).toEqual([good, [expect.stringContaining('twice on desk1')]]);
  });
});

it('a fallback names the command that undoes a revert which the failed trial has carried out', async () => {
  const { farm } = await updatedFarm();
  const boot = await Boot.load(farm);
  farm.wiring.state.bootTracker.announceStep(boot.node, { kind: 'revert' });
  await failTwice(farm);
  expect(farm.problems()).toEqual([expect.stringContaining('run: farm private undo n1')]);
});

it('a trial that falls silent is shown once the PC should have restarted by itself', async () => {
  const { farm, next } = await updatedFarm();
  await Boot.start(farm);
  farm.pass(ownRestart);
  expect(farm.problems()).toEqual([]);
  farm.pass(deadline);
  expect(farm.problems()).toEqual([expect.stringContaining(`n1 fell silent in a trial of ${next}`)]);
});

it("a trial in which the PC is shut down has not failed, even if its watcher's last call is lost", async () => {
  const { farm } = await updatedFarm();
  await (await Boot.start(farm)).report({ stage: 'leaving' });
  farm.pass(ownRestart);
  await (await Boot.start(farm)).report({ stage: 'leaving' });
  farm.pass(ownRestart + deadline);
  expect(farm.problems()).toEqual([]);
});

describe('a node falls back after two boots', () => {
  it('that report a failure, also across restarts of the server', async () => {
    const { farm, good, next } = await updatedFarm();
    const first = await Boot.start(farm);
    for (const _ of [1, 2, 3]) expect(await first.call('failed', 'no libmount.so.1')).toBe('reset');
    expect(farm.problems()).toEqual([expect.stringContaining(`${next} has failed once on n1: no libmount.so.1`)]);
    await farm.restart();
    await (await Boot.start(farm)).call('failed', 'no libmount.so.1');
    await farm.restart();
    const rescue = await Boot.start(farm);
    await rescue.report();
    expect([rescue.version, rescue.isTrial]).toEqual([good, false]);
    const message = `${next} has failed twice on n1, which boots ${good} instead: no libmount.so.1`;
    expect(farm.problems()).toEqual([expect.stringContaining(message)]);
    const findings = await doctor({ farm: farm.wiring.state.live.published.farm } as DoctorContext);
    expect(findings).toMatchObject([{ state: 'warn', message, hint: expect.stringContaining(`image use ${good}`) }]);
  });

  it('that miss the deadline, and the hanging unit is named', async () => {
    const { farm, good } = await updatedFarm();
    const starting = { stage: 'agent', system: 'starting', startingUnits: ['hang.service'] } as const;
    for (const _ of [1, 2]) {
      const boot = await Boot.start(farm);
      expect(await boot.keepCalling(deadline - 10, 'root', starting)).toBe('wait');
      expect(await boot.keepCalling(10, 'root', starting)).toBe('reset');
    }
    expect(await nextVersion(farm)).toBe(good);
    expect(farm.problems()[0]).toContain('it was not up after 10m (still starting: hang.service)');
  });

  it.each([
    ['before they reach the server', Boot.load, 'its network card does not work'],
    ['after starting their init', Boot.start, 'its kernel panicked'],
  ])('that fall silent %s, and restart by themselves', async (_, boot, how) => {
    const { farm, good } = await updatedFarm();
    for (const _ of [1, 2]) {
      await boot(farm);
      farm.pass(ownRestart);
    }
    expect(await nextVersion(farm)).toBe(good);
    expect(farm.problems()[0]).toContain(how);
  });
});

describe('no trial fails because of', () => {
  it.each([
    ['a reset button', 20],
    ['a power button', 3600],
  ])('%s', async (_, awaySeconds) => {
    const { farm } = await updatedFarm();
    for (const boot of [Boot.load, Boot.start, Boot.load, Boot.start]) {
      await boot(farm);
      farm.pass(awaySeconds);
    }
    await Boot.load(farm);
    expect(farm.problems()).toEqual([]);
  });

  it('a shutdown', async () => {
    const { farm } = await updatedFarm();
    await (await Boot.start(farm)).call('stopping');
    farm.pass(ownRestart);
    await Boot.load(farm);
    expect(farm.problems()).toEqual([]);
  });

  it.each<[string, (farm: TrialFarm, boot: Boot) => unknown]>([
    ['a restart of the server', (farm) => farm.restart(300)],
    ['a frozen server', (farm) => (farm.now += 40_000)],
    ['a suspended server', (farm) => farm.suspend(40)],
    ['a server in a paused virtual machine', (_, boot) => (boot.unseenSeconds += 300)],
    ['a pulled cable', (farm) => farm.pass(300)],
    ['an NFS server that does not answer', (_, boot) => boot.keepCalling(2 * deadline, 'stalled')],
  ])('%s, after which the boot gets its whole deadline again', async (_, disturb) => {
    const { farm } = await updatedFarm();
    const boot = await Boot.start(farm);
    await boot.keepCalling(deadline - 20);
    await disturb(farm, boot);
    expect(await boot.keepCalling(deadline - 20)).toBe('wait');
    expect(await boot.keepCalling(40)).toBe('reset');
    expect(farm.problems()).toEqual([]);
  });

  it('a slow download of the root', async () => {
    const { farm } = await updatedFarm();
    const boot = await Boot.load(farm);
    boot.registerKey();
    expect(await boot.keepCalling(3 * deadline, 'initramfs')).toBe('wait');
    expect(await boot.keepCalling(deadline - 10)).toBe('wait');
  });

  it('a full queue', async () => {
    const { farm } = await updatedFarm();
    farm.waiting = [(await Boot.load(farm)).node.address];
    farm.pass(ownRestart);
    const boot = await Boot.start(farm);
    expect(await boot.keepCalling(2 * deadline)).toBe('wait');
    expect(farm.problems()).toEqual([]);
  });

  it("a call that is not signed with the boot's key", async () => {
    const { farm } = await updatedFarm();
    const boot = await Boot.start(farm);
    expect(await boot.call('failed', 'forged', 'another key')).toBe('error');
    expect(farm.problems()).toEqual([]);
  });
});

describe('at the deadline', () => {
  it.each(['person', 'batch-job', 'foreign-job', 'inhibitor'])(
    'a node with the use "%s" is not reset until that ends',
    async (use) => {
      const { farm } = await updatedFarm();
      const boot = await Boot.start(farm);
      expect(await boot.keepCalling(2 * deadline, 'root', { stage: 'agent', uses: [use] })).toBe('wait');
      expect(await boot.keepCalling(10, 'root', { stage: 'agent', uses: ['busy'] })).toBe('reset');
    },
  );

  it('a node that comes up late still passes', async () => {
    const { farm } = await updatedFarm();
    const boot = await Boot.start(farm);
    await boot.keepCalling(2 * deadline, 'root', { stage: 'agent', uses: ['person'] });
    await boot.report();
    expect([await boot.call('root'), farm.problems()]).toEqual(['end', []]);
  });
});

describe('a desktop', () => {
  it('passes only with its login screen', async () => {
    const { farm } = await updatedFarm('', { loginScreen: 'shown' });
    const broken = { loginScreen: 'missing', system: 'degraded', failedUnits: ['lightdm.service'] } as const;
    expect(await (await Boot.start(farm)).keepCalling(deadline, 'root', broken)).toBe('reset');
    expect(farm.problems()[0]).toContain('it had no login screen after 10m (failed: lightdm.service)');
    expect(await (await Boot.start(farm)).keepCalling(10, 'root', { loginScreen: 'shown' })).toBe('end');
  });

  it('does not pass with a version that has lost its display manager', async () => {
    const { farm } = await updatedFarm('', { loginScreen: 'shown' });
    expect(await (await Boot.start(farm)).keepCalling(deadline, 'root', {})).toBe('reset');
    expect(farm.problems()[0]).toContain('it starts no display manager');
  });

  it('that had no login screen on its good version needs none', async () => {
    const { farm } = await updatedFarm('', { loginScreen: 'missing' });
    expect(await (await Boot.start(farm)).keepCalling(10, 'root', { loginScreen: 'missing' })).toBe('end');
  });
});

describe('in a sealed farm', () => {
  it('requests for menus and kernels, which anybody can send, force no old version', async () => {
    const { farm, next } = await updatedFarm('sealed: true');
    for (const _ of [1, 2, 3, 4]) {
      await Boot.load(farm);
      farm.pass(ownRestart);
    }
    expect([(await Boot.start(farm)).version, farm.problems()]).toEqual([next, []]);
  });

  it('signed calls of boots that end in silence do, and the boot that shows it is reset at once', async () => {
    const { farm, good } = await updatedFarm('sealed: true');
    for (const _ of [1, 2]) {
      await Boot.start(farm);
      farm.pass(ownRestart);
    }
    expect(await (await Boot.start(farm)).call('root')).toBe('reset');
    expect(await nextVersion(farm)).toBe(good);
  });

  it('a version that cannot open a tunnel is no fallback', async () => {
    const farm = new TrialFarm('sealed: true');
    await farm.build({ opensTunnel: false });
    await (await Boot.start(farm)).report();
    await farm.build();
    expect((await Boot.load(farm)).isTrial).toBe(false);
  });
});

describe('after a fallback', () => {
  it.each<[string, (farm: TrialFarm, version: string) => unknown]>([
    ['a new version', (farm) => farm.build()],
    ['`farm image use` of the same version', (farm, version) => useVersion(farm.directory, version)],
    ['a new roll-out', (farm, version) => farm.wiring.state.bootVersions.retry(version)],
  ])('%s starts new trials', async (_, change) => {
    const { farm, next } = await updatedFarm();
    await failTwice(farm);
    await change(farm, next);
    expect([(await Boot.load(farm)).isTrial, farm.problems()]).toEqual([true, []]);
  });

  it("the farm's owner can try a version again that root has built", needs('seteuid'), async () => {
    const { farm, next } = await updatedFarm();
    await failTwice(farm);
    // The change of user affects the whole process, so the server must have finished writing.
    await farm.restart();
    execFileSync('chown', ['-R', '1234', farm.directory]);
    lchownSync(join(farm.directory, 'images/small/current'), 0, 0);
    process.seteuid?.(1234);
    try {
      useVersion(farm.directory, next);
    } finally {
      process.seteuid?.(0);
    }
    expect((await Boot.load(farm)).isTrial).toBe(true);
  });

  it('gc keeps the good version, and `remove` refuses it only while a node boots it', async () => {
    const { farm, good } = await updatedFarm();
    await farm.build();
    const uses = () => imageUses(new Map(), [], heldVersions(farm.directory));
    const reasons = () =>
      collectGarbage(farm.directory, 'small', uses(), 0).find((each) => good.endsWith(each.version));
    expect(reasons()?.why).toEqual(['n1 can fall back to it']);
    await failTwice(farm);
    expect(reasons()?.why).toEqual(['n1 fell back to it']);
    expect(() => removeVersion(farm.directory, good, uses(), false)).toThrow('n1 fell back to it');
    const newest = await farm.build();
    removeVersion(farm.directory, good, uses(), false);
    expect(await Boot.load(farm)).toMatchObject({ version: newest, isTrial: false });
  });

  it('a damaged line of the journal loses nothing else', async () => {
    const { farm, good } = await updatedFarm();
    await failTwice(farm);
    await farm.restart();
    appendFileSync(join(farm.directory, 'state/fallback'), '{"node":7}\n');
    expect(heldVersions(farm.directory)).toMatchObject([{ version: good }]);
  });
});

it.each([
  ['', 600],
  ['fallback: true', 600],
  ['fallback: { deadline: 1m }', 60],
  ['fallback: false', undefined],
  ['fallback: off', 'expected true, false, or a map such as { deadline: 30m }'],
  ['fallback: { dedline: 30m }', 'did you mean deadline?'],
  ['fallback: { deadline: 59s }', 'expected a duration from 1m to 1d'],
  ['fallback: { deadline: infinite }', 'expected a duration from 1m to 1d'],
])('farm.yaml with "%s" gives %s', (line, expected) => {
  const text = `name: lab\nnetworks: { main: { interface: eth1, address: 10.11.0.1/24 } }\n${line}\n`;
  const read = () => parseFarm(text, '/srv/lab').fallback?.deadlineSeconds;
  if (typeof expected === 'string') expect(read).toThrow(expected);
  else expect(read()).toBe(expected);
});
