// Drives the web UI in Chromium, through `farm page open`.
import { execFileSync, spawn } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { type BrowserContextOptions, chromium, type Locator, type Page } from 'playwright-core';
import { command } from './farm-under-test.ts';

export interface PageBrowser {
  /** The login link, and the web UI's URL without the token. */
  readonly link: string;
  readonly origin: string;
  /** Script exceptions and content security policy violations. */
  readonly faults: readonly string[];
  /** Opens a window with its own cookies that accepts every dialog. */
  open(address: string, options?: BrowserContextOptions): Promise<Page>;
  close(): Promise<void>;
}

/** Allows for a busy machine. */
const pageTimeoutMs = 90_000;

export async function openBrowser(directory: string): Promise<PageBrowser> {
  const offer = spawn(process.execPath, [command, '-C', directory, 'page', 'open', '--port', '0'], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const { value: link } = await createInterface({ input: offer.stdout })[Symbol.asyncIterator]().next();
  if (link === undefined) throw new Error('farm page open has printed no link');
  const executablePath = execFileSync('sh', ['-c', 'command -v chromium'], { encoding: 'utf8' }).trim();
  const browser = await chromium
    .launch({ executablePath, args: ['--disable-gpu', '--disable-quic'] })
    .catch((error: unknown) => {
      offer.kill();
      throw error;
    });
  const faults: string[] = [];
  return {
    link,
    origin: new URL(link).origin,
    faults,
    async open(address, options) {
      const page = await browser.newPage({ viewport: { width: 1280, height: 720 }, ...options });
      page.setDefaultTimeout(pageTimeoutMs);
      page.on('pageerror', (error) => faults.push(error.message));
      page.on(
        'console',
        (message) => /Content Security Policy|Trusted/.test(message.text()) && faults.push(message.text()),
      );
      page.on(
        'dialog',
        (dialog) => void (dialog.type() === 'confirm' ? dialog.accept() : faults.push(`a dialog: ${dialog.message()}`)),
      );
      await page.goto(address);
      return page;
    },
    async close() {
      offer.kill();
      await browser.close();
    },
  };
}

/** Locates a machine's tile, whose accessible description must contain `says`. */
export function tile(page: Page, name: string, says = name): Locator {
  return page.locator(`[data-machine="${name}"][aria-label*="${says}"]`);
}

/** Drags `from`, once it is stable, to `to`. */
export async function dragTo(from: Locator, to: Locator | { readonly x: number; readonly y: number }): Promise<void> {
  const { mouse } = from.page();
  await from.hover();
  const box = 'x' in to ? { ...to, width: 0, height: 0 } : await to.boundingBox();
  if (box === null) throw new Error('the target of a drag is not visible');
  await mouse.down();
  await mouse.move(box.x + box.width / 2, box.y + box.height / 2, { steps: 5 });
  await mouse.up();
}

/** Waits for the result of a command that contains `text`. The error shows the page's notices. */
export async function expectNotice(page: Page, text: string): Promise<void> {
  await page
    .locator('.notice:not(.doing)', { hasText: text })
    .first()
    .waitFor()
    .catch(async (cause: unknown) => {
      throw new Error(`the page says "${await page.locator('.notices').textContent()}", and not "${text}"`, { cause });
    });
}

/** Answers the question before a power command with its last button, which carries the whole command out. */
export async function confirmPower(page: Page): Promise<void> {
  await page.getByRole('dialog').getByRole('button').last().click();
}

/** Saves a screenshot if FARM_SCREENSHOTS names a directory. */
export async function picture(page: Page, name: string): Promise<void> {
  const directory = process.env['FARM_SCREENSHOTS'];
  if (directory !== undefined) await page.screenshot({ path: join(directory, `${name}.png`) });
}

/** Selects a machine, and presses one of its buttons. */
export async function press(page: Page, machine: string, button: string): Promise<void> {
  await tile(page, machine).click({ position: { x: 20, y: 15 } });
  await page.getByRole('button', { name: button, exact: true }).click();
}
