// Tests a teacher's login in a room of 32 PCs: its limits in the real API, and a lesson in Chromium. With
// FARM_SCREENSHOTS=DIR it saves a picture of each state.

import { execFileSync } from 'node:child_process';
import { appendFileSync, mkdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Locator, Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest';
import { loadFarm } from '../../../src/config/config.ts';
import { editConfig } from '../../../src/config/edit/edit-config.ts';
import { changeUsers, type UserChange } from '../../../src/config/edit/users-text.ts';
import { recordBackup } from '../../../src/features/backup/last-backup.ts';
import { classesSchema } from '../../../src/features/school/page/schemas.ts';
import { roomSchema } from '../../../src/web/schemas.ts';
import { openBrowser, type PageBrowser, picture, tile } from '../../support/browser.ts';
import { crypt, hashPassword } from '../../support/crypt.ts';
import { operations } from '../../support/page-operations.ts';
import { type SimulatedRoom, simulateRoom } from '../../support/simulated-room.ts';

const password = 'grün 7';
const hash = hashPassword(password);
const firstNames = ['Nia', 'Erik', 'Žofie', 'Maximilian', 'Emre', 'María José', 'Li'];
const lastNames = ['Okafor', 'Lund', 'Öztürk', 'von der Aue'];
/** p1 to p28, who sit at n1 to n28. */
const pupils = lastNames.flatMap((last) => firstNames.map((first) => `${first} ${last}`));
const settings = [
  ...pupils.map((name, index) => `  p${index + 1}: { uid: ${2001 + index}, class: 7a, full_name: ${name} }`),
  `  bhart: { uid: 1002, teaches: [7a, 9c], full_name: Bea Hart, password: "${hash}" }`,
  `  cwolf: { uid: 1003, teaches: [17a], password: "${hash}" }`,
  `  aruiz: { uid: 1004, class: 17a, full_name: Ana Ruiz, password: "${hash}" }`,
  '  helper: { uid: 1005, class: 9c, groups: [sudo] }',
  '  tutor: { uid: 1006, class: 9c, teaches: [17a] }',
  '  barred: { uid: 1007, class: 9c, locked: true }',
  '  gone: { uid: 1008, class: 9c, left: 2031-08-01 }',
  'groups:',
  ...['7a', '9c', '17a'].map((name, index) => `  class-${name}: { gid: ${70_000 + index}, class: ${name} }`),
].join('\n');
const soon = { timeout: 60_000 };
/** What a browser's bars leave of 1366 x 768. */
const laptop = { viewport: { width: 1366, height: 650 }, reducedMotion: 'reduce' } as const;
const phone = {
  viewport: { width: 360, height: 740 },
  hasTouch: true,
  isMobile: true,
  reducedMotion: 'reduce',
} as const;

let room: SimulatedRoom;
let browser: PageBrowser;

const home = (path: string): string => join(room.directory, 'shared/home', path);
const account = (login: string) => loadFarm(room.directory).users.find(({ name }) => name === login);
const changeUser = (login: string, change: UserChange) =>
  editConfig(room.directory, (text) => changeUsers(text, new Map([[login, change]])));

async function call(path: string, cookie = '', body?: object) {
  const headers = { Cookie: cookie, 'Content-Type': 'application/json', Connection: 'close' };
  const request = body === undefined ? { headers } : { headers, method: 'POST', body: JSON.stringify(body) };
  const response = await fetch(`${browser.origin}/api/v1${path}`, request);
  const text = await response.text();
  const value = JSON.parse(text);
  const outcome = response.ok ? 'ok' : `${response.status} ${value.error.code}`;
  return { outcome, text, value, cookie: response.headers.get('Set-Cookie')?.split(';')[0] ?? '' };
}

const logIn = (user: string, given = password) => call('/session', '', { user, password: given });

beforeAll(async () => {
  room = await simulateRoom({ nodes: 32, jobsEach: 0, settings });
  browser = await openBrowser(room.directory);
  for (const { name, uid, school } of loadFarm(room.directory).users) {
    if (school?.left !== undefined) continue;
    mkdirSync(home(name === 'bhart' ? 'bhart/Maths/fractions' : name), { recursive: true });
    if (name === 'bhart') writeFileSync(home('bhart/Maths/fractions/sheet.txt'), '1/2 + 1/3\n');
    execFileSync('chown', ['-R', `${uid}:${uid}`, home(name)]);
  }
  for (const index of pupils.keys()) room.change({ node: `n${index + 1}`, people: [2001 + index] });
  room.change({ node: 'n29', people: [1004] });
  room.change({ node: 'n32', people: [1002] });
});

afterEach(() => expect(browser.faults).toEqual([]));

afterAll(async () => {
  await browser?.close();
  await room?.end();
});

describe("a teacher's login in the API", { timeout: 180_000 }, () => {
  let cookie = '';
  beforeAll(async () => {
    ({ cookie } = await logIn('bhart'));
  });

  it.each([
    ['bhart', 'wrong'],
    ['aruiz', password],
  ])('is refused to %s with "%s"', async (user, given) => {
    expect((await logIn(user, given)).outcome).toBe('401 page.login');
  });

  it('is refused every operation but those for classes and rooms, also when its cookie is used as a token', async () => {
    const allowed = operations.filter(({ allowsLimitedLogin }) => allowsLimitedLogin).map(({ path }) => path);
    expect(allowed).toEqual([
      '/logout',
      '/rooms/{name}/exam',
      '/rooms/{name}/exam',
      '/rooms/{name}/exam/extend',
      '/rooms/{name}/exam/end',
      '/rooms/{name}/switches',
      '/rooms/{name}/switches',
      '/classes',
      '/classes/{name}/handouts',
      '/classes/{name}/preview',
      '/classes/{name}/hand-out',
      '/classes/{name}/collect',
      '/pupils/{name}/password',
      '/rooms/{name}/power',
    ]);
    const exchanged = await call('/session', '', { token: (await logIn('bhart')).cookie.split('=')[1] });
    expect(exchanged.value).toMatchObject({ user: 'bhart', role: 'teacher' });
    for (const { method, path } of operations.filter(
      ({ isOpen, allowsLimitedLogin }) => !isOpen && !allowsLimitedLogin,
    ))
      for (const each of [cookie, exchanged.cookie]) {
        const { outcome } = await call(path.replace('{name}', 'n1'), each, method === 'POST' ? {} : undefined);
        expect(outcome, path).toBe('403 page.forbidden');
      }
  });

  it('sees her own classes and pupils, and of others only that a PC is taken', async () => {
    const uses = async () => roomSchema.parse((await call('/room', cookie)).value).uses;
    await expect
      .poll(async () => (await uses())['n29'], soon)
      .toEqual({ image: '', people: [], accounts: [], others: 1 });
    await expect
      .poll(async () => (await uses())['n1']?.accounts, soon)
      .toEqual([{ login: 'p1', fullName: 'Nia Okafor', class: '7a' }]);
    const { value, text } = await call('/classes', cookie);
    const [first, second, ...more] = classesSchema.parse(value);
    expect([first?.pupils.length, second?.name, more]).toEqual([28, '9c', []]);
    expect(second?.pupils).toEqual(['helper', 'tutor', 'barred'].map((login) => ({ login, mayReset: false })));
    expect(`${text}${(await call('/room', cookie)).text}`).not.toMatch(/ruiz|\$6\$/i);
  });

  it('reaches no other class, no folder outside her home, and no account but those of her plain pupils', async () => {
    const before = readFileSync(join(room.directory, 'farm.yaml'), 'utf8');
    const refused = [
      await call('/classes/class-17a/handouts', cookie),
      await call('/classes/class-17a/preview?folder=Maths', cookie),
      await call('/classes/class-17a/hand-out', cookie, { folder: 'Maths' }),
      await call('/classes/class-17a/collect', cookie, { folder: 'Maths' }),
    ];
    for (const login of ['aruiz', 'cwolf', 'bhart', 'ann', 'helper', 'tutor', 'barred', 'gone', 'nobody'])
      refused.push(await call(`/pupils/${login}/password`, cookie, {}));
    expect(new Set(refused.map(({ outcome }) => outcome))).toEqual(new Set(['403 page.forbidden']));
    for (const folder of ['../aruiz', '--help'])
      expect((await call('/classes/class-7a/hand-out', cookie, { folder })).outcome).toBe('409 page.refused');
    const { value } = await call('/classes/class-7a/hand-out', cookie, { folder: 'Music' });
    expect(value.error.message).toBe('/home/bhart/Music: there is no such folder');
    expect(readFileSync(join(room.directory, 'farm.yaml'), 'utf8')).toBe(before);
  });

  it('sees a pupil and sets her password for as long as she teaches her second class', async () => {
    const seated = async () => roomSchema.parse((await call('/room', cookie)).value).uses['n29']?.people;
    const reset = async () => (await call('/pupils/aruiz/password', cookie, {})).outcome;
    await changeUser('aruiz', { also_in: ['9c'] });
    await expect.poll(seated, soon).toEqual(['aruiz']);
    expect(await reset()).toBe('ok');
    await changeUser('aruiz', { also_in: undefined });
    await expect.poll(seated, soon).toEqual([]);
    expect(await reset()).toBe('403 page.forbidden');
  });

  it('has all of six simultaneous requests answered', async () => {
    const answers = await Promise.all(Array.from({ length: 6 }, () => call('/classes/class-7a/handouts', cookie)));
    expect(answers.map(({ outcome }) => outcome)).toEqual(new Array(6).fill('ok'));
  });

  it.each<[string, UserChange]>([
    ['is locked', { locked: true }],
    ['teaches no more', { teaches: undefined }],
    ['has another password', { password: hashPassword('new') }],
  ])('ends when she %s', async (_, change) => {
    const outcome = async (): Promise<string> => (await call('/classes', own)).outcome;
    await expect.poll(async () => (await logIn('cwolf')).outcome, soon).toBe('ok');
    const own = (await logIn('cwolf')).cookie;
    expect(await outcome()).toBe('ok');
    await changeUser('cwolf', change);
    await expect.poll(outcome, soon).toBe('401 page.login');
    await changeUser('cwolf', { locked: undefined, teaches: ['17a'], password: hash });
    await expect.poll(outcome, soon).toBe('ok');
  });

  it('is refused while her password must be changed', async () => {
    await changeUser('cwolf', { must_change_password: true });
    await expect.poll(async () => (await logIn('cwolf')).text, soon).toContain('must be changed first');
  });
});

async function openAsTeacher(device: typeof laptop | typeof phone): Promise<Page> {
  const page = await browser.open(browser.origin, device);
  await page.getByLabel('Name').fill('bhart');
  await page.getByLabel('Password').fill(password);
  await picture(page, `login-${device.viewport.width}`);
  await page.keyboard.press('Enter');
  await tile(page, 'n28', 'Li von der Aue').waitFor();
  await page.getByLabel('Folder to hand out').waitFor();
  return page;
}

/** Counts the tiles that are whole in the window, and large enough for a finger. */
function wholeTiles(page: Page): Promise<number> {
  return page.evaluate(`(() => {
    const plan = document.querySelector('.plan').getBoundingClientRect();
    return [...document.querySelectorAll('.tile')]
      .map((tile) => tile.getBoundingClientRect())
      .filter(({ right, bottom }) => right <= Math.min(innerWidth, plan.right) && bottom <= innerHeight)
      .filter(({ left, top, width, height }) => left >= 0 && top >= 0 && width >= 44 && height >= 40).length;
  })()`);
}

async function find(page: Page, text: string, notice: string): Promise<void> {
  await page.getByRole('searchbox').fill(text);
  await page.keyboard.press('Enter');
  await page.locator('.notice', { hasText: notice }).waitFor();
}

/** Writes a floor plan with an aisle. */
function arrange(inRow: number): void {
  const rows = Array.from({ length: 32 / inRow }, (_, row) => {
    const seats = Array.from({ length: inRow }, (_seat, column) => `n${row * inRow + column + 1}`);
    return [...seats.slice(0, inRow / 2), '.', ...seats.slice(inRow / 2)].join(' ');
  });
  writeFileSync(join(room.directory, 'room.txt'), `${rows.join('\n')}\n`);
}

/** Waits until the page shows a plan whose second row begins with this machine. */
async function expectBelowFirst(page: Page, name: string): Promise<void> {
  const left = async (each: string) => (await tile(page, each).boundingBox())?.x;
  await expect.poll(async () => (await left(name)) === (await left('n1')), soon).toBe(true);
}

/** Adds 39 earlier handouts, and 3,000 folders of the teacher. */
function fillTerm(): void {
  for (let week = 1; week < 40; week++) {
    const date = new Date(2020, 0, 7 * week, 9);
    for (const index of pupils.keys()) {
      const folder = home(`p${index + 1}/Handouts/bhart/week ${week}`);
      mkdirSync(folder);
      utimesSync(folder, date, date);
    }
  }
  mkdirSync(home('bhart/Maths/Year 7, spring term/Adding and subtracting fractions'), { recursive: true });
  for (let index = 0; index < 3000; index++) mkdirSync(home(`bhart/Code/project${index}`), { recursive: true });
}

async function expectInView(element: Locator): Promise<void> {
  const { y = -1, height = 0 } = (await element.boundingBox()) ?? {};
  expect(y).toBeGreaterThanOrEqual(0);
  expect(y + height).toBeLessThanOrEqual(laptop.viewport.height);
}

describe('the page of a teacher', { timeout: 180_000 }, () => {
  let page: Page;
  beforeAll(async () => {
    page = await openAsTeacher(laptop);
  });

  it("shows all 32 PCs on a laptop, with any floor plan; an administrator's also shows that a backup is missing", async () => {
    const admin = await browser.open(browser.link, laptop);
    await tile(admin, 'n29', 'Ana Ruiz').waitFor();
    for (const inRow of [undefined, 4, 8]) {
      if (inRow !== undefined) arrange(inRow);
      for (const [who, each] of Object.entries({ teacher: page, admin })) {
        if (inRow !== undefined) await expectBelowFirst(each, inRow === 4 ? 'n5' : 'n9');
        await expect.poll(() => wholeTiles(each), soon).toBe(32);
        await picture(each, `${who}-rows-of-${inRow ?? 'any'}`);
      }
    }
    const notice = admin.getByText('never been backed up');
    await expectInView(notice);
    for (const cookie of ['', (await logIn('bhart')).cookie])
      expect((await call('/room', cookie)).text).not.toContain('backed up');
    mkdirSync(join(room.directory, 'state/backup'), { recursive: true });
    recordBackup(room.directory, { id: 'a1', time: Date.now(), to: '/srv/backup' }, true);
    await notice.waitFor({ state: 'detached' });
    await find(admin, '7a', '28 machines and 28 pupils found');
    await picture(admin, 'admin-search');
    await tile(admin, 'n2').click();
    await admin.getByRole('button', { name: 'Shut down' }).waitFor();
    await admin.getByRole('button', { name: 'New password for p2' }).waitFor();
    expect(await admin.getByText('Handouts').count()).toBe(0);
    await picture(admin, 'admin-selected');
    await admin.close();
  });

  it('has only the buttons that a teacher can use', async () => {
    await tile(page, 'n29', 'somebody else').click();
    await page.getByRole('region', { name: 'Selected machines' }).waitFor();
    expect(await page.locator('button:not(.tile)').allTextContents()).toEqual([
      'Log out bhart',
      'Close',
      'Switch all on',
      'Shut all down',
      'On',
      'Some sites',
      'Off',
      'New exam',
      'Refresh',
      'Hand out',
    ]);
    await page.getByLabel('Choose a class').selectOption('9c');
    await page.getByText('Pupils (3)').click();
    await page.getByText('helper · 9c').waitFor();
    expect(await page.getByRole('button', { name: 'New password' }).count()).toBe(0);
    await picture(page, 'teacher-other-class');
    await page.getByRole('button', { name: 'Close' }).click();
    await page.getByLabel('Choose a class').selectOption('7a');
  });

  it("links to the manual's section for teachers", async () => {
    const href = await page.getByRole('link', { name: 'Manual' }).getAttribute('href');
    const response = await page.request.get(`${browser.origin}${href}`);
    // Without the site, the server sends the page's Markdown.
    expect(await response.text()).toMatch(new RegExp(`<h2 id="${href?.split('#')[1]}">Teachers<|\n## Teachers\n`));
  });

  it('hands a folder out and collects it, and names the pupils for whom that failed', async () => {
    writeFileSync(home('p2/Handouts'), '');
    await page.getByLabel('Folder to hand out').selectOption('Maths/fractions');
    await page.getByRole('button', { name: 'Hand out' }).click();
    await page.locator('.result', { hasText: /to 27 of 28 pupils.*Erik Okafor\sHandouts is not a folder/s }).waitFor();
    await page.getByRole('button', { name: 'Collect fractions' }).waitFor();
    await picture(page, 'teacher-handed-out');
    rmSync(home('p2/Handouts'));
    appendFileSync(home('p1/Handouts/bhart/fractions/sheet.txt'), '5/6\n');
    await page.getByRole('button', { name: 'Collect fractions' }).click();
    await page.locator('.result', { hasText: /from 27 of 28 pupils.*Erik Okafor/s }).waitFor();
    await picture(page, 'teacher-collected');
    execFileSync('mkfifo', [home('p3/Handouts/bhart/fractions/<img src=x>')]);
    await page.getByRole('button', { name: 'Collect fractions' }).click();
    await page
      .locator('.result', { hasText: /from 26 of 28 pupils, and 1 in part.*left out <img src=x>: neither/s })
      .waitFor();
    expect(readFileSync(home('bhart/Collected/class-7a/fractions/p1/sheet.txt'), 'utf8')).toBe('1/2 + 1/3\n5/6\n');
    await picture(page, 'teacher-collected-in-part');
  });

  it('finds a pupil by her real name, and gives her a password that must be changed and is not logged', async () => {
    await find(page, 'ruiz', '0 machines found');
    await find(page, 'ozturk zofie', '1 machine and 1 pupil found');
    await tile(page, 'n17').and(page.locator('[aria-pressed="true"]')).waitFor();
    await page.getByRole('button', { name: 'New password for p17' }).click();
    const made = (await page.locator('.password').textContent()) ?? '';
    const { password: stored = '*', mustChangePassword } = account('p17') ?? {};
    expect([crypt(made, stored), mustChangePassword]).toEqual([stored, true]);
    const logged = await room.server.heard('page.order', ({ path }) => path === '/api/v1/pupils/p17/password');
    expect(logged).toMatchObject({ user: 'bhart', question: '{}' });
    await picture(page, 'teacher-password');
  });

  it('works on a phone, where a plan that is too wide is wrapped', async () => {
    const small = await openAsTeacher(phone);
    await expect.poll(() => small.evaluate('scrollTo(0, 0)').then(() => wholeTiles(small)), soon).toBe(32);
    expect(await small.evaluate('document.documentElement.scrollWidth')).toBe(360);
    await picture(small, 'phone-room');
    await tile(small, 'n4').tap();
    await small.getByRole('button', { name: 'New password for p4' }).tap();
    await small.locator('.password').waitFor();
    await picture(small, 'phone-password');
    await small.getByRole('button', { name: 'Close' }).tap();
    await small.getByLabel('Folder to hand out').selectOption('Maths/fractions');
    await small.getByRole('button', { name: 'Hand out' }).tap();
    await small.getByText('Handed out to 28 of 28 pupils').scrollIntoViewIfNeeded();
    await picture(small, 'phone-handed-out');
    await find(small, 'lund', '7 machines and 7 pupils found');
    await picture(small, 'phone-search');
    await small.close();
  });

  it('lists the newest of 40 handouts first, and brings the result for the oldest into view', async () => {
    fillTerm();
    await page.reload();
    const list = page.getByRole('list', { name: 'Handed out' });
    await list.getByText('Sep 29, 2020').waitFor();
    expect(await list.locator('bdi').allTextContents()).toEqual([
      'fractions',
      'week 39',
      'week 38',
      'week 37',
      'week 36',
    ]);
    await page.getByText('Not all folders are listed').waitFor();
    await picture(page, 'term-start');
    await page.getByRole('button', { name: 'Show 35 older' }).click();
    await page.getByRole('button', { name: 'Collect week 1', exact: true }).click();
    await expectInView(page.locator('.result', { hasText: /from 0 of 28 pupils.*Every pupil\sthe folder is empty/s }));
    await picture(page, 'term-collected');
  });

  it('finds one of 3,000 folders, and hands out only the files that it has shown', async () => {
    const folder = 'Code/project2999';
    for (const name of ['task.py', '.task.py.swp']) writeFileSync(home(`bhart/${folder}/${name}`), 'pass\n');
    await page.getByLabel('Search your folders').fill('2999');
    await page.getByLabel('Folder to hand out').selectOption(folder);
    await page.getByText('stay with you: .task.py.swp').waitFor();
    const files = page.getByRole('list', { name: 'Files to hand out' });
    expect(await files.locator('bdi').allTextContents()).toEqual(['task.py']);
    await picture(page, 'term-preview');
    writeFileSync(home(`bhart/${folder}/solution.py`), '');
    await page.getByRole('button', { name: 'Hand out' }).click();
    await page.getByText('has changed, so nothing was handed out').waitFor();
    await files.getByText('solution.py').waitFor();
    await page.getByLabel('Include hidden files').check();
    await files.getByText('.task.py.swp').waitFor();
    await page.getByRole('button', { name: 'Hand out' }).click();
    await expectInView(page.locator('.result', { hasText: 'Handed out to 28 of 28 pupils' }));
    expect(readFileSync(home('p1/Handouts/bhart/project2999/.task.py.swp'), 'utf8')).toBe('pass\n');
    await page.getByRole('button', { name: 'Collect project2999' }).waitFor();
    await picture(page, 'term-handed-out');
  });

  it('forgets pupils and passwords at logout', async () => {
    await page.getByRole('button', { name: 'Log out' }).click();
    await page.getByRole('heading', { name: 'Log in' }).waitFor();
    await tile(page, 'n1', 'Nia').waitFor({ state: 'detached' });
    expect(await page.locator('body').textContent()).not.toMatch(/Žofie|Okafor|Shown only/);
  });
});
