// Tests what becomes of the jobs that the previous agent of a node left behind, and which nodes are asked about them.
import { describe, expect, test } from 'vitest';
import type { Found } from '../../../src/agent/criu/taking-over.ts';
import { takeFound } from '../../../src/agent/home/found-jobs.ts';
import type { RunningJob } from '../../../src/agent/job/types.ts';
import { settle } from '../../support/virtual-timers.ts';

const id = '1-100-77';
const self = 1;
const target = 2;

type Answers = Readonly<Record<string, unknown>>;

/** A job given to node 2; `answers`: what that node and the home say, one after the other, by question. */
function givenJob(answers: Readonly<Record<string, readonly Answers[]>>) {
  const happened: string[] = [];
  const later: (() => void)[] = [];
  const turn = new Map<string, number>();
  const job = { spec: { id, home: self }, ended: new Promise(() => {}) } as unknown as RunningJob;
  const frozen = {
    ...{ images: Buffer.alloc(0), unread: Buffer.alloc(0), give: () => Promise.resolve() },
    thaw: () => Promise.resolve(void happened.push('thawed')),
    discard: () => Promise.resolve(void happened.push('discarded')),
  };
  const link = {
    self,
    call(_node: number, name: string) {
      const all = answers[name] ?? [];
      const at = turn.get(name) ?? 0;
      turn.set(name, at + 1);
      const answer = all[Math.min(at, all.length - 1)];
      return answer === undefined ? Promise.reject(new Error('nobody answers')) : Promise.resolve(answer);
    },
  };
  const found: readonly Found[] = [{ kind: 'given', to: target, job, frozen }];
  const adopted = takeFound(found, {
    ...{ self, link: link as never, runs: () => void happened.push('runs'), after: (_ms: number, act: () => void) => void later.push(act), log: () => {} },
  });
  return { happened, later, adopted };
}

describe('a job that was given away before its agent was killed', () => {
  test.each<[string, Readonly<Record<string, readonly Answers[]>>, readonly string[]]>([
    ['the copy here goes if the job runs on the other node', { 'job.holds': [{ holds: 'runs' }] }, ['discarded']],
    [
      'the job runs on here if it never came to the other node',
      { 'job.holds': [{ holds: 'none' }], 'job.home': [{ known: true, where: self }] },
      ['thawed', 'runs'],
    ],
    [
      'the job runs on here if it has not begun on the other node, as its home says',
      { 'job.holds': [{ holds: 'none' }], 'job.home': [{ known: true, where: target }] },
      ['thawed', 'runs'],
    ],
    ['the copy here goes if the job went on to a third node', { 'job.holds': [{ holds: 'none' }], 'job.home': [{ known: true, where: 3 }] }, ['discarded']],
    ['the copy here goes if the job has ended on the other node', { 'job.holds': [{ holds: 'none' }], 'job.home': [{ known: false }] }, ['discarded']],
    ['nothing is decided while the job stands on the other node', { 'job.holds': [{ holds: 'stands' }] }, []],
    ['nothing is decided while the other node is silent', {}, []],
    ['nothing is decided while the home of the job is silent', { 'job.holds': [{ holds: 'none' }] }, []],
  ])('%s', async (_name, answers, expected) => {
    const { happened, later, adopted } = givenJob(answers);
    const { holds } = await adopted;
    await settle();
    expect(happened).toEqual(expected);
    expect(holds(id)).toBe(expected.length === 0 ? 'given' : 'none');
    expect(later.length).toBe(expected.length === 0 ? 1 : 0);
  });

  test('the other node is asked again until it knows', async () => {
    const { happened, later, adopted } = givenJob({ 'job.holds': [{ holds: 'stands' }, { holds: 'runs' }] });
    await adopted;
    await settle();
    later.shift()?.();
    await settle();
    expect(happened).toEqual(['discarded']);
  });
});

test('a job that ends before its deputy is back can still be taken, with its status', async () => {
  const job = { spec: { id, home: self }, ended: Promise.resolve({ status: 7, cpuTime: 1 }) } as unknown as RunningJob;
  const never = () => {
    throw new Error('not for a job that was not given away');
  };
  const adopted = await takeFound([{ kind: 'running', job }], { self, link: {} as never, runs: never, after: never, log: () => {} });
  await settle();
  expect(adopted.holds(id)).toBe('runs');
  expect(await adopted.take(id)?.ended).toMatchObject({ status: 7 });
  expect(adopted.holds(id)).toBe('none');
});

test('a job whose record cannot be read stands for everybody who asks, and runs on once the record can be read', async () => {
  const happened: string[] = [];
  const later: (() => void)[] = [];
  const job = { spec: { id, home: self }, ended: new Promise(() => {}) } as unknown as RunningJob;
  const unreadable: Found = { kind: 'unreadable', id, again: () => Promise.resolve(tries.shift()) };
  const tries: Found[] = [unreadable, { kind: 'running', job }];
  const adopted = await takeFound([unreadable], {
    ...{ self, link: {} as never, runs: () => void happened.push('runs'), after: (_ms: number, act: () => void) => void later.push(act), log: () => {} },
  });
  for (const expected of [[], ['runs']]) {
    expect([adopted.holds(id), adopted.take(id)]).toEqual(['stands', undefined]);
    later.shift()?.();
    await settle();
    expect(happened).toEqual(expected);
  }
  expect([adopted.holds(id), later.length]).toEqual(['none', 0]);
});
