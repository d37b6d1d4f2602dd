// Guests and a kiosk on the classroom's desktop, in a sealed farm behind a router. n1 has `guest: true`, and later
// `guest: auto`; n2 is a kiosk. Each test is a step. The screenshots stay in .farm/guests-test/.lab.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { quoted } from '../../src/base/shell.ts';
import { loadFarm } from '../../src/config/config.ts';
import type { Lab } from '../../src/lab/lab.ts';
import { usesOf } from '../../src/nodes/machines/use.ts';
import { Desk, patiently } from '../support/desk.ts';
import { farm, labOf, makeFarm, waitForNodes } from '../support/farm-under-test.ts';
import { connectInternet, upstreamDns, webSite } from '../support/lab-internet.ts';

vi.setConfig({ testTimeout: 2 * patiently.timeout });

const kioskUrl = `http://${webSite.name}:8080/kiosk.html?a=1&b=$(reboot)`;

/** The page is black, and turns white at a key press. Its storage and cookie would keep it white after a restart. */
const kioskPage = `<!doctype html><body style="background: black; color: grey; font: 40px sans-serif; margin: 60px">
<h1>Library catalog</h1><p id="visit"></p><script>
function show() {
  const isUsed = localStorage.used !== undefined || document.cookie !== '';
  document.body.style.background = isUsed ? 'white' : 'black';
  visit.textContent = (isUsed ? 'Somebody has been here. ' : 'Nobody has been here. ') + location.search;
}
onkeydown = () => { localStorage.used = 1; document.cookie = 'used=1; max-age=9999'; show(); };
show();
</script><div style="position: fixed; right: 0; bottom: 0; width: 200px; height: 100px; background: white"></div>`;

let directory: string;
let lab: Lab;
let desk: Desk;
let kiosk: Desk;

function editConfig(edit: (text: string) => string): void {
  const path = join(directory, 'farm.yaml');
  writeFileSync(path, edit(readFileSync(path, 'utf8')));
}

const deskAt = (pc: string): Promise<Desk> => Desk.at({ lab, directory, shown: '' }, pc);

const screenshot = (at: Desk, name: string): Promise<void> => at.screen.savePng(join(lab.directory, `${name}.png`));

/** Waits for the page's white corner and its background. Unlike `Desk.appears`, it presses no key. */
async function kioskShows(state: 'used' | 'unused'): Promise<void> {
  const look = async () => [await kiosk.screen.brightness([1270, 790]), await kiosk.screen.brightness([640, 600])];
  await expect.poll(look, patiently).toEqual([255, state === 'used' ? 255 : 0]);
}

interface Guest {
  readonly name: string;
  readonly uid: string;
}

function guestAt(at: Desk): Guest {
  const [name = '', uid = ''] = at
    .asRoot('cd /run/farm-guest-logins; echo guest-* $(cat guest-*/uid)')
    .trim()
    .split(' ');
  expect(name).toMatch(/^guest-[0-9a-f]{8}$/);
  return { name, uid };
}

/** Runs a shell command as the guest of n1, with the root directory that the desktop has. */
function asGuest({ uid }: Guest, line: string): string {
  const enter = `nsenter --mount --target $(pgrep -U ${uid} -x xfce4-session)`;
  const session = `LANG=C.UTF-8 DISPLAY=:0 XDG_RUNTIME_DIR=/run/user/${uid} DBUS_SESSION_BUS_ADDRESS=unix:path=/run/user/${uid}/bus`;
  const script = quoted(`exec 2>&1; cd && export ${session} && ${line}`);
  return desk.asRoot(`${enter} setpriv --reuid ${uid} --regid ${uid} --clear-groups --reset-env sh -c ${script}`);
}

/** The print job waits, since the farm's printer does not exist. */
function leaveTraces(guest: Guest): void {
  asGuest(
    guest,
    `for place in . /tmp /var/tmp /dev/shm; do echo mine >$place/diary; done; ipcmk -M 4096; lp -d paused -t diary diary
     systemd-run --user sleep 9999; setsid --fork nohup sleep 9999 >/dev/null 2>&1; loginctl enable-linger || true`,
  );
  expect(tracesOf(guest)).toMatch(/sleep.*paused-/s);
}

