// Switches a room's internet off with the real server, the nodes' real program, nftables and connections.
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { afterAll, afterEach, beforeAll, expect, it, vi } from 'vitest';
import { quoted } from '../../../../src/base/shell.ts';
import { guestLoginIds } from '../../../../src/cluster/user-ids.ts';
import { addresses, connections, type Pc, SchoolPcs, withUid } from '../../../support/school-pcs.ts';

vi.setConfig({ testTimeout: 120_000 });

const teacher = 1500;
const pupil = 2001;
const nobody = 65_534;
const subordinate = 2_000_000_000;
const soon = { timeout: 60_000 };

const ways = [
  `${addresses.internet}/443`,
  `${addresses.internet}/53`,
  `${addresses.internet6}/443`,
  `${addresses.proxy}/3128`,
  `${addresses.telephone}/80`,
  `${addresses.n3}/22`,
  `${addresses.n3}/11400`,
];
const needed = [`${addresses.server}/80`, '127.0.0.1/631'];

const recorder = (name: string) => `#!/bin/sh\necho "${name} $*" >>/dev/shm/calls-$(id -u)\n`;
const image = {
  'etc/hosts': `${addresses.internet} learn.test www.learn.test games.test unlearn.test\n`,
  'etc/resolv.conf': `nameserver ${addresses.proxy}\n`,
  ...Object.fromEntries(['notify-send', 'cupsreject', 'cupsaccept'].map((name) => [`usr/bin/${name}`, recorder(name)])),
};

let school: SchoolPcs;

async function boot(pc: Pc): Promise<void> {
  await school.boot(pc, image);
  await school.startService(pc, '/usr/lib/farm/offline/follow-switches');
}

async function room(...words: readonly string[]) {
  const { stdout, stderr } = await school.farm('room', ...words, 'lab', '--json');
  expect(stderr).toBe('');
  return JSON.parse(stdout);
}

const reached = (uid: number, targets: readonly string[], pc: Pc = 'n1'): readonly string[] =>
  school
    .run(pc, withUid(uid, connections(targets)))
    .split('\n')
    .filter(Boolean);

/** Runs Perl as the pupil, and returns functions that write and read a line. */
function talkTo(program: string) {
  const child = school.spawn(
    'n1',
    withUid(pupil, `exec perl -MIO::Socket::IP -MIO::Select -e ${quoted(`$| = 1; ${program}`)}`),
  );
  const lines = createInterface({ input: child.stdout! })[Symbol.asyncIterator]();
  return async (): Promise<string> => {
    child.stdin?.write('go\n');
    return String((await lines.next()).value);
  };
}

beforeAll(async () => {
  school = await SchoolPcs.start();
  await Promise.all([boot('n1'), boot('n2'), boot('n3')]);
}, 120_000);

afterEach(() => room('internet', 'on'));
afterAll(() => school?.close());

it('closes every way out for pupils and guests of that room, and leaves what the PC and the lesson need', async () => {
  expect(reached(pupil, [...ways, ...needed])).toEqual([...ways, ...needed]);
  expect(await room('internet', 'off')).toMatchObject({
    blocks: [{ what: 'internet', by: 'root' }],
    unconfirmed: [],
    off: [],
  });
  for (const uid of [pupil, subordinate, guestLoginIds.first])
    expect(reached(uid, [...ways, ...needed])).toEqual(needed);
  for (const uid of [teacher, 0, 101, nobody]) expect(reached(uid, ways)).toEqual(ways);
  expect(reached(pupil, ways.slice(0, 1), 'n3')).toEqual(ways.slice(0, 1));
  expect((await school.farm('status')).stdout).toContain('room lab: internet is off until');
  await room('internet', 'on');
  expect(reached(pupil, ways)).toEqual(ways);
});

it('lets only the server in by ssh, through which a friend could lend the internet, and leaves Veyon open', async () => {
  await room('internet', 'off');
  const ssh = [`${addresses.n1}/22`];
  expect([reached(pupil, ssh, 'n3'), school.reachedByServer(ssh)]).toEqual([[], ssh]);
  expect(reached(0, [`${addresses.n1}/11400`], 'n2')).toHaveLength(1);
});

it('cuts a connection that is open, and a film that only arrives', async () => {
  const connection = talkTo(`my $to = IO::Socket::IP->new('${addresses.internet}:3128'); $SIG{PIPE} = 'IGNORE';
    while (<STDIN>) { print $to "open\\n"; print <$to> // "cut\\n" }`);
  const film =
    talkTo(`my $to = IO::Socket::IP->new(PeerAddr => '${addresses.proxy}:4000', Proto => 'udp'); print $to 'play';
    my $select = IO::Select->new($to);
    while (<STDIN>) { sysread $to, $_, 99 while $select->can_read(0); print $select->can_read(1) ? "runs\\n" : "stands\\n" }`);
  expect(await connection()).toBe('open');
  await expect.poll(film, soon).toBe('runs');
  await room('internet', 'off');
  expect([await connection(), await film()]).toEqual(['cut', 'stands']);
});

