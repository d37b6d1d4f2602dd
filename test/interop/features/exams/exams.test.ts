// Holds exams with the real server, the nodes' real programs, PAM and nftables. pamtester stands for LightDM, and a
// bind mount for NFS; test/long/exam.test.ts has both.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, it, vi } from 'vitest';
import { quoted } from '../../../../src/base/shell.ts';
import { loadFarm } from '../../../../src/config/config.ts';
import { doctor } from '../../../../src/features/exams/doctor.ts';
import type { ExamView } from '../../../../src/features/exams/schemas.ts';
import { addresses, connections, type Pc, SchoolPcs } from '../../../support/school-pcs.ts';

vi.setConfig({ testTimeout: 120_000 });

const soon = { timeout: 60_000 };
const uids = { ann: 1500, ben: 2001, cleo: 2002, dora: 2003 };

/** Its last line runs the test's program as the session's user. */
const service = (common: string): string => `auth required pam_permit.so
@include common-account
@include ${common}
session required pam_exec.so seteuid stdout type=open_session /usr/local/bin/test-session
`;

const image = {
  ...Object.fromEntries(
    ['lightdm', 'sshd', 'cron', 'systemd-user'].map((name) => [
      `etc/pam.d/${name}`,
      service(['lightdm', 'sshd'].includes(name) ? 'common-session' : 'common-session-noninteractive'),
    ]),
  ),
  'etc/pam.d/common-account': 'account required pam_permit.so\n',
  'etc/pam.d/common-session': 'session required pam_permit.so\n',
  'etc/pam.d/common-session-noninteractive': 'session required pam_permit.so\n',
  'etc/nsswitch.conf': 'passwd: files systemd\ngroup: files systemd\nhosts: files\n',
  'etc/hosts': `${addresses.internet} learn.test games.test\n`,
  'usr/share/hunspell/en_US.dic': 'oak\n',
  'usr/local/bin/test-session': /* sh */ `#!/bin/sh
uid=$(id -u "$PAM_USER")
install -d -o "$uid" "/run/user/$uid"
exec /usr/bin/setpriv --reuid "$uid" --regid "$uid" --init-groups --reset-env /bin/sh -c "cd && $LINE" 2>&1
`,
  'usr/sbin/mount.nfs': '#!/bin/sh\nexec mount --bind "/srv/server$(echo "$1" | cut -d : -f 2)" "$2"\n',
};

let school: SchoolPcs;

const shared = (path: string): string => join(school.directory, 'shared', path);
const collected = (path: string): string => shared(`home/ann/Collected/class-7a/${path}`);
const examHomes = (): readonly string[] => readdirSync(shared('var/lib/farm/exams'));

async function boot(pc: Pc): Promise<void> {
  const mounts = `mkdir -p root/srv/server; mount --bind ${shared('')} root/srv/server; mount --bind ${shared('home')} root/home
    cp /usr/bin/sleep root/usr/bin/veyon-worker`;
  await school.boot(pc, image, mounts);
  await school.startService(pc, '/usr/lib/farm/exam/follow-exams');
}

/** Logs in, and returns the output of `line`, or the refusal. */
function session(pc: Pc, user: string, line: string, pamService = 'lightdm'): string {
  const output = school.run(
    pc,
    `pamtester -E ${quoted(`LINE=${line}; true`)} ${pamService} ${user} acct_mgmt open_session`,
  );
  return output.replace(/^pamtester: .*\n?/gm, '').trim();
}

const leaveRunning = 'setsid sleep 600 </dev/null >/dev/null 2>&1 & sleep 0.1';
const isRunning = (pc: Pc, user: string): boolean => school.run(pc, `pgrep -U ${user} -r R,S,D,T`) !== '';

async function exam(...words: readonly string[]): Promise<ExamView> {
  const { stdout, stderr } = await school.farm('exam', ...words, '--json');
  expect(stderr).toBe('');
  return JSON.parse(stdout).at(-1);
}

const start = (...options: readonly string[]) => exam('start', 'ann', '7a', 'test', 'lab', ...options);

beforeAll(async () => {
  school = await SchoolPcs.start();
  mkdirSync(shared('var/lib/farm/exams'), { recursive: true });
  mkdirSync(shared('home/ann/test/pictures'), { recursive: true });
  writeFileSync(shared('home/ann/test/Blätter.txt'), 'Draw a tree.\n');
  writeFileSync(shared('home/ann/test/.solution'), 'An oak.\n');
  for (const [name, uid] of Object.entries(uids)) {
    mkdirSync(shared(`home/${name}`), { recursive: true });
    writeFileSync(shared(`home/${name}/notes`), 'crib\n');
    execFileSync('chown', ['-R', `${uid}:${uid}`, shared(`home/${name}`)]);
  }
  await Promise.all([boot('n1'), boot('n2'), boot('n3')]);
}, 120_000);

