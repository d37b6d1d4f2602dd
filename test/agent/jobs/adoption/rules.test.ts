// Tests the adoption rules that need no kernel: process origin, CPU use, and which descriptors stay with the deputy.
import { describe, expect, test } from 'vitest';
import { channelsOf, channelWord, type Surveyed } from '../../../../src/agent/jobs/adoption/channels.ts';
import { type Counters, computed } from '../../../../src/agent/jobs/adoption/computing.ts';
import { originOf } from '../../../../src/agent/jobs/adoption/refusals.ts';

test.each([
  ['a login with logind', '/user.slice/user-1000.slice/session-3.scope', 700, true, 'session'],
  [
    "a terminal of a desktop's",
    '/user.slice/user-1000.slice/user@1000.service/app.slice/vte-spawn-1.scope',
    700,
    true,
    'session',
  ],
  [
    'a console without logind',
    '/system.slice/system-serial\\x2dgetty.slice/serial-getty@ttyS0.service',
    700,
    true,
    'session',
  ],
  ['nohup after ssh without logind', '/system.slice/ssh.service', 1, true, 'session'],
  ['a login without systemd', '/', 700, true, 'session'],
  ['a job of cron', '/system.slice/cron.service', 700, true, 'service'],
  ['a daemon', '/system.slice/cron.service', 1, false, 'system'],
  [
    "a desktop's helper",
    '/user.slice/user-1000.slice/user@1000.service/session.slice/pipewire.service',
    700,
    true,
    'system',
  ],
  ['a step of Slurm', '/system.slice/slurmstepd.scope/job_7/step_0/user/task_0', 700, false, 'system'],
  ['a job', '/farm-jobs/1-700-123', 700, true, 'system'],
  ["the agent's criu", '/system.slice/farm-agent.service', 700, false, 'system'],
  ['a thread of the kernel', '/', 2, false, 'system'],
])('the origin of %s', (_, cgroup, parent, hasLogin, origin) => {
  expect(originOf({ pid: 800, cgroup, parent, hasLogin })).toBe(origin);
});

describe('detection of sustained CPU use', () => {
  const first: Counters = { start: 5, used: 0, wanted: 0, bytes: 0, calls: 0 };
  const after = (change: Partial<Counters>) =>
    computed(computed(undefined, first, 2000), { ...first, ...change }, 2000);

  test.each([
    ['alone on a processor', { used: 2000, wanted: 2000 }, { cpu: 1, steady: 2000 }],
    ['as one of ten on a processor', { used: 200, wanted: 2000 }, { cpu: 1, steady: 2000 }],
    ['with four threads', { used: 8000, wanted: 2000 }, { cpu: 4, steady: 2000 }],
    ['not while it mostly sleeps', { used: 200, wanted: 300 }, { steady: 0 }],
    ['not while it packs 30 MB a second', { used: 2000, wanted: 2000, bytes: 6e7 }, { steady: 0, isBound: true }],
    ['not while it makes many small calls', { used: 2000, wanted: 2000, calls: 50_000 }, { steady: 0, isBound: true }],
    ['not if its pid is that of another process now', { start: 6, used: 2000, wanted: 2000 }, { steady: 0 }],
  ])('%s', (_, change, expected) => {
    expect(after(change)).toMatchObject(expected);
  });
});

describe('the channels of a program', () => {
  const [program, child, parent, neighbour] = [10, 11, 9, 12];
  const [reads, writes, both, appends] = [0, 1, 2, 0o2001];
  const open = (
    fd: number,
    link: string,
    flags: number,
    others: readonly (readonly [pid: number, flags: number, isShared?: boolean])[] = [],
    more = {},
  ): Surveyed => {
    const type = link.startsWith('pipe:') ? 'pipe' : link.startsWith('/dev/') ? 'other' : 'file';
    const one = { pid: program, fd, link, flags, mount: 31, inode: '255', locks: [] };
    const theirs = others.map(([pid, their, isShared = true]) => ({ ...one, pid, flags: their, isShared }));
    return { ...one, type, device: 'tty[440:6]', description: link, others: theirs, ...more };
  };
  const words = (descriptors: readonly Surveyed[]): string =>
    channelsOf(program, descriptors, new Set([parent]))
      .map(channelWord)
      .join(' ');

  test.each([
    ['a terminal is read and written', [0, 1, 2].map((fd) => open(fd, '/dev/ttyS0', both)), 'r2t w2t'],
    ['/dev/null and a file of its own move along', [open(0, '/dev/null', reads), open(3, '/home/a/data', both)], ''],
    ['a pipe with one reader is read ahead', [open(0, 'pipe:[1]', reads, [[neighbour, writes]])], 'a0'],
    ['a pipe that the parent reads too is read on demand', [open(0, 'pipe:[1]', reads, [[parent, reads]])], 'r0'],
    [
      'a pipe between the program and its child moves along',
      [open(3, 'pipe:[1]', reads), open(1, 'pipe:[1]', writes, [], { pid: child })],
      '',
    ],
    ['a file of the waiting parent keeps its position', [open(1, '/tmp/out', writes, [[parent, writes]])], 'p1'],
    ['a file of a neighbour is written at home', [open(1, '/tmp/out', writes, [[neighbour, writes]])], 'w1'],
    ['a file that a neighbour only reads moves along', [open(1, '/tmp/out', writes, [[neighbour, reads, false]])], ''],
    ['output that is appended is written at home', [open(1, '/tmp/log', appends)], 'w1'],
    [
      'a removed file of GNU parallel is written at home',
      [open(1, '/tmp/par (deleted)', both, [[parent, both]])],
      'w1',
    ],
  ])('%s', (_, descriptors, expected) => {
    expect(words(descriptors)).toBe(expected);
  });

  test.each([
    [
      "both ends of make's old jobserver",
      [open(3, 'pipe:[1]', reads, [[parent, reads]]), open(4, 'pipe:[1]', writes, [[parent, reads]])],
      /reads and writes pipe/,
    ],
    [
      'a shared pipe of a child alone',
      [open(1, 'pipe:[1]', writes, [[neighbour, reads]], { pid: child })],
      /only a child of it has/,
    ],
    ['a shared database', [open(5, '/tmp/db', reads, [[neighbour, reads]])], /shares its position in/],
  ])('there is none for %s', (_, descriptors, message) => {
    expect(() => words(descriptors)).toThrow(message);
  });
});
