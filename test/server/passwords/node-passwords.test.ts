// The server's answers to the PAM programs of nodes, with the system's crypt(3) and a real farm.yaml.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { HttpResponse } from '../../../src/boot/http/responses.ts';
import { initFarm } from '../../../src/config/edit/init-farm.ts';
import { type LoginCallParts, onLogIn, onLogOut } from '../../../src/features/sealed/login-calls.ts';
import { LiveFarm } from '../../../src/overlays/live.ts';
import { NodePasswords } from '../../../src/server/passwords/node-passwords.ts';
import { changePasswords } from '../../../src/users/change-passwords.ts';
import { crypt, hashPassword } from '../../support/crypt.ts';

const right = 'right ü';
const hash = hashPassword(right);
const newHash = hashPassword('new');
const otherHash = hashPassword('other');
const rootPort = 800;
const userPort = 40_000;
const start = `name: lab
networks: { main: { interface: eth1, address: 10.11.0.1/24 } }
users_from_server: { uids: 3000-3999, passwords: true }
users:
  ann: { uid: 1001, password: "${hash}" } # room 2
  bob: { uid: 1002, password: "${hash}", must_change_password: true }
  locked: { uid: 1003, password: "${hash}", locked: true }
  expired: { uid: 1004, password: "${hash}", expires: 2031-08-01 }
  left: { uid: 1005, password: "${hash}", left: 2031-08-01 }
  keys: { uid: 1006 }
`;

let top: string;
let live: LiveFarm;
let passwords: NodePasswords;
let now: number;
let events: string[];
let batches: number[];
let logins: Set<number>;

const configPath = (): string => join(top, 'lab', 'farm.yaml');
const config = (): string => readFileSync(configPath(), 'utf8');
const seal = {
  loginsOf: () => [...logins],
  directoryLoginsOf: () => [],
  logIn: async (_node: string, uid: number) => void logins.add(uid),
  logOut: async (_node: string, uid: number) => void logins.delete(uid),
};
const sealedParts = (): LoginCallParts => ({ live, passwords, seal, log: (_level, event) => void events.push(event) });

const request = (lines: readonly string[], port = rootPort) => ({ body: Buffer.from(lines.join('\n')), port });
const statusOf = (response: HttpResponse): number => (response.kind === 'error' ? response.status : 200);

async function logIn(user: string, password: string, { node = 'n1', origin = 'console', port = rootPort } = {}) {
  return statusOf(await onLogIn(sealedParts(), request([user, origin, password], port), node));
}

async function ticketOf(user: string): Promise<string> {
  const response = await passwords.check(request([user, 'session', right]), 'n1');
  if (response.kind !== 'text') throw new Error(JSON.stringify(response));
  return response.text;
}

async function change(user: string, ticket: string, to = newHash, node = 'n1'): Promise<number> {
  return statusOf(await passwords.change(request([user, ticket, to]), node));
}

async function configure(text: string): Promise<void> {
  writeFileSync(configPath(), text);
  await live.readNow();
}

beforeEach(() => {
  top = mkdtempSync(join(tmpdir(), 'farm-passwords-'));
  const directory = join(top, 'lab');
  initFarm(directory, { interface: 'eth1', address: '10.11.0.1/24' }, []);
  writeFileSync(configPath(), start);
  writeFileSync(join(top, 'passwd'), 'tom:x:3000:3000::/home/tom:/bin/sh\n');
  writeFileSync(join(top, 'group'), 'tom:x:3000:\n');
  writeFileSync(join(top, 'shadow'), `tom:${hash}:20000::::::\n`);
  live = new LiveFarm({ directory, builtinOverlays: [], accounts: top, programFiles: [], log: () => {} });
  now = Date.parse('2031-08-01');
  [events, batches, logins] = [[], [], new Set()];
  passwords = new NodePasswords({
    live,
    clock: { now: () => now },
    log: (_level, event) => void events.push(event),
    store: async (changes) => {
      batches.push(changes.length);
      const made = await changePasswords({ directory, changes });
      await live.readNow();
      return made;
    },
  });
});
afterEach(() => rmSync(top, { recursive: true }));

