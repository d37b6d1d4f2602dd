// Tests when jobs and nodes are declared lost: dead nodes, nodes missing from the map, and nodes that no longer hold a
// job.

import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { runPeriodically } from '../../../../../src/agent/jobs/node/this-node.ts';
import type { HomeJob, HomeTable } from '../../../../../src/agent/jobs/self-contained/home/home-table.ts';
import { openHomeTable } from '../../../../../src/agent/jobs/self-contained/home/home-table.ts';
import { createLostJobDetector } from '../../../../../src/agent/jobs/self-contained/home/lost-jobs.ts';
import type { MosrunProcess } from '../../../../../src/agent/jobs/self-contained/home/mosrun-process.ts';
import type { Hosting } from '../../../../../src/agent/jobs/self-contained/job/hosting.ts';
import type { JobPresence } from '../../../../../src/agent/messages/jobs.ts';
import type { MemberState, MemberTable } from '../../../../../src/cluster/members.ts';
import { newMemberTable } from '../../../../../src/cluster/members.ts';
import { defaultJobOptions } from '../../../../../src/cluster/messages/job-metadata.ts';
import { facts } from '../../../../cluster/facts.ts';
import { FakeJobCluster, jobSpec } from '../../../../support/fake-engine.ts';
import { FakeLinks } from '../../../../support/fake-links.ts';
import { clockOf, fakeHosting, fakeNode } from '../../../../support/fake-node.ts';
import { VirtualTimers } from '../../../../support/virtual-timers.ts';

let timers: VirtualTimers;
let members: MemberTable;
let table: HomeTable;
let hosting: Hosting;
let directory: string;
let mosruns: Map<string, MosrunProcess>;
let gone: string[];
let notices: string[];
/** Replies to `job.holds`; the last one repeats. */
let answers: JobPresence[];
let hasCheckpoint: boolean;

beforeEach(() => {
  [timers, mosruns, gone, answers, hasCheckpoint] = [new VirtualTimers(0), new Map(), [], ['runs'], false];
  notices = [];
  members = newMemberTable('lab', 1, [1, 2, 3], 7, facts, 1000, 0);
  const call = async () => ({ holds: answers.length > 1 ? answers.shift() : answers[0] });
  const node = fakeNode(1, {
    ...clockOf(timers),
    notifyKilled: ({ reason }) => void notices.push(reason),
    member: (id) => members.members.get(id),
    link: { ...new FakeLinks().of(1), call },
  });
  directory = mkdtempSync(join(tmpdir(), 'farm-lost-'));
  table = openHomeTable(node, directory);
  hosting = fakeHosting(node, new FakeJobCluster());
  const giveUp = (id: string, why: string): void => {
    gone.push(why);
    table.remove(id);
  };
  const round = createLostJobDetector(node, {
    home: { table, mosruns, giveUp },
    hosting,
    members,
    returns: () => hasCheckpoint,
    nodeLost: (id) => void gone.push(`node ${id}`),
  });
  runPeriodically(node, 1000, async () => round(), expect.unreachable);
});

afterEach(() => rmSync(directory, { recursive: true }));

const seconds = (count: number) => timers.pass(1000 * count);

function becomes(id: number, state: MemberState): void {
  Object.assign(members.members.get(id) ?? expect.unreachable(), { state, since: timers.now() });
}

/** Registers a job on this home node, with a waiting mosrun process. */
function ownJobAt(node: number, isComplete = false): HomeJob {
  const spec = jobSpec(1, 100);
  table.enter(spec, defaultJobOptions, node);
  mosruns.set(spec.id, { streams: { isComplete } } as MosrunProcess);
  return table.get(spec.id);
}

const isDown = (node: number) => [`node ${node}`, `node ${node}, where it ran, is down`];

