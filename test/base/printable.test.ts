// Tests that users' text cannot act on a terminal.
import { expect, it } from 'vitest';
import { logValue, printableLines } from '../../src/base/printable.ts';

it('replaces what a terminal would obey, and keeps the layout and every script', () => {
  expect(printableLines('a\u001b[2J\u009b\u0007\bb\rc')).toBe('a?[2J???b?c');
  const ordinary = 'name\tuid\r\nعلی\u200cرضا\n\fZoë\n';
  expect(printableLines(ordinary)).toBe(ordinary);
});

it('a logged value has none of the control characters that JSON leaves alone', () => {
  expect(logValue('a\u009b2J\u001b')).toBe('"a?2J\\u001b"');
});
