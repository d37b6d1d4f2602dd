// Follows docs/getting-started/classroom.md verbatim, and then a lesson on two sealed PCs of 1 GB. Each test is a step, which
// leaves teacher and pupil logged in. Prints the figures for docs/benchmarks.md. UPDATE_GOLDEN=1 retakes the README
// screenshot.
import { readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, beforeEach, expect, it, vi } from 'vitest';
import { Desk, patiently } from '../support/desk.ts';
import { farm, top } from '../support/farm-under-test.ts';
import { type PrintServer, printerAddress, startPrintServer } from '../support/print-server.ts';
import type { Place } from '../support/screen.ts';
import { followStartPage, type Room, typedPassword } from '../support/start-page.ts';

const buttons = {
  files: [144, 781],
  veyonMonitoring: [58, 96],
  veyonDemo: [138, 96],
  veyonFullScreenDemo: [200, 137],
  veyonLock: [214, 96],
} as const satisfies Record<string, Place>;

vi.setConfig({ testTimeout: 2 * patiently.timeout });

let room: Room;
let printServer: PrintServer;
let teacher: Desk;
let pupil: Desk;
let pupilPassword: string;

const image = (): string => join(room.directory, 'images/classroom/current');

beforeAll(async () => {
  const settings = `user_quota: 2g\nveyon: true\nprinter: ${printerAddress}\n`;
  room = await followStartPage('classroom', { memoryMiB: 1024, screen: true, sound: true }, { settings, sealed: true });
  printServer = await startPrintServer(room.lab, join(image(), 'root'));
  teacher = await Desk.at(room, 'n1');
  pupil = await Desk.at(room, 'n2');
  pupilPassword = [...room.shown.matchAll(/login: +jmueller\n +password: +(\S+)/g)].at(-1)?.[1] ?? '';
}, 3_600_000);

// The screen of an idle PC is off.
beforeEach(async () => {
  for (const desk of [teacher, pupil]) await desk.screen.press(['shift']);
});

afterAll(async () => {
  try {
    for (const desk of new Set([teacher, pupil])) await desk?.leave();
  } finally {
    await room?.lab.down();
  }
});

/** Returns the megabytes that the server has sent to n1. */
async function sent(): Promise<number> {
  return Math.round(Number(await room.lab.exec('cat', ['/sys/class/net/labtap0/statistics/tx_bytes'])) / 1e6);
}

it('lets a teacher log in to a desktop with the home from the server', async () => {
  await teacher.appears('loginDialog');
  const booted = await sent();
  const began = Date.now();
  await teacher.logIn('ann', typedPassword);
  const loggedIn = await sent();
  const seconds = Math.round((Date.now() - began) / 1000);
  expect(statSync(join(teacher.home, '.config')).uid).toBe(statSync(teacher.home).uid);

  const said = teacher.asRoot('cat /proc/meminfo; systemctl is-system-running || true; ps -u ann -o comm=');
  const mebibytes = (name: string): number => Math.round(Number(new RegExp(`${name}: +(\\d+)`).exec(said)?.[1]) / 1024);
  const { root } = JSON.parse(readFileSync(join(image(), 'manifest.json'), 'utf8'));
  console.log(
    `image: ${Math.round(root.bytes / 1e6)} MB, packed ${Math.round(statSync(join(image(), 'root.squashfs')).size / 1e6)} MB`,
  );
  console.log(
    `sent to a PC: ${booted} MB until the login dialog, ${loggedIn - booted} MB for a first login, which took ${seconds} s`,
  );
  console.log(
    `memory after the login: ${mebibytes('MemTotal') - mebibytes('MemAvailable')} of ${mebibytes('MemTotal')} MiB in use`,
  );
  expect(said).toMatch(/^running$/m);
  expect(said).toMatch(/^xfwm4$/m);
  expect(mebibytes('SwapTotal')).toBeGreaterThan(0);
  expect(mebibytes('MemAvailable')).toBeGreaterThan(500);
});

it('lets a pupil log in with the password on the slip', async () => {
  await pupil.logIn('jmueller', pupilPassword);
  expect(pupil.asRoot('ps -u jmueller -o comm=')).toMatch(/^xfwm4$/m);
});

it("has shown only the PC's name and its progress during the boot", () => {
  expect(pupil.asRoot('cat /dev/vcs1').trim()).toBe('n2');
});

it('starts a session with the sound on, at a moderate level', () => {
  const pactl = 'XDG_RUNTIME_DIR=/run/user/$(id -u) pactl';
  expect(pupil.run(`${pactl} get-default-sink`)).toContain('alsa_output');
  expect(pupil.run(`${pactl} get-sink-mute @DEFAULT_SINK@`)).toContain('Mute: no');
  expect(pupil.run(`${pactl} get-sink-volume @DEFAULT_SINK@`)).toMatch(/ [3-7]\d% /);
});

it('hides an internal disk, but not a removable one', () => {
  const isHidden = (options: string) =>
    pupil
      .asRoot(`modprobe -r scsi_debug; modprobe scsi_debug ${options}; udevadm wait --timeout 120 /dev/sda
      udevadm info /dev/sda`)
      .includes('UDISKS_IGNORE=1');
  expect([isHidden('removable=0'), isHidden('removable=1')]).toEqual([true, false]);
  pupil.asRoot('modprobe -r scsi_debug');
});

it('shows the pupil her quota as the size of her home', () => {
  expect(pupil.run('df -h --output=size .')).toContain('2.0G');
});

