import { setImmediate as turn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { KeyedQueue, SerialQueue } from '../../src/base/serial-queue.ts';

function recorder() {
  const events: string[] = [];
  const task = (name: string) => async (): Promise<string> => {
    events.push(`${name} begins`);
    await turn();
    events.push(`${name} ends`);
    if (name === 'bad') throw new Error('it failed');
    return name;
  };
  return { events, task };
}

test('a task waits for the one before it, whose error goes only to its own caller', async () => {
  const { events, task } = recorder();
  const queue = new SerialQueue();
  const results = Promise.allSettled([queue.run(task('bad')), queue.run(task('good'))]);
  await queue.drained();
  expect(events).toEqual(['bad begins', 'bad ends', 'good begins', 'good ends']);
  expect(await results).toMatchObject([{ reason: { message: 'it failed' } }, { value: 'good' }]);
});

test('only tasks of the same key wait for each other, and a key is forgotten after its last', async () => {
  const { events, task } = recorder();
  const queue = new KeyedQueue();
  const results = Promise.allSettled([
    queue.run('a', task('bad')),
    queue.run('a', task('second')),
    queue.run('b', task('other')),
  ]);
  expect([...queue.pending.keys()]).toEqual(['a', 'b']);
  await Promise.all(queue.pending.values());
  expect(events).toEqual(['bad begins', 'other begins', 'bad ends', 'second begins', 'other ends', 'second ends']);
  expect((await results).map(({ status }) => status)).toEqual(['rejected', 'fulfilled', 'fulfilled']);
  expect(queue.pending.size).toBe(0);
});