/** Returns what n1 has of the guest, in RAM and in its private tree. */
function tracesOf({ name, uid }: Guest): string {
  const inTree = farm(directory, 'private', 'diff', 'n1').split('\n');
  const onNode = desk.asRoot(
    `ps -U ${uid} -o comm=; lpstat -W all -o; getent passwd ${name}; ipcs -m | grep ' 4096 '; nft list tables | grep ${name}
     find /run /tmp /var/tmp /dev/shm /media /var/lib/lightdm* -xdev -name '${name}*' -o -name diary; true`,
  );
  return [...inTree.filter((line) => line.includes(name)), onNode].join('\n').trim();
}

/** The first guest of n1, the second, and so on. */
const guests: Guest[] = [];
let kioskGuest: Guest;

function nextGuest(): Guest {
  const guest = guestAt(desk);
  expect(guests.map(({ name }) => name)).not.toContain(guest.name);
  guests.push(guest);
  return guest;
}

function logOut(guest: Guest): void {
  asGuest(guest, 'setsid --fork xfce4-session-logout --logout --fast >/dev/null 2>&1');
}

beforeAll(async () => {
  directory = makeFarm('guests-test', 'classroom');
  const profiles = `profiles:
  default: { image: classroom, shared: [/home], openmosix: { adopt: users } }
  open: { inherit: default, guest: true }
  catalog: { inherit: default, kiosk: { url: "${kioskUrl}", idle: 30s } }
nodes:
  n1: { id: 1, mac: "52:54:00:fa:00:01", ip: 10.11.0.11, profile: open }
  n2: { id: 2, mac: "52:54:00:fa:00:02", ip: 10.11.0.12, profile: catalog }
printer: ipp://10.11.0.5/ipp/print
`;
  editConfig((text) =>
    text
      .replace('sealed: false', 'sealed: true')
      .replace(/^ {4}range: .*\n/m, '$&    dhcp: proxy\n')
      .replace(/^profiles:.*/ms, () => profiles),
  );
  farm(directory, 'user', 'add', 'ann', '--make-password');
  const machines = loadFarm(directory).nodes.flatMap(({ name, mac }) =>
    mac === undefined ? [] : [{ name, mac, memoryMiB: 2048, screen: true, firmware: 'bios' as const }],
  );
  lab = await labOf(directory, { machines, router: [upstreamDns] });
  await connectInternet(lab);
  writeFileSync(join(lab.directory, 'kiosk.html'), kioskPage);
  await waitForNodes(directory, ['n1', 'n2'], ({ stage }) => stage === 'up', 900);
  desk = await deskAt('n1');
  kiosk = await deskAt('n2');
  // Otherwise each command would wait for root's service manager to start.
  farm(directory, 'ssh', 'all', '--', 'loginctl enable-linger root');
}, 3_600_000);

afterAll(async () => {
  try {
    for (const each of [desk, kiosk]) await each?.leave();
  } finally {
    await lab?.down();
  }
});

it('lets a guest in from the login screen, to a desktop that cannot be locked', async () => {
  await desk.appears('upperLoginDialog');
  await screenshot(desk, '1-login-screen');
  await desk.logInAsGuest();
  const guest = nextGuest();
  expect(asGuest(guest, 'stat -f -c %T . /tmp; xflock4 || echo not locked')).toMatch(/^tmpfs\ntmpfs\n.*not locked/s);
});

it('counts that guest as a person at the PC', async () => {
  await waitForNodes(directory, ['n1'], (node) => usesOf(node).includes('person'), 300);
});

it("keeps the guest from others' files and from the farm, but not from the internet", () => {
  const guest = guestAt(desk);
  writeFileSync(join(directory, 'shared/home/notice'), 'for all users\n');
  const other = loadFarm(directory).nodes[1]?.address;
  const targets = [`${other}/22`, '10.11.0.1/80', '198.19.0.1/2049', '127.0.0.1/22', `${webSite.name}/8080`];
  const probe = `for path in /home/notice /mfs /hpc /run/farm-agent; do test -e $path && echo $path; done
    for target in ${targets.join(' ')}; do bash -c ": </dev/tcp/$target" 2>/dev/null && echo $target; done; true`;
  const asNobody = desk.asRoot(`setpriv --reuid 65534 --regid 65534 --clear-groups sh -c ${quoted(probe)}`);
  expect.soft(asNobody.trim().split('\n')).toEqual(expect.arrayContaining(['/hpc', '/run/farm-agent', ...targets]));
  expect(asGuest(guest, probe).trim()).toBe(`${webSite.name}/8080`);
  // The guest's service manager has a session of its own.
  const asService = `systemd-run --user --quiet --pipe --expand-environment=no sh -c ${quoted(probe)}`;
  expect(asGuest(guest, asService).trim()).toBe(`${webSite.name}/8080`);
  expect(asGuest(guest, 'mosrun -2 echo has run || echo refused')).toMatch(/refused\n$/);
});