describe('a login', () => {
  it.each([
    '$1$saltsalt',
    '$5$saltsalt',
    '$6$rounds=1000$saltsalt',
    '$2b$04$saltsaltsaltsaltsaltsu',
    '$y$j9T$salt',
    '$gy$j9T$salt',
    '$7$9U..../....salt',
  ])('takes only the right password of a hash that begins with %s', async (setting) => {
    await configure(start.replace(hash, () => crypt(right, setting)));
    expect([await logIn('ann', 'wrong'), [...logins]]).toEqual([401, []]);
    expect([await logIn('ann', right), [...logins]]).toEqual([200, [1001]]);
  });

  it.each(['locked', 'expired', 'left', 'keys', 'nobody', ''])('is refused to %j', async (user) => {
    expect([await logIn(user, right), await logIn(user, ''), logins.size]).toEqual([401, 401, 0]);
  });

  it('takes neither the hash, nor the password with more after it', async () => {
    for (const password of [hash, `${right}\0more`, `${right}\n`]) expect(await logIn('ann', password)).toBe(401);
  });

  it("is begun and ended only by a node's root", async () => {
    expect([await logIn('ann', right, { port: userPort }), logins.size]).toEqual([200, 0]);
    await logIn('tom', right);
    const logOut = async (text: string, port: number) =>
      statusOf(await onLogOut(sealedParts(), request([text], port), 'n1'));
    expect([await logOut('3000', userPort), await logOut('tom', rootPort), [...logins]]).toEqual([403, 400, [3000]]);
    expect([await logOut('3000', rootPort), await logOut('3000', rootPort), [...logins]]).toEqual([200, 200, []]);
    expect(events).toEqual(['user.login', 'user.logout']);
  });

  it('does not exist in an unsealed farm', async () => {
    expect(
      statusOf(await onLogIn({ ...sealedParts(), seal: undefined }, request(['ann', 'console', right]), 'n1')),
    ).toBe(404);
  });
});

describe('guesses', () => {
  const guess = (count: number, from = {}) =>
    Promise.all(Array.from({ length: count }, () => logIn('ann', 'wrong', from)));

  it('are five, even at once, and then one a minute', async () => {
    expect(await guess(7)).toEqual([401, 401, 401, 401, 401, 429, 429]);
    now += 59_000;
    expect(await logIn('ann', right)).toBe(429);
    now += 1000;
    expect(await guess(2)).toEqual([401, 429]);
    now += 60_000;
    expect([await logIn('ann', right), ...(await guess(2))]).toEqual([200, 401, 401]);
  });

  it.each([{ origin: 'ssh' }, { port: userPort }, { node: 'n2' }])('from %j leave the console open', async (from) => {
    expect((await guess(6, from)).at(-1)).toBe(429);
    expect([await logIn('ann', right), await logIn('bob', right, from)]).toEqual([200, 200]);
  });

  it("are forgotten with a new password, and when the server's clock is set back", async () => {
    await guess(5);
    now -= 86_400_000;
    expect(await guess(6)).toEqual([401, 401, 401, 401, 401, 429]);
    await configure(start.replace(hash, () => newHash));
    expect(await logIn('ann', 'new')).toBe(200);
  });

  it('that flood the server from one source do not refuse another', async () => {
    const flood = Promise.all(Array.from({ length: 17 }, () => logIn('bob', right, { origin: 'ssh' })));
    expect(await logIn('ann', right)).toBe(200);
    expect(await flood).toEqual([...new Array(16).fill(200), 429]);
  });
});

describe('a change', () => {
  it('replaces the hash, removes must_change_password, and is written together with others', async () => {
    const ann = await ticketOf('ann');
    const bob = await ticketOf('bob');
    const statuses = await Promise.all([change('ann', ann), change('bob', bob), change('ann', ann, otherHash)]);
    expect({ statuses, batches }).toEqual({ statuses: [200, 200, 409], batches: [3] });
    const expected = start
      .replace(hash, () => newHash)
      .replace(`${hash}", must_change_password: true`, () => `${newHash}"`);
    expect(config()).toBe(expected);
    expect([await logIn('bob', right), await logIn('bob', 'new'), await change('bob', bob)]).toEqual([401, 200, 409]);
  });

  it('needs a fresh ticket of that user and node, and a hash of the usual cost', async () => {
    const ticket = await ticketOf('ann');
    expect([await change('bob', ticket), await change('ann', ticket, newHash, 'n2')]).toEqual([409, 409]);
    expect([await change('ann', ''), await change('ann', `9${ticket}`)]).toEqual([409, 409]);
    for (const bad of ['new', hash, `${newHash}", locked: "`, crypt('new', '$6$rounds=9999$saltsaltsaltsalt')])
      expect(await change('ann', ticket, bad)).toBe(400);
    now += 600_000;
    expect([await change('ann', ticket), config()]).toEqual([409, start]);
  });

  it('does not undo a reset that the server has not loaded yet', async () => {
    const ticket = await ticketOf('ann');
    const reset = start.replace(hash, () => otherHash);
    writeFileSync(configPath(), reset);
    expect([await change('ann', ticket), config()]).toEqual([409, reset]);
  });

  it('leaves a farm.yaml with a mistake alone, and can be repeated when that is corrected', async () => {
    const ticket = await ticketOf('ann');
    await configure(`${start}nodse: {}\n`);
    expect([await change('ann', ticket), config(), events]).toEqual([503, `${start}nodse: {}\n`, ['password.unsaved']]);
    await configure(start);
    expect(await change('ann', ticket)).toBe(200);
  });

  it('is refused to a user of the server, with the place to do it', async () => {
    expect(await passwords.check(request(['tom', 'session', right]), 'n1')).toMatchObject({
      status: 403,
      message: 'tom is an account of the server itself: change the password there, with passwd',
    });
  });
});
