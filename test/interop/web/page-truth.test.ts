// Tests in Chromium that the web UI says what the commands say, in a room of 24 PCs: n1 to n16 have simulated agents, and
// the others have never booted. With FARM_SCREENSHOTS=DIR it saves a picture of each state.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import type { Locator, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { editConfig } from '../../../src/config/edit/edit-config.ts';
import { rolloutsFile } from '../../../src/features/rollout/store.ts';
import { statusNumbers } from '../../../src/protocols/nfs/status.ts';
import { dragTo, expectNotice, openBrowser, type PageBrowser, picture, press, tile } from '../../support/browser.ts';
import { hashPassword } from '../../support/crypt.ts';
import { command } from '../../support/farm-under-test.ts';
import { makeImage } from '../../support/made-image.ts';
import { Nfs3Client } from '../../support/nfs3-client.ts';
import { exchangeOver } from '../../support/rpc-client.ts';
import { type SimulatedRoom, simulateRoom } from '../../support/simulated-room.ts';
import { outputInProcess } from '../support/in-process.ts';
import { bundle, inside, ip } from '../support/namespaces.ts';

const password = 'grün 7';
const settings = [
  '  nia: { uid: 2001, class: 7a, full_name: Nia Okafor }',
  '  erik: { uid: 2002, class: 7a, full_name: Erik Lund }',
  `  bhart: { uid: 1002, teaches: [7a, 9c], password: "${hashPassword(password)}" }`,
  'groups:',
  '  class-7a: { gid: 70000, class: 7a }',
  '  class-9c: { gid: 70001, class: 9c }',
].join('\n');
const plan = [
  '# the window',
  'n1 n2 n3 n4 . n5 n6 n7 n8',
  'n9 n10 n11 n12 . n13 n14 n15 n16',
  'n17 n18 n19 n20 . n21 n22 n23 n24',
].join('\n');
const laptop = { viewport: { width: 1366, height: 650 }, reducedMotion: 'reduce' } as const;
const soon = { timeout: 60_000 };

let room: SimulatedRoom;
let browser: PageBrowser;
let page: Page;
let current: string;
let other: string;

const path = (name: string): string => join(room.directory, name);
const farm = (...words: readonly string[]) => outputInProcess(room.directory, ...words);
const edit = (from: string, to: string) => editConfig(room.directory, (text) => text.replaceAll(from, to));
const region = (name: string) => page.getByRole('region', { name, exact: true });
const problem = (text: string | RegExp) => region('Problems').getByRole('listitem').filter({ hasText: text });
const lines = (within: Locator) => within.getByRole('listitem').allTextContents();
const fact = (term: string) => page.locator(`dt:text-is("${term}") + dd`);
const lastRow = () => readFileSync(path('room.txt'), 'utf8').replace(/ +/g, ' ').split('\n')[3];

async function makeVersion(name: string, uid: number, link: 'current' | 'staged' = 'current'): Promise<string> {
  const files = { 'etc/passwd': `root:x:0:0::/root:/bin/sh\nsshd:x:${uid}:0::/run:/bin/false\n`, 'etc/issue': link };
  return `${name}/${await makeImage(path('images'), { name, files: { ...files, 'etc/group': 'root:x:0:\n' }, link })}`;
}

/** The BMCs of n19 to n24 have a password file that is missing, open to all, or empty, so that none is ever called. */
function unbootedNodes(): string {
  writeFileSync(path('open-password'), 'secret\n');
  chmodSync(path('open-password'), 0o644);
  writeFileSync(path('empty-password'), '', { mode: 0o600 });
  const files = [undefined, 'no-password', 'open-password', 'empty-password'].flatMap((file) => [file, file]);
  const entries = files.map((file, index) => {
    const id = 17 + index;
    const power = file && `, power: { ipmi: { address: 10.11.9.${id}, user: admin, password_file: ${file} } }`;
    return `  n${id}: { id: ${id}, mac: "52:54:00:26:00:${id}", ip: 10.11.0.${id + 9}${power ?? ''} }\n`;
  });
  return entries.join('');
}

