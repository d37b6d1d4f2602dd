// Tests the web UI in Chromium with three real nodes: a room in use, dragging a job, pulling a cable, and power-cycling
// and admitting a machine. Screenshots go to the test's farm, or to docs/ with UPDATE_GOLDEN=1.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, it } from 'vitest';
import { confirmPower, dragTo, expectNotice, openBrowser, type PageBrowser, press, tile } from '../support/browser.ts';
import { farm, top, waitForNodes } from '../support/farm-under-test.ts';
import { ciNodeOptions } from '../support/saved-nodes.ts';
import { type Name, startThreeNodes, type ThreeNodes } from '../support/three-nodes.ts';

let three: ThreeNodes;
let browser: PageBrowser;
let page: Page;

const counter = (node: string) => page.getByRole('button', { name: `sh of root on ${node}` });
const cable = (state: 'up' | 'down') => three.lab.exec('ip', ['link', 'set', 'labtap1', state]);

/** Logs a user in at a node's second console, and starts programs that compute until they are ended. */
async function sitDown(node: Name, user: string, programs: number): Promise<void> {
  await three.on(node, `until id ${user} && [ -d /home/${user} ]; do sleep 1; done`);
  await three.on(node, `systemd-run --unit=desk setsid --wait agetty --autologin ${user} tty2 linux`);
  const compute = `mosrun awk 'BEGIN { while (1) sum += rand() }' < /dev/null > /dev/null 2>&1 &`;
  await three.on(node, `su - ${user} -c "${compute.repeat(programs)}"`);
}

async function savePictures(): Promise<void> {
  const directory = process.env['UPDATE_GOLDEN'] === undefined ? three.directory : join(top, 'docs');
  for (const colorScheme of ['light', 'dark'] as const) {
    await page.emulateMedia({ colorScheme });
    await page.screenshot({ path: join(directory, `page-${colorScheme}.png`) });
  }
}

beforeAll(async () => {
  three = await startThreeNodes('page-test', ciNodeOptions);
  farm(three.directory, 'user', 'add', 'ann', '--full-name', 'Ann Okafor', '--no-password');
  farm(three.directory, 'user', 'add', 'ben', '--full-name', 'Ben Lund', '--no-password');
  writeFileSync(join(three.directory, 'room.txt'), 'n1 n2 n3\n');
  browser = await openBrowser(three.directory);
  page = await browser.open(browser.link, { viewport: { width: 1000, height: 560 } });
  page.setDefaultTimeout(300_000);
}, 1_500_000);

afterEach(() => expect(browser.faults).toEqual([]));

afterAll(async () => {
  await browser?.close();
  await three?.lab.down();
});

it('shows who is logged in, and a program that the balancer has moved to the free PC', async () => {
  await Promise.all([sitDown('n3', 'ben', 1), sitDown('n1', 'ann', 2)]);
  await tile(page, 'n1', 'Ann Okafor').waitFor();
  await tile(page, 'n3', 'Ben Lund').waitFor();
  await page.getByRole('button', { name: /awk of ann on n2/ }).waitFor();
  await page.getByRole('button', { name: /^n2, up, CPU (9\d|100)/ }).click({ position: { x: 20, y: 15 } });
  await page.getByText(/awk of ann, /).waitFor();
  await page.mouse.move(0, 0);
  await page.getByRole('tooltip').waitFor({ state: 'detached' });
  await savePictures();
  await Promise.all([three.on('n1', 'pkill -KILL -u ann'), three.on('n3', 'pkill -KILL -u ben')]);
  await page.getByRole('button', { name: /awk of ann on n2/ }).waitFor({ state: 'detached' });
});

it('types at a console', async () => {
  await tile(page, 'n3').click({ position: { x: 20, y: 15 } });
  await page.getByText('Console in a lab').click();
  await page.getByLabel('A line for the console').fill('echo $(hostname) has heard');
  await page.keyboard.press('Enter');
  await page.getByText('n3 has heard').waitFor();
});

it('drags a running counter from n1 to n2 and back, with no number lost or repeated', async () => {
  await three.on('n1', 'for i in 1 2; do mosrun -h sleep 3600 < /dev/null & done');
  await three.on(
    'n1',
    `mosrun -L sh -c 'i=0; until [ -e /run/enough ]; do i=$((i+1)); echo $i; sleep 0.2; done' > /run/count < /dev/null & P=$!`,
  );
  await three.on('n1', 'until [ -s /run/count ]; do sleep 0.5; done');
  await waitForNodes(three.directory, ['n1', 'n2'], ({ agent }) => agent?.counts.alive === 2, 120);
  await dragTo(counter('n1'), tile(page, 'n2'));
  await expectNotice(page, 'The job runs on n2 now');
  expect(await three.on('n1', 'cat /hpc/jobs/$P/where')).toBe('2');
  await tile(page, 'n2').click({ position: { x: 20, y: 15 } });
  await page.getByRole('status').getByRole('button').waitFor({ state: 'detached' });
  await counter('n2').hover();
  await page
    .getByRole('tooltip')
    .getByText(/runs on node 2 \(n2\S*\), after 1 move/)
    .waitFor();
  await dragTo(counter('n2'), { x: 300, y: 550 });
  await expectNotice(page, 'The job runs on n1 now');
  const counted = 'N=$(wc -l < /run/count); [ $N -gt 5 ] && seq $N | cmp - /run/count && echo each once';
  expect(await three.on('n1', `touch /run/enough; wait $P; echo status $?; ${counted}`)).toBe('status 0\neach once');
});

it('detects an unplugged cable, as farm doctor does, and its reconnection', async () => {
  await cable('down');
  await tile(page, 'n2', 'silent, needs attention').waitFor();
  await page
    .getByRole('listitem')
    .filter({ hasText: /n2.*has stopped reporting.*network cable/ })
    .waitFor();
  const said = await three.lab.exec('sh', ['-c', '"$0" -C "$1" doctor; true', join(top, 'bin/farm'), three.directory]);
  expect(String(said)).toMatch(/n2.*has stopped reporting/);
  await cable('up');
  await tile(page, 'n2', 'n2, up').waitFor();
});

it('shuts a machine down, powers it on, and registers it again once it is unknown', async () => {
  const state = async () => (await three.lab.status()).machines.find(({ name }) => name === 'n3')?.state;
  await tile(page, 'n3', 'n3, up').waitFor();
  await press(page, 'n3', 'Shut down');
  await confirmPower(page);
  await expectNotice(page, 'shutdown requested');
  await expect.poll(state, { timeout: 300_000, interval: 1000 }).toBe('stopped');
  await press(page, 'n3', 'Switch on');
  await expectNotice(page, 'on requested');
  await page.getByRole('button', { name: /^n3, (kernel|root|agent|up)/ }).waitFor();
  await press(page, 'n3', 'Cut power');
  await confirmPower(page);
  await expectNotice(page, 'off requested');
  await expect.poll(state, { timeout: 60_000 }).toBe('stopped');
  farm(three.directory, 'node', 'remove', 'n3');
  const form = page.getByRole('form', { name: 'Add node 52:54:00:aa:02:03' });
  await form.getByLabel('Name').fill('window');
  await three.lab.power('n3', 'on');
  await form.getByRole('button').click();
  await expectNotice(page, 'window was added to the farm');
  await three.lab.power('n3', 'reset');
  await expect
    .poll(() => farm(three.directory, 'status'), { timeout: 300_000, interval: 2000 })
    .toMatch(/^window .* (root|agent|up) /m);
});