/** Shows the guest's files and the root directory in a terminal. */
async function showFiles(guest: Guest, name: string): Promise<void> {
  const commands = 'id; ls -l ~/diary /tmp/diary; ls / /home; touch /tmp/shown; sleep 999';
  asGuest(guest, `setsid --fork xfce4-terminal --maximize -x sh -c ${quoted(commands)} >/dev/null 2>&1`);
  await expect.poll(() => asGuest(guest, 'ls /tmp'), patiently).toContain('shown');
  await desk.disappears('wallpaper');
  await screenshot(desk, name);
}

it('leaves the second guest nothing of the first', async () => {
  const first = guestAt(desk);
  desk.asRoot('lpadmin -p paused -v ipp://10.11.0.5/ipp/print && cupsaccept paused');
  leaveTraces(first);
  await showFiles(first, '2-first-guest');
  logOut(first);
  await desk.disappears('panel');
  await desk.logInAsGuest();
  const second = nextGuest();
  expect(second.uid).not.toBe(first.uid);
  expect(tracesOf(first)).toBe('');
  await showFiles(second, '3-second-guest');
  expect(asGuest(second, 'find . /tmp /var/tmp /dev/shm -name diary')).toBe('');
  expect(desk.asRoot("systemctl list-units --failed --no-legend 'user*' 'session*' 'lightdm*'")).toBe('');
});

it("shows the kiosk's page on the whole screen", async () => {
  await kioskShows('unused');
  await screenshot(kiosk, '4-kiosk');
  kioskGuest = guestAt(kiosk);
  expect(kiosk.asRoot(`ps -ww -U ${kioskGuest.uid} -o args=`)).toContain(kioskUrl);
  await kiosk.screen.press(['a']);
  await kioskShows('used');
  await screenshot(kiosk, '5-kiosk-used');
});

/** Waits until Firefox runs as another guest than `kioskGuest`, and remembers that one. */
async function nextKioskGuest(): Promise<void> {
  const owners = () => kiosk.asRoot('ps -C firefox-esr -o user:20= || true');
  await expect.poll(() => owners().replaceAll(kioskGuest.name, ''), patiently).toContain('guest-');
  kioskGuest = guestAt(kiosk);
}

it("starts the kiosk's browser again when it is idle, and when it ends, with a new profile", async () => {
  await nextKioskGuest();
  kiosk.asRoot(`pkill -U ${kioskGuest.uid} -x firefox-esr`);
  await nextKioskGuest();
  await kioskShows('unused');
  await screenshot(kiosk, '6-kiosk-again');
});

it('cleans up after a pulled plug, and with `guest: auto` logs in one guest after the other', async () => {
  const second = guestAt(desk);
  leaveTraces(second);
  desk.asRoot('sync');
  desk.screen.leave();
  await lab.power('n1', 'off');
  editConfig((text) => text.replace('guest: true', 'guest: auto'));
  await lab.power('n1', 'on');
  desk = await deskAt('n1');
  for (const name of ['7-automatic-guest', '8-next-automatic-guest']) {
    await desk.appears('panel');
    await desk.appears('wallpaper');
    await screenshot(desk, name);
    const guest = nextGuest();
    expect(desk.asRoot('ls /run/farm/automatic-sessions').trim()).toBe(guest.uid);
    expect(tracesOf(second)).toBe('');
    if (name.includes('next')) break;
    logOut(guest);
    await desk.disappears('panel');
  }
  expect(JSON.parse(farm(directory, 'private', 'conflicts', '--json'))).toEqual([]);
});
