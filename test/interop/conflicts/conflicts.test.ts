// Follows conflicts through the commands that cause and end them, the status, doctor and the web UI. Needs root.
import { spawnSync } from 'node:child_process';
import { appendFileSync, existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { openBrowser } from '../../support/browser.ts';
import { command } from '../../support/farm-under-test.ts';
import { makeImage } from '../../support/made-image.ts';
import { writeOnNode } from '../../support/node-writes.ts';
import { type SimulatedRoom, simulateRoom } from '../../support/simulated-room.ts';

let room: SimulatedRoom;
let next: string;

const first = { 'etc/a.conf': 'first\n', 'etc/b.conf': 'first\n', 'etc/c.conf': 'first\n' };

/** Runs a command in the server's namespace, where doctor may probe the network. */
function farm(...args: readonly string[]) {
  const words = ['netns', 'exec', room.space, process.execPath, command, '-C', room.directory, ...args];
  const { status, stdout, stderr } = spawnSync('ip', words, { encoding: 'utf8' });
  return { status, stdout, stderr };
}

/** Returns the nodes and the path of each row in a table of conflicts. */
function rowsOf(text: string): readonly string[] {
  return [...text.matchAll(/^ {2}(n\S+) +(\/\S*) /gm)].map(([, nodes, path]) => `${nodes} ${path}`);
}

const inStatus = (): readonly string[] => rowsOf(farm('status').stdout);

function caused(...args: readonly string[]): readonly string[] {
  const { status, stderr } = farm(...args);
  expect(status, stderr).toBe(0);
  return rowsOf(stderr);
}

function writeOverlay(name: string): void {
  mkdirSync(join(room.directory, 'overlays/root/etc'), { recursive: true });
  writeFileSync(join(room.directory, 'overlays/root/etc', name), 'from the overlay\n');
}

beforeAll(async () => {
  room = await simulateRoom({ nodes: 4, jobsEach: 0 });
  const images = join(room.directory, 'images');
  next = await makeImage(images, { name: 'debian-13', files: { ...first, 'etc/a.conf': 'next\n' } });
  await makeImage(images, { name: 'debian-13', files: first });
  await makeImage(images, { name: 'other', files: { ...first, 'etc/a.conf': 'other\n' } });
  for (const node of ['n1', 'n2']) await writeOnNode(room.directory, node, { 'etc/a.conf': `${node}\n` });
  await writeOnNode(room.directory, 'n3', { 'etc/b.conf': 'n3\n', 'etc/c.conf': 'n3\n' });
  await writeOnNode(room.directory, 'n4', { 'var/log/boot.log': 'booted\n' });
});

afterAll(() => room?.end());

describe('with a server', { timeout: 180_000 }, () => {
  it('a new version names the nodes that hide it, and so does the status at once', () => {
    expect(inStatus()).toEqual([]);
    const { status, stdout, stderr } = farm('image', 'use', `debian-13/${next}`);
    expect({ status, stdout }).toEqual({ status: 0, stdout: expect.stringMatching(/^image debian-13: .*\n$/) });
    expect(rowsOf(stderr)).toEqual(['n[1-2] /etc/a.conf']);
    expect(stderr).toContain("farm private revert 'n[1-2]' --conflicts");
    expect(JSON.parse(farm('status', '--json').stdout).conflicts).toEqual({
      nodes: 'n[1-2]',
      count: 1,
      groups: [{ nodes: 'n[1-2]', count: 1, paths: [{ path: '/etc/a.conf', node: 'changed', image: 'changed' }] }],
      unchecked: [],
    });
  });

  it('the web UI shows them, and then an overlay that was written by hand', async () => {
    const browser = await openBrowser(room.directory);
    try {
      const problems = (await browser.open(browser.link)).getByRole('region', { name: 'Problems' });
      await problems.getByText("n[1-2]: the node's own version hides an update of /etc/a.conf").waitFor();
      expect(await problems.textContent()).toContain("farm private keep 'n[1-2]' --conflicts");
      writeOverlay('b.conf');
      await problems.getByText("n3: the node's own version hides an update of /etc/b.conf").waitFor();
    } finally {
      await browser.close();
    }
  });

  it('a rollback ends conflicts, and another image for a node causes one', () => {
    expect(farm('image', 'rollback', 'debian-13').stderr).toBe(
      'note: earlier conflicts remain on n3 (/etc/b.conf); see: farm private conflicts\n',
    );
    expect(caused('node', 'set', 'n2', 'image=other')).toEqual(['n2 /etc/a.conf']);
    expect(inStatus()).toEqual(['n2 /etc/a.conf', 'n3 /etc/b.conf']);
  });

  it('a revert ends one at once', () => {
    expect(caused('private', 'revert', 'n3', '--conflicts')).toEqual([]);
    expect(inStatus()).toEqual(['n2 /etc/a.conf']);
  });
});

/** Needs a kernel with autogroups (sched(7)), which CI has. */
const lacksAutogroups = !existsSync('/proc/self/autogroup') && process.env['CI'] === undefined;

it.skipIf(lacksAutogroups)("the server lowers the priority of its scan's session", { timeout: 180_000 }, async () => {
  const report = join(room.directory, 'autogroups');
  writeFileSync(report, '');
  const hook = `import fs from 'node:fs';
    process.on('exit', () => fs.appendFileSync('${report}', fs.readFileSync('/proc/self/autogroup')));`;
  await room.stopServer();
  vi.stubEnv('NODE_OPTIONS', `--import=data:text/javascript;base64,${btoa(hook)}`);
  await room.startServer().finally(() => vi.unstubAllEnvs());
  await expect.poll(() => readFileSync(report, 'utf8'), { timeout: 120_000 }).toMatch(/^\/autogroup-\d+ nice 1\d$/m);
});

describe('without a server', { timeout: 180_000 }, () => {
  beforeAll(() => room.stopServer());

  it('the status scans after an edit by hand, but not while nothing changes', () => {
    writeOverlay('c.conf');
    expect(inStatus()).toEqual(['n2 /etc/a.conf', 'n3 /etc/c.conf']);
    const record = () => statSync(join(room.directory, 'state/conflicts')).ctimeMs;
    const before = record();
    expect(inStatus()).toHaveLength(2);
    expect(record()).toBe(before);
  });

  it("a keep ends one conflict, and leaves the other node's", () => {
    expect(caused('private', 'keep', 'n2', '/etc/a.conf')).toEqual([]);
    expect(inStatus()).toEqual(['n3 /etc/c.conf']);
  });

  it('doctor names an unreadable tree and the conflicts of the others, and a damaged record is replaced', () => {
    const journal = join(room.directory, 'state/private/n4/journal');
    appendFileSync(journal, `{"what":1}\n${readFileSync(journal, 'latin1')}`, 'latin1');
    const findings: readonly { check: string }[] = JSON.parse(farm('doctor', '--json').stdout);
    expect(findings.filter(({ check }) => check === 'conflicts')).toMatchObject([
      { state: 'warn', says: "n3: the node's own version hides an update of /etc/c.conf" },
      { state: 'warn', says: expect.stringMatching(/^n4 could not be checked: .*journal/) },
    ]);
    writeFileSync(join(room.directory, 'state/conflicts'), '{"started');
    expect(farm('status').stdout).toMatch(/n3 +\/etc\/c\.conf .*\nn4 could not be checked for conflicts: /s);
  });
});
