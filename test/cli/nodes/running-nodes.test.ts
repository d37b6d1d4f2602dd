// Tests that no change of farm.yaml disrupts a running node in silence.
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command } from 'commander';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { silentLog } from '../../../src/base/log.ts';
import { controlSocket } from '../../../src/config/directory.ts';
import { replaceKey } from '../../../src/config/edit/key-file.ts';
import { extendUnit } from '../../../src/features/nfsd/commands/unit-guard.ts';
import { writePlan } from '../../../src/features/nfsd/plan.ts';
import { BootTracker } from '../../../src/nodes/machines/boot-tracker.ts';
import { DisruptedNodes } from '../../../src/nodes/machines/disrupted-nodes.ts';
import type { BootStage } from '../../../src/nodes/machines/observed.ts';
import { LiveFarm } from '../../../src/overlays/live.ts';
import { runCommand } from '../../support/run-command.ts';
import { printedBy } from './printed.ts';

/** Nodes with loopback addresses answer. */
const start = `name: lab
sealed: false
networks:
  main: { interface: eth1, address: 127.77.0.1/24, range: 127.77.0.11-127.77.0.99 }
profiles:
  default: { shared: [/home] }
  bare: { shared: [] }
  frozen: { inherit: default, root_access: { access: ro } }
nodes:
  n1: { id: 1, mac: "52:54:00:00:00:01", ip: 127.77.0.11 }
  ram: { id: 2, mac: "52:54:00:00:00:02", ip: 127.77.0.12, root: ram }
  alone: { id: 3, mac: "52:54:00:00:00:03", ip: 127.77.0.13, root: ram, profile: bare }
  off: { id: 4, mac: "52:54:00:00:00:04", ip: 127.77.0.14 }
`;

let directory: string;
let server: Awaited<ReturnType<typeof serve>>;
let aheadMs: number;
const clock = { now: () => Date.now() + aheadMs };
const config = (): string => join(directory, 'farm.yaml');
const node = (words: string): Promise<string> => printedBy(directory, ['node', ...words.split(' ')]);

async function serve() {
  const live = new LiveFarm({ directory, builtinOverlays: [], programFiles: [], log: silentLog });
  const images = { current: () => undefined };
  const tracker = new BootTracker(live, clock, silentLog, { images, servesDhcp: true });
  const log = vi.fn();
  const disrupted = new DisruptedNodes(live, (each) => tracker.machineOf(each), clock, log);
  const control = createServer((_request, response) => response.end(JSON.stringify(tracker.status())));
  await once(control.listen(controlSocket(directory)), 'listening');
  return {
    log,
    reasons: () => disrupted.problems().map(({ reason }) => reason),
    reach: (name: string, stage: BootStage) => tracker.reached(live.published.byName.get(name)?.address, stage, ''),
    edit: (from: string | RegExp, to: string) => {
      writeFileSync(config(), start.replace(from, to));
      return live.reload();
    },
    stop: async () => {
      if (!control.listening) return;
      await once(control.close(), 'close');
      await tracker.close();
    },
  };
}

beforeEach(async () => {
  aheadMs = 0;
  directory = mkdtempSync(join(tmpdir(), 'running-'));
  mkdirSync(join(directory, 'state'));
  writeFileSync(config(), start);
  replaceKey(directory);
  server = await serve();
  for (const name of ['n1', 'ram', 'alone']) server.reach(name, 'up');
});
afterEach(async () => {
  await server.stop();
  rmSync(directory, { recursive: true });
});

/** No probe leaves this machine, since it lacks the server's address there (RFC 5737). */
const moveOutOfReach = (): Promise<void> => server.edit(/127\.77\.0/g, '198.51.100');

