// Measures the web UI: time to first paint, frame times while dragging a job, and server CPU overhead.
import { readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import type { Page } from 'playwright-core';
import { openBrowser, tile } from '../../test/support/browser.ts';
import { simulateRoom } from '../../test/support/simulated-room.ts';

export interface Size {
  readonly nodes: number;
  /** Number of page loads. */
  readonly loads: number;
  /** Length of each measurement of the server; the drag takes a sixth of it. */
  readonly seconds: number;
}

const jobsEach = 4;
const turns = 4;

/** Runs in the browser. Records when the first frame showing all job dots ends, in ms since navigation start. */
const watchFirstPicture = (jobs: number) => `(function look() {
  if (location.href === 'about:blank') return;
  if (document.querySelectorAll('[data-job]').length < ${jobs}) requestAnimationFrame(look);
  else setTimeout(() => { window.firstPicture = performance.now(); });
})()`;
const countFrames =
  'window.frames_ = []; requestAnimationFrame(function frame(at) { frames_.push(at); requestAnimationFrame(frame); })';

export async function bench({ nodes, loads, seconds }: Size): Promise<void> {
  const room = await simulateRoom({ nodes, jobsEach });
  try {
    const server = room.server.child.pid ?? 0;
    await delay(seconds * 250); // JIT warm-up
    const browser = await openBrowser(room.directory);
    try {
      const page = await browser.open(browser.link, { viewport: { width: 1920, height: 1080 } });
      await page.locator('[data-job]').first().waitFor();
      await page.addInitScript(watchFirstPicture(nodes * jobsEach));
      const pictures: number[] = [];
      for (let load = 0; load < loads; load++) pictures.push(await firstPicture(page));
      pictures.sort((one, other) => one - other);
      // Host speed drifts, so alternate between the two measurements.
      let alone = 0;
      let watched = 0;
      for (let turn = 0; turn < turns; turn++) {
        await page.goto('about:blank');
        alone += (await cpuPercent(server, seconds / turns)) / turns;
        await page.goto(browser.origin);
        await page.locator('[data-job]').first().waitFor();
        watched += (await cpuPercent(server, seconds / turns)) / turns;
      }
      const gaps = await dragFrames(page, seconds / 6);
      if (browser.faults.length > 0) throw new Error(`the page has failed: ${browser.faults.join('; ')}`);
      const perSecond = (1000 * gaps.length) / gaps.reduce((sum, gap) => sum + gap);
      console.log(`${nodes} nodes, ${nodes * jobsEach} jobs`);
      console.log(
        `first picture, ms:  median ${pictures[loads >> 1]?.toFixed(0)}, slowest ${pictures.at(-1)?.toFixed(0)} of ${loads}`,
      );
      console.log(
        `while dragging:     ${perSecond.toFixed(1)} frames a second, the longest ${Math.max(...gaps).toFixed(0)} ms`,
      );
      console.log(`server, % of a CPU:  ${alone.toFixed(1)} without a browser, ${watched.toFixed(1)} with one`);
    } finally {
      await browser.close();
    }
  } finally {
    await room.end();
  }
}

async function firstPicture(page: Page): Promise<number> {
  await page.reload();
  for (let look = 0; look < 600; look++) {
    const at = await page.evaluate<number | undefined>('window.firstPicture');
    if (at !== undefined) return at;
    await delay(200);
  }
  throw new Error('the page has not shown all jobs');
}

/** Drags a job in circles and drops it on n2. Returns the frame intervals in ms. */
async function dragFrames(page: Page, seconds: number): Promise<readonly number[]> {
  await page.locator('[data-job="1-100-7"]').hover();
  await page.mouse.down();
  await page.evaluate(countFrames);
  for (const end = Date.now() + seconds * 1000; Date.now() < end;) {
    const angle = Date.now() / 300;
    await page.mouse.move(700 + 500 * Math.cos(angle), 500 + 350 * Math.sin(angle));
  }
  const frames = await page.evaluate<readonly number[]>('frames_');
  await tile(page, 'n2').hover({ position: { x: 20, y: 15 } });
  await page.mouse.up();
  await page.locator('[data-job="1-100-7"][aria-label$="on n2"]').waitFor();
  return frames.slice(1).map((at, index) => at - (frames[index] ?? 0));
}

/** Returns a process's CPU percentage over the next `seconds`. proc_pid_stat(5) counts hundredths of a second. */
async function cpuPercent(pid: number, seconds: number): Promise<number> {
  const ticks = (): number => {
    const [user = 0, system = 0] = readFileSync(`/proc/${pid}/stat`, 'utf8')
      .replace(/.*\) /, '')
      .split(' ')
      .slice(11, 13)
      .map(Number);
    return user + system;
  };
  const before = ticks();
  await delay(seconds * 1000);
  return (ticks() - before) / seconds;
}
