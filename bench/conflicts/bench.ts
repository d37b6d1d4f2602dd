// Measures what conflicts cost `farm status`, a command that changes the image, and the server's main process.
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { privateDirectory } from '../../src/config/directory.ts';
import { unfoldNames } from '../../src/config/host-range.ts';
import { readRecord } from '../../src/conflicts/scan/record.ts';
import { ip, makeSpaces, removeNamespaces, ServiceProcess } from '../../test/interop/support/namespaces.ts';
import { command, farm, sharedImages, top } from '../../test/support/farm-under-test.ts';
import { makeImage } from '../../test/support/made-image.ts';
import { writeOnNode } from '../../test/support/node-writes.ts';
import { medianAndRange } from '../support/median.ts';

interface Options {
  readonly nodes: number;
  readonly rounds: number;
  readonly isTiny: boolean;
  readonly against: string | undefined;
}

interface Side {
  readonly name: string;
  readonly program: string;
  readonly directory: string;
}

const upTo = (count: number): readonly number[] => Array.from({ length: count }, (_, index) => index + 1);

/** A boot under Slurm writes about 15 files. The others stand for months of use. */
const usualFiles = Object.fromEntries([
  ...['var/lib/munge/munged.seed', 'var/lib/nfs/state', 'var/log/wtmp', 'var/lib/farm/agent/state.json'].map((path) => [
    path,
    '1',
  ]),
  ...upTo(96).map((file) => [`${['var/log', 'var/cache/app', 'var/lib/app', 'root'][file % 4]}/${file}`, 'text\n']),
]);

/** Every tenth node has edited the file that an overlay will change. */
async function makeTrees(directory: string, nodes: number): Promise<void> {
  await writeOnNode(directory, 'n1', usualFiles);
  await writeOnNode(directory, 'n10', { ...usualFiles, 'etc/issue': 'edited\n' });
  for (const id of upTo(nodes).filter((each) => each !== 1 && each !== 10))
    execFileSync('cp', ['-al', ...[id % 10 === 0 ? 10 : 1, id].map((each) => privateDirectory(directory, `n${each}`))]);
}

/** Makes two versions, and returns the one that is not current. Those of the default image have the same files. */
async function makeVersions(directory: string, isTiny: boolean): Promise<string> {
  const images = join(directory, 'images');
  if (isTiny) {
    const next = await makeImage(images, { name: 'debian-13', files: { 'etc/issue': 'first\n', 'etc/new': '' } });
    await makeImage(images, { name: 'debian-13', files: { 'etc/issue': 'first\n' } });
    return next;
  }
  const built = realpathSync(join(sharedImages, 'debian-13/current'));
  const first = '000000000001';
  const next = '000000000002';
  mkdirSync(join(images, 'debian-13'));
  for (const version of [first, next]) execFileSync('cp', ['-al', built, join(images, 'debian-13', version)]);
  symlinkSync(first, join(images, 'debian-13/current'));
  return next;
}

/** Returns the CPU time of a process, or of its ended children, in ms (proc_pid_stat(5)). */
function cpuMs(pid: number | undefined, of: 'itself' | 'children'): number {
  const fields = readFileSync(`/proc/${pid}/stat`, 'latin1')
    .replace(/^.*\) /s, '')
    .split(' ');
  const at = of === 'itself' ? 11 : 13;
  return (Number(fields[at]) + Number(fields[at + 1])) * 10;
}

/** Runs the command on each side in turn, and prints a row for each. */
function measure(title: string, sides: readonly Side[], rounds: number, words: readonly string[]): void {
  const costs = sides.map((side) => ({ side, wall: [] as number[], cpu: [] as number[] }));
  for (const _ of upTo(rounds)) {
    for (const { side, wall, cpu } of costs) {
      const start = performance.now();
      const cpuBefore = cpuMs(process.pid, 'children');
      execFileSync(process.execPath, [side.program, '-C', side.directory, ...words], { stdio: 'pipe' });
      wall.push(performance.now() - start);
      cpu.push(cpuMs(process.pid, 'children') - cpuBefore);
    }
  }
  for (const { side, wall, cpu } of costs)
    console.log(`| ${title} | ${side.name} | ${medianAndRange(wall, 0)} | ${medianAndRange(cpu, 0)} |`);
}

