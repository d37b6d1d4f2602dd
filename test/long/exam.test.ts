// A lesson without the internet and an exam, through the teacher's page, on two sealed desktops behind a router. n1 has
// a streamed root. n2 has its root by NFS, and stands in another room until it is needed as the spare PC. Each test is
// a step, in which the pupil ben tries to cheat. The screenshots stay in .farm/exam-test/.lab.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, statSync, truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { mac } from '../../src/base/addresses.ts';
import { quoted } from '../../src/base/shell.ts';
import { loadFarm } from '../../src/config/config.ts';
import type { Lab } from '../../src/lab/lab.ts';
import { routerNamespace } from '../../src/lab/lab-files.ts';
import { usesOf } from '../../src/nodes/machines/use.ts';
import { openBrowser, type PageBrowser } from '../support/browser.ts';
import { hashPassword } from '../support/crypt.ts';
import { Desk, patiently } from '../support/desk.ts';
import { farm, labOf, makeFarm, waitForNodes } from '../support/farm-under-test.ts';
import { connectInternet, internetNamespace, upstreamDns, webSite } from '../support/lab-internet.ts';
import { connections } from '../support/school-pcs.ts';

vi.setConfig({ testTimeout: 2 * patiently.timeout });

const password = 'oak';
const ben = 2001;
const openSite = 'learn.example.test';
const otherSite = 'games.example.test';
/** For what a PC does within seconds, unless it is emulated. */
const soon = { timeout: 240_000, interval: 2000 };

const settings = `profiles:
  default: { image: classroom, shared: [/home], forget: true }
nodes:
  n1: { id: 1, mac: "52:54:00:fa:00:01", ip: 10.11.0.11, room: lab, root: stream }
  n2: { id: 2, mac: "52:54:00:fa:00:02", ip: 10.11.0.12, room: hall }
users:
  ann: { uid: 1500, teaches: [7a], password: "${hashPassword(password)}" }
  ben: { uid: ${ben}, class: 7a, full_name: Ben Okafor, password: "${hashPassword(password)}" }
  cleo: { uid: 2002, class: 7a, full_name: Cleo Lund, password: "${hashPassword(password)}" }
  dora: { uid: 2003, class: 9c, password: "${hashPassword(password)}" }
groups:
  class-7a: { gid: 70000, class: 7a }
  class-9c: { gid: 70001, class: 9c }
veyon: true
printer: ipp://10.11.0.5/ipp/print
`;

const sheet = `<?xml version="1.0" encoding="UTF-8"?>
<office:document xmlns:office="urn:oasis:names:tc:opendocument:xmlns:office:1.0"
 xmlns:text="urn:oasis:names:tc:opendocument:xmlns:text:1.0" office:version="1.3"
 office:mimetype="application/vnd.oasis.opendocument.text">
<office:body><office:text><text:p/><text:p>Name a tree.</text:p></office:text></office:body></office:document>
`;

/** The router is also a web proxy, a host with IPv6, and the telephone at n1's USB adapter. */
const proxy = '10.11.0.254/3128';
const fromRouter = [proxy, '2001:db8::1/3128', '192.168.42.129/3128'];
const routerServices = /* sh */ `set -e
nic=$(ip -o -4 address show to 10.11.0.254 | cut -d ' ' -f 2)
sysctl -q "net.ipv6.conf.$nic.disable_ipv6=0"
ip address add 2001:db8::1/64 dev "$nic" nodad
ip address add 192.168.42.129/24 dev "$nic"
setsid --fork "$1" -e "net.createServer((to) => to.on('error', () => {}).pipe(to)).listen(3128)" </dev/null >/dev/null 2>&1`;
const plugTelephone = /* sh */ `set -e
usb=$(basename "$(readlink /sys/class/net/* | grep /usb)")
ip link set "$usb" up
ip address add 192.168.42.2/24 dev "$usb"
ip address add 2001:db8::11/64 dev "$usb" nodad`;

let directory: string;
let lab: Lab;
let browser: PageBrowser;
let page: Page;
let first: Desk;
let spare: Desk;
let usualHome: string;

const home = (path: string): string => join(directory, 'shared/home', path);
const deskAt = (pc: string): Promise<Desk> => Desk.at({ lab, directory, shown: '' }, pc);
const addressOf = (pc: string) => loadFarm(directory).nodes.find(({ name }) => name === pc)?.address;
const ways = (): readonly string[] => [
  `${webSite.name}/8080`,
  '198.51.100.53/8080',
  ...fromRouter,
  `${addressOf('n2')}/22`,
];
const button = (name: string) => page.getByRole('button', { name, exact: true });
const benRow = () => page.getByRole('region', { name: 'Exam' }).getByRole('listitem').filter({ hasText: 'Ben Okafor' });
const lines = (text: string): readonly string[] => text.split('\n').filter(Boolean);
const listUsualHome = (): string => execFileSync('find', [home('ben'), '-printf', '%p %s %T@\n'], { encoding: 'utf8' });

