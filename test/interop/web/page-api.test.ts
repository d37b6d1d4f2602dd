// Tests authentication and authorisation of the web API with curl from another machine.

import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { roomSchema } from '../../../src/web/schemas.ts';
import { Tokens } from '../../../src/web/tokens.ts';
import { command, farm } from '../../support/farm-under-test.ts';
import { operations } from '../../support/page-operations.ts';
import { type SimulatedRoom, serverAddress, simulateRoom } from '../../support/simulated-room.ts';
import { outputInProcess } from '../support/in-process.ts';

let room: SimulatedRoom;
let bearer: readonly string[];

const elsewhere = '10.11.200.1';
const http = `http://${serverAddress}`;
const https = `https://${serverAddress}`;
const json = (value: unknown) => ['-H', 'Content-Type: application/json', '-d', JSON.stringify(value)];
const localBoot = json({ nodes: ['n1'], action: 'local' });
const curlWords = (url: string) => [
  'netns',
  'exec',
  room.space,
  'curl',
  '-sS',
  '--interface',
  elsewhere,
  '--cacert',
  join(room.directory, 'state/tls.pem'),
  url,
];

function curl(
  url: string,
  ...args: readonly string[]
): { readonly status: number; readonly head: string; readonly body: string } {
  const [head = '', body = ''] = execFileSync('ip', [...curlWords(url), '-i', ...args], { encoding: 'utf8' }).split(
    '\r\n\r\n',
  );
  return { status: Number(head.split(' ')[1]), head, body };
}

function refusal(url: string, ...args: readonly string[]): string {
  const { status, body } = curl(url, ...args);
  return `${status} ${JSON.parse(body).error?.code}`;
}

function cookieOf(credentials: object): readonly string[] {
  const { head } = curl(`${https}/api/v1/session`, ...json(credentials));
  const [, cookie = ''] =
    /^Set-Cookie: (farm-lab=[\w-]{43}); Path=\/api\/; Max-Age=\d+; HttpOnly; SameSite=Strict; Secure\r?$/m.exec(head) ??
    [];
  expect(cookie, head).not.toBe('');
  return ['-H', `Cookie: other=1; ${cookie}`];
}

const ask = async (...words: readonly string[]) =>
  JSON.parse(await outputInProcess(room.directory, ...words, '--json'));
const newToken = async (): Promise<string> => (await ask('page', 'token')).token;
const bootOfFirst = async (): Promise<string> => (await ask('boot'))[0].action;

beforeAll(async () => {
  room = await simulateRoom({ nodes: 2, jobsEach: 1, settings: 'tls: {}\npage: { group: teachers }' });
  bearer = ['-H', `Authorization: Bearer ${await newToken()}`];
});

afterAll(() => room?.end());

describe('without a login', () => {
  it("the web UI's content security policy allows only its own scripts", () => {
    const { status, head, body } = curl(`${http}/`);
    expect([status, body]).toEqual([200, expect.stringContaining('/page/page.js')]);
    expect(head).toMatch(/Content-Security-Policy: default-src 'none'; script-src 'self';.*frame-ancestors 'none'/);
  });

  it('the room has machines but no positions, users or jobs; /status has no jobs either', () => {
    const { machines, places, uses, jobs } = roomSchema.parse(JSON.parse(curl(`${https}/api/v1/room`).body));
    expect([Object.keys(machines), places, uses, jobs]).toEqual([['n1', 'n2'], {}, {}, {}]);
    expect(curl(`${http}/status`).body).not.toMatch(/simulate|people/);
    expect(curl(`${http}/metrics`).body).toContain('farm_node_up{node="n2"} 1\n');
  });

  it('only the session, the room, its events and the API description are public', async () => {
    const open = operations.filter(({ isOpen }) => isOpen).map(({ method, path }) => `${method} ${path}`);
    expect(open).toEqual(['GET /session', 'POST /session', 'GET /room', 'GET /events', 'GET /openapi.json']);
    for (const { method, path } of operations.filter(({ isOpen }) => !isOpen)) {
      expect(
        refusal(`${https}/api/v1${path.replace('{name}', 'n1')}`, ...(method === 'POST' ? localBoot : [])),
        path,
      ).toBe('401 page.login');
    }
    expect(await bootOfFirst()).toBe('default');
  });

  it('the web UI’s local socket accepts no control socket commands', () => {
    expect(curl('http://farm/actions', '--unix-socket', join(room.directory, 'state/page.sock')).status).toBe(404);
  });
});

