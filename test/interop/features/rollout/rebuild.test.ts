// Tests what `farm rollout rebuild` does with the result of a build, against a real server with simulated agents. The
// builds are made images here, and real ones in test/long/weekly-rebuild.test.ts.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import * as features from '../../../../src/features/index.ts';
import { rebuildCommand } from '../../../../src/features/rollout/commands/rebuild.ts';
import { fetchProgress, sendRequest } from '../../../../src/features/rollout/requests.ts';
import type { NewVersionLink } from '../../../../src/image/publish.ts';
import { findImage } from '../../../../src/image-store/stored-images.ts';
import { rollBack, useVersion } from '../../../../src/nodes/images/change-images.ts';
import { farm } from '../../../support/farm-under-test.ts';
import { makeImage } from '../../../support/made-image.ts';
import { runCommand } from '../../../support/run-command.ts';
import { type SimulatedRoom, simulateRoom } from '../../../support/simulated-room.ts';

const name = 'debian-13';
const soon = { timeout: 50_000, interval: 100 };
let room: SimulatedRoom;
let first: string;

const image = () => findImage(room.directory, name);
const progress = async () => (await fetchProgress(room.directory))?.[0];
const restarted = () => room.agents.lines.filter(({ event }) => event === 'reboot').map(({ node }) => node);

/** Each week has other files. */
function makeWeek(week: number, link: NewVersionLink): Promise<string> {
  const built = Date.UTC(2026, 0, 7 * week);
  return makeImage(join(room.directory, 'images'), { name, files: { 'etc/issue': String(week) }, built, link });
}

async function rebuild(week: number): Promise<string> {
  const build = async () => ({ name, version: await makeWeek(week, 'staged') });
  const result = await runCommand(rebuildCommand(Object.values(features), build), room.directory, ['rebuild']);
  expect(result).toMatchObject({ status: 0, stderr: '' });
  return result.stdout;
}

beforeAll(async () => {
  room = await simulateRoom({ nodes: 2, jobsEach: 0 });
  const config = join(room.directory, 'farm.yaml');
  const profiles = 'profiles:\n  weekly: { inherit: default, rebuild: weekly }\n';
  writeFileSync(config, readFileSync(config, 'utf8').replace(/^profiles:.*\n/m, profiles));
  farm(room.directory, 'node', 'set', 'n2', 'profile=weekly');
  first = `${name}/${await makeWeek(1, 'current')}`;
  for (const node of ['n1', 'n2']) room.change({ node, image: first });
});

afterAll(() => room?.end());

it('a build without changes restarts nothing', async () => {
  expect(await rebuild(1)).toBe(`image ${name} has not changed; no node restarts\n`);
  expect([image().staged, await progress()]).toEqual([undefined, undefined]);
});

it('a changed image restarts only the nodes whose profile asks for it', async () => {
  expect(await rebuild(2)).toContain('rolling out');
  await expect.poll(restarted, soon).toEqual(['n2']);
  expect((await progress())?.nodes[0]).toEqual({ name: 'n1', state: 'skipped', reason: 'it is excluded' });
});

it('a version that has stopped its roll-out is not tried again, even after another roll-out', async () => {
  room.change({ node: 'n2', image: `${name}/${image().staged}`, failedUnits: ['cups.service'] });
  await expect.poll(progress, soon).toMatchObject({ state: 'stopped' });
  await sendRequest(room.directory, { action: 'start', version: first, excluded: ['n2'] });
  await expect.poll(progress, soon).toMatchObject({ state: 'done' });
  expect(await rebuild(2)).toContain('has failed or was taken back before');
  expect([(await progress())?.version, image().staged]).toEqual([first, undefined]);
});

it('nor is one that was rolled back', async () => {
  useVersion(room.directory, `${name}/${await makeWeek(3, 'staged')}`);
  rollBack(room.directory, name);
  expect(await rebuild(3)).toContain('has failed or was taken back before');
});

it("leaves a person's running roll-out alone", async () => {
  const version = `${name}/${await makeWeek(3, 'staged')}`;
  await sendRequest(room.directory, { action: 'start', version, excluded: ['n1', 'n2'] });
  const build = () => expect.unreachable('the image is built');
  const result = await runCommand(rebuildCommand(Object.values(features), build), room.directory, ['rebuild']);
  expect(result).toMatchObject({ status: 2, stderr: expect.stringContaining(`${version} is being rolled out`) });
  await sendRequest(room.directory, { action: 'cancel', image: name });
});

it('leaves a version staged that a person has staged', async () => {
  const version = await makeWeek(6, 'staged');
  const build = () => expect.unreachable('the image is built');
  const result = await runCommand(rebuildCommand(Object.values(features), build), room.directory, ['rebuild']);
  expect(result).toMatchObject({ status: 2, stderr: expect.stringContaining(`${version} is staged`) });
  farm(room.directory, 'image', 'remove', `${name}/${version}`);
});

it('leaves a roll-out alone that a person starts during the build', async () => {
  const version = `${name}/${await makeWeek(3, 'staged')}`;
  const build = async () => {
    await sendRequest(room.directory, { action: 'start', version, excluded: ['n1', 'n2'] });
    return { name, version: await makeWeek(1, 'staged') };
  };
  const result = await runCommand(rebuildCommand(Object.values(features), build), room.directory, ['rebuild']);
  expect([result.status, await progress()]).toMatchObject([2, { version, state: 'running' }]);
  await sendRequest(room.directory, { action: 'cancel', image: name });
});

it('removes its own unused versions, and keeps those that a person has built', async () => {
  const byRebuild = image().versions[1]?.version;
  for (const week of [4, 5]) await makeWeek(week, 'current');
  expect(await rebuild(5)).toBe(`${name}/${byRebuild}: removed\nimage ${name} has not changed; no node restarts\n`);
  expect(image().versions).toHaveLength(4);
});