describe('a job whose home is this node', () => {
  test('a job is lost when its node has been dead for a minute', async () => {
    becomes(2, 'alive');
    ownJobAt(2);
    await seconds(30);
    becomes(2, 'dead');
    await seconds(59);
    expect(gone).toEqual([]);
    await seconds(60);
    expect(gone).toEqual(isDown(2));
  });

  test('the loss names the cause and the cure if its node still sends gossip of another protocol', async () => {
    ownJobAt(2);
    await seconds(30);
    Object.assign(members.members.get(2) ?? expect.unreachable(), { otherProtocolAt: timers.now() });
    await seconds(60);
    expect(gone.at(-1)).toMatch(/^node 2, where it ran, runs another version of farm .*nodes to restart/);
  });

  test.each([
    ['the map lacks', 9],
    ['gossip does not mention', 2],
  ])(
    'a job on a node that %s is lost after a minute of silence, and other silent nodes are unaffected',
    async (_name, node) => {
      await seconds(300);
      ownJobAt(node);
      await seconds(59);
      expect([gone, members.checks.has(2)]).toEqual([[], node === 2]);
      await seconds(1);
      expect(gone).toEqual(isDown(node));
    },
  );

  test('a job is not lost while it reports, regardless of gossip', async () => {
    const job = ownJobAt(2);
    becomes(2, 'dead');
    answers = ['none'];
    for (let round = 0; round < 40; round += 1) await seconds(5).then(() => table.seenAt(job, 2));
    expect(gone).toEqual(['node 2']);
  });

  test.each([1, 2])('a silent job is lost when its node, number %i, twice denies holding it', async (node) => {
    becomes(2, 'alive');
    ownJobAt(node);
    answers = ['none', 'stands', 'none'];
    await seconds(99);
    expect(gone).toEqual([]);
    await seconds(1);
    expect(gone).toEqual([`node ${node}, where it ran, does not have it any more`]);
  });

  test('a job that appears on a third node between the two queries is not lost', async () => {
    for (const node of [2, 3]) becomes(node, 'alive');
    const job = ownJobAt(2);
    answers = ['none', 'none', 'runs'];
    await seconds(59);
    table.seenAt(job, 3);
    await seconds(300);
    expect(gone).toEqual([]);
  });

  test('a job is declared lost only after its mosrun process has reconnected', async () => {
    const { spec } = ownJobAt(9);
    const mosrun = mosruns.get(spec.id) ?? expect.unreachable();
    mosruns.clear();
    await seconds(200);
    expect(gone).toEqual(['node 9']);
    mosruns.set(spec.id, mosrun);
    await seconds(1);
    expect(gone).toEqual(isDown(9));
  });

  test.each([
    ['has ended, and whose output is still being read', true, false],
    ['goes on from a checkpoint', false, true],
  ])('a job that %s is not declared lost with its node', async (_name, isComplete, returns) => {
    ownJobAt(9, isComplete);
    hasCheckpoint = returns;
    await seconds(200);
    expect(gone).toEqual(['node 9']);
  });
});

describe('a job that runs here', () => {
  const homes = () => [...hosting.jobs.values()].map(({ job }) => job.spec.home);

  test('a guest is killed when its home has been dead for a minute, or is not in the map', async () => {
    for (const home of [1, 2, 3, 8]) await hosting.start(jobSpec(home, 100), defaultJobOptions);
    for (const home of [2, 3]) becomes(home, 'alive');
    await seconds(30);
    becomes(3, 'dead');
    await seconds(59);
    expect(homes()).toEqual([1, 2, 3]);
    await seconds(100);
    expect([homes(), gone]).toEqual([
      [1, 2],
      ['node 8', 'node 3'],
    ]);
    expect(notices).toEqual(['its home, node 8, is down', 'its home, node 3, is down']);
  });

  test('a new guest from a home presumed dead gets a minute for gossip to catch up', async () => {
    becomes(2, 'dead');
    await seconds(300);
    await hosting.start(jobSpec(2, 100), defaultJobOptions);
    await seconds(59);
    becomes(2, 'alive');
    await seconds(300);
    expect(homes()).toEqual([2]);
  });
});

test('a node is declared lost once per failure', async () => {
  for (const state of ['dead', 'alive', 'left'] as const) {
    becomes(3, state);
    await seconds(200);
  }
  expect(gone).toEqual(['node 3', 'node 3']);
});