describe('a command', () => {
  it.each([
    ['set n1 ip=127.77.0.50', 'n1 is running, and loses its root file system when its address changes'],
    ['set n1 id=9', 'n1 is running, and loses its root file system when its id changes'],
    ['remove n1 off', 'n1 is running, and loses its root file system when it is removed from farm.yaml'],
    ['set n1 profile=bare', 'n1 is running, and loses /home when its `shared` changes'],
    ['set n1 profile=frozen', 'n1 is running, and can no longer write to its root when its `root_access` changes'],
    [
      'set ram ip=127.77.0.50',
      'ram is running, and loses /home and its contact with the server when its address changes',
    ],
  ])('refuses %s, except in a dry run or with --force', async (words, message) => {
    await expect(node(words)).rejects.toMatchObject({ code: 'node.running', message });
    expect(await node(`${words} --dry-run`)).toContain(`warning: ${message}`);
    expect(readFileSync(config(), 'utf8')).toBe(start);
    expect(await node(`${words} --force`)).toContain(`warning: ${message}`);
    expect(readFileSync(config(), 'utf8')).not.toBe(start);
  });

  it('refuses an import that swaps two addresses', async () => {
    const list = join(directory, 'list.csv');
    writeFileSync(list, 'mac,ip\n52:54:00:00:00:01,127.77.0.14\n52:54:00:00:00:04,127.77.0.11\n');
    await expect(node(`import ${list}`)).rejects.toThrow(/^n1 is running.*its address changes$/);
    expect(await node(`import ${list} --force`)).toContain('n1: ip 127.77.0.11 -> 127.77.0.14');
  });

  it.each([
    ['n1', '127.77.0.11'],
    ['alone', '127.77.0.13'],
  ])("gives the address of %s to a list's machine only with --force, beside another DHCP server", async (name, ip) => {
    await server.edit('eth1,', 'eth1, dhcp: proxy,');
    const list = join(directory, 'list.csv');
    writeFileSync(list, `name,mac,ip\nada,52:54:00:00:00:08,${ip}\nbob,52:54:00:00:00:09,127.77.0.14\n`);
    const reason = `list.csv:2: ada: address ${ip} belongs to ${name}, which seems to be running`;
    await expect(node(`import ${list}`)).rejects.toThrow(reason);
    const output = await node(`import ${list} --skip`);
    expect(output).toContain(reason);
    expect(output.match(/\w+(?= gets the placeholder)/g)).toEqual(['off']);
    expect(await node(`import ${list} --force`)).toContain(`warning: ${name} is running`);
  });

  it('gives the address of a node that answers to no machine of a list while the server is stopped', async () => {
    await server.edit('eth1,', 'eth1, dhcp: proxy,');
    await server.stop();
    const list = join(directory, 'list.csv');
    writeFileSync(list, 'mac,ip\n52:54:00:00:00:08,127.77.0.11\n');
    await expect(node(`import ${list}`)).rejects.toMatchObject({ code: 'node.running' });
  });

  it.each(['set n1 mac=52:54:00:00:00:09', 'set ram id=9', 'set alone ip=127.77.0.50', 'rename ram memory'])(
    'only warns of %s, which takes no files',
    async (words) => {
      expect(await node(words)).toMatch(/^warning: \w+ is running/);
    },
  );

  it.each(['set off ip=127.77.0.50 id=9', 'set n1 image=other root=ram', 'set alone profile=default'])(
    'says nothing of %s',
    async (words) => {
      expect(await node(words)).toBe('');
    },
  );

  it('only warns of a node that has just lost its power', async () => {
    await moveOutOfReach();
    expect(await node('remove n1')).toMatch(/^warning: n1 may be running.*removed n1/s);
  });

  it('refuses without a server only for a node that answers', async () => {
    await server.edit('sealed: false', 'sealed: true');
    await server.stop();
    for (const words of ['set n1 ip=127.77.0.50', 'rename n1 pc1'])
      await expect(node(words)).rejects.toMatchObject({ code: 'node.running' });
    expect(await node('rename n1 pc1 --force')).toContain('n1 is running');
    await moveOutOfReach();
    expect(await node('set ram id=9')).toBe('');
  });
});

describe('farm unit', () => {
  const loss = 'n1,ram is running, and loses /home when `nfsd` changes';
  const planFor = (path: string) => writePlan(directory, { addresses: [], paths: [{ path, clients: [] }] });

  /** Runs the guard before an action that installs nothing. */
  function unit(...words: readonly string[]) {
    const command = new Command('unit').option('--install').option('--backup');
    extendUnit(command, []);
    command.action(() => console.log('done'));
    return runCommand(command, directory, ['unit', ...words]);
  }

  it('refuses to take a path from nfsd while its nodes run, except with --force', async () => {
    planFor('/home');
    expect(await unit('--install')).toEqual({ stdout: '', stderr: expect.stringContaining(loss), status: 2 });
    expect(await unit('--install', '--force')).toEqual({
      stdout: 'done\n',
      stderr: expect.stringContaining(`warning: ${loss}`),
      status: 0,
    });
  });

  it.each([
    ['the farm has never used nfsd', undefined, ['--install']],
    ['no node has the path', '/data', ['--install']],
    ['it only prints', '/home', []],
    ['it installs the timer for backups', '/home', ['--install', '--backup']],
  ])('says nothing if %s', async (_what, path, words) => {
    if (path !== undefined) planFor(path);
    expect(await unit(...words)).toEqual({ stdout: 'done\n', stderr: '', status: 0 });
  });
});

describe('an edit by hand', () => {
  it.each([
    ['127.77.0.11 }', '127.77.0.50 }', /^n1: .*loses its root file system when its address changes/],
    ['n1:', 'm1:', /^n1: .*loses its root file system when its name changes/],
    ['[/home]', '[/data]', /^n1,ram: .*loses \/home/],
    ['alone: { id: 3', 'alone: { id: 9', /^alone: .*can no longer report/],
  ])('from %s to %s is reported until it is undone', async (from, to, reason) => {
    await server.edit(from, to);
    expect(server.reasons()).toEqual([expect.stringMatching(reason)]);
    await server.edit('', '');
    expect(server.reasons()).toEqual([]);
  });

  it('is logged once, and reported until the node boots again', async () => {
    await server.edit('id: 1', 'id: 9');
    await server.edit('id: 1', 'id: 9');
    expect(server.log.mock.calls).toEqual([['warn', 'node.disrupted', expect.objectContaining({ node: 'n1' })]]);
    aheadMs = 3_600_000;
    expect(server.reasons()).toHaveLength(1);
    for (const stage of ['dhcp', 'up'] as const) server.reach('n1', stage);
    expect(server.reasons()).toEqual([]);
  });

  it('is reported for a removed node only if it was running, and for a while', async () => {
    await server.edit(/ {2}(n1|off): .*\n/g, '');
    expect(server.reasons()).toEqual([expect.stringMatching(/^n1: .*removed/)]);
    aheadMs = 16 * 60_000;
    expect(server.reasons()).toEqual([]);
  });

  it('is found at startup if it gave the node another address', async () => {
    await server.stop();
    writeFileSync(config(), start.replace('127.77.0.11 }', '127.77.0.50 }'));
    server = await serve();
    expect(server.reasons()).toEqual([expect.stringMatching(/^n1: .*its address changes/)]);
  });
});
