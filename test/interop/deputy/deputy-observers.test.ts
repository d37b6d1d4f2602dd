// Programs look at what lent memory and a tracer might change: mappings, limits, signals and clocks.
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { right, startPython } from '../../support/deputy/started.ts';

test.each([
  ['a stack that has grown beyond 8 MB comes home', 'deep_stack'],
  ['a private mapping still belongs to its file', 'private_mapping'],
  ['locked memory can be resized', 'locked_resize'],
  ['locked memory can be protected', 'locked_protection'],
  ['a process is told its real size', 'resident_size'],
  ['a process gets all the address space that its limit allows', 'address_space'],
  ['a stack grows as far as that limit allows', 'stack_near_limit'],
  ['a process can reserve 20 TB', 'huge_reservation'],
  ['one instruction copies a block to shared memory without a trip for each byte', 'shared_block'],
  ['ignored signals restart no timeout', 'timeout'],
  ['ignored signals shorten no message', 'whole_message'],
  ["the main thread gets the process's signals", 'main_thread_signals'],
  ['the CPU clock never goes back while another thread makes trips', 'process_clock'],
  ["another thread's CPU clock advances", 'thread_clock'],
  ['a program can trace itself after it has read its CPU clock away', 'own_tracer'],
  ['a program can trace itself while a timed wait has come home', 'own_tracer_beside_wait'],
])('%s', async (_, name) => {
  const { mover, finish } = await startPython('observer', name);
  expect(await mover.leave()).toMatchObject({ phase: 'away' });
  expect(await finish()).toEqual(right);
});

test('the holder of a shared robust mutex stays, so that its death releases it', async () => {
  const { mover, finish } = await startPython('observer', 'robust_mutex');
  expect(await mover.leave()).toMatchObject({ hasLeft: false, reason: 'it holds a robust mutex' });
  expect(await finish()).toEqual(['ready\nright\n', 'SIGKILL', '']);
});

test('a process dumps core at home, where it has its memory', async () => {
  const { mover, finish } = await startPython('observer', 'core_dump');
  await mover.leave();
  expect(await finish()).toEqual(['ready\n', 'SIGSEGV', '']);
  expect(await mover.ended()).toMatchObject({ hasLeft: true, phase: 'home', reason: 'it is about to dump core' });
});

test('a tracer that follows a process at home lets go of it for a while', async () => {
  const { mover, finish, pid } = await startPython('scenes', 'clocks');
  mover.awayMs = 60_000;
  const tracer = () => Number(/TracerPid:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]);
  await mover.leave();
  await mover.until(({ trips }) => trips > 10);
  expect(await mover.recall()).toMatchObject({ isFollowed: true });
  const deputy = tracer();
  process.kill(pid, 'SIGSTOP');
  await expect.poll(() => readFileSync(`/proc/${pid}/status`, 'utf8')).toMatch(/ShdPnd:\s*0+\n/);
  process.kill(deputy, 'SIGUSR1');
  await expect.poll(tracer).toBe(0);
  process.kill(deputy, 'SIGUSR2');
  await expect.poll(tracer).toBe(deputy);
  process.kill(pid, 'SIGCONT');
  expect(await finish()).toEqual(right);
});