async function select(...names: readonly string[]): Promise<void> {
  for (const [index, name] of names.entries())
    await tile(page, name).click({ position: { x: 20, y: 15 }, modifiers: index === 0 ? [] : ['Shift'] });
}

beforeAll(async () => {
  room = await simulateRoom({ nodes: 16, jobsEach: 0, settings });
  current = await makeVersion('debian-13', 100);
  other = await makeVersion('art', 101);
  await editConfig(room.directory, (text) => text.replace(/^ {2}n16: .*\n/m, (line) => line + unbootedNodes()));
  writeFileSync(path('room.txt'), plan);
  for (let id = 1; id <= 16; id++) room.change({ node: `n${id}`, image: current });
  room.change({ node: 'n3', image: current, people: [2001] });
  room.change({ node: 'n4', image: current, people: [2002] });
  room.change({ node: 'n5', image: current, uses: ['batch-job'] });
  browser = await openBrowser(room.directory);
  page = await browser.open(browser.link, laptop);
  await tile(page, 'n24').waitFor();
  await tile(page, 'n4', 'Erik Lund').waitFor();
});

afterEach(async () => {
  expect(browser.faults).toEqual([]);
  // One call, since a notice may go away by itself at any time.
  await page.evaluate(
    `document.querySelectorAll('.notice button, .selection h2 button').forEach((each) => each.click())`,
  );
});

afterAll(async () => {
  await browser?.close();
  await room?.end();
});

