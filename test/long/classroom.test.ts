// Follows docs/getting-started/classroom.md verbatim, with the desktop: a user logs in on a 1 GB PC and opens the home
// directory. Prints the figures for docs/benchmarks.md. UPDATE_GOLDEN=1 retakes the README screenshot.
import { existsSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { farm, top } from '../support/farm-under-test.ts';
import { lookAt, type Place, type Screen } from '../support/screen.ts';
import { followStartPage, type Room, typedPassword } from '../support/start-page.ts';

const places = {
  loginDialog: [478, 470],
  panel: [900, 780],
  /** The white mouse on the wallpaper. */
  wallpaper: [920, 400],
  filesButton: [144, 781],
  filesWindow: [400, 440],
} as const satisfies Record<string, Place>;

let room: Room;
let screen: Screen;

beforeAll(async () => {
  room = await followStartPage('classroom', { memoryMiB: 1024, screen: true });
  await room.lab.power('n2', 'off'); // it would take half of the CPUs
  screen = await lookAt(room.lab, 'n1');
}, 3_600_000);

afterAll(async () => {
  await screen?.savePng(join(room.lab.directory, 'last.png'));
  screen?.leave();
  await room?.lab.down();
});

/** Waits until the position turns white or light grey; the wallpapers are dark. */
async function appears(place: keyof typeof places): Promise<void> {
  await expect
    .poll(() => screen.brightness(places[place]), { timeout: 400_000, interval: 2000, message: place })
    .toBeGreaterThan(200);
}

/** Returns the megabytes that the server has sent to n1. */
async function sent(): Promise<number> {
  return Math.round(Number(await room.lab.exec('cat', ['/sys/class/net/labtap0/statistics/tx_bytes'])) / 1e6);
}

it('lets a user log in to a desktop with the home from the server', async () => {
  await appears('loginDialog');
  const [booted, began] = [await sent(), Date.now()];
  await screen.press([...'ann', 'tab']);
  // The dialog clears the password field after checking the name, with no visible sign, so retry.
  const home = join(room.directory, 'shared/home/ann');
  for (let tries = 0; tries < 3 && !existsSync(join(home, '.Xauthority')); tries++) {
    await delay(5000);
    await screen.press([...typedPassword, 'ret']);
    for (let second = 0; second < 60 && !existsSync(join(home, '.Xauthority')); second++) await delay(1000);
  }
  await appears('panel');
  await appears('wallpaper');
  const [loggedIn, seconds] = [await sent(), Math.round((Date.now() - began) / 1000)];
  expect(statSync(join(home, '.config')).uid).toBe(statSync(home).uid);

  const said = farm(
    room.directory,
    'ssh',
    'n1',
    '--',
    'cat /proc/meminfo; systemctl is-system-running || true; ps -u ann -o comm=',
  );
  const mebibytes = (name: string): number => Math.round(Number(new RegExp(`${name}: +(\\d+)`).exec(said)?.[1]) / 1024);
  expect(said).toMatch(/^n1: running$/m);
  expect(said).toMatch(/^n1: xfwm4$/m);
  expect(mebibytes('SwapTotal')).toBeGreaterThan(0);
  expect(mebibytes('MemAvailable')).toBeGreaterThan(500);
  const image = join(room.directory, 'images/classroom/current');
  const { root } = JSON.parse(readFileSync(join(image, 'manifest.json'), 'utf8'));
  console.log(
    `image: ${Math.round(root.bytes / 1e6)} MB, packed ${Math.round(statSync(join(image, 'root.squashfs')).size / 1e6)} MB`,
  );
  console.log(
    `sent to a PC: ${booted} MB until the login dialog, ${loggedIn - booted} MB for a first login, which took ${seconds} s`,
  );
  console.log(
    `memory after the login: ${mebibytes('MemTotal') - mebibytes('MemAvailable')} of ${mebibytes('MemTotal')} MiB in use`,
  );
});

it('opens the home directory with a click', async () => {
  await screen.click(places.filesButton);
  await appears('filesWindow');
  await delay(15_000); // only for the screenshot: the icons appear after the window
  if (process.env['UPDATE_GOLDEN'] === '1') await screen.savePng(join(top, 'docs', 'classroom.png'));
});
