// Tests the QMP client against replies, errors, garbage and disconnects.
import { PassThrough } from 'node:stream';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { lineSplitter } from '../../src/lab/line-splitter.ts';
import { openQmp } from '../../src/lab/qmp.ts';
import { assertInTime } from '../support/fuzz.ts';

/** A fake QEMU that replies with the result of `answer`, or not at all if that is undefined. */
function peer(answer: (command: string) => object | undefined) {
  const input = new PassThrough();
  const output = new PassThrough();
  output.on(
    'data',
    lineSplitter((line) => {
      const { execute, id }: { execute: string; id: number } = JSON.parse(line);
      const reply = execute === 'qmp_capabilities' ? { return: {} } : answer(execute);
      if (reply !== undefined) input.write(`${JSON.stringify({ ...reply, id })}\r\n`);
    }),
  );
  input.write('{"QMP": {"version": {}, "capabilities": []}}\r\n');
  return { input, output };
}

describe('the QMP client', () => {
  test('returns the result of a command, and reports events in between', async () => {
    const { input, output } = peer((command) => ({ return: { status: command } }));
    const events: string[] = [];
    const qmp = await openQmp(input, output, (name) => events.push(name));
    input.write('{"timestamp": {}, "event": "RESET", "data": {"guest": true}}\r\n');
    expect(await qmp.execute('query-status')).toEqual({ status: 'query-status' });
    expect(events).toEqual(['RESET']);
  });

  test('matches replies by id, in any order', async () => {
    const { input, output } = peer(() => undefined);
    const qmp = await openQmp(input, output, () => {});
    const first = qmp.execute('query-status');
    const second = qmp.execute('system_reset');
    input.write('{"return": "second", "id": 3}\r\n{"return": "first", "id": 2}\r\n');
    expect(await Promise.all([first, second])).toEqual(['first', 'second']);
  });

  test('reports an error with QEMU’s message', async () => {
    const { input, output } = peer(() => ({ error: { class: 'GenericError', desc: 'not now' } }));
    const qmp = await openQmp(input, output, () => {});
    await expect(qmp.execute('system_powerdown')).rejects.toMatchObject({
      code: 'qmp.refused',
      message: expect.stringContaining('not now'),
    });
  });

  test('aborts pending waits when the machine exits, and refuses later commands', async () => {
    const { input, output } = peer(() => undefined);
    const qmp = await openQmp(input, output, () => {});
    const waiting = qmp.execute('quit');
    input.destroy();
    await expect(waiting).rejects.toMatchObject({ code: 'qmp.closed' });
    await expect(qmp.execute('quit')).rejects.toMatchObject({ code: 'qmp.closed' });
  });

  test('does not wait for a greeting that cannot come', async () => {
    const input = new PassThrough();
    const output = new PassThrough();
    const opening = openQmp(input, output, () => {});
    input.destroy();
    await expect(opening).rejects.toMatchObject({ code: 'qmp.closed' });
  });

  test('ignores lines that are not messages', async () => {
    const noise = fc.oneof(
      fc.string({ unit: 'binary' }).map((text) => text.replaceAll('\n', '')),
      fc.json(),
    );
    await assertInTime(
      fc.property(fc.array(noise), async (lines) => {
        const { input, output } = peer((command) => ({ return: command }));
        const qmp = await openQmp(input, output, () => {});
        for (const line of lines) input.write(`${line}\n`);
        expect(await qmp.execute('query-status')).toBe('query-status');
      }),
    );
  });
});

test('line splitting is independent of chunk boundaries', async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.string({ unit: 'grapheme' }).map((text) => text.replace(/[\r\n]/g, ''))),
      fc.integer({ min: 1, max: 7 }),
      (lines, size) => {
        const got: string[] = [];
        const feed = lineSplitter((line) => got.push(line));
        const bytes = Buffer.from(lines.map((line) => `${line}\r\n`).join(''));
        for (let at = 0; at < bytes.length; at += size) feed(bytes.subarray(at, at + size));
        expect(got).toEqual(lines);
      },
    ),
  );
});