async function screenshot(of: Desk | Page, name: string): Promise<void> {
  const path = join(lab.directory, `${name}.png`);
  await (of instanceof Desk ? of.screen.savePng(path) : of.screenshot({ path }));
}

/** Runs a shell command as ben, with the root directory that his desktop has. */
function asBen(at: Desk, line: string): string {
  const enter = `pid=$(pgrep -U ${ben} -x xfce4-session) && nsenter --mount --target $pid`;
  const session =
    "env LANG=C.UTF-8 $(tr '\\0' '\\n' </proc/$pid/environ | grep -E '^(DISPLAY|XAUTH|XDG_RUNTIME|DBUS)')";
  const become = `setpriv --reuid ben --regid ben --init-groups --reset-env ${session}`;
  return at.asRoot(`${enter} ${become} sh -c ${quoted(`exec 2>&1; cd && { ${line}\n}; true`)}`).trim();
}

const inBackground = (line: string): string => `setsid --fork sh -c ${quoted(line)} </dev/null >/dev/null 2>&1`;

async function logInForExam(at: Desk): Promise<void> {
  await at.passLoginDialog('ben', password);
  await expect.poll(() => at.screen.color([900, 600]), patiently).toEqual([191, expect.closeTo(82, -1), 0]);
}

async function openSheet(at: Desk): Promise<void> {
  asBen(at, inBackground('libreoffice sheet.fodt'));
  await expect.poll(() => asBen(at, 'ls -A'), patiently).toContain('.~lock.sheet');
  await expect.poll(() => at.screen.brightness([640, 500]), patiently).toBe(255);
}

beforeAll(async () => {
  directory = makeFarm('exam-test', 'classroom');
  const config = join(directory, 'farm.yaml');
  const text = readFileSync(config, 'utf8')
    .replace('sealed: false', 'sealed: true')
    .replace(/^ {4}range: .*\n/m, '$&    dhcp: proxy\n')
    .replace(/^profiles:.*/ms, () => settings);
  writeFileSync(config, text);
  const desktop = { memoryMiB: 2048, screen: true, firmware: 'bios' } as const;
  const machines = [
    { ...desktop, name: 'n1', mac: mac('52:54:00:fa:00:01'), otherMacs: [mac('52:54:00:fa:01:01')], othersOnUsb: true },
    { ...desktop, name: 'n2', mac: mac('52:54:00:fa:00:02') },
  ];
  lab = await labOf(directory, { machines, router: [upstreamDns] });
  await connectInternet(lab, [openSite, otherSite]);
  await lab.exec('nsenter', [`--net=${internetNamespace(lab)}`, 'busybox', 'httpd', '-p', '80', '-h', lab.directory]);
  await lab.exec('nsenter', [
    `--net=${routerNamespace(lab.directory)}`,
    'sh',
    '-c',
    routerServices,
    'sh',
    process.execPath,
  ]);
  await waitForNodes(directory, ['n1', 'n2'], ({ stage }) => stage === 'up', 900);
  first = await deskAt('n1');
  spare = await deskAt('n2');
  // Otherwise each command would wait for root's service manager to start.
  farm(directory, 'ssh', 'all', '--', 'loginctl enable-linger root');
  mkdirSync(home('ann/trees'));
  writeFileSync(home('ann/trees/sheet.fodt'), sheet);
  execFileSync('chown', ['-R', '1500:1500', home('ann/trees')]);
  browser = await openBrowser(directory);
  page = await browser.open(browser.origin, { viewport: { width: 1280, height: 900 } });
  await page.getByLabel('Name').fill('ann');
  await page.getByLabel('Password').fill(password);
  await page.keyboard.press('Enter');
  await button('New exam').waitFor();
  await page.getByLabel('Room', { exact: true }).selectOption('lab');
}, 3_600_000);

afterAll(async () => {
  try {
    await browser?.close();
    await spare?.leave();
  } finally {
    await lab?.down();
  }
});

