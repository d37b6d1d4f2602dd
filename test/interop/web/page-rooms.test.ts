// Tests what a teacher does with whole rooms, in Chromium and the real API. With FARM_SCREENSHOTS=DIR it saves a
// picture of each state.
import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, expect, it, vi } from 'vitest';
import { dragTo, expectNotice, openBrowser, type PageBrowser, picture, tile } from '../../support/browser.ts';
import { hashPassword } from '../../support/crypt.ts';
import { type SimulatedRoom, simulateRoom } from '../../support/simulated-room.ts';
import { inside } from '../support/namespaces.ts';

vi.setConfig({ testTimeout: 180_000 });

const password = 'chalk';
const hash = hashPassword(password);
const settings = `  p1: { uid: 2001, class: 7a, full_name: Nia Okafor }
  p2: { uid: 2002, class: 7a, full_name: Erik Lund }
  p3: { uid: 2003, class: 7a, full_name: Žofie Öztürk }
  q1: { uid: 2101, class: 9c }
  bhart: { uid: 1002, teaches: [7a], password: "${hash}" }
  cwolf: { uid: 1003, teaches: [9c], password: "${hash}" }
groups:
  class-7a: { gid: 70000, class: 7a }
  class-9c: { gid: 70001, class: 9c }
printer: ipp://10.11.0.5/ipp/print`;
const soon = { timeout: 60_000 };
const laptop = { viewport: { width: 1366, height: 900 }, reducedMotion: 'reduce' } as const;

let room: SimulatedRoom;
let browser: PageBrowser;
/** The page of bhart, who sits at n8 in the room `lab`. n1 to n4 are in `art`, where cwolf's class works. */
let page: Page;

const shownPcs = (on: Page): Promise<string[]> => on.locator('.tile b').allTextContents();
const home = (path: string): string => join(room.directory, 'shared/home/bhart', path);
const poweredOff = () => room.agents.lines.flatMap(({ event, node }) => (event === 'poweroff' ? node : []));
const examRow = (name: string) =>
  page.getByRole('region', { name: 'Exam' }).getByRole('listitem').filter({ hasText: name });
const button = (name: string, on = page) => on.getByRole('button', { name, exact: true });

async function logIn(user: string): Promise<Page> {
  const opened = await browser.open(browser.origin, laptop);
  await opened.locator('[name=user]').fill(user);
  await opened.locator('[name=password]').fill(password);
  await opened.keyboard.press('Enter');
  await opened.locator('.classes').waitFor();
  return opened;
}

async function post(path: string, data: object, on = page): Promise<string> {
  const response = await on.request.post(`${browser.origin}/api/v1${path}`, { data });
  return response.ok() ? 'ok' : (await response.json()).error.code;
}

beforeAll(async () => {
  room = await simulateRoom({ nodes: 8, jobsEach: 0, settings, roomOf: (id) => (id <= 4 ? 'art' : 'lab') });
  writeFileSync(join(room.directory, 'room.txt'), 'n1 n2 . n5 n6\nn3 n4 . n7 n8\n');
  for (const [node, uid] of Object.entries({ n1: 2101, n5: 2001, n6: 2002, n8: 1002 }))
    room.change({ node, people: [uid] });
  mkdirSync(home('Tests/fractions'), { recursive: true });
  writeFileSync(home('Tests/fractions/tasks.txt'), '1/2 + 1/3\n');
  execFileSync('chown', ['-R', '1002:1002', home('')]);
  browser = await openBrowser(room.directory);
});

afterEach(() => expect(browser.faults).toEqual([]));

afterAll(async () => {
  await browser?.close();
  await room?.end();
});

it('shows an administrator all rooms, and saves the plan of one in its own section', async () => {
  const admin = await browser.open(browser.link, laptop);
  await tile(admin, 'n8', 'bhart').waitFor();
  expect(await shownPcs(admin)).toHaveLength(8);
  await picture(admin, 'rooms-admin');
  await admin.getByLabel('Room', { exact: true }).selectOption('lab');
  await button('Arrange', admin).click();
  await dragTo(tile(admin, 'n5'), tile(admin, 'n8'));
  await expectNotice(admin, 'saved');
  expect(readFileSync(join(room.directory, 'room.txt'), 'utf8')).toBe('[art]\nn1  n2\nn3  n4\n[lab]\nn8  n6\nn7  n5\n');
  await admin.close();
});

it('opens on the room in which the teacher sits', async () => {
  page = await logIn('bhart');
  await expect.poll(() => shownPcs(page), soon).toEqual(['n5', 'n6', 'n7', 'n8']);
  await picture(page, 'rooms-teacher');
  const fromPc = ['-s', '--interface', '10.11.0.11', 'http://10.11.0.1/api/v1/session'];
  expect(await inside(room.space, 'curl', fromPc)).toContain('"machine":"n2"');
});

it("does not shut down another class's room unasked", async () => {
  expect(await post('/rooms/art/power', { order: 'shutdown' })).toBe('room.in-use');
  expect(await post('/rooms/attic/power', { order: 'on' })).toBe('room.unknown');
  expect(poweredOff()).toEqual([]);
});

