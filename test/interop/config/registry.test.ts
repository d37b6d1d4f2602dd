// Tests the node registry through the real CLI, with concurrent commands and many nodes.
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeEach, describe, expect, it } from 'vitest';
import { loadFarm } from '../../../src/config/config.ts';
import { takeLock } from '../../../src/config/edit/config-lock.ts';

const command = join(fileURLToPath(new URL('../../..', import.meta.url)), 'bin', 'farm');
const directory = mkdtempSync(join(tmpdir(), 'farm-registry-'));
const config = join(directory, 'farm.yaml');
afterAll(() => rmSync(directory, { recursive: true }));
beforeEach(() =>
  writeFileSync(
    config,
    'name: lab\nnetworks:\n  main: { interface: eth1, address: 10.11.0.1/16, range: 10.11.0.10-10.11.63.250 }\nnodes: {}\n',
  ),
);

const macs = (first: number, count: number): string[] =>
  Array.from(
    { length: count },
    (_, index) =>
      `52:54:${((first + index) >> 8)
        .toString(16)
        .padStart(4, '0')
        .replace(/..(?=.)/, '$&:')}:00:${((first + index) & 255).toString(16).padStart(2, '0')}`,
  );

async function run(...words: readonly string[]): Promise<number | null> {
  const child = spawn(command, ['-C', directory, ...words], { stdio: ['ignore', 'ignore', 'inherit'] });
  const [status] = await once(child, 'exit');
  return status;
}

it('two concurrent add-node commands of 200 nodes each both succeed and lose nothing', async () => {
  expect(await Promise.all([run('add-node', ...macs(0, 200)), run('add-node', ...macs(1000, 200))])).toEqual([0, 0]);
  const { nodes } = loadFarm(directory);
  expect(nodes.map(({ mac }) => mac).sort()).toEqual([...macs(0, 200), ...macs(1000, 200)].sort());
  expect(new Set(nodes.map(({ id }) => id)).size).toBe(400);
});

it('a concurrent manual edit of farm.yaml is not lost', async () => {
  const adding = run('add-node', ...macs(0, 50));
  const comment = '# the switch is in room 7\n';
  const text = readFileSync(config, 'utf8');
  writeFileSync(config, comment + text);
  expect(await adding).toBe(0);
  expect(readFileSync(config, 'utf8')).toContain(comment);
  expect(loadFarm(directory).nodes).toHaveLength(50);
});

describe('the farm.yaml lock', () => {
  const lockModule = new URL('../../../src/config/edit/config-lock.ts', import.meta.url).href;
  const withLocks = (program: string) => [
    '--input-type=module',
    '-e',
    `import { takeLock, underLock } from '${lockModule}'; const [lock, counter] = process.argv.slice(1); ${program}`,
    `${config}.lock`,
    join(directory, 'counter'),
  ];

  it('is free once its holder is killed', () => {
    spawnSync(process.execPath, withLocks("takeLock(lock); process.kill(process.pid, 'SIGKILL');"));
    expect(existsSync(`${config}.lock`)).toBe(true);
    execFileSync(command, ['-C', directory, 'add-node', ...macs(0, 1)]);
    expect(loadFarm(directory).nodes).toHaveLength(1);
  });

  it('is respected while it is held, and the error names the holder', () => {
    using _lock = takeLock(`${config}.lock`);
    const { status, stderr } = spawnSync(command, ['-C', directory, 'add-node', ...macs(0, 1)], { encoding: 'utf8' });
    expect(status).toBe(2);
    expect(stderr).toContain(`another farm command (pid ${process.pid}) is changing farm.yaml`);
  });

  it('loses no change when several processes find the file of a killed holder', async () => {
    const counter = join(directory, 'counter');
    writeFileSync(counter, '0');
    // After each change, a process leaves such a file, which the others race to remove.
    const program = `
      import { readFileSync, writeFileSync } from 'node:fs';
      for (let round = 0; round < 500; round++) {
        await underLock(lock, () => writeFileSync(counter, String(Number(readFileSync(counter, 'utf8')) + 1)));
        try { writeFileSync(lock, '', { flag: 'wx' }); } catch (error) { if (error.code !== 'EEXIST') throw error; }
      }`;
    const children = Array.from({ length: 4 }, () =>
      spawn(process.execPath, withLocks(program), { stdio: ['ignore', 'ignore', 'inherit'] }),
    );
    expect(await Promise.all(children.map(async (child) => (await once(child, 'exit'))[0]))).toEqual([0, 0, 0, 0]);
    expect(readFileSync(counter, 'utf8')).toBe('2000');
  });
});
