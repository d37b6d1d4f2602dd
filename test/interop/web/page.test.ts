// Tests the web UI in Chromium with a real server and simulated agents: mouse, keyboard, phone layout and escaping.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import type { Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { privateDirectory } from '../../../src/config/directory.ts';
import { storeNotices } from '../../../src/overlays/managed/notices.ts';
import {
  confirmPower,
  dragTo,
  expectNotice,
  openBrowser,
  type PageBrowser,
  press,
  tile,
} from '../../support/browser.ts';
import { farm, top } from '../../support/farm-under-test.ts';
import { makeImage } from '../../support/made-image.ts';
import { type SimulatedRoom, serverAddress, simulateRoom } from '../../support/simulated-room.ts';
import { inside, ip } from '../support/namespaces.ts';

let room: SimulatedRoom;
let browser: PageBrowser;
let page: Page;

const dot = (id: string, where = 'on') => page.locator(`[data-job="${id}"][aria-label*="${where}"]`);
const planFile = () => join(room.directory, 'room.txt');
const rows = () =>
  readFileSync(planFile(), 'utf8')
    .replace(/^#.*\n/gm, '')
    .replace(/ +/g, ' ');
const soon = { timeout: 60_000 };

beforeAll(async () => {
  room = await simulateRoom({ nodes: 6, jobsEach: 2 });
  browser = await openBrowser(room.directory);
  page = await browser.open(browser.link, { reducedMotion: 'reduce' });
});

afterEach(() => expect(browser.faults).toEqual([]));

afterAll(async () => {
  await browser?.close();
  await room?.end();
});

describe('the web UI', { timeout: 180_000 }, () => {
  it('is under 100 KB compressed', () => {
    const packed = ['index.html', 'page.js', 'page.css', 'icon.svg'].map(
      (name) => gzipSync(readFileSync(join(top, 'dist/page/files', name))).length,
    );
    expect(packed.reduce((sum, bytes) => sum + bytes)).toBeLessThan(100_000);
  });

  it('logs in by link without leaving the token in the URL or visible to scripts, and shows who sits where', async () => {
    room.change({ node: 'n3', people: [1001] });
    await tile(page, 'n3', 'ann, 2 jobs').waitFor();
    expect([page.url(), await page.evaluate('document.cookie')]).toEqual([`${browser.origin}/`, '']);
    expect(await page.locator('.totals span').allTextContents()).toEqual(['6 up', '12 jobs']);
  });

  it('shows machines but no users, jobs or buttons without a login, and fits on a phone', async () => {
    const visitor = await browser.open(browser.origin, { viewport: { width: 360, height: 740 }, hasTouch: true });
    await tile(visitor, 'n3', 'up').tap();
    await visitor.getByRole('region', { name: 'Selected machines' }).waitFor();
    expect(await visitor.locator('body').textContent()).not.toMatch(/ann|simulate|Shut down/);
    expect(await visitor.locator('[data-job]').count()).toBe(0);
    expect(await visitor.evaluate('document.documentElement.scrollWidth')).toBe(360);
    await visitor.getByLabel('Token').fill('guessed');
    await visitor.keyboard.press('Enter');
    await expectNotice(visitor, 'this token is wrong');
    await visitor.close();
  });

  it('shows what keeps a node from working as text, until its cause ends', async () => {
    mkdirSync(privateDirectory(room.directory, 'n2'), { recursive: true });
    await storeNotices(room.directory, 'n2', [{ message: 'sshd refuses <i>keys</i>', hint: 'repair them' }]);
    const problem = page.getByRole('region', { name: 'Problems' }).getByRole('listitem').filter({ hasText: 'sshd' });
    await problem.waitFor();
    expect(await problem.allTextContents()).toEqual(['n2: sshd refuses <i>keys</i>repair themShow']);
    await storeNotices(room.directory, 'n2', []);
    await problem.waitFor({ state: 'detached' });
  });

  it('describes a job on hover, and migrates it to where it is dropped, or home from the edge', async () => {
    await dot('1-100-7').hover();
    await page
      .getByRole('tooltip')
      .filter({ hasText: /simulate of ann.*64 MB.*nothing blocks its migration/s })
      .waitFor();
    await dragTo(dot('1-100-7'), tile(page, 'n2'));
    await expectNotice(page, 'runs on n2 now');
    await dot('1-100-7', 'on n2').waitFor();
    await dragTo(dot('1-100-7'), { x: 300, y: 710 });
    await expectNotice(page, 'runs on n1 now');
    await dot('1-100-7', 'on n1').waitFor();
  });

  it('migrates a job using only the keyboard', async () => {
    await tile(page, 'n1').focus();
    for (const key of ['ArrowRight', 'Enter']) await page.keyboard.press(key);
    await tile(page, 'n2').and(page.locator('[aria-pressed="true"]')).waitFor();
    await page.getByText('simulate of ann').first().press('Enter');
    await page.getByLabel('Move to').press('ArrowDown');
    await page.getByRole('button', { name: 'Move' }).press('Enter');
    await expectNotice(page, 'runs on n3 now');
    await dot('2-100-7', 'on n3').waitFor();
  });

  it('saves the positions of dragged machines in room.txt, and picks up edits to that file', async () => {
    await page.getByRole('button', { name: 'Arrange' }).click();
    await dragTo(tile(page, 'n1').locator('b'), tile(page, 'n6'));
    await expectNotice(page, 'saved in room.txt');
    expect(rows()).toBe('n6 n2 n3 n4 n5\nn1\n');
    await expect
      .poll(async () => (await tile(page, 'n1').boundingBox())?.y, soon)
      .toBe(((await tile(page, 'n2').boundingBox())?.y ?? 0) + 132);
    await tile(page, 'n1').press('Shift+ArrowRight');
    await expectNotice(page, 'saved in room.txt');
    await expect.poll(rows, soon).toBe('n6 n2 n3 n4 n5\n. n1\n');
    await page.getByRole('button', { name: 'Arrange' }).click();
    writeFileSync(planFile(), 'n1 n2 . n3\nn4 n5 . n6 # the window\nn77\n');
    await page.getByText('room.txt line 3: n77 is not a node').waitFor();
    writeFileSync(planFile(), 'n1 n2 . n3\nn4 n5 . n6\n');
    await page.getByText('room.txt line 3').waitFor({ state: 'detached' });
  });

  it('sends one command to all selected machines', async () => {
    await makeImage(join(room.directory, 'images'), { name: 'other', files: {} });
    await dragTo(tile(page, 'n1').locator('b'), tile(page, 'n5'));
    await page.getByRole('heading', { name: 'n1, n2, n4, n5' }).waitFor();
    await page.locator('select[name=action]').selectOption('local');
    await page.getByRole('button', { name: 'Set boot' }).click();
    await expectNotice(page, 'the next boot is local');
    const ordered: readonly { node: string; once?: string }[] = JSON.parse(farm(room.directory, 'boot', '--json'));
    expect(ordered.filter(({ once }) => once === 'local').map(({ node }) => node)).toEqual(['n1', 'n2', 'n4', 'n5']);
    await page.getByRole('button', { name: 'Restart' }).click();
    await confirmPower(page);
    await expectNotice(page, 'restart requested');
    await room.agents.heard('reboot', ({ node }) => node === 'n5');
    await page.getByRole('button', { name: 'Close' }).first().click();
  });

  it("changes a machine's image, shuts it down, and offers nothing that Wake-on-LAN cannot do", async () => {
    await tile(page, 'n6').click({ position: { x: 20, y: 15 } });
    await page.locator('select[name=image]').selectOption('other');
    await page.getByRole('button', { name: 'Set image' }).click();
    await expectNotice(page, 'from the next boot on');
    await page.getByRole('definition').filter({ hasText: 'other' }).waitFor();
    await press(page, 'n6', 'Shut down');
    await confirmPower(page);
    await expectNotice(page, 'shutdown requested');
    await room.agents.heard('poweroff', ({ node }) => node === 'n6');
    expect(await page.locator('.selection .buttons button').allTextContents()).toEqual(['Restart', 'Shut down']);
    expect(await page.getByText('Console in a lab').count()).toBe(0);
  });

  it.each([
    ['Log', /node\.stage +node=n6 stage=up/],
    ['Warnings and kernel messages', /only with `node_logs: true`/],
    ['DHCP reply', /It is n6/],
    ['Files that differ from the image', /Nothing|nothing/],
  ])('expands "%s" for a machine', async (title, text) => {
    await page.getByText(title, { exact: true }).click();
    await page.locator('details', { hasText: title }).locator('pre', { hasText: text }).waitFor();
  });

  it('registers an unknown machine with a name and position', async () => {
    ip('-n', room.wire, 'link', 'set', 'eth0', 'address', '52:54:00:99:00:01');
    await inside(room.wire, 'udhcpc', ['-i', 'eth0', '-n', '-q', '-t', '2', '-T', '1', '-s', '/bin/true']);
    const form = page.getByRole('form', { name: 'Add node 52:54:00:99:00:01' });
    for (const [label, text] of Object.entries({ Name: 'n1', Row: '3', Column: '2' }))
      await form.getByLabel(label).fill(text);
    await form.getByRole('button').click();
    await page.locator('.notice.refused', { hasText: 'n1' }).getByRole('button').click();
    await form.getByLabel('Name').fill('pc 1');
    await form.getByRole('button').click();
    const refusal = page.locator('.notice.refused', { hasText: 'expected a host name' });
    expect(await refusal.textContent()).not.toContain('openapi');
    await refusal.getByRole('button').click();
    await form.getByLabel('Name').fill('constructor');
    await form.getByRole('button').click();
    await expectNotice(page, 'constructor was added to the farm');
    await tile(page, 'constructor', 'off').click();
    await page.getByRole('button', { name: 'Switch on' }).waitFor();
    expect(await page.locator('.selection .buttons button').allTextContents()).toEqual(['Switch on']);
    expect(rows()).toBe('n1 n2 . n3\nn4 n5 . n6\n. constructor\n');
  });

  it('escapes markup from nodes and files', async () => {
    const markup = '<img src=x onerror=alert(1)>';
    room.change({ node: 'n4', command: markup });
    room.change({ node: 'n5', isSilent: true });
    writeFileSync(planFile(), 'n1 n2 n3 n4 n5 <img/src=x>\n');
    await dot('4-100-7')
      .and(page.locator(`[aria-label^="${markup}"]`))
      .hover();
    await page.getByRole('tooltip').getByText(markup).waitFor();
    const failed = [
      '-s',
      '--interface',
      '10.11.0.14',
      '-G',
      '-d',
      'stage=failed',
      '--data-urlencode',
      `detail=${markup}`,
      `http://${serverAddress}/stage`,
    ];
    expect(await inside(room.space, 'curl', failed)).toContain('noted');
    await page.getByText(`n5: the boot has failed: ${markup}`).waitFor();
    await page.getByText('<img/src=x> is not a node').waitFor();
    expect(await page.locator('img').count()).toBe(0);
  });

  it("shows why a job was not migrated, and farm doctor's findings", async () => {
    await dragTo(dot('1-101-7'), tile(page, 'n5'));
    await expectNotice(page, 'node 5 is not up');
    await page.getByRole('button', { name: 'Check the server' }).click();
    await page.getByText('farm doctor has run').waitFor();
    // The status has this problem too, in other words.
    expect(await page.getByRole('listitem').filter({ hasText: 'farm image build debian-13' }).count()).toBe(1);
    await page.getByRole('region', { name: 'Server check' }).getByRole('button', { name: 'Close' }).click();
  });

  it('reports a lost server, reconnects, and hides jobs when the login is revoked', async () => {
    await room.stopServer();
    await page.getByRole('alert').getByText('The server does not answer').waitFor();
    await room.startServer();
    await page.getByRole('alert').getByText('The server does not answer').waitFor({ state: 'detached' });
    await dot('1-100-7').waitFor();
    farm(room.directory, 'page', 'revoke');
    await page.getByRole('heading', { name: 'Log in' }).waitFor();
    await dot('1-100-7').waitFor({ state: 'detached' });
  });
});
