// Opens a farm's page in the machine's Chromium, through `farm page open`, and does there what a hand would do.
import { execFileSync, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { type BrowserContextOptions, chromium, type Locator, type Page } from 'playwright-core';
import { command } from './farm-under-test.ts';

export interface PageBrowser {
  /** The link that logs in, and the address of the page without its token. */
  readonly link: string;
  readonly origin: string;
  /** Exceptions of the page's script, and everything that its content policy has refused. */
  readonly faults: readonly string[];
  /** Opens a window with cookies of its own, which says yes to every question. */
  open(address: string, options?: BrowserContextOptions): Promise<Page>;
  close(): Promise<void>;
}

/** Milliseconds for anything that a test waits for on the page, on a busy machine. */
const patience = 90_000;

export async function openBrowser(directory: string): Promise<PageBrowser> {
  const offer = spawn(process.execPath, [command, '-C', directory, 'page', 'open', '--port', '0'], { stdio: ['ignore', 'pipe', 'inherit'] });
  const { value: link } = await createInterface({ input: offer.stdout })[Symbol.asyncIterator]().next();
  if (link === undefined) throw new Error('farm page open has printed no link');
  const executablePath = execFileSync('sh', ['-c', 'command -v chromium'], { encoding: 'utf8' }).trim();
  const browser = await chromium.launch({ executablePath, args: ['--disable-gpu', '--disable-quic'] }).catch((error: unknown) => {
    offer.kill();
    throw error;
  });
  const faults: string[] = [];
  return {
    ...{ link, origin: new URL(link).origin, faults },
    async open(address, options) {
      const page = await browser.newPage({ viewport: { width: 1280, height: 720 }, ...options });
      page.setDefaultTimeout(patience);
      page.on('pageerror', (error) => faults.push(error.message));
      page.on('console', (message) => /Content Security Policy|Trusted/.test(message.text()) && faults.push(message.text()));
      page.on('dialog', (dialog) => void (dialog.type() === 'confirm' ? dialog.accept() : faults.push(`a dialog: ${dialog.message()}`)));
      await page.goto(address);
      return page;
    },
    async close() {
      offer.kill();
      await browser.close();
    },
  };
}

/** The machine on the plan; with `says`, once its description for screen readers has these words. */
export function tile(page: Page, name: string, says = name): Locator {
  return page.locator(`[data-machine="${name}"][aria-label*="${says}"]`);
}

/** Presses the mouse on `from`, once that stands still, and releases it over `to`. */
export async function dragTo(from: Locator, to: Locator | { readonly x: number; readonly y: number }): Promise<void> {
  const { mouse } = from.page();
  await from.hover();
  const box = 'x' in to ? { ...to, width: 0, height: 0 } : await to.boundingBox();
  if (box === null) throw new Error('the target of a drag is not visible');
  await mouse.down();
  await mouse.move(box.x + box.width / 2, box.y + box.height / 2, { steps: 5 });
  await mouse.up();
}

/** Waits for the outcome of the last order, and throws if that has not these words. */
export async function notice(page: Page, text: string): Promise<void> {
  const said = (await page.locator('.notice:not(.doing)').textContent()) ?? '';
  if (!said.includes(text)) throw new Error(`the page says "${said}", and not "${text}"`);
}

/** Selects a machine, and presses one of its buttons. */
export async function press(page: Page, machine: string, button: string): Promise<void> {
  await tile(page, machine).click({ position: { x: 20, y: 15 } });
  await page.getByRole('button', { name: button, exact: true }).click();
}
