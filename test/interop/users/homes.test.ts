// Tests home creation by farm serve in a shared path, and the checks of farm doctor.
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import {
  appendFileSync,
  chownSync,
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { loadFarm } from '../../../src/config/config.ts';
import { homeFindings } from '../../../src/users/home-findings.ts';
import { makeImage } from '../../support/made-image.ts';
import { initLab } from '../../support/new-farm.ts';
import { ip, makeSpaces, removeNamespaces } from '../support/namespaces.ts';

const command = fileURLToPath(new URL('../../../bin/farm', import.meta.url));
const top = mkdtempSync(join(tmpdir(), 'farm-homes-'));
const space = `homes${process.pid % 10_000}`;
let directory = '';
let server: ChildProcess | undefined;
let events: { readonly event: string; readonly users?: readonly string[]; readonly hint?: string }[] = [];

beforeAll(() => {
  makeSpaces([space]);
  ip('-n', space, 'link', 'add', 'eth1', 'type', 'veth', 'peer', 'name', 'eth2');
  ip('-n', space, 'addr', 'add', '10.11.0.1/24', 'dev', 'eth1');
  for (const nic of ['eth1', 'eth2']) ip('-n', space, 'link', 'set', nic, 'up');
});
beforeEach(() => {
  directory = mkdtempSync(join(top, 'farm-'));
  initLab(directory);
});
afterEach(stop);
afterAll(() => {
  removeNamespaces([space]);
  rmSync(top, { recursive: true });
});

function configure(users: string, shared = '[/home]'): void {
  const text = `name: lab\nsealed: false\nnetworks: { main: { interface: eth1, address: 10.11.0.1/24 } }\nprofiles: { default: { shared: ${shared} } }\nusers: { ${users} }\n`;
  writeFileSync(join(directory, 'next.yaml'), text);
  renameSync(join(directory, 'next.yaml'), join(directory, 'farm.yaml'));
}

const build = (): Promise<string> =>
  makeImage(join(directory, 'images'), {
    name: 'debian-13',
    files: {
      'etc/passwd': 'guest:x:1000:1000::/home/guest:/bin/sh\n',
      'etc/skel/.profile': 'image',
      'etc/skel/.bashrc': 'image',
      'home/guest/readme': 'guest',
    },
  });

async function serve(...before: readonly string[]): Promise<void> {
  const words = [
    'netns',
    'exec',
    space,
    ...before,
    command,
    '-C',
    directory,
    'serve',
    '--only',
    'http',
    '--log-format',
    'json',
  ];
  const child = spawn('ip', words, { stdio: ['ignore', 'pipe', 'inherit'] });
  server = child;
  events = [];
  createInterface({ input: child.stdout }).on('line', (line) => events.push(JSON.parse(line)));
  await heard('serve.ready');
}

async function stop(): Promise<void> {
  if (server === undefined || server.exitCode !== null || server.signalCode !== null) return;
  const closed = once(server, 'close');
  server.kill('SIGTERM');
  await closed;
}

const logged = (name: string) => events.filter(({ event }) => event === name);
const heard = (name: string): Promise<unknown> => vi.waitUntil(() => logged(name).length > 0, { timeout: 50_000 });
const home = (path: string): string => join(directory, 'shared/home', path);

function owned(path: string): string {
  const { uid, gid, mode } = lstatSync(home(path));
  return `${uid}:${gid} ${(mode & 0o7777).toString(8)}`;
}

describe('farm serve', () => {
  it('creates homes at startup from the image’s skeleton plus the overlay’s', async () => {
    await build();
    const skeleton = join(directory, 'overlays/root/etc/skel');
    mkdirSync(join(skeleton, 'Desktop'), { recursive: true });
    writeFileSync(join(skeleton, '.bashrc'), 'overlay');
    writeFileSync(join(skeleton, 'Desktop/note$$UID=1002$$'), 'for bob');
    symlinkSync('/srv/data', join(skeleton, 'data'));
    configure('ann: { uid: 1001 }, bob: { uid: 1002, home: /home/7a/bob }, eve: { uid: 1003, home: /srv/eve }');
    await serve();
    await heard('homes.made');
    expect(logged('homes.made')).toMatchObject([{ users: ['ann', 'bob'] }]);
    expect(readdirSync(home('')).sort()).toEqual(['7a', 'ann', 'guest']);
    expect(['ann', 'ann/.profile', 'ann/Desktop', 'ann/data', '7a', '7a/bob'].map(owned)).toEqual([
      ...['1001:1001 700', '1001:1001 644', '1001:1001 755', '1001:1001 777'],
      ...['0:0 755', '1002:1002 700'],
    ]);
    expect(
      ['ann/.profile', 'ann/.bashrc', '7a/bob/Desktop/note'].map((path) => readFileSync(home(path), 'utf8')),
    ).toEqual(['image', 'overlay', 'for bob']);
    expect(readdirSync(home('ann/Desktop'))).toEqual([]);
    expect(readlinkSync(home('ann/data'))).toBe('/srv/data');
  });

  it('follows farm.yaml, leaves existing homes alone, and cleans up after a crash', async () => {
    await build();
    for (const path of ['ann', 'gone', '.farm-new-home/half']) mkdirSync(home(path), { recursive: true, mode: 0o700 });
    configure('ann: { uid: 1001 }, gone: { uid: 1005 }');
    await serve();
    configure('ann: { uid: 1001 }, bob: { uid: 1002 }');
    await heard('homes.made');
    expect(readdirSync(home('')).sort()).toEqual(['ann', 'bob', 'gone']);
    expect([owned('ann'), readdirSync(home('ann'))]).toEqual(['0:0 700', []]);
    expect(readdirSync(home('bob')).sort()).toEqual(['.bashrc', '.profile']);
  });

  it('waits for the image, which has the skeleton', async () => {
    configure('ann: { uid: 1001 }');
    await serve();
    await heard('homes.waiting');
    expect(existsSync(home(''))).toBe(false);
    await build();
    await heard('homes.made');
    expect(readFileSync(home('ann/.profile'), 'utf8')).toBe('image');
  });

  it('does not follow symlinks out of the shared path, and creates the other homes', async () => {
    await build();
    const outside = mkdtempSync(join(top, 'outside-'));
    mkdirSync(home(''), { recursive: true });
    symlinkSync(outside, home('7a'));
    configure('ann: { uid: 1001, home: /home/7a/ann }, bob: { uid: 1002 }');
    await serve();
    await heard('homes.unmade');
    expect(logged('homes.unmade')).toMatchObject([{ users: ['ann'], hint: expect.stringContaining('symlink') }]);
    expect([readdirSync(outside), owned('bob')]).toEqual([[], '1002:1002 700']);
  });

  it('logs missing permissions once, and leaves no partial home', async () => {
    await build();
    mkdirSync(home(''), { recursive: true });
    configure('ann: { uid: 1001 }');
    await serve('setpriv', '--bounding-set=-chown', '--inh-caps=-chown');
    await heard('homes.unmade');
    // The new user needs an image, which is logged at the end of the next pass.
    const text = readFileSync(join(directory, 'farm.yaml'), 'utf8');
    const more = text
      .replace('profiles: {', 'profiles: { other: { image: unbuilt, shared: [/srv] },')
      .replace('users: {', 'users: { bob: { uid: 1002, home: /srv/bob },');
    writeFileSync(join(directory, 'farm.yaml'), more);
    await heard('homes.waiting');
    expect(logged('homes.unmade')).toMatchObject([
      { users: ['ann'], hint: expect.stringContaining('run farm serve as root') },
    ]);
    expect(readdirSync(home(''))).toEqual([]);
  });
});

it('commands warn that a user or node does not arrive while the server rejects farm.yaml', async () => {
  const farm = (...words: string[]) => spawnSync(command, ['-C', directory, ...words], { encoding: 'utf8' });
  await serve();
  expect(farm('user', 'add', 'bob', '--no-password')).toMatchObject({
    status: 0,
    stderr: expect.not.stringContaining('warning'),
  });
  appendFileSync(join(directory, 'farm.yaml'), 'nfsd: [/home]\n');
  const stderr = expect.stringMatching(/warning: this change does not reach .*: \/home changes its server only/);
  expect(farm('user', 'remove', 'bob')).toMatchObject({ status: 0, stderr });
  expect(farm('add-node', '52:54:00:00:01:01')).toMatchObject({ status: 0, stderr });
});

describe('farm doctor', () => {
  const findings = (): readonly string[] =>
    homeFindings(loadFarm(directory)).map(({ state, message }) => `${state} ${message}`);
  function made(name: string, uid: number): void {
    mkdirSync(home(name), { recursive: true });
    chownSync(home(name), uid, uid);
  }

  it('does not mention homes in a farm without users', () => {
    expect(findings()).toEqual([]);
  });

  it('reports a farm that has users but does not share /home', () => {
    configure('ann: { uid: 1001 }', '[]');
    const { stdout } = spawnSync('ip', ['netns', 'exec', space, command, '-C', directory, 'doctor'], {
      encoding: 'utf8',
    });
    expect(stdout).toMatch(/^warn +homes +\/home is not shared in profile default/m);
    expect(stdout).toContain('homes: write `shared: [/home]` in profile default');
  });

  it("reports missing, wrongly owned and orphaned homes, except for root and the image's users", async () => {
    await build();
    configure('ann: { uid: 1001 }');
    for (const [name, uid] of Object.entries({ ann: 1001, guest: 1000, 'lost+found': 0 })) made(name, uid);
    expect(findings()).toEqual(['ok every home directory in a shared path exists (1)']);
    made('gone\x1b', 1005);
    configure('ann: { uid: 1011 }, bob: { uid: 1002 }');
    expect(findings()).toEqual([
      'warn these users have no home directory yet: bob',
      'warn these home directories are not owned by their users: /home/ann',
      'warn these home directories belong to no user in farm.yaml: shared/home/gone?',
    ]);
  });
});