it('shuts down the PCs of her room that are not in use', async () => {
  await button('Shut all down').click();
  await page.getByText('Unsaved work is lost at: n[5-6]').waitFor();
  await picture(page, 'rooms-shut-down');
  await button('Only those not in use').click();
  await expectNotice(page, 'The order went to 1 PC.');
  await expect.poll(() => poweredOff(), soon).toEqual(['n7']);
});

it('switches the internet off, and names the PC that has not confirmed it', async () => {
  const internet = page.getByRole('group', { name: 'Internet' });
  room.change({ node: 'n6', people: [2002], isDeaf: true });
  room.change({ node: 'n7', isOff: true });
  await internet.getByRole('button', { name: 'Off' }).click();
  await internet.getByText(/Off until .*, by bhart/).waitFor();
  await page.getByText('Not confirmed by: n6').waitFor();
  await picture(page, 'rooms-internet-off');
  room.change({ node: 'n6', people: [2002] });
  await page.getByText('All running PCs have confirmed').waitFor();
  await button('Some sites').click();
  await page.getByLabel('Only these sites').fill('https://www.wikipedia.org/wiki/Oak, wikimedia.org');
  await picture(page, 'rooms-sites');
  await button('Apply').click();
  await internet.getByText('Open: wikipedia.org, wikimedia.org').waitFor();
});

it("asks before it changes a colleague's switch, or that of another room", async () => {
  const colleague = await logIn('cwolf');
  const on = { what: 'internet', on: true };
  expect(await post('/rooms/lab/switches', on, colleague)).toBe('room.in-use');
  expect(await post('/rooms/art/switches', { what: 'printing', on: false })).toBe('room.in-use');
  await colleague.getByLabel('Room', { exact: true }).selectOption('lab');
  await colleague.getByText('by bhart').waitFor();
  const asked = colleague.waitForEvent('dialog');
  await colleague.getByRole('group', { name: 'Internet' }).getByRole('button', { name: 'On' }).click();
  expect((await asked).message()).toContain('Somebody else may be teaching');
  await page.getByText('Off until').waitFor({ state: 'detached' });
  await colleague.close();
});

it('starts an exam for some of the class, and shows who sits where and who has saved nothing', async () => {
  await button('New exam').click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Folder to hand out').selectOption('Tests/fractions');
  await dialog.getByText('Each pupil gets: tasks.txt').waitFor();
  await dialog.getByText('Who writes (3)').click();
  await dialog.getByLabel('Žofie Öztürk').uncheck();
  await picture(page, 'exam-start');
  await button('Start exam').click();
  await examRow('Nia Okafor').getByText('not logged in').waitFor();
  room.change({ node: 'n5', people: [2001], seats: 2001 });
  const exams = join(room.directory, 'shared/var/lib/farm/exams');
  const answer = join(exams, readdirSync(exams)[0] ?? '', '2001/home/answer.txt');
  writeFileSync(answer, '5/6\n');
  await examRow('Nia Okafor')
    .getByText(/^n5 · saved at .* · until/)
    .waitFor();
  await examRow('Erik Lund').getByText('nothing saved').waitFor();
  expect(await examRow('Žofie').count()).toBe(0);
  await picture(page, 'exam-running');
});

it('counts the exam as a use of the spare PCs, and keeps the room from being shut down', async () => {
  room.change({ node: 'n7' });
  const { machines } = await (await page.request.get(`${browser.origin}/api/v1/room`)).json();
  expect([machines.n6.inUse, machines.n2.inUse]).toEqual([expect.stringContaining('has an exam'), undefined]);
  expect(await post('/rooms/lab/power', { order: 'shutdown', confirmed: true })).toBe('room.exam');
});

it('ends it for one pupil, and lets a colleague end it for the rest', async () => {
  await button('End for Nia Okafor').click();
  await examRow('Nia Okafor').locator('summary').click();
  const [checksum = ''] = execFileSync('sha256sum', { input: '5/6\n', encoding: 'utf8' }).split(' ');
  await examRow('Nia Okafor').getByText(checksum).waitFor();
  expect(readFileSync(home('Collected/class-7a/fractions/p1/home/answer.txt'), 'utf8')).toBe('5/6\n');
  await picture(page, 'exam-collected');
  const colleague = await logIn('cwolf');
  expect(await post('/rooms/lab/exam/end', {}, colleague)).toBe('room.in-use');
  await colleague.getByLabel('Room', { exact: true }).selectOption('lab');
  await button('End for all', colleague).click();
  await button('New exam', colleague).waitFor();
  await examRow('Erik Lund').locator('summary').waitFor();
  expect(readdirSync(home('Collected/class-7a/fractions'))).toEqual(['p1', 'p2']);
  await colleague.close();
});

it.each([
  ['de_DE', 'Alle einschalten'],
  ['fr_CH', 'Tout allumer'],
  ['es_MX', 'Encender todos'],
  ['it_IT', 'Accendi tutti'],
])('speaks the language of an image with %s', async (locale, label) => {
  const settingsDirectory = join(room.directory, 'images/debian-13/current/root/etc');
  mkdirSync(settingsDirectory, { recursive: true });
  writeFileSync(join(settingsDirectory, 'locale.conf'), `LANG=${locale}.UTF-8\n`);
  await page.reload();
  await button(label).waitFor();
  expect(await page.locator('html').getAttribute('lang')).toBe(locale.slice(0, 2));
  await picture(page, `rooms-${locale}`);
});