describe('the web UI', { timeout: 180_000 }, () => {
  it('names each PC that was not switched on, with its reason', async () => {
    await select('n16', 'n17', 'n18', 'n19', 'n20', 'n21', 'n22', 'n23', 'n24');
    await page.getByRole('button', { name: 'Switch on' }).click();
    await expectNotice(page, 'Switch on n[17-24]: failed for 6 of 8 machines');
    await picture(page, 'switched-on');
    expect(await lines(page.locator('.notice'))).toEqual([
      expect.stringMatching(/^n\[19-20\]: there is no password file .*write the password/),
      expect.stringMatching(/^n\[21-22\]: others may read the password .*chmod 600/),
      expect.stringMatching(/^n\[23-24\]: .*empty-password/),
      'n16: skipped, because it is on',
      expect.stringMatching(/^n17: magic packet/),
      expect.stringMatching(/^n18: magic packet/),
    ]);
  });

  it("keeps an error until it is dismissed, although another command's success comes later", async () => {
    const held = Promise.withResolvers<void>();
    await page.route('**/boot', (route) => held.promise.then(() => route.continue()), { times: 1 });
    await press(page, 'n19', 'Set boot');
    await page.getByRole('button', { name: 'Switch on' }).click();
    await expectNotice(page, 'there is no password file');
    held.resolve();
    await expectNotice(page, 'n19: every boot is default');
    await picture(page, 'two-commands');
    const error = page.locator('.notice.refused');
    await page.getByRole('searchbox').fill('n1');
    await page.keyboard.press('Enter');
    await expectNotice(page, '1 machine found');
    expect(await error.textContent()).toContain('n19: there is no password file');
    await error.getByRole('button', { name: 'Close' }).click();
    await error.waitFor({ state: 'detached' });
  });

  it('says whom a shutdown interrupts and which PCs it skips, and can spare those in use', async () => {
    await select('n3', 'n4', 'n5', 'n6', 'n7', 'n17');
    await page.getByRole('button', { name: 'Shut down' }).click();
    const dialog = page.getByRole('dialog');
    await expect
      .poll(() => lines(dialog), soon)
      .toEqual([
        'n3: Nia Okafor (somebody is logged in)',
        'n4: Erik Lund (somebody is logged in)',
        'n5: a Slurm job runs there',
        'n[6-7]: nobody is interrupted',
        'n17: it is off',
      ]);
    await picture(page, 'shut-down');
    // Somebody sits down at n7 after its last report.
    room.change({ node: 'n7', image: current, lateUses: ['person'], failedUnits: ['late.service'] });
    await problem('late.service').waitFor();
    await dialog.getByRole('button', { name: 'Only the 2 not in use' }).click();
    await expectNotice(page, 'n7: stays on, because somebody is logged in');
    await picture(page, 'shut-down-result');
    await room.agents.heard('poweroff');
    expect(room.agents.lines.filter(({ event }) => event === 'poweroff')).toEqual([{ event: 'poweroff', node: 'n6' }]);
    room.change({ node: 'n7', image: current });
  });

  it("shows a PC's running and next version, its standing boot action, and the warnings of Set image", async () => {
    await select('n8');
    const images = page.locator('select[name=image]');
    expect(await images.inputValue()).toBe('debian-13');
    await images.selectOption('art');
    await page.getByRole('button', { name: 'Set image' }).click();
    await page.locator('.notice.warned', { hasText: /warning: ids change.*sshd/ }).waitFor();
    await tile(page, 'n8', 'next: art').waitFor();
    const next = `${other} is the current version`;
    expect(await fact('Runs').textContent()).toBe(current);
    expect(await fact('Next boot').textContent()).toContain(next);
    expect(await lines(region('Next boots'))).toEqual([expect.stringContaining(`n8: ${next}`)]);
    expect(await farm('status')).toContain(`${current} -> ${other}  (${other} is the current version`);
    await picture(page, 'set-image');

    await farm('boot', 'n8', 'local');
    await farm('boot', '--once', 'n8', 'shell');
    await tile(page, 'n8', 'next: shell').waitFor();
    expect(await fact('Next boot').textContent()).toBe('its boot action is shell');
    expect(await fact('Every boot').textContent()).toBe('its own disk (Windows)');
    await picture(page, 'boot-action');
    await select('n9', 'n8');
    await expect.poll(() => images.inputValue(), soon).toBe('');
    await farm('boot', 'n8', 'default');
    await edit(', image: art', '');
  });

  it('has the problems of farm status: an image that is not built, and a rejected farm.yaml', async () => {
    await edit('id: 18,', 'id: 18, image: clasroom,');
    await problem('n18: image clasroom is not built').waitFor();
    ip('-n', room.wire, 'link', 'set', 'eth0', 'address', '52:54:00:26:00:18');
    const request = ['-i', 'eth0', '-n', '-q', '-t', '2', '-T', '1', '-s', '/bin/true', '-V', 'PXEClient:Arch:00000'];
    await inside(room.wire, 'udhcpc', request);
    await tile(page, 'n18', 'stuck').waitFor();
    expect(await page.locator('.totals').textContent()).not.toContain('booting');
    room.change({ node: 'n10', image: current, failedUnits: ['cups.service'] });
    await problem('cups.service').waitFor();
    const good = readFileSync(path('farm.yaml'), 'utf8');
    writeFileSync(path('farm.yaml'), `${good}\nsecret_typo: 1\n`);
    await problem(/has rejected farm.yaml.*secret_typo/).waitFor();
    await picture(page, 'problems');

    const status = await farm('status');
    for (const text of ['is not built', 'cups.service', 'secret_typo'])
      for (const part of ['b', 'p'])
        expect(status).toContain((await problem(text).locator(part).textContent())?.replace(/^config: /, ''));
    const anonymous = await (await fetch(`${browser.origin}/api/v1/room`)).text();
    expect(anonymous).toContain('has rejected farm.yaml');
    expect(anonymous).not.toContain('secret_typo');

    writeFileSync(path('farm.yaml'), good.replace(' image: clasroom,', ''));
    room.change({ node: 'n10', image: current });
    await expect.poll(() => problem(/is not built|cups.service|secret_typo/).count(), soon).toBe(0);
  });

  it("takes a finding of doctor away after its hint's command", async () => {
    chmodSync(path('state/key'), 0o644);
    await page.getByRole('button', { name: 'Check the server' }).click();
    const finding = region('Server check').getByRole('listitem').filter({ hasText: 'others can read state/key' });
    expect(await finding.locator('p').textContent()).toBe(`chmod 600 ${path('state/key')}`);
    await picture(page, 'server-check');
    chmodSync(path('state/key'), 0o600);
    await finding.waitFor({ state: 'detached' });
    expect(await region('Server check').locator('p.trouble').count()).toBe(0);
    await region('Server check').getByRole('button', { name: 'Close' }).click();
  });

  it('shows on the tiles whom a roll-out waits for and why, and then its result', async () => {
    const version = await makeVersion('debian-13', 100, 'staged');
    await farm('rollout', 'start', version, '--detach', '--exclude', 'n[1-2,5-24]');
    const note = tile(page, 'n3').getByText('waiting (somebody is logged in)');
    // The note is laid out as text, in at least two lines.
    await expect.poll(async () => (await note.boundingBox())?.height, soon).toBeGreaterThanOrEqual(26);
    const boot = async (node: string): Promise<void> => {
      room.change({ node, image: current });
      await room.agents.heard('reboot', (line) => line['node'] === node);
      await tile(page, node, 'restarting').waitFor();
      room.change({ node, image: version, uptime: 10 });
      const watched = new RegExp(`"node":"${node}"[^}]*"upAtUptime":10`);
      await expect.poll(() => readFileSync(rolloutsFile(room.directory), 'utf8'), soon).toMatch(watched);
      room.change({ node, image: version, uptime: 130 });
    };
    await boot('n4');
    await tile(page, 'n4', 'passed').waitFor();
    const ofCommand = async (): Promise<string> => (await farm('rollout', 'status')).replace(/\n */g, '');
    await expect.poll(() => region('In progress').locator('div').textContent(), soon).toBe(await ofCommand());
    await picture(page, 'roll-out');
    await boot('n3');
    await region('Ended').getByText(`the roll-out of ${version} is done`).waitFor();
    await page.reload();
    expect(await region('Ended').locator('div').textContent()).toBe(await ofCommand());
    await picture(page, 'roll-out-done');
    await page.getByRole('button', { name: 'Dismiss' }).click();
    await region('Ended').waitFor({ state: 'detached' });
  });

  it("keeps the seats of renamed PCs, and lets no drag take another's", async () => {
    await farm('node', 'rename', 'n[21-24]', 'door[1-4]');
    await farm('node', 'rename', 'door[1-2]', 'door[2,1]');
    expect(lastRow()).toBe('n17 n18 n19 n20 . door2 door1 door3 door4');
    await tile(page, 'door4').waitFor();
    await edit('  n20:', '  desk:');
    await expect.poll(lastRow, soon).toBe('n17 n18 n19 desk . door2 door1 door3 door4');

    // These PCs lose their seats, so a drag gives them new ones.
    writeFileSync(path('room.txt'), plan.replace('n17 n18 n19 n20', 'old1 old2 old3 old4'));
    await page.locator('.stray', { hasText: 'old1' }).waitFor();
    await page.getByRole('button', { name: 'Arrange' }).click();
    await dragTo(tile(page, 'n1').locator('b'), page.locator('.stray', { hasText: 'old2' }));
    await expectNotice(page, 'old2 is already at that place');
    await picture(page, 'stray-seats');
    await dragTo(tile(page, 'n1').locator('b'), tile(page, 'n2'));
    await expectNotice(page, 'saved in room.txt');
    expect(lastRow()).toBe('old1 old2 old3 old4 . n21 n22 n23 n24');
    await page.getByRole('button', { name: 'Arrange' }).click();
    writeFileSync(path('room.txt'), plan.replace(/n20.*/, 'desk . door2 door1 door3 door4'));
  });

  it('takes a login with a trailing space, follows changed classes, and says when a session has ended', async () => {
    const teacher = await browser.open(browser.origin, laptop);
    onTestFinished(() => teacher.close());
    const logIn = async (name: string): Promise<void> => {
      await teacher.getByLabel('Name').fill(name);
      await teacher.getByLabel('Password').fill(password);
      await teacher.keyboard.press('Enter');
    };
    await logIn('Bea Hart');
    await expectNotice(teacher, 'the name or password is wrong');
    await logIn('bhart ');
    await teacher.getByText('Pupils (2)').waitFor();
    expect(await teacher.locator('.notice.refused').count()).toBe(0);
    await edit('class: 7a, full_name: Erik', 'class: 9c, full_name: Erik');
    await teacher.getByText('Pupils (1)').waitFor();
    await edit('teaches: [7a, 9c]', 'teaches: [9c]');
    await teacher.getByRole('heading', { name: 'Class 9c', exact: true }).waitFor();

    await farm('page', 'revoke');
    for (const each of [teacher, page]) {
      await each.getByRole('heading', { name: 'Log in' }).waitFor();
      expect(await each.getByRole('alert').textContent()).toBe('Your session has ended. Log in again.');
    }
    await picture(teacher, 'session-ended');
    await page.getByLabel('Token').fill(JSON.parse(await farm('page', 'token', '--json')).token);
    await page.keyboard.press('Enter');
    await page.getByRole('button', { name: 'Log out' }).waitFor();
    expect(await page.getByRole('alert').textContent()).toBe('');
  });

  it("keeps a node's and a user's full quota across a restart of the server, until there is room", async () => {
    const restart = async (): Promise<void> => {
      await room.stopServer();
      await room.startServer(command, '--only', 'http,nfs');
    };
    const shared = 'shared: [{ path: /work, squash: none, privileged: false }]';
    await edit('    shared: [/home]', `    root_access: { privileged: false }\n    ${shared}`);
    await edit('id: 2,', 'id: 2, quota: 250k,');
    await edit('ann: { uid: 1001', 'ann: { uid: 1001, quota: 250k');
    mkdirSync(path('shared/work'), { recursive: true });
    chmodSync(path('shared/work'), 0o1777);
    await restart();
    const nfs = await connectAsSecondNode();
    await fill(nfs, '/');
    await fill(nfs.as({ uid: 1001, gid: 1001 }), '/work');
    const full = (size: string) => problem(`quota of ${size} is full`).count();
    await expect.poll(() => full('250k'), soon).toBe(2);

    await restart();
    expect((await farm('status')).match(/quota of 250k is full/g)).toHaveLength(2);
    // Only the new server can show these limits, and no node has called it.
    await edit('quota: 250k', 'quota: 260k');
    await expect.poll(() => full('260k'), soon).toBe(2);
    await picture(page, 'quotas');
    await edit('quota: 260k', 'quota: 10m');
    await expect.poll(() => problem('quota').count(), soon).toBe(0);
  });
});

/** The bridge ends with the room's namespace. */
async function connectAsSecondNode(): Promise<Nfs3Client> {
  await bundle(new URL('../support/mounting-farm-bridge.ts', import.meta.url), path('bridge.mjs'));
  const bridge = spawn('ip', ['netns', 'exec', room.space, process.execPath, path('bridge.mjs'), path('nfs.sock')]);
  await once(bridge.stdout, 'data');
  return new Nfs3Client(exchangeOver(connect(path('nfs.sock'))).exchange);
}

/** Leaves some of the quota unused, as a large write does. */
async function fill(client: Nfs3Client, mounted: string): Promise<void> {
  const { handle: directory = expect.unreachable(mounted) } = await client.mount(mounted);
  const { handle = expect.unreachable(mounted) } = await client.create(directory, 'large', { mode: 0o644 });
  expect((await client.write(handle, 0, Buffer.alloc(200_000, 1))).status).toBe(statusNumbers.OK);
  expect((await client.write(handle, 200_000, Buffer.alloc(200_000, 1))).status).toBe(statusNumbers.DQUOT);
}
