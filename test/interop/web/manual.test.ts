// Builds the manual's site with mkdocs, checks its HTML, and reads it in Chromium from a real server.
import { execFileSync, spawnSync } from 'node:child_process';
import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { Page } from 'playwright-core';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { pageNames, pageText, sections } from '../../../src/cli/help/manual.ts';
import { openBrowser, type PageBrowser } from '../../support/browser.ts';
import { top } from '../../support/farm-under-test.ts';
import { type SimulatedRoom, simulateRoom } from '../../support/simulated-room.ts';

const site = join(top, 'manual');
const docs = join(top, 'docs');
const phone = { width: 390, height: 800 };
const soon = { timeout: 60_000 };

/** The HTML of each page, by its path in the site. */
const pages = new Map<string, string>();

const valuesOf = (html: string, attribute: string): readonly string[] =>
  [...html.matchAll(new RegExp(`<[^<>]*\\s(?:${attribute})="([^"]*)"`, 'g'))].map(([, value = '']) => value);

beforeAll(() => {
  execFileSync(process.execPath, [join(top, 'scripts/manual.mjs')], { stdio: 'pipe' });
  for (const path of readdirSync(site, { recursive: true, encoding: 'utf8' }))
    if (path.endsWith('.html')) pages.set(path, readFileSync(join(site, path), 'utf8'));
});

describe('npm run manual', () => {
  it('makes links, pictures and anchors that all lead somewhere', () => {
    const anchors = new Map([...pages].map(([path, html]) => [path, valuesOf(html, 'id')]));
    const links = [...pages].flatMap(([page, html]) =>
      valuesOf(html, 'href|src|srcset').flatMap((link) => (/^https?:/.test(link) ? [] : { page, link })),
    );
    const broken = links.filter(({ page, link }) => {
      const [file = '', anchor] = link.split('#');
      const path = file === '' ? page : join(dirname(page), file);
      if (path.startsWith('..') || !existsSync(join(site, path))) return true;
      return anchor !== undefined && !anchors.get(path)?.includes(decodeURIComponent(anchor));
    });
    expect(links.length).toBeGreaterThan(10_000);
    expect(broken).toEqual([]);
  });

  it('has every page of farm docs in its navigation, with the same anchors', () => {
    const [navigation = ''] = (pages.get('index.html') ?? '').split('<article');
    for (const name of pageNames(docs)) {
      expect(valuesOf(navigation, 'href')).toContain(`${name}.html`);
      const anchors = sections(pageText(docs, name)).map(({ anchor }) => anchor);
      expect(valuesOf(pages.get(`${name}.html`) ?? '', 'id'), name).toEqual(expect.arrayContaining(anchors));
    }
  });

  it('names each mistake in the pages, and keeps the last site', () => {
    const copy = mkdtempSync(join(tmpdir(), 'farm-manual-'));
    onTestFinished(() => rmSync(copy, { recursive: true }));
    for (const path of ['scripts', 'package.json', 'package-lock.json', 'src/web/browser/icon.svg'])
      cpSync(join(top, path), join(copy, path), { recursive: true, preserveTimestamps: true });
    symlinkSync(join(top, 'node_modules'), join(copy, 'node_modules'));
    cpSync(join(docs, 'farm.svg'), join(copy, 'docs/farm.svg'));
    for (const name of ['README', 'CHANGELOG', 'CONTRIBUTING', 'SECURITY', 'docs/a'])
      writeFileSync(join(copy, `${name}.md`), '# Title\n');
    const listed = '[a](a.md) [b](../README.md) [c](../CHANGELOG.md) [d](../CONTRIBUTING.md)';
    writeFileSync(join(copy, 'docs', 'index.md'), `| chapter | pages |\n|---|---|\n| One | ${listed} |\n`);
    // Python-Markdown would render neither this list nor the bar in this table.
    appendFileSync(join(copy, 'docs', 'a.md'), 'Text\n- [code](../package.json)\n\n| a |\n|---|\n| `x \\| y` |\n\n');
    const build = () => spawnSync(process.execPath, [join(copy, 'scripts/manual.mjs')], { encoding: 'utf8' });
    const built = () => readFileSync(join(copy, 'manual/a.html'), 'utf8');
    // No process has so high a pid, so this is what an interrupted run has left. The other run is still at work.
    const running = `.manual-build-${process.pid}`;
    for (const name of ['.manual-build-99999999', running]) mkdirSync(join(copy, name));
    expect(build().status).toBe(0);
    expect(readdirSync(copy).filter((name) => name.startsWith('.'))).toEqual([running]);
    const good = built();
    expect(good).toMatch(/<li>code<\/li>.*<code>x \| y<\/code>/s);

    appendFileSync(join(copy, 'docs', 'a.md'), '[x](gone.md) [y](../README.md#gone) ![z](../package.json)\n');
    writeFileSync(join(copy, 'docs', 'unlisted.md'), '# Unlisted\n');
    const { status, stderr } = build();
    expect(status).toBe(1);
    expect(stderr).toContain('a.md: the link gone.md names a file that does not exist');
    expect(stderr).toContain('a.md: the link ../README.md#gone names a heading that README.md does not have');
    expect(stderr).toContain('a.md: the picture ../package.json is not a file in docs/');
    expect(stderr).toContain('unlisted.md: add this page to the table in docs/index.md');
    expect(built()).toBe(good);
  });
});