it('hands a folder out and collects it', async () => {
  teacher.run('mkdir trees && echo Draw a tree. >trees/task.txt');
  expect(farm(room.directory, 'user', 'hand-out', 'ann', '7a', 'trees')).toContain('1 of 1 pupil');
  await expect.poll(() => pupil.run('cat Handouts/ann/trees/task.txt || true'), patiently).toContain('Draw a tree.');
  pupil.run('echo An oak. >Handouts/ann/trees/answer.txt');
  farm(room.directory, 'user', 'collect', 'ann', '7a', 'trees');
  const answer = 'cat Collected/class-7a/trees/jmueller/answer.txt || true';
  await expect.poll(() => teacher.run(answer), patiently).toContain('An oak.');
});

it('lets the pupil change the password', () => {
  const changed = 'oak-and-birch-7';
  expect(pupil.run(`printf '%s\\n' ${pupilPassword} ${changed} ${changed} | passwd 2>&1`)).toContain(
    'updated successfully',
  );
  pupilPassword = changed;
});

it('opens the home directory with a click', async () => {
  await teacher.screen.click(buttons.files);
  await teacher.appears('filesWindow');
  if (process.env['UPDATE_GOLDEN'] !== '1') return;
  await teacher.screen.point([800, 600]); // off the button, whose tooltip would be in the picture
  await delay(15_000); // the icons appear after the window
  await teacher.screen.savePng(join(top, 'docs', 'classroom.png'));
});

it("shows the pupil's screen to the teacher", async () => {
  teacher.open('veyon-master');
  await teacher.appears('veyonWindow');
  await teacher.disappears('watchedFilesWindow');
  await teacher.appears('watchedPanel');
  await teacher.appears('watchedWallpaper');
  await pupil.screen.click(buttons.files);
  await teacher.appears('watchedFilesWindow');
  pupil.run('thunar --quit');
  await teacher.disappears('watchedFilesWindow');
});

it("lets the teacher lock and unlock the pupil's screen", async () => {
  await teacher.screen.click(buttons.veyonLock);
  await pupil.disappears('panel');
  await pupil.appears('padlock');
  await teacher.screen.click(buttons.veyonLock);
  await pupil.appears('panel');
});

it("shows the teacher's screen to the pupil", async () => {
  await teacher.screen.click(buttons.veyonDemo);
  await teacher.appears('veyonDemoMenu');
  await teacher.screen.click(buttons.veyonFullScreenDemo);
  await pupil.appears('veyonWindow');
  await teacher.screen.click(buttons.veyonMonitoring);
  await pupil.disappears('veyonWindow');
});

it("keeps the teacher's key from the pupil, and from root on the pupil's PC", () => {
  const read = `cat /home/.veyon-keys/private/${statSync(teacher.home).uid}/key 2>&1 || true`;
  expect(teacher.run(read)).toContain('BEGIN PRIVATE KEY');
  expect(pupil.run(read)).toContain('Permission denied');
  expect(pupil.asRoot(read)).toContain('Permission denied');
  expect(pupil.run('veyon-cli feature start n1 ScreenLock 2>&1 || true')).toContain('Failed to initialize credentials');
});

it("prints the pupil's page on a CUPS server", async () => {
  await expect.poll(() => pupil.run('lpstat -d'), patiently).toContain('destination: printer');
  // CUPS would set plain text in a font from which pdftotext cannot read it back.
  pupil.run("echo '%!PS\n/Courier 12 selectfont 72 720 moveto (A tree has leaves.) show showpage' | lp");
  await expect.poll(() => printServer.completedJobs(), patiently).toMatch(/^paper-1 +jmueller /);
  expect(await printServer.printedText()).toContain('A tree has leaves.');
});

it("unlocks the pupil's own screen lock with the password", async () => {
  pupil.run('xflock4');
  await pupil.disappears('panel');
  await pupil.screen.press(['shift']);
  await pupil.appears('unlockDialog');
  await pupil.type(pupilPassword, 'ret');
  await pupil.appears('panel');
});

it('has ZIP files and fonts for Chinese and Arabic names', () => {
  expect(pupil.run('touch 王伟 محمد && zip -qm names 王伟 محمد && unzip -q names -d names && ls names')).toBe(
    'محمد\n王伟\n',
  );
  for (const language of ['zh-cn', 'ar']) expect(pupil.run(`fc-list :lang=${language} family`)).not.toBe('');
});

it('opens Firefox and LibreOffice at the next PC after the plug was pulled', async () => {
  // Firefox writes this symlink, with its address and pid, once it has the lock on its profile.
  const holder = 'find .mozilla .config/mozilla -name lock -type l -printf "%l\\n" 2>/dev/null; true';
  const officeHolder = 'cat .config/libreoffice/4/.lock 2>/dev/null; true';
  pupil.open('libreoffice');
  await expect.poll(() => pupil.run(officeHolder), patiently).toContain('Host=n2');
  pupil.open('firefox-esr');
  await expect.poll(() => pupil.run(holder), patiently).toMatch(/:\+\d+/);
  const before = pupil.run(holder);
  pupil.screen.leave();
  await room.lab.power('n2', 'off');

  teacher.asRoot('loginctl terminate-user ann');
  pupil = teacher;
  await pupil.logIn('jmueller', pupilPassword);
  pupil.open('firefox-esr');
  await expect.poll(() => pupil.run(holder).replace(before, ''), patiently).toMatch(/:\+\d+/);
  pupil.open('libreoffice');
  await expect.poll(() => pupil.run(officeHolder), patiently).toContain('Host=n1');
  expect(farm(room.directory, 'status')).toContain('Sealed.');
});