afterEach(async () => {
  await school.farm('exam', 'end', 'lab');
  rmSync(shared('home/ann/Collected'), { recursive: true, force: true });
  for (const id of examHomes()) rmSync(shared(`var/lib/farm/exams/${id}`), { recursive: true });
});

afterAll(() => school?.close());

it("ends the sessions that were open, in the room and the class's elsewhere, and spares the others", async () => {
  const sessions = [
    ['n1', 'ben'],
    ['n1', 'dora'],
    ['n3', 'cleo'],
    ['n2', 'ann'],
    ['n3', 'dora'],
  ] as const;
  for (const [pc, user] of sessions) session(pc, user, `trap '' TERM; ${leaveRunning}`);
  expect((await start()).unconfirmed).toEqual([]);
  expect(sessions.map(([pc, user]) => isRunning(pc, user))).toEqual([false, false, false, true, true]);
});

it('admits each user only where she belongs', async () => {
  await start('--pupils', 'ben');
  const look = 'cat notes 2>/dev/null || ls';
  expect(session('n1', 'ben', look)).toBe('Blätter.txt\npictures');
  expect(session('n1', 'ben', look, 'systemd-user')).toBe('Blätter.txt\npictures');
  for (const [pc, pamService] of [
    ['n3', 'lightdm'],
    ['n1', 'sshd'],
    ['n1', 'cron'],
  ] as const)
    expect(session(pc, 'ben', look, pamService)).toContain('You have an exam now');
  expect(session('n2', 'ben', look, 'systemd-user')).toContain('not ready');
  for (const user of ['cleo', 'dora']) expect(session('n2', user, look)).toBe('This room has an exam now.');
  expect([session('n2', 'ann', look), session('n3', 'cleo', look)]).toEqual(['crib', 'crib']);
});

it('shows a pupil nothing that she or another has left anywhere, and no way out', async () => {
  const places = [
    '/tmp',
    '/var/tmp',
    '/dev/shm',
    '/tmp/.X11-unix',
    '/media/ben',
    '/var/lib/lightdm-data/ben',
    '/run/lock',
    '/run/lightdm/ben',
    '/var/games',
    '/scratch',
  ];
  school.run('n1', `mkdir -p -m 1777 ${places.join(' ')} /dev/bus/usb /run/cups`);
  session('n1', 'ben', `for place in ${places.join(' ')}; do echo crib >$place/notes; done`);
  await start();
  session('n1', 'cleo', 'echo crib | tee notes /tmp/notes /dev/shm/notes');
  const search = `cat ${places.map((place) => `${place}/notes`).join(' ')} /home/*/notes /proc/*/root/home/*/notes 2>/dev/null; ls -d /home/* /dev/bus /run/cups /srv /usr/share/hunspell/* .solution 2>/dev/null`;
  // Veyon starts its worker as the pupil, outside her session.
  session('n1', 'ben', 'true');
  school.run(
    'n1',
    `setpriv --reuid ben --regid ben --clear-groups setsid -f veyon-worker 600 >/dev/null 2>&1; sleep 0.2`,
  );
  expect(isRunning('n1', 'ben')).toBe(true);
  expect(session('n1', 'ben', search)).toBe('/home/ben');
  const ways = [
    `${addresses.internet}/443`,
    `${addresses.n2}/3128`,
    `${addresses.n3}/22`,
    '127.0.0.1/631',
    '127.0.0.1/22',
  ];
  expect(session('n1', 'ben', connections([...ways, `${addresses.server}/80`]))).toBe(`${addresses.server}/80`);
});

it('leaves the dictionaries and the sites that the teacher allows', async () => {
  await start('--spelling', '--sites', 'learn.test');
  const line = 'cat /usr/share/hunspell/en_US.dic; curl -sk https://games.test; curl -sk https://learn.test';
  expect(session('n1', 'ben', line)).toBe('oak\nthe page of learn.test');
});

it('has one seat for a pupil, and she goes on with her work at another, also after a crash of the server', async () => {
  await start('--for', '45m');
  session('n1', 'ben', `echo An oak. >answer; touch '.~lock.answer#'; ${leaveRunning}`);
  await school.stopServer('SIGKILL');
  await school.startServer();
  await expect.poll(async () => (await exam('list')).off, soon).toEqual([]);
  expect(isRunning('n1', 'ben')).toBe(true);
  expect(session('n2', 'ben', 'cat answer; ls .~lock* 2>/dev/null')).toBe('An oak.');
  await expect.poll(() => isRunning('n1', 'ben'), soon).toBe(false);
  const [ben, cleo] = (await exam('list')).pupils;
  expect([ben?.seat, typeof ben?.savedAt, cleo?.savedAt]).toEqual(['n2', 'number', undefined]);
  const [later, same] = (await exam('extend', '10m', 'lab', '--pupils', 'ben')).pupils;
  expect([later?.until, same?.until]).toEqual([ben!.until! + 600_000, cleo?.until]);
  expect(Number(session('n2', 'ben', 'cat /run/farm-exam-session/until'))).toBe(Math.round(later!.until! / 1000));
});

