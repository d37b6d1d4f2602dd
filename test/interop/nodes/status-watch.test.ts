// Tests farm status --watch without a terminal: it prints a line per change, survives a half-finished edit, and exits
// on a signal.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import type { Readable } from 'node:stream';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, it } from 'vitest';

const command = join(fileURLToPath(new URL('../../..', import.meta.url)), 'bin', 'farm');
const directory = mkdtempSync(join(tmpdir(), 'farm-watch-'));
const addNode = (mac: string) => execFileSync(command, ['-C', directory, 'add-node', mac]);

beforeAll(() => {
  execFileSync(command, [
    'init',
    directory,
    '--no-sealed',
    '--name',
    'lab',
    '--interface',
    'eth1',
    '--address',
    '10.11.0.1/24',
  ]);
  addNode('52:54:00:00:00:01');
});
afterAll(() => rmSync(directory, { recursive: true }));

const linesOf = (input: Readable) => createInterface({ input })[Symbol.asyncIterator]();
const next = async (lines: AsyncIterator<string>): Promise<string> => (await lines.next()).value ?? '';

it('prints changes until stopped', async () => {
  const watch = spawn(command, ['-C', directory, 'status', '--watch', '--json'], { stdio: ['ignore', 'pipe', 'pipe'] });
  const ended = once(watch, 'exit');
  try {
    const lines = linesOf(watch.stdout);
    const troubles = linesOf(watch.stderr);
    expect(JSON.parse(await next(lines))).toEqual({
      time: expect.stringMatching(/^\d{4}-.*Z$/),
      node: 'n1',
      stage: 'off',
    });
    expect(await next(troubles)).toMatch(/^\d{4}-.*Z {2}farm serve is not running$/);
    const config = join(directory, 'farm.yaml');
    const right = readFileSync(config, 'utf8');
    appendFileSync(config, 'nonsense: [\n');
    expect(await next(troubles)).toContain('farm.yaml:');
    writeFileSync(config, right);
    addNode('52:54:00:00:00:02');
    expect(JSON.parse(await next(lines))).toMatchObject({ node: 'n2', stage: 'off' });
    watch.kill('SIGINT');
    expect(await ended).toEqual([0, null]);
    const rest: string[] = [];
    for await (const line of troubles) rest.push(line);
    expect(rest.at(-1)).toMatch(/Z {2}the status is available again$/);
  } finally {
    watch.kill('SIGKILL');
  }
});
