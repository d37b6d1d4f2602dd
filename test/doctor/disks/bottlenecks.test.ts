// What farm doctor says about the limits of NFS, and which cures it offers.
import { expect, it } from 'vitest';
import { parseFarm } from '../../../src/config/config.ts';
import { noDiskActivity } from '../../../src/config/disks/activity.ts';
import type { Bottleneck } from '../../../src/config/disks/bottleneck.ts';
import { bottleneckFindings, type SpeedFacts } from '../../../src/doctor/disks/bottlenecks.ts';
import { haSetting } from '../../support/ha-chapter.ts';

const plain = `name: lab
sealed: false
networks: { main: { interface: eth1, address: 10.11.0.1/24 } }
profiles: { default: { shared: [/home] } }
`;
const now = Date.parse('2027-03-01T14:00:00Z');
const lessonEnd = Date.parse('2027-03-01T10:31:20Z');
const loop: Bottleneck = { cause: 'loop', path: '/home', seconds: 1740, endedAt: lessonEnd, flushMs: 21, cpuShare: 1 };
const flushes: Bottleneck = { ...loop, cause: 'flushes' };

interface Setting extends Partial<SpeedFacts> {
  readonly yaml?: string;
  readonly processes?: number;
}

function findings(bottlenecks: readonly Bottleneck[], { yaml = plain, processes = 1, ...facts }: Setting = {}) {
  const activity = { ...noDiskActivity, bottlenecks, processes };
  return bottleneckFindings(parseFarm(yaml, '/lab'), activity, {
    now,
    cpus: 4,
    isApartFromState: () => false,
    ...facts,
  });
}

const hintFor = (bottleneck: Bottleneck, setting?: Setting) => findings([bottleneck], setting)[0]?.hint;

it('each limit is a warning with its path and time, which leaves the exit status alone', () => {
  const when = '/home was slow for 29 minutes until 2027-03-01 10:31 UTC';
  expect(findings([loop, flushes])).toEqual([
    {
      check: 'NFS speed',
      state: 'warn',
      message: `${when}, because the event loop of farm's NFS server was busy all the time`,
      hint: expect.stringContaining('more cores do not'),
    },
    {
      check: 'disk speed',
      state: 'warn',
      message: `${when}, because changes waited for the disk with shared/home to flush them, 21 ms on average`,
      hint: expect.stringContaining('move shared/home to a disk with a faster flush'),
    },
  ]);
});

it('several times make one finding, with the longest and the last', () => {
  const times = [
    { ...loop, seconds: 60, endedAt: lessonEnd - 3_600_000 },
    loop,
    { ...loop, seconds: 120, endedAt: now },
  ];
  expect(findings(times).map(({ message }) => message)).toEqual([
    expect.stringContaining('for 29 minutes until 2027-03-01 10:31 UTC, and again for the last 2 minutes, because'),
  ]);
});

it('more processes are advised only for roots, and only while there are cores for them', () => {
  const roots = { ...loop, path: '/' };
  expect(hintFor(roots)).toContain('`nfs: { processes: 2 }`');
  expect(hintFor(roots, { processes: 3 })).toContain('`nfs: { processes: 4 }`');
  expect(hintFor(roots, { processes: 4 })).toMatch(/^give the server more or faster cores/);
  expect(hintFor(loop)).not.toContain('processes:');
});

it('a loop that lacked a CPU points to other programs first', () => {
  expect(findings([{ ...loop, cpuShare: 0.2 }])).toMatchObject([
    { message: expect.stringContaining('got only 20% of a CPU'), hint: expect.stringMatching(/^first look with top/) },
  ]);
});

it('one file system with state is advised only to a path that has another', () => {
  expect(hintFor(flushes, { isApartFromState: () => true })).toContain('one ext4 or XFS');
  expect(hintFor(flushes)).not.toContain('ext4');
});

it('async is offered with its risk, but not for roots or with ha', () => {
  expect(hintFor(flushes)).toMatch(/`async: true` for \/home .* power cut/);
  expect(hintFor({ ...flushes, path: '/' })).not.toContain('async');
  expect(hintFor(flushes, { yaml: plain + haSetting })).not.toContain('async');
});

it('a finding ends with its cure in farm.yaml', () => {
  const withAsync = plain.replace('[/home]', '[{ path: /home, async: true }]');
  expect(findings([loop, flushes], { yaml: withAsync })).toMatchObject([{ check: 'NFS speed' }]);
  expect(findings([loop], { yaml: `${plain}nfsd: [/home]` })).toEqual([]);
});