it('starts as a usual lesson, in which every way is open', async () => {
  const stick = join(lab.directory, 'stick.img');
  writeFileSync(stick, '');
  truncateSync(stick, 16 * 2 ** 20);
  execFileSync('mformat', ['-i', stick, '-v', 'CRIB', '::']);
  await first.screen.plugIn(stick);
  first.asRoot(plugTelephone);
  await first.logIn('ben', password);
  expect(lines(asBen(first, connections(ways())))).toEqual(ways());
  expect(asBen(first, 'systemd-run --user -qP udisksctl mount -b /dev/disk/by-label/CRIB')).toContain('Mounted');
});

it('cuts the pupil off with one click, also from a connection that is open', async () => {
  const talk = `exec 3<>/dev/tcp/${proxy}; while echo open >&3 && read -r _ <&3; do sleep 0.2; done; date +%s.%N >/tmp/cut`;
  asBen(first, inBackground(`bash -c ${quoted(talk)}`));
  await expect.poll(() => first.asRoot('ss -Htn dport 3128'), soon).toContain('ESTAB');
  const internet = page.getByRole('group', { name: 'Internet' });
  const began = Date.now();
  await internet.getByRole('button', { name: 'Off' }).click();
  await page.getByText('All running PCs have confirmed').waitFor();
  console.log(`the page has the PC's confirmation of the switch after ${Date.now() - began} ms`);
  await screenshot(page, '01-page-internet-off');
  await expect.poll(() => asBen(first, 'ls /tmp'), soon).toContain('cut');
  await screenshot(first, '02-internet-off');
  expect(asBen(first, connections([...ways(), '10.11.0.1/80']))).toBe('10.11.0.1/80');
  expect(spare.asRoot(`${connections([`${addressOf('n1')}/22`, `${addressOf('n1')}/11100`])}`).trim()).toMatch(
    /^\S+\/11100$/,
  );
  expect(asBen(first, 'echo crib >notes && sync notes; cat /usr/share/common-licenses/GPL-3 | wc -l')).toBe('674');
  expect(readFileSync(home('ben/notes'), 'utf8')).toBe('crib\n');
});

it('opens one site and no other', async () => {
  await button('Some sites').click();
  await page.getByLabel('Only these sites').fill(openSite);
  await button('Apply').click();
  await page.getByText(`Open: ${openSite}`).waitFor();
  const get = (site: string) =>
    asBen(first, `python3 -c "import urllib.request as r; print(r.urlopen('http://${site}/').read())" 2>&1 | tail -1`);
  await expect.poll(() => get(openSite), soon).toContain(webSite.text);
  expect(get(otherSite)).toContain('403');
  await page.getByRole('group', { name: 'Internet' }).getByRole('button', { name: 'On' }).click();
  await expect.poll(() => asBen(first, connections([proxy])), soon).toBe(proxy);
});

const hidingPlaces =
  '/tmp /var/tmp /dev/shm /tmp/.X11-unix /run/lock /run/user/2001 /run/lightdm/ben /var/lib/lightdm-data/ben /media/ben/CRIB /home/classes/class-7a';

it("ends the pupil's session and all that he has left running when the exam starts", async () => {
  asBen(
    first,
    `for place in ${hidingPlaces}; do echo crib >$place/notes; done; sync
    loginctl enable-linger; systemd-run --user sleep 9999; ${inBackground('trap "" TERM HUP; sleep 9999')}`,
  );
  await button('New exam').click();
  const dialog = page.getByRole('dialog');
  await dialog.getByLabel('Folder to hand out').selectOption('trees');
  await dialog.getByText('Each pupil gets: sheet.fodt').waitFor();
  await screenshot(page, '03-page-new-exam');
  await button('Start exam').click();
  await page.getByRole('region', { name: 'Exam' }).getByText('All running PCs have confirmed').waitFor();
  expect(first.asRoot(`pgrep -U ${ben} -r D,R,S,T || true`)).toBe('');
  usualHome = listUsualHome();
});

it('refuses his usual account in another room, and another class in this one', async () => {
  await spare.appears('loginDialog');
  await spare.fillInLoginDialog('ben', password);
  await expect.poll(() => spare.asRoot('journalctl -b -t lightdm -o cat'), soon).toContain('exam/admit failed');
  await screenshot(spare, '04-refused-elsewhere');
  expect(spare.asRoot(`pgrep -U ${ben} || true`)).toBe('');
  expect(first.asRoot('su dora -c true 2>&1 || true')).toContain('This room has an exam now');
});

it('gives him an orange desktop with only the tasks', async () => {
  await logInForExam(first);
  await screenshot(first, '05-exam-desktop');
  expect(asBen(first, 'ls')).toBe('sheet.fodt');
  await benRow()
    .getByText(/^n1 · nothing saved/)
    .waitFor();
});

