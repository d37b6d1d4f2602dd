// A move keeps the deadline of a wait: its timeout comes neither early nor never, and the call does not fail.
import { once } from 'node:events';
import { closeSync, openSync, readFileSync, readSync } from 'node:fs';
import { constants } from 'node:os';
import { expect, test } from 'vitest';
import { statOf } from '../../../src/agent/jobs/proc/processes.ts';
import type { Mover } from '../../support/deputy/moves.ts';
import { right, startPython } from '../../support/deputy/started.ts';

/** The numbers of epoll_wait and epoll_pwait2, in proc_pid_syscall(5). */
const epollWaitCall = /^(?:232|441) /;
/** The number of sendto, and flags that let it block. */
const sendCall = /^44 (?:\S+ ){3}0x0 /;

/** A move that the balancer has chosen. */
const trial = { protection: 'required', terms: { isTrial: true, avoidsLocks: true } } as const;

async function startWait(name: string, seconds: number) {
  const started = await startPython('waits', name, String(seconds));
  const { child, pid } = started;
  const isInEpoll = () => expect.poll(() => readFileSync(`/proc/${pid}/syscall`, 'utf8')).toMatch(epollWaitCall);
  return { ...started, isInEpoll, begin: () => child.stdin.write('\n'), timedOut: once(child.stdout, 'data') };
}

/** Lets the stay last for two reports of the guest, which are a quarter of a second apart. */
async function stayBriefly(mover: Mover): Promise<void> {
  await mover.linkBytes();
  await mover.linkBytes();
}

const calls = ['epoll_wait', 'epoll_pwait', 'epoll_pwait2', 'sigtimedwait', 'semtimedop', 'recv'];

// Stays are much shorter than the timeout, so a wait that began again at each move would never end.
test.for([...calls, 'poll', 'pselect', 'nanosleep'])('%s times out while it keeps moving', async (name) => {
  const { mover, finish, begin, timedOut } = await startWait(name, 0.8);
  let hasTimedOut = false;
  void timedOut.then(() => (hasTimedOut = true));
  begin();
  for (let stay = 0; stay < 20 && !hasTimedOut; stay++) {
    await mover.leave();
    await stayBriefly(mover);
    await (stay === 0 ? mover.cut() : mover.recall());
  }
  expect([hasTimedOut, ...(await finish())]).toEqual([true, ...right]);
});

test('a move wakes a long futex wait, whose caller knows the time that is left', async () => {
  const { mover, begin, pid } = await startWait('futex', 600);
  const readCall = () => readFileSync(`/proc/${pid}/syscall`, 'utf8');
  async function secondsLeft(): Promise<number> {
    await expect.poll(readCall).toMatch(/^202 /);
    const timeout = Buffer.alloc(16);
    const memory = openSync(`/proc/${pid}/mem`, 'r');
    readSync(memory, timeout, 0, timeout.length, Number(readCall().split(' ')[4]));
    closeSync(memory);
    return Number(timeout.readBigInt64LE(0)) + Number(timeout.readBigInt64LE(8)) / 1e9;
  }
  begin();
  const before = await secondsLeft();
  await mover.leave();
  await stayBriefly(mover);
  await mover.recall();
  expect(before - (await secondsLeft())).toBeGreaterThan(0.2);
});

test('the tracer ends a wait that has come home, and then lets go', async () => {
  const { mover, finish, begin, child, timedOut, isInEpoll } = await startWait('lengthened', 1.5);
  begin();
  await isInEpoll();
  await mover.leave();
  child.stdin.write('\n');
  await stayBriefly(mover);
  await mover.recall();
  await timedOut;
  await expect.poll(() => mover.home?.exitCode).toBe(0);
  expect(await finish()).toEqual(right);
});

test('a process with several threads is not traced at home for a wait', async () => {
  const { mover, begin, isInEpoll } = await startWait('beside_thread', 600);
  begin();
  await isInEpoll();
  await mover.leave();
  await stayBriefly(mover);
  expect(await mover.recall()).toMatchObject({ hasLeft: true, isFollowed: false });
});

test('a trial with several threads comes home before a long wait begins', async () => {
  const { mover, begin, isInEpoll } = await startWait('beside_thread', 600);
  await mover.leave(trial);
  begin();
  await isInEpoll();
  expect(await mover.recall()).toMatchObject({
    reason: 'one of its threads began a wait whose timeout a later return would begin again',
    isFollowed: false,
  });
});

test('a trial with several threads makes a short wait away', async () => {
  const { mover, begin, timedOut } = await startWait('beside_thread', 0.2);
  await mover.leave(trial);
  begin();
  await timedOut;
  expect(await mover.recall()).toMatchObject({ reason: 'it was called home' });
});

test('a send that makes progress is not cut short at its timeout', async () => {
  const { mover, finish, begin, child, pid } = await startWait('slow_send', 2);
  begin();
  await expect.poll(() => readFileSync(`/proc/${pid}/syscall`, 'utf8')).toMatch(sendCall);
  await mover.leave();
  child.stdin.write('\n');
  expect(await finish()).toEqual(right);
});

test.each(['away', 'at home'])('a handler ends a wait that has moved, %s', async (where) => {
  const { mover, finish, begin, child, timedOut, isInEpoll } = await startWait('handled', 0.2);
  begin();
  await isInEpoll();
  await mover.leave();
  await stayBriefly(mover);
  if (where === 'at home') expect(await mover.recall()).toMatchObject({ isFollowed: true });
  await isInEpoll();
  child.kill('SIGUSR1');
  await timedOut;
  expect(await finish()).toEqual(right);
});

test('a signal ends a timed wait of a traced process, whichever thread runs the handler', async () => {
  const { mover, begin, child, pid, isInEpoll } = await startWait('alarms', 5);
  mover.awayMs = 60_000;
  begin();
  await once(child.stdout, 'data');
  await mover.leave();
  child.stdin.write('\n');
  await isInEpoll();
  expect(await mover.recall()).toMatchObject({ isFollowed: true });
  for (let round = 0; round < 20; round++) {
    await isInEpoll();
    await expect.poll(() => statOf(pid)?.state).toBe('S');
    child.kill('SIGALRM');
    expect(Number(await once(child.stdout, 'data'))).toBe(-constants.errno.EINTR);
  }
});

test('a trial does not touch a thread that has been in a long wait for an unknown time', async () => {
  const { mover, begin, pid, isInEpoll } = await startWait('epoll_wait', 600);
  const switches = () => /^voluntary_ctxt_switches:.*/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[0];
  begin();
  await isInEpoll();
  const before = switches();
  expect(await mover.leave(trial)).toMatchObject({
    hasLeft: false,
    reason: 'one of its threads is in a wait whose timeout a move would begin again',
  });
  await mover.ended();
  expect(switches()).toBe(before);
});