describe('the manual in a browser', { timeout: 180_000 }, () => {
  let room: SimulatedRoom;
  let browser: PageBrowser;
  let webUi: Page;
  let manual: Page;
  const faults: string[] = [];

  async function search(query: string): Promise<void> {
    const field = manual.getByRole('textbox', { name: 'Search' });
    await field.fill(query);
    // The theme searches when a key is released.
    await field.press('End');
  }

  const results = () => manual.locator('.md-search-result__item');

  beforeAll(async () => {
    room = await simulateRoom({ nodes: 1, jobsEach: 0 });
    browser = await openBrowser(room.directory);
    webUi = await browser.open(browser.link);
    const context = webUi.context();
    const noteFault = (text: string): void => void faults.push(text);
    context.on('request', (request) => request.url().startsWith(browser.origin) || noteFault(request.url()));
    context.on(
      'response',
      (response) => response.status() < 400 || noteFault(`${response.status()} ${response.url()}`),
    );
    context.on('weberror', (error) => noteFault(error.error().message));
    // The browser makes no request that the policy forbids, and only logs it.
    context.on('console', (message) => message.type() !== 'error' || noteFault(message.text()));
    [manual] = await Promise.all([context.waitForEvent('page'), webUi.getByRole('link', { name: 'Manual' }).click()]);
    manual.setDefaultTimeout(soon.timeout);
    await manual.getByRole('heading', { name: 'The farm manual' }).waitFor();
  }, 180_000);

  afterEach(() => expect(faults.splice(0)).toEqual([]));

  afterAll(async () => {
    await browser?.close();
    await room?.end();
  });

  it.each([
    ['quota', 'images/shared-paths.html'],
    ['sealed', 'jobs/sealed.html'],
    ['mosrun', 'reference/tools.html'],
    ['port.taken', 'reference/errors.html'],
    // Many headings have one of these words, and the first is in most sections.
    ['No boot filename received', 'troubleshooting.html'],
    // Punctuation has no meaning.
    ['batch: slurm', 'jobs/slurm.html'],
    ['--behind-nginx', 'server/https.html'],
    ['/mfs', 'jobs/mfs.html'],
  ])('finds %s in %s, among the first five pages', async (query, path) => {
    await search(query);
    const firstPages = () =>
      results()
        .locator('> a:first-child')
        .evaluateAll((links) => links.slice(0, 5).map((link) => link.getAttribute('href')?.split('?')[0]));
    await expect.poll(firstPages, soon).toContain(`${browser.origin}/manual/${path}`);
  });

  it.each([
    // The manual says "another" and "node", and has neither "how" nor "I" there.
    ['use external dhcp without proxy', 'server/network.html#another-dhcp-server'],
    ['clients no internet', 'server/network.html#internet-for-nodes'],
    ['how do I install software?', 'images/building.html#installing-software'],
    // The changelog has this word in more headings.
    ['upgrade', 'server/upgrading.html'],
    ['PXE-E78: Could not locate boot server', 'troubleshooting.html#no-boot-file'],
    // The manual has no such code, but the other words.
    ['PXE-E99: No boot filename received', 'troubleshooting.html#no-boot-file'],
  ])('answers %s with %s first', async (query, path) => {
    await search(query);
    const firstLinks = () =>
      results()
        .first()
        .locator('> a')
        .evaluateAll((links) => links.map((link) => link.getAttribute('href')?.replace(/\?[^#]*/, '')));
    await expect.poll(firstLinks, soon).toContain(`${browser.origin}/manual/${path}`);
  });

  it('shows the text around a match, with its markup as text', async () => {
    await search('name-server in the nodes /etc/hosts');
    await expect.poll(() => results().allTextContents(), soon).toContainEqual(expect.stringContaining('<name>-server'));
  });

  it("shows all columns of a table of prose on a phone, under the page's own title", async () => {
    await manual.setViewportSize(phone);
    await manual.goto(`${browser.origin}/manual/troubleshooting.html`);
    const edges = await manual
      .locator('article td')
      .evaluateAll((cells) => cells.map((cell) => cell.getBoundingClientRect().right));
    expect(Math.max(...edges)).toBeLessThanOrEqual(phone.width);
    expect(await manual.title()).toBe('Troubleshooting - The farm manual');
  });

  it("leads from the error on a PC's screen to its section, on a phone", async () => {
    await manual.setViewportSize(phone);
    await manual.goto(`${browser.origin}/manual/`);
    await manual.locator('.md-header__button[for="__search"]').click();
    await search('PXE-E53');
    await results().first().getByRole('link').filter({ hasText: 'PXE-E53' }).first().click();
    await manual.waitForURL(/\/manual\/troubleshooting\.html\?.*#no-boot-file$/);
    await manual.locator('.md-content mark', { hasText: 'E53' }).first().waitFor();
  });

  it('has no page that is wider than a phone', async () => {
    // Loading each page would take minutes, so one page shows the text of all in turn. Its tables scroll by themselves.
    await manual.setViewportSize(phone);
    await manual.goto(`${browser.origin}/manual/reference/farm.yaml.html`);
    const tooWide: string[] = [];
    for (const [path, html] of pages) {
      const [, text = ''] = /<article\b[^>]*>(.*)<\/article>/s.exec(html) ?? [];
      const base = `/manual/${dirname(path)}/`;
      const width = await manual.locator('.md-content article').evaluate(
        async (article, content) => {
          article.innerHTML = content;
          await Promise.all([...article.querySelectorAll('img')].map((picture) => picture.decode()));
          return article.ownerDocument.documentElement.scrollWidth;
        },
        text.replace(/(?<=<[^<>]*\ssrc(?:set)?=")/g, base),
      );
      if (width !== phone.width) tooWide.push(`${path}: ${width}`);
    }
    expect(tooWide).toEqual([]);
  });

  it("keeps the theme's scripts from the API and the web UI, although the browser is logged in", async () => {
    const user = "fetch('/api/v1/session').then((answer) => answer.json()).then(({ user }) => user, () => 'blocked')";
    expect([await webUi.evaluate(user), await manual.evaluate(user)]).toEqual(['root', 'blocked']);
    expect(await manual.evaluate("[window.opener, window.open('/')]")).toEqual([null, null]);
    await expect.poll(() => faults.join('\n'), soon).toMatch(/Content Security Policy.*allow-popups/s);
    faults.length = 0;
  });
});
