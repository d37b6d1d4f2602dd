// Tests decoding, encoding and patching of CRIU's protobuf messages.
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { withoutSize, withRestartedSleep } from '../../../../../src/agent/jobs/self-contained/criu/patch-images.ts';
import {
  type Message,
  messageAt,
  numberAt,
  readMessage,
  updateNested,
  writeMessage,
} from '../../../../../src/agent/jobs/self-contained/criu/protobuf.ts';
import { callSiteOf, restartedCall } from '../../../../../src/agent/jobs/self-contained/criu/sleepers.ts';
import { WireError } from '../../../../../src/base/errors.ts';
import { untilFuzzed } from '../../../../support/fuzz.ts';

test('a message round-trips', async () => {
  const bytes = (minLength: number, maxLength: number) =>
    fc.uint8Array({ minLength, maxLength }).map((each) => Buffer.from(each));
  const value = fc.oneof(
    fc.bigInt(0n, 2n ** 64n - 1n),
    bytes(0, 300),
    fc.record({ fixed: fc.oneof(bytes(4, 4), bytes(8, 8)) }),
  );
  await fc.assert(
    fc.property(
      fc.array(fc.tuple(fc.integer({ min: 1, max: 5000 }), value)),
      (message) => void expect(readMessage(writeMessage(message))).toEqual(message),
    ),
    { seed: 22 },
  );
});

test('arbitrary bytes decode or throw a WireError', async () => {
  await untilFuzzed(fc.uint8Array(), (bytes) => {
    try {
      readMessage(Buffer.from(bytes));
    } catch (error) {
      expect(error).toBeInstanceOf(WireError);
    }
  });
});

test('a patch changes a nested message and nothing else', () => {
  const outer: Message = [
    [1, 5n],
    [
      3,
      writeMessage([
        [2, 1n],
        [8, 99n],
      ]),
    ],
  ];
  const changed = updateNested(outer, [3], withoutSize);
  expect([numberAt(changed, 1), messageAt(changed, 3)]).toEqual([5n, [[2, 1n]]]);
});

test('a read-only file keeps its recorded size, so that a replaced file is detected', () => {
  const entry: Message = [
    [2, 0o100000n],
    [8, 99n],
  ];
  expect(withoutSize(entry)).toEqual(entry);
});

const fieldOf = { r10: 8, ax: 11, dx: 13, si: 14, di: 15, ip: 17, sp: 20 } as const;
const thread = (values: Partial<Record<keyof typeof fieldOf, bigint>>): Message =>
  Object.entries(fieldOf).map(([name, field]) => [field, { ax: -4n, ip: 102n, sp: 9n, di: 1n, ...values }[name] ?? 0n]);

test.each([
  ['poll is called again', 7n, {}, { ax: 7n, ip: 100n }],
  ['nanosleep sleeps for the time that is left', 35n, { si: 50n }, { ax: 35n, ip: 100n, di: 50n }],
  ['clock_nanosleep does so too', 230n, { r10: 60n }, { ax: 230n, ip: 100n, dx: 60n }],
  ['another thread that a signal has interrupted stays so', 7n, { sp: 8n }, {}],
  ['a poll that has ended stays so', 7n, { ax: 0n }, {}],
])('%s', (_, call, before: Parameters<typeof thread>[0], change) => {
  const sleeper = { thread: 1, call, place: callSiteOf(1n, before.si ?? 0n, 0n, 9n, 102n) };
  expect(withRestartedSleep(thread(before), [sleeper])).toEqual(thread({ ...before, ...change }));
});

test.each([
  ['do_poll.constprop.0', 0n, 7n],
  ['futex_wait_queue', 0x7000n, 202n],
  ['do_syscall_64', 1n, 230n],
  ['do_syscall_64', 0x7000n, 35n],
  ['0', 1n, undefined],
  ['do_signal_stop', 1n, undefined],
])('a stopped thread sleeping in %s with first argument %s is in system call %s', (sleepsIn, first, call) => {
  expect(restartedCall(sleepsIn, first)).toBe(call);
});