async function serve({ program, directory }: Side, space: string): Promise<ServiceProcess> {
  ip('-n', space, 'link', 'add', 'farm0', 'up', 'type', 'bridge');
  ip('-n', space, 'addr', 'add', '10.11.0.1/16', 'dev', 'farm0');
  const server = new ServiceProcess(space, program, [
    '-C',
    directory,
    'serve',
    '--only',
    'http',
    '--log-format',
    'json',
  ]);
  await server.heard('serve.ready');
  return server;
}

/** Waits until the server has written the record of a scan. */
async function scanned(directory: string, since: number): Promise<void> {
  const startedAt = () => readRecord(directory)?.head.startedAt ?? 0;
  while (startedAt() < since) await delay(100);
}

async function measureServed(sides: readonly [Side, ...Side[]], rounds: number): Promise<void> {
  const spaces = sides.map((_, index) => `conflicts${process.pid}-${index}`);
  const servers: ServiceProcess[] = [];
  const [{ directory }] = sides;
  makeSpaces(spaces);
  try {
    const since = Date.now();
    for (const [index, side] of sides.entries()) servers.push(await serve(side, spaces[index] ?? ''));
    await scanned(directory, since);
    measure('`farm status`, with a server', sides, rounds, ['status']);

    const pid = servers[0]?.child.pid;
    const changed = Date.now();
    const own = cpuMs(pid, 'itself');
    const ofWorkers = cpuMs(pid, 'children');
    writeFileSync(join(directory, 'overlays/root/etc/added'), 'for all nodes\n');
    await scanned(directory, changed);
    await delay(500);
    const itself = cpuMs(pid, 'itself') - own;
    const workers = cpuMs(pid, 'children') - ofWorkers;
    console.log(`\nA reload and a scan take ${itself} ms of CPU time in the server, and ${workers} ms in its workers.`);
  } finally {
    for (const { child } of servers.filter(({ ended }) => !ended)) {
      child.kill();
      await once(child, 'exit');
    }
    removeNamespaces(spaces);
  }
}

export async function bench({ nodes, rounds, isTiny, against }: Options): Promise<void> {
  // The copies are hard links, so they are on the disk of the tests' image.
  const work = mkdtempSync(join(top, '.farm', 'conflicts-'));
  try {
    const directory = join(work, 'this');
    execFileSync(process.execPath, [
      command,
      'init',
      directory,
      '--no-sealed',
      '--interface',
      'farm0',
      '--address',
      '10.11.0.1/16',
    ]);
    const hex = (value: number): string => value.toString(16).padStart(2, '0');
    farm(directory, 'add-node', ...upTo(nodes).map((id) => `52:54:00:25:${hex(id >> 8)}:${hex(id & 255)}`));
    const next = await makeVersions(directory, isTiny);
    await makeTrees(directory, nodes);
    mkdirSync(join(directory, 'overlays/root/etc'), { recursive: true });
    writeFileSync(join(directory, 'overlays/root/etc/issue'), 'updated\n');
    const others =
      against === undefined ? [] : [{ name: 'the other', program: against, directory: join(work, 'other') }];
    for (const other of others) execFileSync('cp', ['-al', directory, other.directory]);
    const sides = [{ name: 'this', program: command, directory }, ...others] as const;
    for (const side of sides)
      execFileSync(process.execPath, [side.program, '-C', side.directory, 'image', 'use', `debian-13/${next}`], {
        stdio: 'pipe',
      });
    const { conflicts } = JSON.parse(farm(directory, 'status', '--json'));
    if (unfoldNames(conflicts.nodes).length !== nodes / 10) throw new Error(`wrong: ${JSON.stringify(conflicts)}`);

    console.log('| command | build | wall ms | CPU ms |\n|---|---|---:|---:|');
    // An even number of rollbacks leaves the update current.
    measure('`farm image rollback`, which scans', sides, 2, ['image', 'rollback', 'debian-13']);
    measure('`farm node set` of one node', sides, 1, ['node', 'set', 'n1', '--tag', 'gpu']);
    measure('`farm status`, without a server', sides, rounds, ['status']);
    await measureServed(sides, rounds);
  } finally {
    rmSync(work, { recursive: true });
  }
}