it('opens only the named sites, whichever address and name a program uses', async () => {
  const get = (words: string) => school.run('n1', withUid(pupil, `curl -sk --max-time 20 ${words}`));
  await room('internet', 'off', '--sites', 'https://www.Learn.test/course?id=1');
  for (const url of ['https://learn.test', 'https://www.learn.test', 'http://learn.test'])
    expect(get(url)).toBe(`the page of ${new URL(url).host}`);
  for (const url of [
    'https://games.test',
    'http://games.test',
    'https://unlearn.test',
    `https://${addresses.internet}`,
  ])
    expect(get(url), url).toBe('');
  school.run(
    'n1',
    'echo 127.0.0.9 gone.learn.test >>/etc/hosts; nft add table ip t; nft "add chain ip t c { type filter hook input priority 0; }; add rule ip t c ip daddr 127.0.0.9 reject"',
  );
  expect(get(`--resolve gone.learn.test:443:${addresses.internet} https://gone.learn.test`)).toBe('');
  const dns = `${addresses.proxy}/53`;
  expect(
    reached(pupil, [dns, `${addresses.internet}/53`, `${addresses.internet6}/443`, `${addresses.proxy}/3128`]),
  ).toEqual([dns]);
  await room('internet', 'off');
  expect(get('https://learn.test')).toBe('');
});

it('holds through a restart of a PC and a crash of the server, and a PC is not ready without the state', async () => {
  await room('internet', 'off');
  await Promise.all([school.pullPlug('n1'), school.stopServer('SIGKILL')]);
  await school.boot('n1', image);
  const service = school.spawn('n1', 'exec /usr/lib/farm/offline/follow-switches 2>&1');
  expect(String(await once(service.stdout!, 'data'))).toContain('cannot be reached');
  await school.pullPlug('n1');
  await Promise.all([boot('n1'), school.startServer()]);
  expect(reached(pupil, ways)).toEqual([]);
  await expect.poll(() => room('show'), soon).toMatchObject({ blocks: [{ what: 'internet' }], off: [] });
});

it('ends by itself, and tells the desktop of both', async () => {
  school.run(
    'n1',
    `mkdir -p /run/user/${pupil} /run/user/${teacher}; touch /run/user/${pupil}/bus /run/user/${teacher}/bus`,
  );
  const notices = (uid: number) => school.run('n1', `cat /dev/shm/calls-${uid} 2>/dev/null`);
  await room('internet', 'off');
  await expect.poll(() => notices(pupil), soon).toMatch(/The internet is off until \d\d:\d\d/);
  await room('internet', 'off', '--for', '1s');
  await expect.poll(() => notices(pupil), soon).toContain('switched on again');
  expect(reached(pupil, ways)).toEqual(ways);
  expect((await room('show')).blocks).toEqual([]);
});

it('closes the queues and the way to the printer while printing is off', async () => {
  school.run('n1', 'mkdir /run/farm-printers; touch /run/farm-printers/laser');
  const targets = [`${addresses.proxy}/631`, `${addresses.internet}/443`];
  await room('printing', 'off');
  expect(reached(pupil, targets)).toEqual(targets.slice(1));
  await room('printing', 'on');
  expect(school.run('n1', 'cat /dev/shm/calls-0')).toBe('cupsreject laser\ncupsaccept laser');
});

it("takes no pupil's word for a confirmation", () => {
  expect(school.run('n1', withUid(pupil, `curl -s -d '' http://${addresses.server}/offline/state`))).toContain(
    'only root',
  );
});

it('names a PC that cannot follow with its reason, until it can', async () => {
  school.run('n2', 'mv /usr/sbin/nft /usr/sbin/nft.away');
  const { status, stdout } = await school.farm('room', 'internet', 'off', 'lab');
  expect([status, stdout]).toEqual([
    1,
    expect.stringContaining('n2: has not confirmed the switches of room lab: its image has no nftables'),
  ]);
  school.run('n2', 'mv /usr/sbin/nft.away /usr/sbin/nft');
  await expect.poll(async () => (await room('show')).unconfirmed, soon).toEqual([]);
});

it.each([
  [['internet', 'off'], 'several rooms'],
  [['internet', 'off', 'lab', '--for', '45'], 'with its unit'],
  [['internet', 'off', 'lab', '--sites', 'org'], 'such as wikipedia.org'],
])('refuses farm room %j', async (words, message) => {
  expect((await school.farm('room', ...words)).stderr).toContain(message);
});