it('lets him reach no earlier file, no stick, no printer, no other PC and no dictionary', () => {
  const search = `for place in ${hidingPlaces} /home/* /proc/*/root/home/ben; do cat $place/notes; done 2>/dev/null
    ls -d /home/* /media/* /mfs /run/farm-agent /dev/sd* /dev/bus /usr/share/hunspell/* 2>/dev/null
    ${connections([...ways(), '127.0.0.1/631', '127.0.0.1/22'])}`;
  // The teacher's message starts this program as ben, outside of his desktop.
  expect.soft(first.asRoot('stat -c %a /usr/bin/veyon-worker').trim()).toBe('711');
  expect.soft(asBen(first, search)).toBe('/home/ben');
  // His service manager has a session of its own.
  expect.soft(asBen(first, `systemd-run --user -qP --expand-environment=no sh -c ${quoted(search)}`)).toBe('/home/ben');
  const device = first.asRoot('umount /media/ben/CRIB; basename $(realpath /dev/disk/by-label/CRIB)').trim();
  expect
    .soft(asBen(first, `systemd-run --user -qP udisksctl mount -p block_devices/${device}`))
    .toContain('NotAuthorized');
  expect.soft(asBen(first, 'lpstat -r')).toContain('not running');
});

it('saves his document by itself, and goes on after a restart of the server', async () => {
  await openSheet(first);
  farm(directory, 'lab', 'restart-server');
  await first.screen.click([640, 500]);
  await first.type('birch', 'ret');
  await screenshot(first, '06-writing');
  await expect.poll(() => asBen(first, 'grep -ci birch sheet.fodt'), soon).toBe('1');
  await benRow()
    .getByText(/^n1 · saved at/)
    .waitFor();
  await screenshot(page, '07-page-running');
});

it('lets him go on at the spare PC after his own has lost its power', async () => {
  farm(directory, 'node', 'set', 'n2', 'room=lab');
  await waitForNodes(directory, ['n2'], (node) => usesOf(node).includes('exam'), 120);
  first.screen.leave();
  await lab.power('n1', 'off');
  const began = Date.now();
  await logInForExam(spare);
  console.log(
    `the emulated spare PC shows the exam's desktop ${Math.round((Date.now() - began) / 1000)} s after the power cut`,
  );
  expect(asBen(spare, 'grep -ci birch sheet.fodt; ls .~lock* 2>/dev/null')).toBe('1');
  asBen(spare, 'echo And an elm. >more.txt');
  await benRow()
    .getByText(/^n2 · saved at/)
    .waitFor();
  await screenshot(spare, '08-spare-pc');
});

it('has the exam and the switch on a restarted PC before anybody can log in', async () => {
  await page.getByRole('group', { name: 'Printing' }).getByRole('button', { name: 'Off' }).click();
  await page.getByText('Off until').waitFor();
  await lab.power('n1', 'on');
  first = await deskAt('n1');
  await first.appears('loginDialog');
  const startedAt = (unit: string) => Number(first.asRoot(`systemctl show -P ActiveEnterTimestampMonotonic ${unit}`));
  for (const unit of ['farm-exams', 'farm-offline'])
    expect(startedAt(unit)).toBeLessThan(startedAt('systemd-user-sessions'));
  expect(first.asRoot('nft list tables')).toMatch(/^(?=.*farm-exam)(?=.*farm-offline)/s);
  expect(first.asRoot('su dora -c true 2>&1 || true')).toContain('This room has an exam now');
  await first.leave();
});

it('collects his whole home with checksums, and leaves his usual home as it was', async () => {
  await button('End for all').click();
  await benRow().locator('summary').click();
  await benRow().getByText('more.txt').waitFor();
  await screenshot(page, '09-page-collected');
  const collected = home('ann/Collected/class-7a/trees/ben');
  expect(execFileSync('sha256sum', ['-c', 'SHA256SUMS'], { cwd: collected, encoding: 'utf8' })).toContain(
    'home/more.txt: OK',
  );
  expect(readFileSync(join(collected, 'home/sheet.fodt'), 'utf8')).toMatch(/birch/i);
  expect([statSync(collected).uid, existsSync(home('ben/more.txt')), listUsualHome()]).toEqual([
    1500,
    false,
    usualHome,
  ]);
  await spare.logIn('ben', password);
  expect(asBen(spare, `cat notes; ${connections([proxy])}`)).toBe(`crib\n${proxy}`);
  await screenshot(spare, '10-usual-desktop');
  expect(spare.asRoot("systemctl list-units --failed --no-legend 'user*' 'farm-exams*' 'farm-offline*'")).toBe('');
  expect(browser.faults).toEqual([]);
});
