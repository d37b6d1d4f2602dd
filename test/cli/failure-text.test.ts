// Tests what a failed command prints, and its exit status.
import { readFileSync } from 'node:fs';
import { CommanderError } from 'commander';
import { describe, expect, it } from 'vitest';
import { FarmError } from '../../src/base/errors.ts';
import { exitStatus, failureJson, failureText } from '../../src/cli/failure-text.ts';

function systemError(code: string): Error {
  return Object.assign(new Error(`${code}: permission denied, open '/farm/state/key'`), { code });
}

function thrownBy(action: () => unknown): unknown {
  try {
    return action();
  } catch (error) {
    return error;
  }
}

describe('a failed command', () => {
  it('prints what is wrong and what to do', () => {
    expect(failureText(new FarmError('node.full', 'no address is free', 'widen `range`'))).toBe(
      'farm: no address is free\n  widen `range`\n',
    );
    expect(failureText(new FarmError('node.full', 'no address is free'))).toBe('farm: no address is free\n');
  });

  it('prints no stack for a permission error', () => {
    expect(failureText(systemError('EACCES'))).toBe(
      "farm: EACCES: permission denied, open '/farm/state/key'\n  it belongs to another user: run this command as that user, or as root\n",
    );
  });

  it.each([
    ['/nonexistent/farm', /^farm: ENOENT: .*'\/nonexistent\/farm'\n {2}there is no such file/],
    ['/', /^farm: EISDIR: .*\n {2}that is a directory/],
    ['/dev/null/farm', /^farm: ENOTDIR: .*\n {2}a component of the path/],
  ])('says what is wrong with the path %s', (path, text) => {
    expect(failureText(thrownBy(() => readFileSync(path)))).toMatch(text);
  });

  it('prints a stack trace for unexpected errors', () => {
    const thrown = thrownBy(() => readFileSync('/dev/null', { encoding: 'nonsense' as BufferEncoding }));
    expect(failureText(thrown)).toMatch(/^farm: internal error; please report it[\s\S]*failure-text\.test\.ts/);
    expect(exitStatus(thrown)).toBe(2);
  });

  it.each([
    [
      new FarmError('node.full', 'no address is free', 'widen `range`'),
      { code: 'node.full', message: 'no address is free', hint: 'widen `range`' },
    ],
    [new FarmError('node.full', 'no address is free'), { code: 'node.full', message: 'no address is free' }],
    [
      systemError('EROFS'),
      {
        code: 'EROFS',
        message: expect.stringContaining('/farm/state/key'),
        hint: 'the file system is mounted read-only',
      },
    ],
    [
      new TypeError('x is not a function'),
      { code: 'internal', message: expect.stringContaining('failure-text.test.ts'), hint: 'please report it' },
    ],
    [systemError('EMFILE'), { code: 'internal', message: expect.stringContaining('EMFILE'), hint: 'please report it' }],
  ])('prints one line of JSON for scripts: %s', (error, told) => {
    const text = failureJson(error);
    expect(text.indexOf('\n')).toBe(text.length - 1);
    expect(JSON.parse(text)).toEqual({ error: told });
  });

  it('does not repeat errors that commander has printed', () => {
    expect(failureText(new CommanderError(1, 'commander.unknownOption', 'unknown option'))).toBe('');
    expect(exitStatus(new CommanderError(1, 'commander.unknownOption', 'unknown option'))).toBe(2);
    expect(exitStatus(new CommanderError(0, 'commander.helpDisplayed', 'help'))).toBe(0);
  });
});