it('collects each whole home with checksums, and leaves the usual homes as they were', async () => {
  const usual = () => execFileSync('find', [shared('home/ben'), '-printf', '%p %C@\n'], { encoding: 'utf8' });
  const before = usual();
  await start();
  const work = `mkdir -p a/b; echo oak >a/b/answer; echo elm >'new\nline'; echo ash >/tmp/opened; ln -s /etc/shadow link; mkfifo pipe
    setsid sh -c 'trap "echo last >late; exit" TERM; sleep 600 & wait' </dev/null >/dev/null 2>&1 & sleep 0.2`;
  session('n1', 'ben', work);
  session('n2', 'cleo', leaveRunning);
  const [ben, cleo] = (await exam('end', 'lab', '--pupils', 'ben')).pupils;
  expect([ben?.state, ben?.work?.keptIn, cleo?.state, isRunning('n2', 'cleo')]).toEqual([
    'collected',
    undefined,
    'writing',
    true,
  ]);
  expect(ben?.work?.files.map(({ path }) => path).sort()).toEqual(['Blätter.txt', 'a/b/answer', 'late', 'new\nline']);
  const checked = execFileSync('sha256sum', ['-c', 'SHA256SUMS'], { cwd: collected('test/ben'), encoding: 'utf8' });
  expect(checked).toContain('tmp/opened: OK');
  expect(statSync(collected('test/ben/home/a/b/answer')).uid).toBe(uids.ann);
  expect([session('n1', 'ben', 'cat notes'), session('n3', 'ben', 'cat notes')]).toEqual([
    'This room has an exam now.',
    'crib',
  ]);
  await exam('end', 'lab');
  expect([readdirSync(collected('test')), examHomes(), usual()]).toEqual([['ben', 'cleo'], [], before]);
  await expect.poll(() => session('n1', 'dora', connections([`${addresses.internet}/443`])), soon).toContain('/443');
});

it("loses nothing if the teacher's home takes no copy, or a file is too large for one", async () => {
  await start();
  session('n1', 'ben', 'echo oak >answer; truncate -s 1T huge');
  writeFileSync(shared('home/ann/Collected'), '');
  const failed = await school.farm('exam', 'end', 'lab', '--pupils', 'ben');
  expect([failed.status, failed.stdout]).toEqual([
    1,
    expect.stringContaining('ben: not collected: Collected is not a folder'),
  ]);
  expect((await school.farm('status')).stdout).toContain('cannot be collected');
  renameSync(shared('home/ann/Collected'), shared('home/ann/in the way'));
  const { work } = (await exam('end', 'lab')).pupils[0]!;
  expect(readFileSync(collected('test/ben/home/answer'), 'utf8')).toBe('oak\n');
  expect([work?.leftOut, existsSync(`${work?.keptIn}/home/huge`)]).toEqual([['home/huge: too large'], true]);
  const status = { farm: 'lab', serving: true, nodes: [], unknown: [] };
  expect(doctor({ farm: loadFarm(school.directory), status })).toMatchObject([
    { message: expect.stringContaining('has homes') },
  ]);
});

it('holds through a restart of a PC, and keeps the home of a pupil whose PC has not confirmed the end', async () => {
  await start();
  session('n1', 'ben', 'echo oak >answer');
  await school.pullPlug('n1');
  await boot('n1');
  expect([session('n1', 'dora', 'ls'), session('n1', 'ben', 'cat answer')]).toEqual([
    'This room has an exam now.',
    'oak',
  ]);
  // A new server does not wait for a PC that it has never heard.
  await Promise.all([school.pullPlug('n1'), school.stopServer('SIGKILL')]);
  await school.startServer();
  const [ben, cleo] = (await exam('end', 'lab')).pupils;
  expect([readFileSync(`${ben?.work?.keptIn}/home/answer`, 'utf8'), cleo?.work?.keptIn]).toEqual(['oak\n', undefined]);
  expect(readFileSync(collected('test/ben/home/answer'), 'utf8')).toBe('oak\n');
});

it.each([
  [['start', 'ann', '9c', 'test', 'lab'], 'ann does not teach 9c'],
  [['start', 'ann', '7a', '../ben', 'lab'], 'is not a folder in /home/ann'],
  [['start', 'ann', '7a', 'none', 'lab'], 'there is no such folder'],
  [['start', 'ann', '7a', 'test', 'lab', '--pupils', 'dora'], 'dora is not one of the pupils'],
  [['end', 'lab'], 'this room has no exam'],
])('refuses farm exam %j, and leaves nothing', async (words, message) => {
  expect([(await school.farm('exam', ...words)).stderr, examHomes()]).toEqual([expect.stringContaining(message), []]);
});

it('refuses a second exam for a room or a pupil', async () => {
  await start();
  const refusal = async (room: string) => (await school.farm('exam', 'start', 'ann', '7a', 'test', room)).stderr;
  expect(await refusal('lab')).toContain('this room has an exam');
  expect(await refusal('hall')).toContain('ben writes an exam in room lab');
});