describe('a login', () => {
  it('is ignored over plain HTTP from another machine, whatever the headers claim', async () => {
    const claims = ['-H', 'X-Forwarded-Proto: https', '-H', 'X-Forwarded-For: 127.0.0.1'];
    expect(refusal(`${http}/api/v1/boot`, ...bearer, ...claims, ...localBoot)).toBe('403 page.exposed');
    expect(refusal(`${http}/api/v1/session`, ...json({ token: await newToken() }))).toBe('403 page.exposed');
    expect(JSON.parse(curl(`${http}/api/v1/room`, ...bearer).body).jobs).toEqual({});
    expect(await bootOfFirst()).toBe('default');
  });

  it.each([
    ['Origin: https://elsewhere.test', '403 page.origin'],
    [`Origin: ${https}:8443`, '403 page.origin'],
    ['Origin: null', '403 page.origin'],
    ['Sec-Fetch-Site: same-site', '403 page.origin'],
    ['Content-Type: text/plain', '400 page.invalid'],
  ])('cannot make changes in a request with "%s"', async (header, refused) => {
    expect(refusal(`${https}/api/v1/boot`, ...cookieOf({ token: await newToken() }), '-H', header, ...localBoot)).toBe(
      refused,
    );
    expect(await bootOfFirst()).toBe('default');
  });

  it('cannot make changes after logout or expiry, and its link cannot be reused', async () => {
    const token = await newToken();
    const cookie = cookieOf({ token });
    expect(refusal(`${https}/api/v1/session`, ...json({ token }))).toBe('401 page.login');
    expect(curl(`${https}/api/v1/logout`, ...cookie, ...json({})).head).toContain('Max-Age=0');
    const ended = new Tokens(room.directory).create({ user: 'ann', until: Date.now() - 1 }, 0);
    for (const old of [cookie, ['-H', `Cookie: farm-lab=${ended}`]])
      expect(refusal(`${https}/api/v1/boot`, ...old, ...localBoot)).toBe('401 page.login');
    expect(await bootOfFirst()).toBe('default');
  });

  it.each([
    ['/nodes', { mac: '52:54:00:99:00:01', name: '<img src=x>' }, '400 page.invalid'],
    ['/nodes', { mac: '--discover=1' }, '400 page.invalid'],
    ['/nodes', { mac: '52:54:00:25:00:00' }, '409 page.refused'],
    ['/boot', { nodes: ['n*'], action: 'local' }, '404 node.unknown'],
    ['/boot', { nodes: ['all'], action: 'local' }, '400 page.invalid'],
    ['/image', { nodes: ['n1'], image: 'none' }, '409 image.unknown'],
    ['/places', { places: { n1: { column: 1e9, row: 0 } } }, '400 page.invalid'],
    ['/jobs/9-9-9/move', {}, '404 job.unknown'],
    ['/nodes/n1/console', { line: '' }, '409 page.refused'],
    ['/classes/class-7a/hand-out', { folder: 'task' }, '403 page.forbidden'],
    ['/wipe', {}, '404 page.unknown'],
  ])('is refused %s %j', async (path, body, refused) => {
    const before = readFileSync(join(room.directory, 'farm.yaml'), 'utf8');
    expect(refusal(`${https}/api/v1${path}`, ...bearer, ...json(body))).toBe(refused);
    expect([await bootOfFirst(), readFileSync(join(room.directory, 'farm.yaml'), 'utf8')]).toEqual(['default', before]);
  });

  it('can send commands by HTTPS, or by HTTP from the server itself, and they are logged', async () => {
    expect(curl(`${https}/api/v1/boot`, ...bearer, ...localBoot).status).toBe(200);
    expect(await bootOfFirst()).toBe('local');
    expect(
      await room.server.heard('page.order', ({ path, refused }) => path === '/api/v1/boot' && refused === undefined),
    ).toMatchObject({
      client: elsewhere,
      question: '{"action":"local","nodes":"n1"}',
    });
    expect(
      curl(
        `${http}/api/v1/boot`,
        '--interface',
        serverAddress,
        ...bearer,
        ...json({ nodes: ['n1'], action: 'default' }),
      ).status,
    ).toBe(200);
    expect(await bootOfFirst()).toBe('default');
  });

  it('receives room events until it is revoked', async () => {
    const token = await newToken();
    const events = spawn('ip', [...curlWords(`${https}/api/v1/events`), '-N', '-H', `Authorization: Bearer ${token}`], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    let heard = '';
    events.stdout.on('data', (chunk) => {
      heard += chunk;
    });
    await expect
      .poll(() => heard, { timeout: 30_000 })
      .toMatch(/^event: room\ndata: .*"1-100-7":\{"home":"n1","node":"n1"/);
    expect(curl(`${https}/api/v1/jobs/1-100-7/move`, ...bearer, ...json({ node: 'n2' })).body).toBe('{"node":"n2"}\n');
    await expect
      .poll(() => heard, { timeout: 30_000 })
      .toMatch(/event: change\ndata: .*"1-100-7":\{"home":"n1","node":"n2"/);
    const closed = once(events, 'close');
    new Tokens(room.directory).remove(token);
    expect(await closed).toEqual([0, null]);
  });
});

describe('a password', () => {
  let certificate: string;

  /** Restarts the server with test accounts: ann and old (expired) are teachers; bob is not. */
  beforeAll(async () => {
    const hash = execFileSync('openssl', ['passwd', '-6', 'grün 7'], { encoding: 'utf8' }).trim();
    const users = ['ann', 'bob', 'old'];
    const files = {
      passwd: ['root:x:0:0::/root:/bin/sh', ...users.map((name, index) => `${name}:x:${2000 + index}:100::/:/bin/sh`)],
      shadow: users.map((name) => `${name}:${hash}:20000:0:99999:7::${name === 'old' ? 1 : ''}:`),
      group: ['root:x:0:', 'users:x:100:', 'teachers:x:500:ann,old'],
    };
    for (const [name, lines] of Object.entries(files))
      writeFileSync(join(room.directory, name), `${lines.join('\n')}\n`);
    // `ip netns exec` gives the server a private mount namespace.
    const mounts = Object.keys(files).map(
      (name) => `execFileSync('mount', ['--bind', ${JSON.stringify(join(room.directory, name))}, '/etc/${name}']);`,
    );
    const program = join(room.directory, 'with-accounts.mjs');
    writeFileSync(
      program,
      `import { execFileSync } from 'node:child_process';\n${mounts.join('\n')}\nawait import(${JSON.stringify(command)});\n`,
    );
    certificate = readFileSync(join(room.directory, 'state/tls.pem'), 'utf8');
    await room.stopServer();
    await room.startServer(program);
  });

  it('logs in a group member; tokens and certificate survive the restart', () => {
    expect(
      JSON.parse(curl(`${https}/api/v1/session`, ...cookieOf({ user: 'ann', password: 'grün 7' })).body).user,
    ).toBe('ann');
    expect(curl(`${https}/api/v1/history`, ...bearer).status).toBe(200);
    expect(readFileSync(join(room.directory, 'state/tls.pem'), 'utf8')).toBe(certificate);
  });

  it.each([
    ['ann', 'wrong'],
    ['bob', 'grün 7'],
    ['old', 'grün 7'],
  ])('of %s, "%s", is refused', (user, password) => {
    expect(refusal(`${https}/api/v1/session`, ...json({ user, password }))).toBe('401 page.login');
  });
});

describe('behind nginx', () => {
  beforeAll(async () => {
    const place = room.directory;
    await room.stopServer();
    await room.startServer(command, '--behind-nginx', '8080');
    const paths = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi']
      .map((name) => `${name}_temp_path ${place}/tmp-${name};`)
      .join(' ');
    writeFileSync(
      join(place, 'nginx.conf'),
      `user root; pid ${place}/pid; events {}\nhttp { access_log off; ${paths}\n${farm(place, 'nginx')}}\n`,
    );
    // nginx binds its ports before daemonising, and is stopped with the namespace.
    execFileSync(
      'ip',
      ['netns', 'exec', room.space, 'nginx', '-e', join(place, 'nginx.err'), '-c', join(place, 'nginx.conf')],
      { stdio: 'ignore' },
    );
  });

  it('a login is valid over HTTPS but not HTTP, although both reach farm from 127.0.0.1', async () => {
    expect(
      curl(`${https}/api/v1/history`, ...cookieOf({ token: await newToken() }), '-H', `Origin: ${https}`).status,
    ).toBe(200);
    expect(refusal(`${http}/api/v1/history`, ...bearer, '-H', 'X-Forwarded-Proto: https')).toBe('403 page.exposed');
  });

  it('events are not buffered', async () => {
    const events = spawn('ip', [...curlWords(`${https}/api/v1/events`), '-N'], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    const [first] = await once(events.stdout, 'data');
    events.kill();
    expect(String(first)).toMatch(/^event: room\n/);
  });
});
