// Tests the agent's log lines for a terminal and for the journal.
import { PassThrough } from 'node:stream';
import { expect, test } from 'vitest';
import { openAgentLog } from '../../src/agent/log.ts';

test.each([
  [false, 'map.refused reason="a b" id=3\nmember.alive\n'],
  [true, '<4>map.refused reason="a b" id=3\n<6>member.alive\n'],
])('each event is one line, with a priority prefix for the journal (%j)', (prefixed, expected) => {
  const out = new PassThrough().setEncoding('utf8');
  const log = openAgentLog(out, prefixed);
  log('warn', 'map.refused', { reason: 'a b', id: 3, line: undefined });
  log('debug', 'noise');
  log('info', 'member.alive');
  expect(out.read()).toBe(expected);
});

test("a program's name cannot send escape sequences to the reader's terminal", () => {
  const out = new PassThrough().setEncoding('utf8');
  openAgentLog(out, false)('info', 'job.started', { command: 'a\x1b[2J' });
  expect(out.read()).toBe('job.started command="a\\u001b[2J"\n');
});
